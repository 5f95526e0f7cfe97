// The package's `startCluster`, with etcdctl as the client. test/install runs it from the installed package.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { Etcd3, type IOptions } from "etcd3";
import type * as Exports from "../../node/index.ts";
import { must } from "../../node/lib/assert.ts";
import { eventually } from "../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../node/lib/testing/scratch.ts";
import { etcdctlCommand } from "../tools/etcdctl.ts";
import { binPath, Running } from "./support/command.ts";

const bundled = new URL("index.js", pathToFileURL(binPath)).href;
const { startCluster }: typeof Exports = await import(bundled);
const [etcdctlPath] = await etcdctlCommand("unused");

function etcdctl(env: Readonly<Record<string, string>>, line: string) {
  const timeouts = ["--dial-timeout=30s", "--command-timeout=30s"];
  return new Running([etcdctlPath, ...timeouts, ...line.split(" ")], { env }).finished;
}

const childrenOf = (pid: number | undefined) =>
  String(execFileSync("pgrep", ["-P", String(pid)]))
    .trim()
    .split("\n");

test("a cluster with TLS and authentication fails over after a kill and a pause, and keeps its data", async () => {
  const names = new Set<string>();
  await using cluster = await startCluster({ tls: true, auth: true, onLog: (_, name) => names.add(name) });
  const { env, members, tls, auth } = cluster;
  const at = ({ endpoint }: Exports.ClusterMember) => ({ ...env, ETCDCTL_ENDPOINTS: endpoint });
  assert.deepEqual([...names].sort(), ["m1", "m2", "m3"]);
  assert.match(tls?.key ?? "", /PRIVATE KEY/);
  assert.equal(env["ETCDCTL_PASSWORD"], auth?.password);
  assert.equal((await etcdctl(env, "put a 1")).stdout, "OK\n");
  const [rootCertificate, certChain, privateKey] = [tls?.ca, tls?.cert, tls?.key].map((pem) =>
    Buffer.from(pem ?? ""),
  );
  const credentials = { rootCertificate, certChain, privateKey } as NonNullable<IOptions["credentials"]>;
  const client = new Etcd3({ hosts: cluster.endpoints, credentials, auth: must(auth, "there is a login") });
  assert.equal(
    await client
      .get("a")
      .string()
      .finally(() => client.close()),
    "1",
  );
  const anonymous = { ...env, ETCDCTL_USER: "", ETCDCTL_PASSWORD: "" };
  assert.match((await etcdctl(anonymous, "get a")).stderr, /permission denied/);

  const first = await cluster.leader();
  const [{ Status }] = JSON.parse((await etcdctl(at(first), "endpoint status -w json")).stdout);
  assert.equal(Status.leader, Status.header.member_id);
  await first.kill();
  assert.throws(() => first.pause(), /m\d is stopped; restart it first/);
  const second = await cluster.leader();
  assert.notEqual(second, first);
  assert.equal((await etcdctl(at(second), "put a 2")).stdout, "OK\n");
  await first.restart();
  assert.equal((await etcdctl(at(first), "get a")).stdout, "a\n2\n");

  const paused = await cluster.leader();
  paused.pause();
  const third = await cluster.leader();
  assert.deepEqual([paused.state, third.state], ["paused", "running"]);
  paused.resume();
  assert.notEqual(await cluster.leader(), paused);

  await Promise.all(members.map((member) => member.kill()));
  await assert.rejects(
    cluster.leader(100),
    /no leader after 100 ms: m1 is stopped, m2 is stopped, m3 is stopped/,
  );
  for (const member of members) await member.restart();
  assert.equal((await etcdctl(env, "get a")).stdout, "a\n2\n");
  await cluster.stop();
  assert.ok(!existsSync(must(env["ETCDCTL_CACERT"], "the CA has a file")));
  await assert.rejects(first.restart(), /the cluster is stopped/);
});

test("a running or paused member is restarted gracefully, once for concurrent calls", async () => {
  const log: string[] = [];
  await using cluster = await startCluster({ size: 1, onLog: (line) => log.push(line) });
  const member = await cluster.leader();
  member.pause();
  await Promise.all([member.restart(), member.restart()]);
  const count = (text: string) => log.filter((line) => line.includes(text)).length;
  assert.deepEqual([count("closed etcd server"), count('"Running: "')], [1, 2]);
  assert.equal((await etcdctl(cluster.env, "put a 1")).stdout, "OK\n");
});

test("a failed start rejects with the reason", async () => {
  for (const [options, reason] of [
    [{ flags: ["--wrong"] }, /m\d exited with code 2: flag provided but not defined: -+wrong/],
    [{ size: 1, startTimeoutMs: 1 }, /m1 was not ready within 1 ms/],
    [{ size: 0 }, /size must be a whole number from 1 to 99, not 0/],
    [{ tls: "yes" }, /tls must be true or false, not 'yes'/],
    [{ members: 3 }, /unknown option "members"; the options are size, /],
  ] as const)
    await assert.rejects(startCluster(options as Exports.ClusterOptions), reason);
});

for (const [how, ending, output] of [
  ["finishes without stop()", "", ""],
  ["is killed", 'process.kill(process.pid, "SIGKILL")', ""],
  ["stops the cluster", "await cluster.stop(); console.log('stopped')", "stopped\n"],
] as const) {
  test(`no process or file is left when the parent of a paused and a killed member ${how}`, async (t) => {
    const tempDir = scratchDir(t);
    const program = `const cluster = await (await import("${bundled}")).startCluster({ size: 2 });
      cluster.members[0].pause();
      await cluster.members[1].kill();
      process.stdin.resume().on("end", async () => { ${ending} });
      console.log("started");`;
    const parent = new Running([process.execPath, "-e", program], { env: { TMPDIR: tempDir } });
    await parent.printed("started");
    const pids = childrenOf(parent.child.pid);
    assert.deepEqual([pids.length, readdirSync(tempDir).length], [2, 1]);
    parent.child.stdin.end();
    const { stdout, stderr } = await parent.finished;
    assert.deepEqual([stdout, stderr], [`started\n${output}`, ""]);
    await eventually("the children exit", () => !pids.some((pid) => existsSync(`/proc/${pid}/exe`)));
    assert.deepEqual(readdirSync(tempDir), []);
  });
}

test("stop() reports a member that has exited by itself", async () => {
  const cluster = await startCluster({ size: 1 });
  execFileSync("pkill", ["-KILL", "-P", String(process.pid), "-f", "--", "--name=m1"]);
  await eventually("the exit is noticed", () => cluster.members[0]?.state === "stopped");
  await assert.rejects(cluster.stop(), /^Error: m1 exited with SIGKILL$/);
});
