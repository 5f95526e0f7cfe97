// After a gap, no entry shows whether a member has the archived history. Its directory must.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../../node/lib/testing/eventually.ts";
import { headIntervalMsMax } from "../../../../node/tools/archive/format/format.ts";
import type { Cluster, ClusterMember } from "../../../tools/cluster.ts";
import { etcdctl } from "../../../tools/etcdctl.ts";
import { freePort } from "../../../tools/ports.ts";
import { runCommand } from "../../support/command.ts";
import { connect, put, statusWhen, stopArchiver, untilArchived } from "../support.ts";
import { archiveBeside, gaugeOf, parentsWith, splitOff, startEtcd, urlOf, write } from "./support.ts";

/** etcd purges its WAL when it starts. */
async function purgeFirstSegment(
  t: TestContext,
  first: ClusterMember,
  restart: () => Promise<void>,
): Promise<void> {
  const client = connect(t, urlOf(first));
  for (let i = 0; i < 90; i++) await put(client, "large", randomBytes(750_000).toString("base64"));
  await restart();
  const firstSegment = join(first.dataDir, "member", "wal", `${"0".repeat(16)}-${"0".repeat(16)}.wal`);
  await eventually("etcd purges its first segment", () => !existsSync(firstSegment));
}

async function restart(cluster: Cluster, member: ClusterMember): Promise<void> {
  await cluster.end(member);
  await cluster.run(member, "new");
}

test("a copied directory continues the archive, but a wiped one is rejected even after its WAL is purged", async (t) => {
  const flags = ["--snapshot-count=10", "--max-wals=1"];
  const { cluster, first, location } = await startEtcd(t, { flags, isVerified: false });
  const original = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "precious", "1"));
  await stopArchiver(original);
  await cluster.end(first);
  renameSync(first.dataDir, `${first.dataDir}.old`);
  cpSync(`${first.dataDir}.old`, first.dataDir, { recursive: true });
  await cluster.run(first, "new");
  const copied = archiveBeside(t, first, location);
  const revision = await write(urlOf(first), "precious", "2");
  assert.equal((await untilArchived([location], revision)).ranges.at(-1)?.timeline, 1);
  await stopArchiver(copied);

  await cluster.end(first);
  rmSync(first.dataDir, { recursive: true });
  await cluster.run(first, "new");
  await purgeFirstSegment(t, first, () => restart(cluster, first));
  const port = await freePort();
  await archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]).printed(
    "consent with --adopt-cluster",
  );
  assert.equal(await gaugeOf(port, "foreign_cluster"), 1);
  assert.equal((await statusWhen([location], () => true)).ranges.at(-1)?.last.revision, revision);
});

test("after a gap, a member that was never archived gets a timeline that does not displace the old one", async (t) => {
  const flags = ["--snapshot-count=10", "--snapshot-catchup-entries=5"];
  const { cluster, first, location } = await startEtcd(t, { flags });
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "a", "1"));
  await stopArchiver(archiver);
  const client = connect(t, urlOf(first));
  for (let i = 0; i < 40; i++) await put(client, "missed", "1");
  const added = await cluster.reserve("etcd");
  await etcdctl(urlOf(first), "member", "add", added.name, "--peer-urls", added.peerUrl);
  await cluster.run(added, "existing");
  const { memberId } = await client.status();
  await eventually("the first member is removed", () =>
    etcdctl(urlOf(added), "member", "remove", memberId).catch(() => ""),
  );
  const port = await freePort();
  archiveBeside(t, added, location, [`--listen=127.0.0.1:${port}`]);
  assert.deepEqual(await parentsWith(location, 2), [undefined, undefined]);
  const { stdout, stderr } = await runCommand(["archive", "status", location]);
  assert.match(stdout, /Timeline 1 does not expire with timeline 2/);
  assert.match(stderr, /the latest state is ambiguous/);
  assert.ok((await gaugeOf(port, "last_gap_timestamp_seconds")) > 0);
});

