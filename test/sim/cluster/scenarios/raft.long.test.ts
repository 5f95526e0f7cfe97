// Scripted scenarios that reproduce known bugs of Raft clusters.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FatalError } from "../../../../node/lib/fatal.ts";
import { type NodeId, nodeId } from "../../../../node/lib/ids.ts";
import type { Message } from "../../../../node/wire/raft.ts";
import { memberOf } from "../cluster.ts";
import { ScriptedCluster, valueIn } from "./scripted-cluster.ts";

function othersThan(cluster: ScriptedCluster, id: NodeId): NodeId[] {
  return cluster.running.map((one) => one.nodeId).filter((other) => other !== id);
}

test("a leader paused past an election serves no stale read, even with duplicated and delayed responses", () => {
  const cluster = new ScriptedCluster({ voters: 3, duplicate: 100 });
  const old = cluster.awaitLeader();
  const [other] = othersThan(cluster, old.nodeId) as [NodeId];
  cluster.write(other, "k", "before");
  const reads = Array.from({ length: 20 }, () => cluster.read(old.nodeId, "k"));
  cluster.pause(old.nodeId, 5_000);
  cluster.runUntil(
    () => cluster.running.some((one) => one.isLeader && one.nodeId !== old.nodeId),
    "a new leader",
  );
  cluster.write(other, "k", "after");
  const late = Array.from({ length: 20 }, () => cluster.read(old.nodeId, "k"));
  cluster.runUntil(
    () => [...reads, ...late].every(({ outcome }) => outcome !== undefined),
    "responses to all reads",
  );
  for (const { outcome, value } of late) if (outcome?.ok === true) assert.equal(value, "after");
  const again = cluster.read(old.nodeId, "k");
  cluster.runUntil(() => again.outcome !== undefined, "a response");
  assert.equal(again.value, "after");
});

test("a single-member cluster loses no acknowledged write in a power cut", () => {
  const cluster = new ScriptedCluster({ voters: 1 });
  const id = cluster.awaitLeader().nodeId;
  for (let i = 0; i < 100; i++) {
    cluster.write(id, "k", `v${i}`);
    cluster.member(id).crash(true);
    cluster.member(id).start();
    cluster.awaitLeader();
    assert.equal(cluster.readServed(id, "k"), `v${i}`);
  }
});

test("a candidate is not elected until its new term is on disk, so a crash cannot make it lead the same term twice", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  const slow = othersThan(cluster, leader.nodeId)[0] as NodeId;
  cluster.write(leader.nodeId, "k", "v");
  // Leadership transfer needs a target that has all entries, and new members are still publishing their attributes.
  cluster.runFor(1_000);
  cluster.awaitAgreement();
  cluster.member(slow).diskStalledUntilMs = cluster.nowMs + 600_000;
  cluster.replica(leader.nodeId).transferLeadership(slow);
  cluster.runFor(300);
  assert.ok(cluster.sent.some(({ type, to }) => type === "MsgTimeoutNow" && to === slow));
  assert.ok(!cluster.replica(slow).isLeader);
  cluster.member(slow).crash(true);
  cluster.member(slow).start();
  cluster.awaitLeader();
  cluster.awaitAgreement();
});

test("a member that lost power right after voting does not vote for another candidate in that term", () => {
  for (let crashAfterMs = 0; crashAfterMs < 8; crashAfterMs++) {
    const cluster = new ScriptedCluster({ voters: 3 });
    const leader = cluster.awaitLeader();
    const [voter, rival] = othersThan(cluster, leader.nodeId) as [NodeId, NodeId];
    cluster.write(leader.nodeId, "k", "v");
    cluster.awaitAgreement();
    const term = leader.term + 5;
    cluster.isolate(voter);
    const requestVote = (from: NodeId): void =>
      cluster.member(voter).receive(voteRequest({ from, to: voter, term, lastTerm: leader.term }), undefined);
    const grants = (): readonly Message[] =>
      cluster.sent.filter(
        (one) => one.type === "MsgVoteResp" && one.from === voter && one.term === term && !one.reject,
      );
    // A member grants no vote while it has recently heard from a leader.
    cluster.runFor(3_000);
    requestVote(leader.nodeId);
    cluster.runFor(crashAfterMs);
    const hadVoted = grants().length > 0;
    cluster.member(voter).crash(true);
    cluster.member(voter).start();
    requestVote(rival);
    cluster.runFor(20);
    const granted = new Set(grants().map(({ to }) => to));
    assert.ok(granted.size <= 1, `crash after ${crashAfterMs} ms: voted for ${[...granted]}`);
    if (crashAfterMs >= 6) assert.ok(hadVoted, "the vote was cast before the crash");
  }
});

