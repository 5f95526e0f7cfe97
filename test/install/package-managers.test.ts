// The package with each package manager and test runner, in a project that runs on Node 20.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { readdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { before, test } from "node:test";
import { packNpmPackages } from "../../.ci/release/npm-package.ts";
import manifest from "../../package.json" with { type: "json" };
import { checkout } from "../e2e/support/command.ts";
import { emptyProject, installNode, npm, scratch, startAsUser } from "./npm.ts";

const { version } = manifest;
const nodeVersion = "20.20.2";
/** Each package manager's npm package, and its program there. */
const managers = {
  pnpm: ["pnpm@10.34.11", "bin/pnpm.cjs"],
  "Yarn 1": ["yarn@1.22.22", "bin/yarn.js"],
  "Yarn 4": ["@yarnpkg/cli-dist@4.19.0", "bin/yarn.js"],
} as const;
const useCluster = `
  const cluster = await startCluster({ size: 1, tls: true, auth: true });
  await (await cluster.leader()).restart();
  await cluster.stop();
  await (await startMember()).stop();`;

let out: string;
let packed: string;
let nodeDir: string;
let env: Record<string, string>;

before(async () => {
  out = await scratch("out");
  packNpmPackages({
    version,
    out,
    scratch: await scratch("scratch"),
    platforms: ["linux/amd64", "linux/arm64"],
  });
  packed = join(out, `etcdlike-${version}.tgz`);
  nodeDir = await installNode(nodeVersion);
  const registry = (await npm(checkout, "config", "get", "registry")).stdout.trim();
  env = {
    YARN_ENABLE_TELEMETRY: "0",
    YARN_ENABLE_IMMUTABLE_INSTALLS: "false",
    YARN_CACHE_FOLDER: await scratch("cache"),
    YARN_GLOBAL_FOLDER: await scratch("global"),
    YARN_NPM_REGISTRY_SERVER: registry,
    npm_config_registry: registry,
  };
});

