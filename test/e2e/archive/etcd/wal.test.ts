// Only committed entries are archived from the WAL of a real etcd, whatever else it holds. What is missed is a gap.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { concatBytes, utf8 } from "../../../../node/lib/bytes.ts";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import { nodeDisk } from "../../../../node/storage/disk.ts";
import { runSteps } from "../../../../node/storage/disk-steps.ts";
import { openLog, walOptions } from "../../../../node/storage/wal/open-log.ts";
import { readWal } from "../../../../node/storage/wal/read.ts";
import { Wal } from "../../../../node/storage/wal/wal.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import type { ClusterMember } from "../../../tools/cluster.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { freePort } from "../../../tools/ports.ts";
import { runCommand } from "../../support/command.ts";
import { connect, mustRun, put, statusWhen, stopArchiver, untilArchived } from "../support.ts";
import { archiveBeside, expectRevision, gaugeOf, type Setup, startEtcd, urlOf, write } from "./support.ts";

const walDirOf = ({ dataDir }: ClusterMember) => join(dataDir, "member", "wal");
const segmentsOf = (member: ClusterMember) =>
  readdirSync(walDirOf(member)).filter((name) => name.endsWith(".wal"));
const largeValue = () => randomBytes(750_000).toString("base64");

/** Leaves the archived leader with writes that no other member has, and lets the others go on without it. */
async function strandLeader(t: TestContext, setup: Setup, writeCount: number) {
  const { cluster, location } = setup;
  const statuses = await Promise.all(cluster.members.map((one) => connect(t, urlOf(one)).status()));
  const leader = cluster.member(statuses.findIndex(({ isLeader }) => isLeader));
  const followers = cluster.members.filter((one) => one !== leader);
  const archiver = archiveBeside(t, leader, location);
  await untilArchived([location], await write(urlOf(leader), "committed", "1"));
  const client = connect(t, urlOf(leader), { timeoutMs: 1_500 });
  await client.status();
  await Promise.all(followers.map((one) => cluster.kill(one)));
  await Promise.all([1, 2, 3].map((i) => assert.rejects(put(client, `uncommitted-${i}`, "x"))));
  assert.ok(readFileSync(join(walDirOf(leader), segmentsOf(leader)[0] ?? "")).includes("uncommitted-3"));
  await cluster.kill(leader);
  await Promise.all(followers.map((one) => cluster.run(one, "new")));
  const other = connect(t, urlOf(followers[0] as ClusterMember));
  for (let i = 0; i < writeCount; i++) await put(other, `later-${i}`, "y");
  // After a snapshot, etcd serves only once a further entry has been applied.
  const nudge = setInterval(() => put(other, "nudge", "z").catch(() => {}), 1_000);
  await cluster.run(leader, "new").finally(() => clearInterval(nudge));
  return { leader, archiver, revision: await put(other, "last", "1") };
}

test("a leader's uncommitted writes are not archived, and the writes that overwrite them are", async (t) => {
  const setup = await startEtcd(t, { count: 3 });
  const { leader, revision } = await strandLeader(t, setup, 5);
  await untilArchived([setup.location], revision);
  const log = await mustRun(["archive", "log", setup.location]);
  assert.doesNotMatch(log, /uncommitted/);
  assert.match(log, /later-0/);
  for (const one of [3, revision]) await expectRevision(t, setup, urlOf(leader), one);
});

test("uncommitted writes that a received snapshot replaces are not archived, and the gap is reported", async (t) => {
  const flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
  const setup = await startEtcd(t, { count: 3, flags });
  const { leader, archiver, revision } = await strandLeader(t, setup, 60);
  assert.match(readFileSync(leader.process?.logFile ?? "", "utf8"), /applied incoming Raft snapshot/);
  await archiver.printed("the archive has a gap");
  assert.match(archiver.stderr, /a snapshot from the leader has replaced entry/);
  const { gaps, ranges } = await untilArchived([setup.location], revision);
  assert.deepEqual(
    gaps.map(({ after }) => after.revision),
    [2],
  );
  assert.deepEqual(
    ranges.map(({ timeline }) => timeline),
    [1, 1],
  );
  const log = await runCommand(["archive", "log", setup.location]);
  assert.equal(log.code, 3, "the log spans the gap");
  assert.doesNotMatch(log.stdout, /uncommitted/);
  await expectRevision(t, setup, urlOf(leader), ranges.at(-1)?.last.revision ?? 0);
});

