// Scripted scenarios that reproduce known bugs of stores, WALs, watches and leases in clusters.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import type { WatchStream } from "../../../../node/core/watch/watch-stream.ts";
import { type LeaseId, leaseId, type NodeId } from "../../../../node/lib/ids.ts";
import { SeededRandom } from "../../../../node/lib/random.ts";
import { codecs } from "../../../../node/wire/codecs.ts";
import { ScriptedCluster, valueIn } from "./scripted-cluster.ts";

/** Keeps the Raft log short, so that lagging followers soon need a snapshot. */
const shortLog = { snapshotCount: 10, snapshotCatchupEntries: 1, flushIntervalMs: 20 };
const allKeys = Uint8Array.of(0);

function followerOf(cluster: ScriptedCluster, leader: Replica): NodeId {
  const follower = cluster.running.find((one) => one.nodeId !== leader.nodeId);
  assert.ok(follower !== undefined);
  return follower.nodeId;
}

test("a member restarts with all acknowledged writes after a power cut during an append", () => {
  const cluster = new ScriptedCluster({ voters: 1, settings: { logStepMsMax: 4 } });
  const id = cluster.awaitLeader().nodeId;
  const random = new SeededRandom(11);
  let torn = 0;
  for (let i = 0; i < 150; i++) {
    cluster.write(id, "k", `v${i}`);
    const last = cluster.put(id, "last", `${i}`.padEnd(random.below(3_000), "."));
    cluster.runFor(random.below(6));
    cluster.member(id).crash(true);
    cluster.member(id).start();
    cluster.awaitLeader();
    assert.equal(cluster.readServed(id, "k"), `v${i}`);
    if (last.revision !== undefined) assert.ok(cluster.readServed(id, "last")?.startsWith(`${i}`));
    else torn++;
  }
  assert.ok(torn > 20, `${torn} appends were interrupted`);
});

test("a member restarts and catches up after a power cut at any moment of a snapshot install", () => {
  for (let crashAfterMs = 0; crashAfterMs <= 600; crashAfterMs += 20) {
    const cluster = new ScriptedCluster({ voters: 3, settings: shortLog });
    const leader = cluster.awaitLeader();
    const lagging = followerOf(cluster, leader);
    cluster.isolate(lagging);
    for (let i = 0; i < 30; i++) cluster.write(leader.nodeId, `k${i % 5}`, `v${i}`);
    cluster.runFor(500);
    cluster.network.reconnect();
    cluster.runUntil(
      () => cluster.sent.some(({ type, to }) => type === "MsgSnap" && to === lagging),
      "a store is sent",
    );
    cluster.runFor(crashAfterMs);
    cluster.member(lagging).crash(true);
    cluster.member(lagging).start();
    cluster.awaitAgreement();
    assert.equal(valueIn(cluster.replica(lagging), "k4"), "v29", `crash after ${crashAfterMs} ms`);
  }
});

test("a member keeps the entries that it acknowledged while a received snapshot waits for a flush", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: { ...shortLog, flushMsMax: 3_000 } });
  const leader = cluster.awaitLeader();
  const lagging = followerOf(cluster, leader);
  const member = cluster.member(lagging);
  let appended = 0;
  for (let round = 0; round < 10; round++) {
    cluster.write(leader.nodeId, "before", `${round}`);
    member.crash(false);
    for (let i = 0; i < 30; i++) cluster.write(leader.nodeId, `k${i % 5}`, `${round}/${i}`);
    cluster.runFor(7_000);
    // The member reapplies its unflushed entries, so a flush is in progress when the snapshot arrives.
    member.start();
    cluster.runUntil(() => cluster.replica(lagging).isInstalling, "a store is installed");
    for (let i = 0; cluster.replica(lagging).isInstalling; i++) {
      const { index } = cluster.replica(lagging).lastLogEntry;
      cluster.write(leader.nodeId, "meanwhile", `${round}/${i}`);
      cluster.runFor(150);
      if (cluster.replica(lagging).lastLogEntry.index > index) appended++;
    }
    cluster.awaitAgreement();
  }
  assert.ok(appended > 0, "entries came while a store was installed");
});

