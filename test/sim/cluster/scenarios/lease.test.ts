// Scripted scenarios of disk and process stalls that must not expire a lease.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReadOutcome } from "../../../../node/core/replica/read-barrier.ts";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { leaseId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { ScriptedCluster, type ScriptedClusterOptions } from "./scripted-cluster.ts";

const lease = leaseId(7n);
const ttlSeconds = 2;

/** Creates a cluster with a lease that has just been granted. */
function withLease(options: ScriptedClusterOptions): {
  cluster: ScriptedCluster;
  leader: Replica;
  follower: Replica;
} {
  const cluster = new ScriptedCluster(options);
  const leader = cluster.awaitLeader();
  cluster.runFor(1_000);
  leader.writes.propose(
    { leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: ttlSeconds }) },
    () => {},
  );
  cluster.runUntil(() => leader.lessor.has(lease), "the grant");
  return { cluster, leader, follower: cluster.running.find((one) => one !== leader) ?? leader };
}

/** Sends a renewal to the member. The result is filled in when it responds. */
function renew(cluster: ScriptedCluster, replica: Replica): { barrier?: ReadOutcome; isRenewed?: boolean } {
  const result: ReturnType<typeof renew> = {};
  replica.renewals.barrier((outcome) => {
    result.barrier = outcome;
    result.isRenewed = outcome.ok && replica.lessor.renew(lease, cluster.member(replica.nodeId).nowMs()).ok;
  });
  return result;
}

/** Writes until the leader, whose disk is stalled, has filled its write buffer and stops applying entries. */
function fillOverlay(cluster: ScriptedCluster, follower: Replica): void {
  for (let i = 0; i < 5; i++) cluster.write(follower.nodeId, `k${i}`, "v".repeat(1_000));
}

test("a leader whose disk stalls keeps renewing leases and serving the writes that its followers commit", () => {
  const { cluster, leader } = withLease({ voters: 3 });
  cluster.member(leader.nodeId).diskStalledUntilMs = cluster.nowMs + 60_000;
  cluster.write(leader.nodeId, "k", "v");
  const renewal = renew(cluster, leader);
  const read = cluster.read(leader.nodeId, "k");
  cluster.runFor(20);
  assert.deepEqual([leader.isLeader, renewal.isRenewed, read.value], [true, true, "v"]);
  assert.ok(leader.lastLogEntry.index < leader.appliedIndex, "its own log lacks the write");
});

test("a write that a leader acknowledged while its disk stalled survives a power cut of the whole cluster", () => {
  const { cluster, leader, follower } = withLease({ voters: 3 });
  cluster.member(leader.nodeId).diskStalledUntilMs = cluster.nowMs + 60_000;
  cluster.write(leader.nodeId, "k", "v");
  cluster.runFor(500);
  const members = cluster.running.map(({ nodeId }) => cluster.member(nodeId));
  for (const member of members) member.crash(true);
  for (const member of members) member.start();
  cluster.awaitLeader();
  for (const { nodeId } of [leader, follower]) assert.equal(cluster.readServed(nodeId, "k"), "v");
});

test("a leader that cannot apply entries expires no lease while a renewal is waiting, and fails the renewal when it transfers leadership", () => {
  const { cluster, leader, follower } = withLease({ voters: 3, settings: { flushBytesMax: 1_000 } });
  cluster.runFor(1_000);
  cluster.member(leader.nodeId).diskStalledUntilMs = cluster.nowMs + 60_000;
  fillOverlay(cluster, follower);
  const renewal = renew(cluster, leader);
  cluster.runFor(1_500);
  assert.equal(renewal.barrier, undefined);
  cluster.runUntil(() => !leader.isLeader, "the handover");
  assert.deepEqual(renewal.barrier, { ok: false, reason: "leaderChanged" });
  const next = cluster.awaitLeader();
  cluster.runFor(100);
  const again = renew(cluster, next);
  cluster.runFor(20);
  assert.equal(again.isRenewed, true);
});

test("reads and renewals finish when every response to the leader takes longer than the retry interval of a read", () => {
  let delayMs = 0;
  const { cluster, leader, follower } = withLease({
    voters: 3,
    delayMs: ({ type }) => (type === "MsgHeartbeatResp" ? delayMs : 0),
  });
  delayMs = 700;
  const renewal = renew(cluster, leader);
  const reads = [leader, follower].map(({ nodeId }) => cluster.read(nodeId, "k"));
  cluster.runFor(1_600);
  assert.deepEqual([renewal.isRenewed, ...reads.map(({ outcome }) => outcome?.ok)], [true, true, true]);
});

test("a lease in a single-member cluster survives a process pause that is longer than its TTL", () => {
  const { cluster, leader } = withLease({ voters: 1 });
  cluster.pause(leader.nodeId, 9_000);
  cluster.runFor(9_000 + 1_500);
  assert.ok(leader.lessor.has(lease));
  cluster.runFor(1_200);
  assert.ok(!leader.lessor.has(lease));
});

test("a lease survives a pause between the election of a single member and its first tick", () => {
  const { cluster, leader } = withLease({ voters: 1 });
  cluster.stop(leader.nodeId);
  cluster.member(leader.nodeId).start();
  const { lessor } = cluster.replica(leader.nodeId);
  cluster.runUntil(() => lessor.isPrimary, "the term begins");
  cluster.pause(leader.nodeId, 9_000);
  cluster.runFor(9_000 + 1_500);
  assert.ok(lessor.has(lease));
});

test("a lease that expires during a leadership transfer is not revoked at the next leader, which renews it", () => {
  const { cluster, leader, follower } = withLease({
    voters: 3,
    delayMs: ({ type }) => (type === "MsgTimeoutNow" ? 750 : 0),
  });
  cluster.runFor(ttlSeconds * 1_000 - 50);
  leader.transferLeadership(follower.nodeId);
  cluster.runUntil(() => follower.lessor.isPrimary, "the next term begins");
  const renewal = renew(cluster, follower);
  cluster.runFor(1_500);
  assert.deepEqual([renewal.isRenewed, follower.lessor.has(lease)], [true, true]);
});

test("an unrenewed lease expires on time while the leader's disk stalls", () => {
  const { cluster, leader, follower } = withLease({ voters: 3 });
  cluster.runFor(1_500);
  cluster.member(leader.nodeId).diskStalledUntilMs = cluster.nowMs + 60_000;
  cluster.runFor(1_100);
  assert.ok(!follower.lessor.has(lease));
});
