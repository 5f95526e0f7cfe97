// The package with each package manager and test runner.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, test } from "node:test";
import { checkout } from "../e2e/support/command.ts";
import { emptyProject, npm, scratch, startAsUser } from "./npm.ts";
import { assertServes, memberFlags, pack } from "./package.ts";

/** Each package manager's npm package, and its program there. */
const managers = {
  "Yarn 1": ["yarn@1.22.22", "bin/yarn.js"],
  "Yarn 4": ["@yarnpkg/cli-dist@4.19.0", "bin/yarn.js"],
} as const;
const useCluster = `
  const cluster = await startCluster({ size: 1, tls: true, auth: true });
  await (await cluster.leader()).restart();
  await cluster.stop();
  await (await startMember()).stop();`;

let packed: string;
let env: Record<string, string>;

before(async () => {
  packed = (await pack()).path;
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
  const { code, stdout, stderr } = await startAsUser(command, { cwd, env }).finished;
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

async function assertCommandServes(project: string): Promise<void> {
  const { client, flags } = await memberFlags(join(project, "data"));
  const command = [join(project, "node_modules", ".bin", "etcdlike"), ...flags];
  await assertServes(startAsUser(command, { cwd: project }), client);
}

for (const [name, [specifier, program]] of Object.entries(managers)) {
  test(`with ${name}, the project starts members from ES modules and CommonJS`, async () => {
    const [tools, project] = [await emptyProject(), await emptyProject()];
    await npm(tools, "install", specifier);
    const manager = ["node", join(tools, "node_modules", specifier.replace(/@[\d.]+$/, ""), program)];
    const scripts = { esm: "node a.mjs", cjs: "node a.cjs", bin: "etcdlike version" };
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
    const options = { cwd: project, env };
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
    await assertCommandServes(project);
  });
}

test("the newest npm installs the package from a git URL with the guide's flag", async () => {
  const [tools, project] = [await emptyProject(), await emptyProject()];
  await npm(tools, "install", "npm@latest");
  const program = join(tools, "node_modules/.bin/npm");
  await mustRun(project, program, "install", "--allow-git=all", `git+file://${checkout}`);
  await assertCommandServes(project);
});

test("the newest pnpm installs the package from a git URL, if it may build it", async () => {
  const [tools, project] = [await emptyProject(), await emptyProject()];
  await npm(tools, "install", "pnpm@latest");
  const commit = String(execFileSync("git", ["rev-parse", "HEAD"], { cwd: checkout })).trim();
  const url = `git+file://${checkout}#${commit}`;
  await writeFile(join(project, "pnpm-workspace.yaml"), `allowBuilds:\n  "etcdlike@${url}": true\n`);
  await mustRun(project, join(tools, "node_modules/.bin/pnpm"), "add", url);
  await assertCommandServes(project);
});

test("node:test, vitest and Jest with their default settings start members", async () => {
  const project = await emptyProject();
  await npm(project, "install", packed, "jest@30.5.2", "vitest@5.1.2");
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
