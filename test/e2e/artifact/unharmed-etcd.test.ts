// The tools must not harm a real etcd while they wait for a bucket, a disk or a pipe.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { MemberClient } from "../../../node/common/etcd-client/member-client.ts";
import { utf8 } from "../../../node/lib/bytes.ts";
import { eventually } from "../../../node/lib/testing/eventually.ts";
import { scratchDir } from "../../../node/lib/testing/scratch.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { services } from "../../../node/wire/services.ts";
import { etcdctl } from "../../tools/etcdctl.ts";
import { type Member, startMember } from "../../tools/member.ts";
import { preloadLibrary } from "../../tools/preload.ts";
import { runCommand, startCommand } from "../support/command.ts";

const keyCount = 45;
const value = new Uint8Array(1_000_000).fill(97);

/** Starts an etcd whose store has half of its quota, and is larger than the buffers between it and a stalled tool. */
async function halfFullEtcd(t: TestContext, tool = "etcd") {
  const etcd = await startMember(t, { kind: "etcd", tool, flags: ["--quota-backend-bytes=90000000"] });
  const client = new MemberClient(etcd.clientUrl, { tls: undefined, login: undefined });
  t.after(() => client.close());
  const put = async (i: number) => {
    const request = codecs.PutRequest.create({ key: utf8(`key${i}`), value });
    return (await client.call(services.kv.put, request)).header?.revision ?? 0;
  };
  for (let i = 0; i < keyCount; i++) await put(i);
  /** An open Snapshot stream makes the writes raise NOSPACE, and the defragmentation hang. */
  const expectUnharmed = async () => {
    for (let i = 0; i < keyCount; i++)
      await client.call(services.kv.compact, { revision: await put(i), physical: true });
    await etcdctl(etcd, "defrag");
    assert.equal(await etcdctl(etcd, "alarm", "list"), "");
  };
  return { etcd, expectUnharmed };
}