test("a member that starts a campaign just as a snapshot arrives sends its vote requests only after installing the snapshot", () => {
  const cluster = new ScriptedCluster({ voters: 3, settings: shortLog });
  const leader = cluster.awaitLeader();
  const lagging = followerOf(cluster, leader);
  cluster.isolate(lagging);
  for (let i = 0; i < 30; i++) cluster.write(leader.nodeId, `k${i % 5}`, `v${i}`);
  cluster.runFor(500);
  const member = cluster.member(lagging);
  const replica = cluster.replica(lagging);
  const receive = member.receive.bind(member);
  let term = 0;
  let index = 0;
  // The member is told to campaign, and hears from a leader of that same term before it has sent any message.
  member.receive = (message, store) => {
    if (message.type !== "MsgSnap" || term > 0) {
      receive(message, store);
      return;
    }
    term = replica.term + 1;
    index = message.snapshot?.metadata.index ?? 0;
    replica.peers.receive({ ...message, type: "MsgTimeoutNow", snapshot: undefined, term: replica.term });
    receive({ ...message, term }, store);
    assert.ok(replica.isInstalling);
  };
  const requests = (): number =>
    cluster.sent.filter((one) => one.type === "MsgVote" && one.from === lagging && one.term === term).length;
  cluster.network.reconnect();
  cluster.runUntil(() => replica.isInstalling, "a store arrives");
  cluster.runUntil(() => !replica.isInstalling || requests() > 0, "it is installed");
  assert.deepEqual([replica.isInstalling, replica.appliedIndex >= index, requests()], [false, true, 2]);
  cluster.awaitAgreement();
});

test("members have equal hashes at the same applied index, even when they are killed at random moments under load", () => {
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: { ...shortLog, snapshotCount: 50, logStepMsMax: 5 },
  });
  const random = new SeededRandom(3);
  cluster.awaitLeader();
  let acknowledged = 0;
  for (let round = 0; round < 150; round++) {
    const puts = cluster.running.map(({ nodeId: id }, i) => cluster.put(id, `k${i}`, `${round}`));
    cluster.runFor(random.below(80));
    const victim = cluster.running[random.below(cluster.running.length)] as Replica;
    cluster.member(victim.nodeId).crash(random.below(2) === 0);
    cluster.runFor(random.below(30));
    cluster.agreement.equalHashes(cluster.running);
    cluster.member(victim.nodeId).start();
    cluster.runFor(random.below(400));
    cluster.agreement.equalHashes(cluster.running);
    acknowledged += puts.filter(({ revision }) => revision !== undefined).length;
  }
  assert.ok(acknowledged > 100, `${acknowledged} puts were acknowledged`);
  cluster.awaitAgreement();
});

test("a membership change that Raft drops does not reset lease deadlines", () => {
  const cluster = new ScriptedCluster({ voters: 1 });
  const { nodeId: id } = cluster.awaitLeader();
  grant(cluster, id, leaseId(1n), 10);
  cluster.runFor(5_000);
  const replica = cluster.replica(id);
  const { appliedIndex } = replica;
  const update = (port: number): void =>
    replica.writes.proposeChange({ kind: "update", id, peerUrls: [`http://m${id}:${port}`] }, () => {});
  update(1);
  update(2);
  // The first change is not applied yet, so the second becomes an empty entry, like the first entry of a term.
  cluster.runUntil(() => replica.appliedIndex >= appliedIndex + 2, "both are applied");
  const status = replica.lessor.status(leaseId(1n), cluster.member(id).nowMs());
  assert.ok(status !== undefined && status.remainingSeconds <= 5, `${status?.remainingSeconds} s are left`);
});

