// Scripted scenarios of the order in which members join, leave, catch up and save their state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import { memberOf } from "../cluster.ts";
import { ScriptedCluster, valueIn } from "./scripted-cluster.ts";

const shortLog = { snapshotCount: 10, snapshotCatchupEntries: 1 };
const joining = nodeId(4n);

function followerOf(cluster: ScriptedCluster): NodeId {
  return (cluster.running.find(({ isLeader }) => !isLeader) ?? assert.fail()).nodeId;
}

/** Lets a member miss 30 writes, and returns whether it then catches up from a snapshot. */
function needsSnapshot(cluster: ScriptedCluster, leader: NodeId, lagging: NodeId): boolean {
  cluster.member(lagging).crash(false);
  for (let i = 0; i < 30; i++) cluster.write(leader, "k", `v${i}`);
  cluster.runFor(1_000);
  cluster.sent.length = 0;
  cluster.member(lagging).start();
  cluster.awaitAgreement();
  return cluster.sent.some(({ type, to }) => type === "MsgSnap" && to === lagging);
}

test("a killed leader is replaced, and serves the writes of its successor after it has rejoined", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  for (let round = 0; round < 3; round++) {
    const old = cluster.awaitLeader().nodeId;
    cluster.write(old, "before", `${round}`);
    cluster.member(old).crash(false);
    cluster.write(cluster.awaitLeader().nodeId, "during", `${round}`);
    cluster.member(old).start();
    cluster.write(old, "after", `${round}`);
    for (const key of ["before", "during"]) assert.equal(cluster.readServed(old, key), `${round}`);
  }
  cluster.awaitAgreement();
});

test("after a leader has sent a snapshot, a follower catches up from its log until the retention ends", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { ...shortLog, logRetentionMs: 30_000 } });
  const [leader, lagging] = [cluster.awaitLeader().nodeId, followerOf(cluster)];
  assert.equal(needsSnapshot(cluster, leader, lagging), true);
  assert.equal(needsSnapshot(cluster, leader, lagging), false);
  cluster.runFor(30_000);
  assert.equal(needsSnapshot(cluster, leader, lagging), true);
});

test("members drop the entries that all have, and keep those of a member that is down, also for the next leader", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { catchupBytesMin: 0 } });
  const [leader, lagging] = [cluster.awaitLeader().nodeId, followerOf(cluster)];
  const writeAndCountRetained = (through: NodeId) => {
    for (let i = 0; i < 50; i++) {
      cluster.write(through, "k", `v${i}`);
      cluster.runFor(100);
    }
    return cluster.running.map(({ appliedIndex, appliedLog }) => appliedIndex + 1 - appliedLog.firstIndex);
  };
  for (const count of writeAndCountRetained(leader)) assert.ok(count < 20, `${count} entries`);
  cluster.member(lagging).crash(false);
  for (const count of writeAndCountRetained(leader)) assert.ok(count >= 50, `${count} entries`);

  cluster.member(leader).crash(false);
  cluster.sent.length = 0;
  cluster.member(lagging).start();
  const successor = cluster.awaitLeader().nodeId;
  for (const count of writeAndCountRetained(successor)) assert.ok(count >= 50, `${count} entries`);
  cluster.member(leader).start();
  cluster.awaitAgreement();
  assert.ok(cluster.sent.every(({ type }) => type !== "MsgSnap"));
  for (const count of writeAndCountRetained(successor)) assert.ok(count < 20, `${count} entries`);
});

test("a leader that has lost its quorum keeps the entries of the others, and serves reads when it is elected again", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { catchupBytesMin: 0 } });
  const leader = cluster.awaitLeader();
  const [first, second] = cluster.running.filter((one) => one !== leader).map(({ nodeId }) => nodeId);
  assert.ok(first !== undefined && second !== undefined);
  cluster.member(second).crash(false);
  for (let i = 0; i < 20; i++) cluster.write(leader.nodeId, "k", `v${i}`);
  cluster.member(first).crash(false);
  // With this entry, only the old leader can win the election.
  cluster.put(leader.nodeId, "last", "v");
  cluster.runUntil(() => !leader.isLeader, "the leader steps down");
  cluster.member(first).start();
  cluster.runUntil(() => leader.isLeader, "the leader is elected again");
  assert.equal(cluster.readServed(leader.nodeId, "k"), "v19");
  cluster.member(second).start();
  cluster.awaitAgreement();
  assert.ok(cluster.sent.every(({ type }) => type !== "MsgSnap"));
});

test("a restarted follower is ready only when it has the snapshot with the writes that it has missed", () => {
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: shortLog,
    delayMs: ({ type }) => (type === "MsgSnap" ? 3_000 : 0),
  });
  const [leader, lagging] = [cluster.awaitLeader().nodeId, followerOf(cluster)];
  cluster.write(leader, "k", "old");
  cluster.runFor(1_000);
  const member = cluster.member(lagging);
  member.crash(false);
  for (let i = 0; i < 30; i++) cluster.write(leader, "k", "new");
  cluster.runFor(1_000);
  member.start();
  cluster.runUntil(() => member.phase === "ready", "the follower is ready");
  assert.equal(valueIn(cluster.replica(lagging), "k"), "new");
});

