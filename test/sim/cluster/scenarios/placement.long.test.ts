// Scripted scenarios of leader priorities and of `--compact-near-quota`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../../node/lib/bytes.ts";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { AlarmAction, AlarmType } from "../../../../node/wire/rpc.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const [one, two, far] = [1n, 2n, 3n].map(nodeId) as [NodeId, NodeId, NodeId];

/** Member 3 is 40 ms away from the others. */
function withPriorities(...priorities: readonly number[]): ScriptedCluster {
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: { priorityOf: (id) => priorities[Number(id) - 1] ?? 0 },
    delayMs: ({ from, to }) => (from === far || to === far ? 40 : 0),
  });
  cluster.awaitLeader();
  cluster.runFor(3_000);
  return cluster;
}

function transfersTo(cluster: ScriptedCluster, id: NodeId): number {
  return new Set(
    cluster.sent.filter(({ type, to }) => type === "MsgTimeoutNow" && to === id).map(({ term }) => term),
  ).size;
}

test("a distant member with the lowest priority leads for at most 3 s in each of 50 leader kills", () => {
  const cluster = withPriorities(1, 1, 0);
  let winCount = 0;
  for (let kill = 0; kill < 50; kill++) {
    const killed = cluster.member(cluster.awaitLeader().nodeId);
    assert.notEqual(killed.id, far);
    killed.crash(false);
    let ledMs = 0;
    for (let ms = 0; ms < 6_000; ms += 50) {
      cluster.runFor(50);
      if (cluster.replica(far).isLeader) ledMs += 50;
    }
    assert.ok(ledMs <= 3_000, `kill ${kill}: it led for ${ledMs} ms`);
    if (ledMs > 0) winCount++;
    killed.start();
    cluster.runFor(1_000);
  }
  assert.ok(winCount >= 5, `it won ${winCount} elections`);
});

test("the member with the lowest priority wins when it alone has the newest log, and hands over once another has it", () => {
  const cluster = withPriorities(2, 1, 0);
  cluster.runUntil(() => cluster.replica(one).isLeader, "member 1 leads");
  cluster.member(two).crash(false);
  cluster.write(one, "k", "v");
  cluster.member(one).crash(false);
  cluster.member(two).start();
  assert.equal(cluster.awaitLeader().nodeId, far);
  cluster.runFor(3_000);
  assert.deepEqual([cluster.awaitLeader().nodeId, cluster.readServed(two, "k")], [two, "v"]);
});

test("a favourite that flaps causes at most one transfer a minute, and leads again once it is stable", () => {
  for (const upMs of [2_000, 20_000, 61_500]) {
    const cluster = withPriorities(5, 0, 0);
    const [before, startMs] = [transfersTo(cluster, one), cluster.nowMs];
    while (cluster.nowMs - startMs < 180_000) {
      cluster.member(one).crash(false);
      cluster.runFor(2_500);
      cluster.member(one).start();
      cluster.runFor(upMs);
    }
    assert.equal(transfersTo(cluster, one) - before, upMs > 60_000 ? 3 : 0, `up for ${upMs} ms`);
    cluster.runFor(62_000);
    assert.equal(cluster.awaitLeader().nodeId, one);
  }
});

test("a member that was made leader on request leads for a minute", () => {
  const cluster = withPriorities(1, 1, 0);
  cluster.awaitLeader().transferLeadership(far);
  cluster.runFor(59_000);
  assert.equal(cluster.awaitLeader().nodeId, far);
  cluster.runFor(3_000);
  assert.notEqual(cluster.awaitLeader().nodeId, far);
});

const quotaBytes = 200_000;
const value = "v".repeat(1_000);

function withQuota(): ScriptedCluster {
  const cluster = new ScriptedCluster({ voters: 3, settings: { quotaBytes, flushMsMax: 300 } });
  cluster.awaitLeader();
  return cluster;
}

function overwrite(cluster: ScriptedCluster, count: number, afterEach = (_revision: number) => {}): void {
  for (let i = 0; i < count; i++) {
    afterEach(cluster.write(one, `k${i % 10}`, value));
    cluster.runFor(100);
  }
}

test("overwrites stay within the quota, and most of the history is kept", () => {
  const cluster = withQuota();
  overwrite(cluster, 600, (revision) => {
    for (const { sizes, store } of cluster.running) {
      assert.ok(sizes.sizeBytes < quotaBytes);
      assert.ok(store.compactRevision < 0 || revision - store.compactRevision > 90);
    }
  });
  assert.ok(cluster.replica(two).store.compactRevision > 400);
  cluster.awaitAgreement();
});

test("a deletion in a nearly full store stays for an hour, also across a restart of the leader", () => {
  const cluster = withQuota();
  const leader = cluster.awaitLeader();
  for (let i = 0; leader.sizes.sizeInUseBytes < 0.95 * quotaBytes; i++) {
    cluster.write(one, `k${i}`, value);
    cluster.runFor(i < 150 ? 100 : 1_500);
  }
  const deleteRange = codecs.DeleteRangeRequest.create({ key: utf8("k"), rangeEnd: utf8("k2") });
  leader.writes.propose({ deleteRange }, () => {});
  cluster.runFor(60_000);
  cluster.member(leader.nodeId).crash(false);
  cluster.member(leader.nodeId).start();
  cluster.runFor(58 * 60_000);
  assert.ok(cluster.running.every(({ store }) => store.compactRevision < 0));
  cluster.runFor(3 * 60_000);
  assert.ok(cluster.running.every(({ store }) => store.compactRevision > 0));
});

