// The single executable, on systems that have no Node.
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { program } from "../../node/tools/commands.ts";
import { systemFiles } from "../arm64/packages.ts";
import { freeListenFlags, Running } from "../e2e/support/command.ts";
import { run } from "../nodes/shell.ts";
import { debianTool } from "../tools/debian.ts";
import { etcdctl, tool } from "../tools/etcdctl.ts";
import { Container, type ContainerOptions } from "./container.ts";
import { debianRoot, executablePath, oldGlibcRoot } from "./inputs.ts";
import { emptyVolume, volumeOfEtcd } from "./volumes.ts";

const listen = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd:2379"];
const ready = "ready to serve client requests";

async function startIn(t: TestContext, root: string, options: ContainerOptions): Promise<Container> {
  return Container.start(
    t,
    { root },
    { ...options, volumes: { "/etcdlike": executablePath(), ...options.volumes } },
  );
}

/** Needs each native addon, and each kind of thread that a single member has. */
async function useMember(t: TestContext, endpoint: string): Promise<void> {
  const snapshot = join(scratchDir(t), "snapshot.db");
  await etcdctl(endpoint, "put", "long", "v".repeat(5_000));
  await etcdctl(endpoint, "user", "add", "root:secret");
  await etcdctl(endpoint, "auth", "enable");
  await etcdctl(endpoint, "--user=root:secret", "defrag");
  await etcdctl(endpoint, "--user=root:secret", "snapshot", "save", snapshot);
  assert.match(await tool("etcdutl", "snapshot", "status", snapshot, "-w", "json"), /"totalKey":2\b/);
  assert.equal(await etcdctl(endpoint, "--user=root:secret", "get", "old"), "old\ndata\n");
}

test("a member runs on glibc 2.28 as a user without a home, where only its data directory is writable", async (t) => {
  const volume = await volumeOfEtcd(t, { owner: "4321:4321" });
  const member = await startIn(t, await oldGlibcRoot(), {
    command: ["/etcdlike", "--data-dir", "/data", ...listen],
    volumes: { "/data": volume },
    user: "4321:4321",
    isReadOnly: true,
  });
  await useMember(t, (await member.ready()).endpoint);
  assert.doesNotMatch(member.log, /JIT/);
  assert.match(member.log, /"caller":"member\/start-member.ts:\d+"/);
  assert.equal((await member.stop()).code, 0);
  assert.deepEqual(readdirSync(volume), ["member"]);
});

test("a member that gives up root still loads its addons", async (t) => {
  const member = await startIn(t, await debianRoot(), {
    command: ["/etcdlike"],
    env: { ETCDLIKE_IMAGE: "bitnami", ETCD_ROOT_PASSWORD: "secret" },
    volumes: { "/bitnami/etcd": emptyVolume(t) },
  });
  await etcdctl(await member.ready(), "--user=root:secret", "defrag");
});

test("a salvage of an etcd whose store is gone runs on glibc 2.28, and etcd's data is in the result", async (t) => {
  const [volume, out] = [await volumeOfEtcd(t), emptyVolume(t)];
  writeFileSync(join(volume, "member/snap/db"), "");
  const salvage = await startIn(t, await oldGlibcRoot(), {
    command: [
      "/etcdlike",
      "snapshot",
      "salvage",
      "/data",
      "--data-dir=/out/new",
      "--name=default",
      "--initial-advertise-peer-urls=http://localhost:2380",
    ],
    volumes: { "/data": volume, "/out": out },
  });
  assert.equal((await salvage.process.finished).code, 0, salvage.log);
  const member = await startIn(t, await oldGlibcRoot(), {
    command: ["/etcdlike", "--data-dir=/out/new", ...listen],
    volumes: { "/out": out },
  });
  assert.equal(await etcdctl(await member.ready(), "get", "old"), "old\ndata\n");
});

test("without a directory that allows execution, the executable lists what it tried", async (t) => {
  const member = await startIn(t, await debianRoot(), {
    command: ["/etcdlike"],
    user: "4321",
    isReadOnly: true,
  });
  assert.equal((await member.process.finished).code, 1);
  assert.match(member.log, /Set TMPDIR.*\n {2}\/tmp: EROFS\n.*\n {2}\/dev\/shm: cannot execute/);
});

