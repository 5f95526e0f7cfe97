// Stalls that must cost no lease, each played once on purpose.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReadOutcome } from "../../../node/core/replica/read-barrier.ts";
import type { Replica } from "../../../node/core/replica/replica.ts";
import { leaseId } from "../../../node/lib/ids.ts";
import { codecs } from "../../../node/wire/codecs.ts";
import { Stage, type StageOptions } from "./stage.ts";

const lease = leaseId(7n);
const ttlSeconds = 2;

/** A cluster with a lease that was granted a moment ago. */
function withLease(options: StageOptions): { stage: Stage; leader: Replica; follower: Replica } {
  const stage = new Stage(options);
  const leader = stage.awaitLeader();
  stage.runFor(1_000);
  leader.propose({ leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: ttlSeconds }) }, () => {});
  stage.runUntil(() => leader.lessor.has(lease), "the grant");
  return { stage, leader, follower: stage.running.find((one) => one !== leader) ?? leader };
}

/** Sends a renewal to the member. The result is filled in when it responds. */
function renew(stage: Stage, replica: Replica): { barrier?: ReadOutcome; isRenewed?: boolean } {
  const result: ReturnType<typeof renew> = {};
  replica.renewals.barrier((outcome) => {
    result.barrier = outcome;
    result.isRenewed = outcome.ok && replica.lessor.renew(lease, stage.member(replica.nodeId).nowMs()).ok;
  });
  return result;
}

/** Writes until the leader, whose flushes wait for its disk, has filled its overlay and applies no more. */
function fillOverlay(stage: Stage, follower: Replica): void {
  for (let i = 0; i < 5; i++) stage.write(follower.nodeId, `k${i}`, "v".repeat(1_000));
}

test("a leader whose disk stalls goes on renewing leases and serving what the others commit", () => {
  const { stage, leader } = withLease({ voters: 3 });
  stage.member(leader.nodeId).diskStalledUntilMs = stage.nowMs + 60_000;
  stage.write(leader.nodeId, "k", "v");
  const renewal = renew(stage, leader);
  const read = stage.read(leader.nodeId, "k");
  stage.runFor(20);
  assert.deepEqual([leader.isLeader, renewal.isRenewed, read.value], [true, true, "v"]);
  assert.ok(leader.lastLogEntry.index < leader.appliedIndex, "its own log lacks the write");
});

test("a write that a leader acknowledged while its disk stalled survives a power cut of the whole cluster", () => {
  const { stage, leader, follower } = withLease({ voters: 3 });
  stage.member(leader.nodeId).diskStalledUntilMs = stage.nowMs + 60_000;
  stage.write(leader.nodeId, "k", "v");
  stage.runFor(500);
  const members = stage.running.map(({ nodeId }) => stage.member(nodeId));
  for (const member of members) member.crash(true);
  for (const member of members) member.start();
  stage.awaitLeader();
  for (const { nodeId } of [leader, follower]) assert.equal(stage.readServed(nodeId, "k"), "v");
});

test("a leader that cannot apply expires no lease while a renewal waits, and releases it when it hands over", () => {
  const { stage, leader, follower } = withLease({ voters: 3, settings: { flushBytesMax: 1_000 } });
  stage.runFor(1_000);
  stage.member(leader.nodeId).diskStalledUntilMs = stage.nowMs + 60_000;
  fillOverlay(stage, follower);
  const renewal = renew(stage, leader);
  stage.runFor(1_500);
  assert.equal(renewal.barrier, undefined);
  stage.runUntil(() => !leader.isLeader, "the handover");
  assert.deepEqual(renewal.barrier, { ok: false, reason: "leaderChanged" });
  const next = stage.awaitLeader();
  stage.runFor(100);
  const again = renew(stage, next);
  stage.runFor(20);
  assert.equal(again.isRenewed, true);
});

test("a single member that was blocked for longer than the TTL expires the lease only after the rest of it", () => {
  const { stage, leader } = withLease({ voters: 1 });
  stage.pause(leader.nodeId, 9_000);
  stage.runFor(9_000 + 1_500);
  assert.ok(leader.lessor.has(lease));
  stage.runFor(1_200);
  assert.ok(!leader.lessor.has(lease));
});

test("a lease that nobody renews expires on time while the leader's disk stalls", () => {
  const { stage, leader, follower } = withLease({ voters: 3 });
  stage.runFor(1_500);
  stage.member(leader.nodeId).diskStalledUntilMs = stage.nowMs + 60_000;
  stage.runFor(1_100);
  assert.ok(!follower.lessor.has(lease));
});