test("entries of 1 MB are archived across segment cuts and a restart, and purged segments are a gap", async (t) => {
  const setup = await startEtcd(t, { flags: ["--snapshot-count=20", "--max-wals=2"], isVerified: false });
  const { cluster, first, location } = setup;
  const client = connect(t, urlOf(first));
  const writeLarge = async (count: number) => {
    for (let i = 1; i < count; i++) await put(client, `large-${i % 5}`, largeValue());
    return put(client, "small", "1");
  };
  let archiver = archiveBeside(t, first, location);
  await untilArchived([location], 1);
  await untilArchived([location], await writeLarge(70));
  await stopArchiver(archiver);
  const missed = await writeLarge(20);
  archiver = archiveBeside(t, first, location);
  await untilArchived([location], missed);
  await stopArchiver(archiver);
  assert.doesNotMatch(archiver.stderr, /has a gap/);
  assert.equal(segmentsOf(first).length, 2);
  for (const one of [66, missed - 1]) await expectRevision(t, setup, urlOf(first), one);

  const purged = segmentsOf(first).map((name) => join(walDirOf(first), name));
  await writeLarge(150);
  // etcd purges at its start, and then every 30 s.
  await cluster.end(first);
  await cluster.run(first, "new");
  await eventually("etcd purges its old segments", () => !purged.some(existsSync));
  archiver = archiveBeside(t, first, location);
  await archiver.printed("has been purged");
  const last = await write(urlOf(first), "last", "1");
  const { gaps } = await untilArchived([location], last);
  assert.equal(gaps.at(-1)?.after.revision, missed);
  await expectRevision(t, setup, urlOf(first), last);
});

test("a torn record at the end of the WAL is skipped, and archiving goes on after etcd has repaired it", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, location } = setup;
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "a", "1"));
  await cluster.kill(first);
  const { file, offset } = readWal(nodeDisk, walDirOf(first)).end;
  // The length of a record of 4,096 bytes, and only its first bytes.
  const torn = Buffer.concat([Buffer.of(0, 16, 0, 0, 0, 0, 0, 0, 8, 2, 16, 1, 26), randomBytes(100)]);
  const descriptor = openSync(file, "r+");
  writeSync(descriptor, torn, 0, torn.length, offset);
  closeSync(descriptor);
  await archiver.printed("failed; retrying");
  const { logFile } = await cluster.run(first, "new");
  assert.match(readFileSync(logFile, "utf8"), /repaired/);
  const revision = await write(urlOf(first), "b", "2");
  await untilArchived([location], revision);
  assert.doesNotMatch(archiver.stderr, /has a gap/);
  await expectRevision(t, setup, urlOf(first), revision);
});

test("the archiver stops at an entry that it does not understand, and its metrics say so", async (t) => {
  const setup = await startEtcd(t);
  const { cluster, first, location } = setup;
  const port = await freePort();
  const archiver = archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]);
  await untilArchived([location], await write(urlOf(first), "known", "1"));
  assert.equal(await gaugeOf(port, "unknown_entry"), 0);
  await cluster.end(first);

  // etcd applies the put, and ignores field 2000, as an older release does with the entry of a newer one.
  const request = codecs.InternalRaftRequest.create({
    ID: 1n,
    put: codecs.PutRequest.create({ key: utf8("unknown"), value: utf8("1") }),
  });
  const data = concatBytes([codecs.InternalRaftRequest.encode(request), Uint8Array.of(0x80, 0x7d, 1)]);
  const options = { disk: nodeDisk, memberDir: join(first.dataDir, "member"), walDir: undefined };
  const { lastIndex, hardState } = readWal(nodeDisk, walDirOf(first));
  const wal = new Wal(walOptions(options), openLog(options).position);
  wal.appendEntry({ type: "EntryNormal", term: hardState.term, index: lastIndex + 1, data });
  runSteps(nodeDisk, wal.close());
  await cluster.run(first, "new");
  await write(urlOf(first), "later", "1");
  assert.match(await etcdctl(urlOf(first), "get", "unknown"), /^unknown\n1/);

  await archiver.printed(`entry ${lastIndex + 1} has field 2000`);
  assert.match(archiver.stderr, /"level":"error".*needs a newer version of etcdlike/);
  assert.equal(await gaugeOf(port, "unknown_entry"), 1);
  await stopArchiver(archiver, /not stored: the archiver has stopped at an unknown entry/);
  const again = archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]);
  await again.printed(`entry ${lastIndex + 1} has field 2000`);
  assert.equal(await gaugeOf(port, "unknown_entry"), 1);
  const { ranges } = await statusWhen([location], () => true);
  assert.deepEqual(
    ranges.map(({ last }) => last.revision),
    [2],
  );
});