test("nothing is compacted while a client compacts in time, or while live data fills the store", () => {
  const cluster = withQuota();
  overwrite(cluster, 350, (revision) => {
    if (revision % 50 === 0)
      cluster.replica(one).writes.propose({ compaction: { revision, physical: false } }, () => {});
  });
  for (let i = 0; i < 200; i++) cluster.write(one, `new ${i}`, value);
  cluster.runFor(5_000);
  assert.ok(cluster.replica(one).sizes.sizeInUseBytes > quotaBytes);
  assert.equal(cluster.replica(one).store.compactRevision, 350);
});

test("history that a follower's watcher needs is spared until the store is nearly full", () => {
  const cluster = withQuota();
  const follower = cluster.running.find(({ isLeader }) => !isLeader) ?? assert.fail();
  follower.hub.oldestNeededRevision = () => 2;
  let fullestBytes = 0;
  overwrite(cluster, 250, () => {
    if (follower.store.compactRevision < 0) fullestBytes = follower.sizes.sizeInUseBytes;
  });
  assert.ok(
    follower.store.compactRevision > 2 && fullestBytes > 0.93 * quotaBytes,
    `compacted at ${fullestBytes}`,
  );
});

test("after deletes, members defragment one at a time and the alarm is disarmed", () => {
  const cluster = withQuota();
  const replica = cluster.replica(two);
  for (let i = 0; i < 280; i++) cluster.write(one, `k${i}`, value);
  cluster.runFor(1_000);
  replica.writes.propose(
    { alarm: { action: AlarmAction.ACTIVATE, memberID: two, alarm: AlarmType.NOSPACE } },
    () => {},
  );
  cluster.runFor(5_000);
  assert.equal(replica.applier.alarms.isEmpty, false);
  replica.writes.propose(
    { deleteRange: codecs.DeleteRangeRequest.create({ key: utf8("k"), rangeEnd: utf8("k4") }) },
    () => {},
  );
  cluster.runUntil(() => {
    assert.ok(cluster.running.filter(({ maintenance }) => maintenance.defragmenter.isInProgress).length <= 1);
    return cluster.running.every(({ maintenance }) => maintenance.keeper.counts.defragmentation === 1);
  }, "three defragmentations");
  cluster.runUntil(() => replica.maintenance.keeper.counts.disarm === 1, "the alarm is disarmed");
  cluster.write(one, "k", value);
});

/** Leaves files above the quota, whose space is mostly free. */
function fillAndDelete(cluster: ScriptedCluster): void {
  for (let i = 0; i < 280; i++) cluster.write(one, `k${i}`, value);
  cluster.runFor(1_000);
  const deleteRange = codecs.DeleteRangeRequest.create({ key: utf8("k"), rangeEnd: utf8("k4") });
  cluster.replica(one).writes.propose({ deleteRange }, () => {});
}

function defragmentationsOf({ running }: ScriptedCluster): string {
  return running.map(({ maintenance }) => maintenance.keeper.counts.defragmentation).join();
}

test("while a member is down, its alarm is disarmed, and another defragments only if its writes are waiting", () => {
  const cluster = withQuota();
  cluster.member(far).crash(false);
  cluster.awaitLeader();
  fillAndDelete(cluster);
  const replica = cluster.replica(one);
  replica.writes.propose(
    { alarm: { action: AlarmAction.ACTIVATE, memberID: far, alarm: AlarmType.NOSPACE } },
    () => {},
  );
  cluster.runFor(20_000);
  assert.equal(cluster.awaitLeader().maintenance.keeper.counts.disarm, 1);
  assert.equal(defragmentationsOf(cluster), "0,0");
  assert.equal(replica.maintenance.keeper.admit(quotaBytes), "waits");
  cluster.runUntil(() => defragmentationsOf(cluster) === "1,0", "the member whose writes wait defragments");
  cluster.member(far).start();
  cluster.runUntil(() => defragmentationsOf(cluster).startsWith("1,1"), "the other follows");
});

test("defragmentations that the operator asks for take turns, and are rejected while the quorum depends on the member", () => {
  const cluster = withQuota();
  const outcomes: unknown[] = [];
  for (const { maintenance } of cluster.running)
    maintenance.defragmentWithPermit(({ ok }) => outcomes.push(ok));
  cluster.runUntil(() => {
    assert.ok(cluster.running.filter(({ maintenance }) => maintenance.defragmenter.isInProgress).length <= 1);
    return outcomes.length === 3;
  }, "three defragmentations");
  cluster.member(far).crash(false);
  cluster.runFor(5_000);
  cluster.replica(one).maintenance.defragmentWithPermit((outcome) => outcomes.push(outcome));
  cluster.runFor(10_000);
  assert.deepEqual(outcomes, [true, true, true, { ok: false, reason: "underWay" }]);
});