test("leases are unchanged after each of two restarts that replay the WAL", () => {
  const cluster = new ScriptedCluster({ voters: 1, settings: { flushIntervalMs: 1_000_000 } });
  const id = cluster.awaitLeader().nodeId;
  grant(cluster, id, leaseId(1n), 100);
  grant(cluster, id, leaseId(2n), 100);
  cluster.write(id, "kept", "v", leaseId(1n));
  cluster.write(id, "gone", "v", leaseId(2n));
  propose(cluster, id, { leaseRevoke: codecs.LeaseRevokeRequest.create({ ID: leaseId(2n) }) });
  const facts = (replica: Replica): unknown => [
    replica.lessor.leases(),
    replica.store.currentRevision,
    valueIn(replica, "kept"),
    valueIn(replica, "gone"),
  ];
  const before = facts(cluster.replica(id));
  assert.deepEqual(before, [[1n], 4, "v", undefined]);
  for (let restart = 0; restart < 2; restart++) {
    cluster.member(id).crash(false);
    cluster.member(id).start();
    cluster.readServed(id, "kept");
    assert.deepEqual(facts(cluster.replica(id)), before);
  }
});

for (const isCompacted of [false, true]) {
  const end = isCompacted ? "is canceled with the compact revision" : "sees every revision once and in order";
  test(`a watcher on a follower that installs a ${isCompacted ? "compacted " : ""}snapshot ${end}`, () => {
    const cluster = new ScriptedCluster({ voters: 3, settings: shortLog });
    const leader = cluster.awaitLeader();
    const lagging = followerOf(cluster, leader);
    for (let i = 0; i < 5; i++) cluster.write(leader.nodeId, "k", `before ${i}`);
    cluster.awaitAgreement();
    const first = cluster.replica(lagging).store.currentRevision + 1;
    const streams = [0, first - 3, first + 200].map((start) => watchAll(cluster, lagging, start));
    cluster.isolate(lagging);
    for (let i = 0; i < 60; i++) cluster.write(leader.nodeId, `k${i % 5}`, `v${i}`);
    const compactRevision = isCompacted ? first + 50 : 0;
    if (isCompacted)
      propose(cluster, leader.nodeId, { compaction: { revision: compactRevision, physical: false } });
    cluster.runFor(1_000);
    cluster.network.reconnect();
    cluster.awaitAgreement();
    assert.ok(
      cluster.sent.some(({ type, to }) => type === "MsgSnap" && to === lagging),
      "a store was sent",
    );
    const last = cluster.write(leader.nodeId, "k", "after");
    cluster.awaitAgreement();
    cluster.runFor(1_000);
    const [fresh, early, future] = streams.map(readAll);
    assert.deepEqual(future, { revisions: [], compactRevision: 0 }, "a future watch receives nothing yet");
    assert.equal(fresh?.compactRevision, compactRevision);
    assert.equal(early?.compactRevision, compactRevision);
    const until = isCompacted ? first - 1 : last;
    assert.deepEqual(fresh?.revisions, span(first, until));
    assert.deepEqual(early?.revisions, span(first - 3, until));
  });
}

for (const isCutOff of [true, false]) {
  const name = isCutOff ? "is deposed" : "keeps leading";
  test(`a renewed lease survives when the leader's disk stalls for longer than the TTL and the leader ${name}`, () => {
    const cluster = new ScriptedCluster({ voters: 3 });
    const old = cluster.awaitLeader();
    const ttlSeconds = 4;
    const lease = leaseId(7n);
    grant(cluster, old.nodeId, lease, ttlSeconds);
    cluster.write(old.nodeId, "session", "mine", lease);
    cluster.member(old.nodeId).diskStalledUntilMs = cluster.nowMs + 5 * ttlSeconds * 1000;
    if (isCutOff) {
      cluster.isolate(old.nodeId);
      cluster.runUntil(
        () => cluster.running.some((one) => one.isLeader && one.nodeId !== old.nodeId),
        "another leader",
      );
    }
    for (let elapsedMs = 0; elapsedMs < 8 * ttlSeconds * 1000; elapsedMs += 500) {
      if (elapsedMs === 3 * ttlSeconds * 1000) cluster.network.reconnect();
      renew(cluster, lease, ttlSeconds);
      cluster.runFor(500);
    }
    cluster.awaitAgreement();
    for (const replica of cluster.running) {
      assert.deepEqual(replica.lessor.leases(), [lease]);
      assert.equal(valueIn(replica, "session"), "mine");
    }
  });
}