async function mustRun(cwd: string, ...command: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await startAsUser(command, { cwd, nodeDir, env }).finished;
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

test("a release has a second package, with the Node of the other architecture", async () => {
  const other = process.arch === "x64" ? "arm64" : "x64";
  const name = `etcdlike-${version}-linux-${other}.tgz`;
  assert.deepEqual((await readdir(out)).sort(), [name, `etcdlike-${version}.tgz`]);
  const listing = String(execFileSync("tar", ["-tvf", join(out, name)]));
  assert.deepEqual(listing.match(/(?<=^-rwx.*)node-linux-\w+\/bin\/node$/gm), [
    `node-linux-${other}/bin/node`,
  ]);
  const project = await emptyProject();
  await npm(project, "install", join(out, name));
  assert.ok(existsSync(join(project, "node_modules/etcdlike/dist/node/index.cjs")));
});

for (const [name, [specifier, program]] of Object.entries(managers)) {
  test(`with ${name}, the project keeps its Node, and starts members from ES modules and CommonJS`, async () => {
    const [tools, project] = [await emptyProject(), await emptyProject()];
    await npm(tools, "install", specifier);
    const manager = ["node", join(tools, "node_modules", specifier.replace(/@[\d.]+$/, ""), program)];
    const scripts = { own: "node --version", esm: "node a.mjs", cjs: "node a.cjs", bin: "etcdlike version" };
    const dependencies = { etcdlike: `file:${packed}` };
    await writeFile(
      join(project, "package.json"),
      JSON.stringify({ name: "a", private: true, scripts, dependencies }),
    );
    await writeFile(join(project, "yarn.lock"), "");
    const exports = "{ startCluster, startMember }";
    await writeFile(join(project, "a.mjs"), `import ${exports} from "etcdlike";${useCluster}`);
    await writeFile(
      join(project, "a.cjs"),
      `const ${exports} = require("etcdlike");(async () => {${useCluster}})();`,
    );
    await mustRun(project, ...manager, "install");
    assert.match(await mustRun(project, ...manager, "run", "own"), new RegExp(`^v${nodeVersion}$`, "m"));
    assert.match(await mustRun(project, ...manager, "run", "bin"), /^etcdlike version: /m);
    for (const script of ["esm", "cjs"]) await mustRun(project, ...manager, "run", script);
  });
}

// These are not pinned, because it is the defaults of new releases that break an install.
for (const [name, add] of [
  ["pnpm", "add"],
  ["npm", "install"],
] as const) {
  test(`the newest ${name} installs the package with its defaults, and no dependency has a script`, async () => {
    const [tools, project] = [await emptyProject(), await emptyProject()];
    await npm(tools, "install", `${name}@latest`);
    const command = [join(tools, "node_modules", ".bin", name), add, packed];
    const options = { cwd: project, nodeDir: dirname(process.execPath), env };
    const { code, stdout, stderr } = await startAsUser(command, options).finished;
    assert.equal(code, 0, stdout + stderr);
    // npm reports the "prepare" script, which only builds the package for a git URL.
    const ownPrepare =
      /^.* 1 package had install scripts blocked.*\n.* etcdlike@\S+ \(prepare: [^,]*\)\n.*\n.*/m;
    assert.doesNotMatch((stdout + stderr).replace(ownPrepare, ""), /scripts/i);
    await writeFile(
      join(project, "a.mjs"),
      `import { startCluster, startMember } from "etcdlike";${useCluster}`,
    );
    await mustRun(project, "node", "a.mjs");
  });
}

test("the newest npm installs the package from a git URL with the guide's flag", async () => {
  const [tools, project] = [await emptyProject(), await emptyProject()];
  await npm(tools, "install", "npm@latest");
  const command = [
    join(tools, "node_modules/.bin/npm"),
    "install",
    "--allow-git=all",
    `git+file://${checkout}`,
  ];
  const { code, stderr } = await startAsUser(command, {
    cwd: project,
    nodeDir: dirname(process.execPath),
    env,
  }).finished;
  assert.equal(code, 0, stderr);
  await mustRun(project, "node", "-e", 'require("etcdlike").startMember().then((member) => member.stop())');
});

test("pnpm installs the package from a git URL, with the Node that it needs", async () => {
  const [tools, project] = [await emptyProject(), await emptyProject()];
  const [specifier, program] = managers.pnpm;
  await npm(tools, "install", specifier);
  const url = `git+file://${checkout}#${String(execFileSync("git", ["rev-parse", "HEAD"], { cwd: checkout })).trim()}`;
  const pnpm = { onlyBuiltDependencies: [`etcdlike@${url}`] };
  await writeFile(join(project, "package.json"), JSON.stringify({ dependencies: { etcdlike: url }, pnpm }));
  await mustRun(project, "node", join(tools, "node_modules/pnpm", program), "install");
  await mustRun(project, "node", "-e", 'require("etcdlike").startMember().then((member) => member.stop())');
});

test("node:test, vitest and Jest with their default settings start members", async () => {
  const project = await emptyProject();
  await npm(project, "install", packed, "jest@30.5.2", "vitest@3.2.4");
  const body = `test("starts", async () => {${useCluster}}`;
  const imports = 'import { startCluster, startMember } from "etcdlike";';
  for (const [file, text, ...command] of [
    ["node.test.mjs", `${imports} import { test } from "node:test"; ${body});`, "node", "--test"],
    ["vite.test.ts", `${imports} import { test } from "vitest"; ${body}, 120000);`, "npx", "vitest", "run"],
    [
      "jest.test.js",
      `const { startCluster, startMember } = require("etcdlike"); ${body}, 120000);`,
      "npx",
      "jest",
    ],
  ] as const) {
    await writeFile(join(project, file), text);
    await mustRun(project, ...command, file);
  }
});