/** Starts an S3 server that has no objects, and never responds to a PUT. */
async function stalledBucket(t: TestContext) {
  const stalled = Promise.withResolvers<void>();
  const server = createServer((request, response) => {
    request.resume();
    const created = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
    if (request.method === "PUT") stalled.resolve();
    else if (request.method === "POST") response.end(created);
    else response.writeHead(404).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { stalled: stalled.promise, flags: ["--s3-endpoint", endpoint, "--s3-path-style"] };
}

function startUpload(t: TestContext, etcd: Member, args: readonly string[], env = {}) {
  const upload = startCommand(["snapshot", "upload", "--endpoints", etcd.clientUrl, ...args], {
    env: { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_EC2_METADATA_DISABLED: "true", ...env },
  });
  t.after(() => upload.child.kill("SIGKILL"));
  return upload;
}

/** Returns the environment in which writes to a path with "/member" hang, and a function that starts the hang. */
function hungDisk(t: TestContext) {
  const dir = scratchDir(t);
  const library = preloadLibrary(join(import.meta.dirname, "../support/hung-disk.c"));
  return {
    env: { LD_PRELOAD: library, HUNG_DISK_FOLDER: dir },
    hang: (pid: number | undefined) => writeFileSync(join(dir, `hang-${pid}`), ""),
  };
}

/** Returns the sum of a metric's series whose labels match. */
async function metricOf(member: Member, series: string): Promise<number> {
  const text = await (await fetch(`${member.clientUrl}/metrics`)).text();
  const lines = text.matchAll(new RegExp(`^${series}\\S* (\\S+)$`, "gm"));
  return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
}

const callsOf = (state: "started" | "handled", method: string) =>
  `grpc_server_${state}_total\\S*grpc_method="${method}"`;

for (const [tool, hasScratchDir] of [
  ["etcd-3.5", false],
  ["etcd", true],
  ["etcd-3.7", false],
] as const) {
  test(`a stalled bucket does not harm ${tool}, ${hasScratchDir ? "with" : "without"} --scratch-dir`, async (t) => {
    const [{ etcd, expectUnharmed }, bucket, dir] = [
      await halfFullEtcd(t, tool),
      await stalledBucket(t),
      scratchDir(t),
    ];
    const flags = [...bucket.flags, ...(hasScratchDir ? ["--scratch-dir", dir] : [])];
    const upload = startUpload(t, etcd, ["s3://backups/one.db", ...flags], { TMPDIR: dir });
    await Promise.race([bucket.stalled, upload.finished.then(({ stdout }) => assert.fail(stdout))]);
    await expectUnharmed();
    upload.child.kill("SIGKILL");
    await upload.finished;
    assert.deepEqual(
      readdirSync(dir).filter((name) => name.startsWith("etcdlike")),
      [],
    );
  });
}

test("a destination directory that hangs does not harm etcd", async (t) => {
  const [{ etcd, expectUnharmed }, disk] = [await halfFullEtcd(t), hungDisk(t)];
  const dir = join(scratchDir(t), "member");
  mkdirSync(dir);
  const upload = startUpload(t, etcd, [join(dir, "one.db")], disk.env);
  disk.hang(upload.child.pid);
  await eventually(
    "etcd has sent the snapshot",
    async () => (await metricOf(etcd, callsOf("handled", "Snapshot"))) === 1,
  );
  await expectUnharmed();
  assert.equal(upload.child.exitCode, null);
});

test("a scratch directory that hangs cancels the snapshot", async (t) => {
  const [{ etcd, expectUnharmed }, disk, dir] = [await halfFullEtcd(t), hungDisk(t), scratchDir(t)];
  const flags = ["--scratch-dir", join(dir, "member"), "--snapshot-timeout=1s"];
  const env = { ...disk.env, HUNG_DISK_CALL: "write" };
  const upload = startUpload(t, etcd, [join(dir, "one.db"), ...flags], env);
  disk.hang(upload.child.pid);
  await upload.printed("(--scratch-dir) is too slow");
  await eventually(
    "etcd has ended the stream",
    async () => (await metricOf(etcd, callsOf("handled", "Snapshot"))) === 1,
  );
  await expectUnharmed();
  assert.equal(upload.child.signalCode, null, "the stream ended before the process was killed");
  assert.equal(existsSync(join(dir, "one.db")), false);
});

test("an upload from etcd needs no usable $TMPDIR, and is verified without HashKV, which blocks writes", async (t) => {
  const [etcd, dir] = [await startMember(t, { kind: "etcd" }), scratchDir(t)];
  await etcdctl(etcd, "put", "a", "1");
  const plain = await startUpload(t, etcd, [join(dir, "one.db")], { TMPDIR: "/dev/null" }).finished;
  assert.equal(plain.code, 0, plain.stdout);
  const verified = await startUpload(t, etcd, [join(dir, "two.db"), "--scratch-dir", dir]).finished;
  assert.equal(JSON.parse(verified.stdout).verification.isSound, true);
  assert.equal(await metricOf(etcd, callsOf("started", "HashKV")), 0);
});

test("an etcdlike member's snapshot goes to the destination without a temporary file", async (t) => {
  const [member, dir] = [await startMember(t, { kind: "etcdlike" }), scratchDir(t)];
  const { code, stderr } = await startUpload(t, member, [join(dir, "one.db")]).finished;
  assert.equal(code, 0);
  assert.doesNotMatch(stderr, /downloaded the snapshot/);
});

test("watch closes its stream while its reader is stalled, and loses no event", async (t) => {
  const { etcd } = await halfFullEtcd(t);
  const watch = startCommand(["watch", "key", "--prefix", "--rev=2", "--endpoints", etcd.clientUrl]);
  t.after(() => watch.child.kill("SIGKILL"));
  watch.child.stdout.pause();
  await eventually(
    "the watch has ended",
    async () => (await metricOf(etcd, callsOf("handled", "Watch"))) === 1,
  );
  assert.equal(await metricOf(etcd, "etcd_debugging_mvcc_watcher_total"), 0);
  await etcdctl(etcd, "put", "key-last", "end");
  watch.child.stdout.resume();
  await eventually("the last event is printed", () => watch.stdout.endsWith("key-last\nend\n"));
  const keys = Array.from({ length: keyCount }, (_, i) => `key${i}`);
  assert.deepEqual(watch.stdout.match(/^key.*/gm), [...keys, "key-last"]);
  assert.equal(watch.stderr, "");
});

test("the commands for data directories create nothing in that of a running etcd", async (t) => {
  const [etcd, dir] = [await startMember(t, { kind: "etcd" }), scratchDir(t)];
  await etcdctl(etcd, "put", "a", "1");
  const db = join(etcd.dataDir, "member/snap/db");
  const namesOf = () => readdirSync(etcd.dataDir, { recursive: true }).sort();
  const [before, inode] = [namesOf(), statSync(db).ino];
  const salvage = await runCommand([
    "snapshot",
    "salvage",
    etcd.dataDir,
    "--snapshot-file",
    join(dir, "s.db"),
  ]);
  assert.match(salvage.stdout, /held by a running etcd/);
  for (const args of [
    ["inspect", etcd.dataDir],
    ["snapshot", "status", db],
    ["hashkv", db],
    ["defrag", "--data-dir", etcd.dataDir],
    ["export-datadir", "--data-dir", etcd.dataDir, "--out", join(dir, "out")],
    ["snapshot", "restore", db, "--skip-hash-check", "--data-dir", etcd.dataDir],
  ])
    await runCommand(args);
  assert.deepEqual([namesOf(), statSync(db).ino], [before, inode]);
  await etcdctl(etcd, "put", "a", "2");
});

for (const tool of ["etcd-3.5", "etcd"]) {
  test(`${tool} ends the snapshot of a suspended upload by itself`, async (t) => {
    const [{ etcd, expectUnharmed }, dir, disk] = [await halfFullEtcd(t, tool), scratchDir(t), hungDisk(t)];
    const args = [join(dir, "one.db"), "--scratch-dir", join(dir, "member"), "--snapshot-timeout=5s"];
    // The hung disk keeps the download from ending before the signal arrives.
    const upload = startUpload(t, etcd, args, { ...disk.env, HUNG_DISK_CALL: "write" });
    disk.hang(upload.child.pid);
    await eventually(async () => (await metricOf(etcd, callsOf("started", "Snapshot"))) > 0);
    upload.child.kill("SIGSTOP");
    assert.equal(await metricOf(etcd, callsOf("handled", "Snapshot")), 0);
    await eventually(async () => (await metricOf(etcd, callsOf("handled", "Snapshot"))) > 0);
    await expectUnharmed();
  });
}