function voteRequest(fields: { from: NodeId; to: NodeId; term: number; lastTerm: number }): Message {
  return {
    type: "MsgVote",
    from: fields.from,
    to: fields.to,
    term: fields.term,
    logTerm: fields.lastTerm,
    index: 1_000,
    entries: [],
    commit: 0,
    vote: nodeId(0n),
    snapshot: undefined,
    reject: false,
    rejectHint: 0,
    // "CampaignTransfer" makes the voter ignore the lease of its current leader.
    context: new TextEncoder().encode("CampaignTransfer"),
    responses: [],
  };
}

test("a read on a new leader sees every write acknowledged by the previous leader", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  for (let round = 0; round < 10; round++) {
    const old = cluster.awaitLeader();
    cluster.write(old.nodeId, "k", `v${round}`);
    cluster.isolate(old.nodeId);
    cluster.runUntil(
      () => cluster.running.some((one) => one.isLeader && one.nodeId !== old.nodeId),
      "a new leader",
    );
    const next = cluster.running.find((one) => one.isLeader && one.nodeId !== old.nodeId);
    assert.ok(next !== undefined);
    const read = cluster.read(next.nodeId, "k");
    cluster.runUntil(() => read.outcome !== undefined, "a read");
    if (read.outcome?.ok === true) assert.equal(read.value, `v${round}`);
    cluster.network.reconnect();
    cluster.runFor(3_000);
  }
});

for (const [name, isOneWay] of [
  ["a partition between two members", false],
  ["a one-way partition between two members", true],
] as const) {
  test(`${name} does not cause endless elections`, () => {
    const cluster = new ScriptedCluster({ voters: 3 });
    const leader = cluster.awaitLeader();
    const [follower] = othersThan(cluster, leader.nodeId) as [NodeId];
    cluster.network.cut(follower, leader.nodeId);
    if (!isOneWay) cluster.network.cut(leader.nodeId, follower);
    // Allow for one leader change that works around the broken link.
    cluster.runFor(3 * 2_000);
    const settled = cluster.awaitLeader();
    const { term } = settled;
    cluster.runFor(60_000);
    assert.ok(cluster.awaitLeader().term - term < 2, "fewer than two leader changes in a minute");
    cluster.write(cluster.awaitLeader().nodeId, "k", "goes on");
  });
}

test("only one of two membership changes by different leaders takes effect, and all members agree on it", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const old = cluster.awaitLeader();
  cluster.awaitAgreement();
  cluster.isolate(old.nodeId);
  old.writes.proposeChange({ kind: "add", member: memberOf(nodeId(8n), false) }, () => {});
  cluster.runUntil(
    () => cluster.running.some((one) => one.isLeader && one.nodeId !== old.nodeId),
    "a new leader",
  );
  const next = cluster.running.find((one) => one.isLeader && one.nodeId !== old.nodeId);
  assert.ok(next !== undefined);
  const read = cluster.read(next.nodeId, "k");
  cluster.runUntil(() => read.outcome !== undefined, "an entry of its own term");
  cluster.change(next, { kind: "add", member: memberOf(nodeId(9n), true) });
  cluster.network.reconnect();
  cluster.runFor(5_000);
  cluster.awaitAgreement();
  for (const replica of cluster.running) {
    assert.deepEqual(
      replica.members.list().map(({ id }) => id),
      [1n, 2n, 3n, 9n].map(nodeId),
    );
  }
});

test("a leader that has lost quorum fails every write and linearizable read, and the cluster recovers when quorum returns", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  const others = othersThan(cluster, leader.nodeId);
  cluster.write(leader.nodeId, "k", "old");
  for (const other of others) cluster.member(other).crash(false);
  const results: ReturnType<ScriptedCluster["put"]>[] = [];
  for (let i = 0; i < 200; i++) {
    results.push(cluster.put(leader.nodeId, "k", `lost${i}`));
    cluster.runFor(50);
  }
  const read = cluster.read(leader.nodeId, "k");
  cluster.runUntil(
    () => results.every(({ isDone }) => isDone) && read.outcome !== undefined,
    "all responses",
  );
  assert.ok(results.every(({ revision }) => revision === undefined));
  assert.deepEqual([read.outcome?.ok, valueIn(leader, "k")], [false, "old"]);
  assert.equal(leader.writes.pendingCount, 0);
  for (const other of others) {
    cluster.member(other).start();
    cluster.awaitLeader();
    cluster.write(other, "k", `from ${other}`);
    assert.equal(cluster.readServed(leader.nodeId, "k"), `from ${other}`);
  }
  cluster.awaitAgreement();
});