test("after a gap, a member that was forced out of its cluster does not displace the old timeline", async (t) => {
  const flags = ["--snapshot-count=10", "--max-wals=1"];
  const { cluster, first, location } = await startEtcd(t, { flags, isVerified: false });
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "common", "1"));
  // The peers join after the base snapshot, so only the segments know of them.
  for (let i = 0; i < 2; i++) {
    const joined = await cluster.reserve("etcd");
    await eventually("the member is added", () =>
      etcdctl(urlOf(first), "member", "add", joined.name, "--peer-urls", joined.peerUrl).catch(() => ""),
    );
    await cluster.run(joined, "existing");
  }
  // If a join has cost the quorum for long, the archiver leaves the next entries to the others, and exits with 1.
  archiver.child.kill("SIGTERM");
  await archiver.finished;
  const other = cluster.member(1);
  const othersArchiver = archiveBeside(t, other, location);
  await untilArchived([location], await write(urlOf(other), "joined", "1"));
  await stopArchiver(othersArchiver);
  await splitOff(cluster, first);
  await purgeFirstSegment(t, first, () => splitOff(cluster, first));
  archiveBeside(t, first, location);
  const { ranges } = await statusWhen([location], (status) => status.ranges.at(-1)?.last.revision === 93);
  assert.equal(ranges.at(-1)?.timeline, 2);
  archiveBeside(t, other, location);
  const revision = await write(urlOf(other), "original", "1");
  await statusWhen([location], (status) =>
    status.ranges.some(({ timeline, last }) => timeline === 1 && last.revision === revision),
  );
});

test("after a gap, a forced member reports a failure while its former cluster is archived", async (t) => {
  const flags = ["--snapshot-count=10", "--max-wals=1"];
  const { cluster, first, location } = await startEtcd(t, { count: 3, flags, isVerified: false });
  const other = cluster.member(1);
  archiveBeside(t, other, location, ["--window=60s"]);
  await untilArchived([location], await write(urlOf(other), "common", "1"));
  await splitOff(cluster, first);
  await purgeFirstSegment(t, first, () => splitOff(cluster, first));
  const port = await freePort();
  await archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]).printed(
    "the member has none of its former peers left",
  );
  assert.equal(await gaugeOf(port, "failures"), 1);
  const { ranges } = await untilArchived([location], await write(urlOf(other), "original", "1"));
  assert.deepEqual(new Set(ranges.map(({ timeline }) => timeline)), new Set([1]));
});

test("a wiped cluster stays rejected while it takes large writes", async (t) => {
  const { cluster, first, location } = await startEtcd(t, { isVerified: false });
  const original = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "precious", "1"));
  await stopArchiver(original);
  await cluster.end(first);
  rmSync(first.dataDir, { recursive: true });
  await cluster.run(first, "new");
  const archiver = archiveBeside(t, first, location);
  await archiver.printed("consent with --adopt-cluster");
  const client = connect(t, urlOf(first));
  const value = randomBytes(450_000).toString("base64");
  for (let i = 0; i < 300; i++) await put(client, "large", value);
  assert.doesNotMatch(archiver.stderr, /starting a new/);
});

test("a directory that was rolled back in place stays rejected after a purge and a restart of the archiver", async (t) => {
  const flags = ["--snapshot-count=10", "--max-wals=1"];
  const { cluster, first, dir, location } = await startEtcd(t, { flags, isVerified: false });
  const member = join(first.dataDir, "member");
  await cluster.end(first);
  cpSync(member, join(dir, "copy"), { recursive: true });
  await cluster.run(first, "new");
  const original = archiveBeside(t, first, location);
  const revision = await write(urlOf(first), "precious", "1");
  await untilArchived([location], revision);
  await stopArchiver(original);
  await cluster.end(first);
  for (const name of ["snap", "wal"]) rmSync(join(member, name), { recursive: true });
  cpSync(join(dir, "copy"), member, { recursive: true });
  await cluster.run(first, "new");
  const rejecting = archiveBeside(t, first, location);
  await rejecting.printed("consent with --adopt-cluster");
  await stopArchiver(rejecting, /not stored: .*--adopt-cluster/);

  await purgeFirstSegment(t, first, () => restart(cluster, first));
  await archiveBeside(t, first, location).printed("consent with --adopt-cluster");
  assert.equal((await statusWhen([location], () => true)).ranges.at(-1)?.last.revision, revision);
});