test("a follower that is killed after it has acknowledged a write is not ready without that write", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { flushIntervalMs: 1_000_000 } });
  const [leader, follower] = [cluster.awaitLeader(), followerOf(cluster)];
  cluster.runFor(1_000);
  cluster.write(follower, "k", "before");
  const heartbeat = cluster.sent.find(({ type, to }) => type === "MsgHeartbeat" && to === follower);
  cluster.write(follower, "k", "acknowledged");
  const member = cluster.member(follower);
  member.crash(false);
  member.start();
  // A delayed heartbeat names the leader, but has an old commit index.
  member.receive({ ...(heartbeat ?? assert.fail()), term: leader.term }, undefined);
  cluster.runUntil(() => member.phase === "ready", "the follower is ready");
  assert.equal(valueIn(cluster.replica(follower), "k"), "acknowledged");
});

test("a learner stays one until it has applied its promotion, and can then lead and remove itself", () => {
  let isBehind = false;
  const cluster = new ScriptedCluster({ voters: 3, passes: ({ to }) => !(isBehind && to === joining) });
  const first = cluster.awaitLeader();
  cluster.write(first.nodeId, "k", "before");
  cluster.change(first, { kind: "add", member: memberOf(joining, true) });
  cluster.add(joining).start();
  cluster.awaitAgreement();
  const learner = cluster.replica(joining);
  isBehind = true;
  cluster.change(first, { kind: "promote", id: joining });
  assert.deepEqual([first.members.get(joining)?.isLearner, learner.isLearner], [false, true]);
  isBehind = false;
  cluster.runUntil(() => !learner.isLearner, "the learner has applied its promotion");
  assert.equal(cluster.readServed(joining, "k"), "before");
  first.transferLeadership(joining);
  cluster.runUntil(() => first.leader === joining, "the new voter leads");
  cluster.write(first.nodeId, "k", "under the new leader");
  cluster.change(learner, { kind: "remove", id: joining });
  cluster.runUntil(() => cluster.member(joining).isRemoved, "the removed leader exits");
  cluster.write(cluster.awaitLeader().nodeId, "k", "without it");
  cluster.awaitAgreement();
  assert.equal(first.members.count, 3);
});

test("a request times out on a member that knows its leader, but has not received its own addition", () => {
  const cluster = new ScriptedCluster({
    voters: 3,
    passes: ({ type, to }) => to !== joining || type === "MsgHeartbeat",
  });
  const leader = cluster.awaitLeader();
  cluster.change(leader, { kind: "add", member: memberOf(joining, true) });
  cluster.add(joining).start();
  cluster.runUntil(() => cluster.replica(joining).leader === leader.nodeId, "a heartbeat arrives");
  const put = cluster.put(joining, "k", "v");
  cluster.runUntil(() => put.isDone, "the timeout");
  assert.deepEqual([put.revision, cluster.replica(joining).members.count], [undefined, 0]);
});

test("a follower that is cut off and killed replays an entry if it had synced the next one", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { flushIntervalMs: 1_000_000 } });
  const [leader, follower] = [cluster.awaitLeader().nodeId, followerOf(cluster)];
  cluster.write(leader, "k", "v");
  cluster.write(leader, "next", "v");
  const { index } = cluster.replica(leader).lastLogEntry;
  cluster.runUntil(() => cluster.replica(follower).lastLogEntry.index >= index, "the next entry is synced");
  cluster.isolate(follower);
  cluster.member(follower).crash(true);
  cluster.member(follower).start();
  cluster.runFor(100);
  assert.equal(valueIn(cluster.replica(follower), "k"), "v");
});

test("a member that stops with a backlog of committed entries applies none of them after its last flush has begun", () => {
  const settings = { snapshotCount: 1, flushBytesMax: 1_000, flushMsMax: 50 };
  const cluster = new ScriptedCluster({ voters: 1, settings });
  const replica = cluster.awaitLeader();
  for (let i = 0; i < 20; i++) cluster.put(replica.nodeId, `k${i}`, "v".repeat(1_000));
  cluster.runUntil(() => replica.committedIndex > replica.appliedIndex + 10, "a backlog");
  const { appliedIndex } = replica;
  cluster.stop(replica.nodeId);
  assert.equal(replica.appliedIndex, appliedIndex);
});

test("a flush for a snapshot includes the removals of a compaction, although no entry was applied since the last one", () => {
  const settings = { flushIntervalMs: 1_000_000, compactionBatchRecords: 10, compactionPauseMs: 100 };
  const cluster = new ScriptedCluster({ voters: 1, settings });
  const replica = cluster.awaitLeader();
  const flushedBytes = (): number => {
    let isFlushed = false;
    replica.flush(() => {
      isFlushed = true;
    });
    cluster.runUntil(() => isFlushed, "a flush");
    return replica.sizes.sizeInUseBytes;
  };
  let revision = 0;
  for (let i = 0; i < 200; i++) revision = cluster.write(replica.nodeId, "k", "v".repeat(100));
  replica.writes.propose({ compaction: { revision, physical: false } }, () => {});
  const { compaction } = replica.store;
  cluster.runUntil(() => compaction.removed > 0, "the first removals");
  const [before, { removed }] = [flushedBytes(), compaction];
  cluster.runUntil(() => compaction.removed > removed, "more removals");
  assert.ok(flushedBytes() < before);
});