test("every command loads, and the demo runs its members and its console", async (t) => {
  const demo = await startIn(t, await debianRoot(), { command: ["/etcdlike", "demo"] });
  const help = await demo.process
    .printed("http://127.0.0.1:2390")
    .then(() => demo.exec("/etcdlike", "--help"));
  for (const name of Object.keys(program.commands)) assert.ok(help.includes(`\n  ${name} `), name);
  const get = String.raw`exec 3<>/dev/tcp/127.0.0.1/2390; printf 'GET / HTTP/1.0\r\nHost: 127.0.0.1:2390\r\n\r\n' >&3; cat <&3`;
  // Without the token from the printed URL, the page comes with this status.
  assert.match(await demo.exec("bash", "-c", get), /^HTTP\/1.1 401 [\s\S]*<script/);
  assert.equal(await demo.exec("pgrep", "--count", "--full", "^/etcdlike .*--name=m"), "3\n");
  assert.equal((await demo.stop()).code, 0, demo.log);
});

/** Starts a copy of the executable under this name, in the suite's own network. */
async function startCopy(t: TestContext, name: string, flags: readonly string[] = [], env = {}) {
  const dir = scratchDir(t);
  copyFileSync(executablePath(), join(dir, name));
  const urls = await freeListenFlags();
  const member = new Running([join(dir, name), ...urls, ...flags], { cwd: dir, env });
  t.after(() => member.child.kill("SIGKILL"));
  await member.printed(ready);
  return { dir, member, endpoint: urls[0]?.split("=")[1] ?? "" };
}

test("a member keeps its name and signals, loads all four addons, and outlives its file", async (t) => {
  const { dir, member, endpoint } = await startCopy(t, "etcd");
  const { pid } = member.child;
  rmSync(join(dir, "etcd"));
  for (const signal of ["SIGUSR1", "SIGUSR2"] as const) member.child.kill(signal);
  await etcdctl(endpoint, "put", "old", "data");
  await useMember(t, endpoint);
  assert.equal(await run("cat", `/proc/${pid}/comm`), "etcd\n");
  assert.ok((await run("cat", `/proc/${pid}/cmdline`)).startsWith(`${dir}/etcd --listen-client-urls=`));
  assert.match(await run("cat", `/proc/${pid}/status`), /^THP_enabled:\s0$/m);
  const addons = new Set((await run("cat", `/proc/${pid}/maps`)).match(/\.etcdlike-\S+ \(deleted\)/g));
  assert.equal(addons.size, 4);
  assert.doesNotMatch(member.stderr, /Debugger listening/);
  member.child.kill("SIGTERM");
  assert.equal((await member.finished).code, 0);
});

test("the executable takes NODE_OPTIONS, and a configuration file from a pipe", async (t) => {
  const { member } = await startCopy(t, "etcdlike", [], { NODE_OPTIONS: "--jitless" });
  assert.match(member.stderr, /running without a JIT compiler/);
  const piped = await new Running([
    "bash",
    "-c",
    'exec "$0" --config-file /dev/fd/3 3< <(echo "heartbeat-interval: 777")',
    executablePath(),
  ]).finished;
  assert.match(piped.stderr, /--heartbeat-interval\[777ms\]/);
});

test("a value that looks like an option of Node stays a value", async (t) => {
  const { endpoint } = await startCopy(t, "etcdlike");
  for (const value of ["--node-options=--require=/missing", "--require=/missing", "--no-jitless"]) {
    await run(executablePath(), "put", `--endpoints=${endpoint}`, "--", "key", value);
    assert.equal(await etcdctl(endpoint, "get", "key"), `key\n${value}\n`);
  }
});

test("the executable loads no package from a directory above it", async (t) => {
  const dir = scratchDir(t);
  copyFileSync(executablePath(), join(dir, "etcdlike"));
  // ws and debug try to load these.
  for (const name of ["bufferutil", "utf-8-validate", "supports-color"]) {
    mkdirSync(join(dir, "node_modules", name), { recursive: true });
    writeFileSync(join(dir, "node_modules", name, "index.js"), "process.exit(77)");
  }
  const member = new Running([join(dir, "etcdlike"), ...(await freeListenFlags())], { cwd: dir });
  t.after(() => member.child.kill("SIGKILL"));
  await member.printed(ready);
  await run(join(dir, "etcdlike"), "--help");
});

test("the arm64 executable serves the data of an etcd under QEMU", async (t) => {
  const qemu = [await debianTool("qemu-arm64-user"), "-L", join(await systemFiles(), "usr")] as const;
  assert.match(await run(...qemu, executablePath("arm64"), "--version"), /^Go OS\/Arch: linux\/arm64$/m);
  const urls = await freeListenFlags();
  const flags = [...urls, `--data-dir=${await volumeOfEtcd(t)}`, "--election-timeout=5000"];
  const member = new Running([...qemu, executablePath("arm64"), ...flags], { timeoutMs: 600_000 });
  t.after(() => member.child.kill("SIGKILL"));
  await member.printed(ready);
  await useMember(t, urls[0]?.split("=")[1] ?? "");
});