test("a rejected directory may have a gap again once its right data is back", async (t) => {
  const flags = ["--snapshot-count=10", "--max-wals=1"];
  const { cluster, first, dir, location } = await startEtcd(t, { flags, isVerified: false });
  const member = join(first.dataDir, "member");
  const exchange = async ({ keepAs, use }: { readonly keepAs: string; readonly use: string }) => {
    await cluster.end(first);
    cpSync(member, join(dir, keepAs), { recursive: true });
    for (const name of ["snap", "wal"]) rmSync(join(member, name), { recursive: true });
    cpSync(join(dir, use), member, { recursive: true });
    await cluster.run(first, "new");
  };
  await exchange({ keepAs: "old", use: "old" });
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "precious", "1"));
  await stopArchiver(archiver);
  await exchange({ keepAs: "right", use: "old" });
  const rejecting = archiveBeside(t, first, location);
  await rejecting.printed("consent with --adopt-cluster");
  await stopArchiver(rejecting, /not stored: .*--adopt-cluster/);
  await exchange({ keepAs: "wrong", use: "right" });
  const continuing = archiveBeside(t, first, location);
  await untilArchived([location], await write(urlOf(first), "precious", "2"));
  await stopArchiver(continuing);

  await purgeFirstSegment(t, first, () => restart(cluster, first));
  const last = archiveBeside(t, first, location);
  await eventually("the archiver decides", () => /the archive has a gap|--adopt-cluster/.test(last.stderr));
  assert.doesNotMatch(last.stderr, /--adopt-cluster/);
});

test("an archiver does not start with an unusable scratch directory", async (t) => {
  const { first, location } = await startEtcd(t);
  const scratch = join(first.dataDir, "member", "snap", "db", "scratch");
  const { code, stderr } = await archiveBeside(t, first, location, ["--scratch-dir", scratch]).finished;
  assert.equal(code, 1);
  assert.match(stderr, /ENOTDIR.*Pass a writable directory/);
});

test("an archiver is ready once it has reached its member, and counts the failure until then", async (t) => {
  const { cluster, first, location } = await startEtcd(t);
  await cluster.end(first);
  const port = await freePort();
  await archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]).printed("failed; retrying");
  const readiness = async () => (await fetch(`http://127.0.0.1:${port}/ready`)).status;
  assert.deepEqual([await gaugeOf(port, "failures"), await readiness()], [1, 503]);
  await cluster.run(first, "new");
  await untilArchived([location], 1);
  assert.deepEqual([await gaugeOf(port, "failures"), await readiness()], [0, 200]);
});

test("after a period without times, the gauges of a quiet cluster do not wait for the next head record", async (t) => {
  const { first, location } = await startEtcd(t);
  const archiver = archiveBeside(t, first, location);
  await untilArchived([location], 1);
  await stopArchiver(archiver);
  await etcdctl(urlOf(first), "user", "add", "alice:secret");
  // A shorter pause is within the tolerance for clocks, and starts no new period.
  await sleep(6_000);
  const [port, restartMs] = [await freePort(), Date.now()];
  archiveBeside(t, first, location, [`--listen=127.0.0.1:${port}`]);
  const isCurrent = async () =>
    (await gaugeOf(port, "last_recoverable_timestamp_seconds")) > restartMs / 1000;
  await eventually("the gauge passes the restart", isCurrent, headIntervalMsMax);
});
