import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { access, readlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { freePort } from "../../node/lib/testing/scratch.ts";
import { checkout, logLines, nodePath, type Running } from "../e2e/support/command.ts";
import { etcdctl } from "../tools/etcdctl.ts";
import { emptyProject, npm, olderNode, scratch, startAsUser } from "./npm.ts";

/** The oldest supported Node. It cannot exec another program by itself. */
const olderVersion = "20.9.0";
const ready = "ready to serve client requests";
const nobody = "65534";

interface Packed {
  readonly filename: string;
  readonly files: readonly { readonly path: string }[];
}

let packed: Packed;
let packageFile: string;
/** A project that has installed the package. */
let project: string;
/** The bin directory of the older Node. */
let nodeDir: string;

before(async () => {
  const dir = await scratch("packed");
  const { stdout } = await npm(checkout, "pack", "--json", "--silent", "--pack-destination", dir);
  const response: Packed[] | Record<string, Packed> = JSON.parse(stdout.slice(stdout.search(/^[[{]/m)));
  packed = Object.values(response)[0] as Packed;
  packageFile = join(dir, packed.filename);
  project = await emptyProject();
  await npm(project, "install", packageFile, "--omit=dev");
  nodeDir = await olderNode(olderVersion);
});

/** Returns the flags and the client URL for a single member on free ports. */
async function memberFlags(dataDir: string) {
  const [client, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  return {
    client,
    flags: [
      ...["--data-dir", dataDir, "--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", `default=${peer}`],
    ],
  };
}

/** Checks that the member serves a put and a get, and exits with 0 on SIGTERM. */
async function assertServes(member: Running, endpoint: string): Promise<void> {
  await member.printed(ready);
  assert.equal(await etcdctl(endpoint, "put", "greeting", "hello"), "OK\n");
  assert.equal(await etcdctl(endpoint, "get", "greeting"), "greeting\nhello\n");
  member.child.kill("SIGTERM");
  const { code, stderr } = await member.finished;
  assert.equal(code, 0, stderr);
}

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

test("with an older Node, the started process replaces itself with the packaged Node", async () => {
  const { client, flags } = await memberFlags(join(project, "data-older"));
  const command = join(project, "node_modules", ".bin", "etcdlike");
  const member = startAsUser([command, ...flags], { cwd: project, nodeDir });
  await member.printed(ready);
  const program = await readlink(`/proc/${member.child.pid}/exe`);
  assert.ok(program.startsWith(project), `${program} is the Node that came with the package`);
  await assertServes(member, client);
});

test("with an older Node the kubectl plugin runs from the package, and loads its Kubernetes client", async () => {
  const command = join(project, "node_modules", ".bin", "kubectl-etcdlike");
  const options = { cwd: project, nodeDir };
  const help = await startAsUser([command, "--help"], options).finished;
  assert.match(help.stdout, /^Usage:\n {2}kubectl etcdlike COMMAND/, help.stderr);
  await writeFile(join(project, "kubeconfig"), "contexts: [{ name: one, context: { cluster: one } }]\n");
  const { code, stderr } = await startAsUser(
    [command, "status", "--kubeconfig=kubeconfig", "--context=two"],
    options,
  ).finished;
  assert.deepEqual([code, stderr], [1, 'Error: the kubeconfig has no context "two"; it has: one\n']);
});

test("another user can run a global installation", async () => {
  const prefix = await scratch("prefix");
  await npm(prefix, "install", "--global", "--prefix", prefix, packageFile);
  const home = await scratch("home");
  await promisify(execFile)("chown", [nobody, home]);
  const { client, flags } = await memberFlags(join(home, "data"));
  const asNobody = ["setpriv", `--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups"];
  const member = startAsUser([...asNobody, join(prefix, "bin", "etcdlike"), ...flags], {
    cwd: home,
    env: { HOME: home },
  });
  await assertServes(member, client);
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
  const program =
    'import { run } from "etcdlike";\nexport const ended: Promise<void> = run(["--version"]);\n';
  await writeFile(join(dir, "program.mts"), program);
  const tsc = join(checkout, "node_modules", ".bin", "tsc");
  await promisify(execFile)(nodePath, [tsc, "--noEmit", "--strict", "--module", "nodenext", "program.mts"], {
    cwd: dir,
  });
});