test("a follower catches up even if its acknowledgement of a snapshot was lost and the leader's log has since advanced", () => {
  let isLosing = true;
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: { snapshotCount: 10, snapshotCatchupEntries: 1, flushIntervalMs: 20 },
    passes: ({ type, from }) => !(isLosing && type === "MsgAppResp" && from === lagging),
  });
  const leader = cluster.awaitLeader();
  const [other] = othersThan(cluster, leader.nodeId) as [NodeId];
  const lagging = other;
  cluster.member(lagging).crash(false);
  for (let i = 0; i < 60; i++) cluster.write(leader.nodeId, `k${i % 5}`, `v${i}`);
  cluster.runFor(2_000);
  cluster.member(lagging).start();
  cluster.runUntil(
    () => cluster.sent.some(({ type, to }) => type === "MsgSnap" && to === lagging),
    "a snapshot is sent",
  );
  cluster.runFor(1_000);
  for (let i = 0; i < 60; i++) cluster.write(leader.nodeId, `k${i % 5}`, `w${i}`);
  isLosing = false;
  cluster.awaitAgreement();
  assert.equal(valueIn(cluster.replica(lagging), "k4"), "w59");
});

test("a member rejects a WAL with a flipped bit without modifying it, and its replacement gets all data", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  for (let i = 0; i < 30; i++) cluster.write(leader.nodeId, `k${i}`, "v");
  const [victim] = othersThan(cluster, leader.nodeId) as [NodeId];
  const member = cluster.member(victim);
  member.crash(false);
  assert.ok(member.flipLogBit());
  const before = member.disk.files();
  assert.throws(
    () => member.start(),
    (error) => error instanceof FatalError && error.reason === "WAL_DAMAGED",
  );
  assert.deepEqual(member.disk.files(), before);
  cluster.change(leader, { kind: "remove", id: victim });
  const fresh = nodeId(4n);
  cluster.change(leader, { kind: "add", member: memberOf(fresh, true) });
  cluster.add(fresh).start();
  cluster.awaitAgreement();
  cluster.change(leader, { kind: "promote", id: fresh });
  cluster.awaitAgreement();
  for (let i = 0; i < 30; i++) assert.equal(valueIn(cluster.replica(fresh), `k${i}`), "v");
});

test("a follower survives two snapshots in quick succession, and restarts afterwards", () => {
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: { snapshotCount: 10, snapshotCatchupEntries: 1, flushIntervalMs: 20 },
    duplicate: 100,
  });
  const leader = cluster.awaitLeader();
  const [lagging] = othersThan(cluster, leader.nodeId) as [NodeId];
  for (let round = 0; round < 5; round++) {
    cluster.isolate(lagging);
    for (let i = 0; i < 40; i++) cluster.write(leader.nodeId, `k${i % 5}`, `v${round}.${i}`);
    cluster.runFor(1_000);
    cluster.network.reconnect();
    cluster.runFor(100 * (round + 1));
  }
  cluster.awaitAgreement();
  assert.ok(cluster.sent.filter(({ type }) => type === "MsgSnap").length >= 2, "two snapshots were sent");
  cluster.member(lagging).crash(true);
  cluster.member(lagging).start();
  cluster.awaitLeader();
  cluster.awaitAgreement();
});

test("followers that detect the leader's exit elect a new leader before the election timeout", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const gone = cluster.awaitLeader();
  const survivors = othersThan(cluster, gone.nodeId) as [NodeId, NodeId];
  cluster.write(gone.nodeId, "k", "before");
  cluster.awaitAgreement();
  // Crash early in the leader lease that both followers grant.
  cluster.runFor(20);
  const { term } = gone;
  cluster.member(gone.nodeId).crash(false);
  for (const id of survivors) cluster.replica(id).peers.reportGone(gone.nodeId);
  const goneMs = cluster.nowMs;
  const next = cluster.awaitLeader();
  assert.ok(cluster.nowMs - goneMs < 500, `${cluster.nowMs - goneMs} ms of the cluster's time`);
  assert.equal(next.term, term + 1);
  assert.equal(next.nodeId, survivors[0], "the one with the lowest id");
  cluster.write(next.nodeId, "k", "after");
});

test("one follower's false belief that the leader has exited causes no election, and the cluster recovers if all followers believe it", () => {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  const [one, two] = othersThan(cluster, leader.nodeId) as [NodeId, NodeId];
  const { term } = leader;
  cluster.replica(one).peers.reportGone(leader.nodeId);
  cluster.runFor(2_000);
  assert.ok(leader.isLeader && leader.term === term);
  assert.equal(cluster.replica(one).leader, leader.nodeId);
  // Only a report about the leader to one of its followers has any effect.
  cluster.replica(one).peers.reportGone(two);
  leader.peers.reportGone(one);
  leader.peers.reportGone(leader.nodeId);
  cluster.runFor(2_000);
  assert.ok(leader.isLeader && leader.term === term);
  for (const id of [one, two]) cluster.replica(id).peers.reportGone(leader.nodeId);
  cluster.runFor(2_000);
  assert.ok(cluster.running.some(({ isLeader }) => isLeader));
  cluster.write(one, "k", "v");
});