test("a leader whose disk hangs transfers leadership when a write arrives through a follower, and renewed leases do not expire", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const old = cluster.awaitLeader();
  const follower = cluster.running.find((one) => one !== old) as Replica;
  const ttlSeconds = 4;
  const lease = leaseId(7n);
  grant(cluster, old.nodeId, lease, ttlSeconds);
  cluster.write(old.nodeId, "session", "mine", lease);
  cluster.member(old.nodeId).diskStalledUntilMs = cluster.nowMs + 600_000;
  cluster.write(follower.nodeId, "more", "x");
  for (let round = 0; round < 20; round++) {
    renew(cluster, lease, ttlSeconds);
    cluster.runFor(500);
  }
  assert.equal(old.isLeader, false);
  assert.equal(cluster.readServed(follower.nodeId, "session"), "mine");
});

test("a leader keeps leading when the followers' disks hang as well", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  cluster.write(leader.nodeId, "first", "x");
  const { term } = leader;
  for (const { nodeId } of cluster.running) cluster.member(nodeId).diskStalledUntilMs = cluster.nowMs + 6_000;
  cluster.write(leader.nodeId, "second", "x");
  cluster.runFor(5_000);
  assert.deepEqual([leader.isLeader, leader.term], [true, term]);
});

/** Proposes an operation, and waits until it is applied. */
function propose(
  cluster: ScriptedCluster,
  id: NodeId,
  operation: Parameters<Replica["writes"]["propose"]>[0],
): void {
  let isApplied = false;
  cluster.replica(id).writes.propose(operation, (outcome) => {
    assert.ok(
      outcome.ok,
      JSON.stringify(operation, (_, value) => `${value}`),
    );
    isApplied = true;
  });
  cluster.runUntil(() => isApplied, "a response");
}

function grant(cluster: ScriptedCluster, id: NodeId, lease: LeaseId, ttlSeconds: number): void {
  propose(cluster, id, { leaseGrant: codecs.LeaseGrantRequest.create({ ID: lease, TTL: ttlSeconds }) });
}

/** Renews at any leader that passes a read barrier, and retries until a renewal is acknowledged. */
function renew(cluster: ScriptedCluster, lease: LeaseId, ttlSeconds: number): void {
  let isDone = false;
  const attempt = (): void => {
    for (const leader of cluster.running.filter(({ isLeader }) => isLeader)) {
      leader.readBarrier((outcome) => {
        if (!outcome.ok || !leader.isLeader) return;
        const renewal = leader.lessor.renew(lease, cluster.member(leader.nodeId).nowMs());
        if (!renewal.ok && renewal.reason === "not primary") return;
        assert.deepEqual(renewal, { ok: true, ttlSeconds, hasCheckpoint: false });
        isDone = true;
      });
    }
    if (!isDone) cluster.after(200, attempt);
  };
  attempt();
  cluster.runUntil(() => isDone, "a renewal");
}

function watchAll(cluster: ScriptedCluster, id: NodeId, startRevision: number): WatchStream {
  const stream = cluster.replica(id).hub.openStream(() => {}, cluster.nowMs);
  stream.create({
    key: allKeys,
    rangeEnd: allKeys,
    startRevision,
    progressNotify: true,
    filters: [],
    prevKv: false,
    watchId: 0n,
    fragment: false,
  });
  return stream;
}

/** Returns the revisions of all events in arrival order, and the compact revision that canceled the watch, if any. */
function readAll(stream: WatchStream): { readonly revisions: number[]; readonly compactRevision: number } {
  const revisions: number[] = [];
  let compactRevision = 0;
  for (let next = stream.next(); next !== undefined; next = stream.next()) {
    for (const bytes of next.events) revisions.push(codecs.Event.decode(bytes).kv?.modRevision ?? 0);
    compactRevision = Math.max(compactRevision, next.compactRevision);
  }
  return { revisions, compactRevision };
}

function span(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}
