import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { access, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import manifest from "../../package.json" with { type: "json" };
import { checkout, logLines } from "../e2e/support/command.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { emptyProject, installNode, npm, scratch, startAsUser } from "./npm.ts";
import { assertServes, memberFlags, type Packed, pack, ready } from "./package.ts";

let packed: Packed;
/** A project that has installed the package. */
let project: string;

before(async () => {
  packed = await pack();
  project = await emptyProject();
  await npm(project, "install", packed.path, `etcd3@${manifest.devDependencies.etcd3}`, "--omit=dev");
});

test("the package has compiled code, declarations, the license, the README and a systemd unit, but no test files", () => {
  const paths = packed.files.map(({ path }) => path);
  for (const path of [
    "LICENSE",
    "README.md",
    "node/bin.mjs",
    "dist/node/index.d.ts",
    "node/systemd/etcdlike.service",
  ]) {
    assert.ok(paths.includes(path), path);
  }
  const unwanted = paths.filter((path) => /test|faulty|(?<!\.d)\.ts$|\.map$/.test(path));
  assert.deepEqual(unwanted, []);
});

test("the package brings only native addons, and no Node", async () => {
  const alone = await emptyProject();
  await npm(alone, "install", packed.path);
  const { stdout } = await promisify(execFile)("du", ["-sm", "node_modules"], { cwd: alone });
  assert.ok(Number.parseInt(stdout, 10) < 35, stdout);
});

test("a CommonJS program starts a cluster, and the package changes none of its globals", async () => {
  const program = `const globals = () => JSON.stringify([globalThis, Reflect, process.env].map(Object.getOwnPropertyNames));
    const before = globals();
    require("etcdlike").startCluster({ size: 1, tls: true, auth: true }).then(async (cluster) => {
      console.log((await cluster.leader()).name, globals() === before);
      await cluster.stop();
    });`;
  await writeFile(join(project, "cluster.cjs"), program);
  const result = await startAsUser(["node", "cluster.cjs"], { cwd: project }).finished;
  assert.deepEqual(result, { code: 0, stdout: "m1 true\n", stderr: "" });
});

test("npx runs a member, and a signal to npx stops the member", async () => {
  const { client, flags } = await memberFlags(join(project, "data"));
  const command = startAsUser(["npx", "etcdlike", ...flags], { cwd: project });
  await command.printed(ready);
  assert.equal(await etcdctl(client, "put", "greeting", "hello"), "OK\n");
  command.child.kill("SIGTERM");
  // The member shares npx's output pipes, so this waits for both processes.
  const { stderr } = await command.finished;
  assert.match(stderr, /"msg":"closed etcd server"/);
});

test("the oldest supported Node serves etcdctl with a login", async () => {
  const nodeDir = await installNode(`${manifest.engines.node.replace(">=", "")}.0`);
  const { client, flags } = await memberFlags(join(project, "data-oldest"));
  const command = join(project, "node_modules", ".bin", "etcdlike");
  await assertServes(startAsUser([command, ...flags], { cwd: project, nodeDir }), client);
});

test("with an older Node, both commands and the package's exports fail with one sentence", async () => {
  const bin = (name: string) => join(project, "node_modules", ".bin", name);
  const sentenceOf = (version: string) =>
    `etcdlike needs Node ${manifest.engines.node.replace(">=", "")} or newer, but this is Node ${version}.`;
  // Ubuntu 22.04 has the first, and release 0.6.0 accepted the second.
  for (const version of ["12.22.12", "20.9.0"]) {
    const options = { cwd: project, nodeDir: await installNode(version) };
    const commands = [[bin("etcdlike")], [bin("kubectl-etcdlike"), "status"]];
    if (version === "20.9.0") {
      const start = 'require("etcdlike").startMember().catch(({ message }) => console.log(message))';
      const { stdout } = await startAsUser(["node", "-e", start], options).finished;
      assert.ok(stdout.endsWith(`: ${sentenceOf(version)}\n`), stdout);
      commands.push(["node", "-e", 'require("etcdlike").run([])']);
      commands.push(["node", "-e", 'import("etcdlike").then(({ run }) => run([]))']);
    }
    for (const command of commands) {
      const result = await startAsUser(command, options).finished;
      assert.deepEqual(
        result,
        { code: 1, stdout: "", stderr: `${sentenceOf(version)}\n` },
        command.join(" "),
      );
    }
  }
});

test("the kubectl plugin runs from the package, and loads its Kubernetes client", async () => {
  const command = join(project, "node_modules", ".bin", "kubectl-etcdlike");
  const options = { cwd: project };
  const help = await startAsUser([command, "--help"], options).finished;
  assert.match(help.stdout, /^Usage:\n {2}kubectl etcdlike COMMAND/, help.stderr);
  await writeFile(join(project, "kubeconfig"), "contexts: [{ name: one, context: { cluster: one } }]\n");
  const { code, stderr } = await startAsUser(
    [command, "status", "--kubeconfig=kubeconfig", "--context=two"],
    options,
  ).finished;
  assert.deepEqual([code, stderr], [1, 'Error: the kubeconfig has no context "two"; it has: one\n']);
});

test("a global installation runs a member", async () => {
  const prefix = await scratch("prefix");
  await npm(prefix, "install", "--global", "--prefix", prefix, packed.path);
  const { client, flags } = await memberFlags(join(prefix, "data"));
  await assertServes(startAsUser([join(prefix, "bin", "etcdlike"), ...flags], { cwd: prefix }), client);
});

test("the package includes the worker threads, child processes and offline commands", async () => {
  const dir = await scratch("commands");
  const command = join(project, "node_modules", ".bin", "etcdlike");
  const run = async (...args: readonly string[]) => {
    const { code, stdout, stderr } = await startAsUser([command, ...args], { cwd: dir }).finished;
    assert.equal(code, 0, `etcdlike ${args.join(" ")}: ${stderr}`);
    return stdout;
  };
  const { client, flags } = await memberFlags(join(dir, "data"));
  const member = startAsUser([command, ...flags], { cwd: dir });
  await member.printed(ready);
  const callers = logLines(member.stderr).map(({ caller }) => String(caller));
  assert.deepEqual(
    callers.filter((caller) => !/^[\w/-]+\.ts:\d+$/.test(caller)),
    [],
    "log lines name the sources",
  );
  await etcdctl(client, "put", "a", "1");
  await etcdctl(client, "defrag");
  await etcdctl(client, "snapshot", "save", join(dir, "saved.db"));
  const artifact = await run("snapshot", "upload", join(dir, "uploaded.db"), "--endpoints", client);
  assert.match(artifact, /"sha256":/);
  member.child.kill("SIGTERM");
  await member.finished;

  const web = startAsUser([command, "console", "--snapshot", "saved.db", "--listen", "127.0.0.1:0"], {
    cwd: dir,
  });
  await web.printed("token=");
  const script = await fetch(new URL("page.js", web.stdout));
  assert.match(await script.text(), /EtcdlikeQuorumLost/);
  web.child.kill("SIGTERM");
  await web.finished;

  assert.match(await run("snapshot", "status", "saved.db"), /^[0-9a-f]+, 2, /);
  await run("snapshot", "restore", "saved.db", "--data-dir", "restored");
  await run("snapshot", "verify", join(dir, "uploaded.db"), "--scratch-dir", dir);
  assert.match(await run("inspect", "data"), /"revision": ?2/);
  await run("defrag", "--data-dir", "data");
  await run("export-datadir", "--data-dir", "data", "--out", "exported");
  await access(join(dir, "exported", "member", "snap", "db"));
});

test("a program that imports the package gets its type declarations", async () => {
  const dir = await scratch("types");
  await promisify(execFile)("ln", ["-s", join(project, "node_modules"), dir]);
  const program = `import { type Cluster, run, startCluster, startMember } from "etcdlike";
export const ended: Promise<void> = run(["--version"]);
await using member = await startMember({ flags: ["--name=a"] });
export const endpoints: string[] = member.endpoints;
export const cluster: Cluster = await startCluster({ size: 5 });
export const name: string = (await cluster.leader()).name;
// @ts-expect-error
await startMember({ clientPort: "2379" });
`;
  await writeFile(join(dir, "program.mts"), program);
  await writeFile(
    join(dir, "common.cts"),
    'import { startCluster } from "etcdlike";\nvoid startCluster({ tls: true });\n',
  );
  const tsc = join(checkout, "node_modules", ".bin", "tsc");
  await promisify(execFile)(
    process.execPath,
    [tsc, "--noEmit", "--strict", "--target", "es2022", "--module", "nodenext", "program.mts", "common.cts"],
    {
      cwd: dir,
    },
  );
});

test("the manual's programs start a member and a cluster, and use them with etcd3", async () => {
  const page = await readFile(join(checkout, "docs", "guides", "node.md"), "utf8");
  const [program = "", failover = ""] = [...page.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code]) => code);
  await writeFile(join(project, "failover.mjs"), failover);
  await writeFile(join(project, "using.mjs"), program);
  for (const file of ["using.mjs", "failover.mjs"]) {
    const result = await startAsUser(["node", file], { cwd: project }).finished;
    assert.deepEqual(result, { code: 0, stdout: "hello\n", stderr: "" });
  }
});

test("run executes a command in the importing process", async () => {
  for (const load of ['import { run } from "etcdlike"', 'const { run } = require("etcdlike")']) {
    const program = `${load}; run(["--version"]);`;
    const { stdout, stderr } = await startAsUser([process.execPath, "-e", program], { cwd: project })
      .finished;
    assert.match(stdout, /^etcd Version: /, stderr);
  }
});
