// What `--force-new-cluster` finds after a kill: the commit index in the WAL, or the one in member/commit.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ScriptedCluster } from "./scripted-cluster.ts";

/** Returns a cluster whose leader has got two puts every millisecond, and has some of them in flight. */
function afterLoad(durationMs: number) {
  const cluster = new ScriptedCluster({ voters: 3, settings: { flushIntervalMs: 1_000_000 } });
  const leader = cluster.awaitLeader();
  cluster.runFor(1_000);
  for (let ms = 0; ms < durationMs; ms++) {
    for (const key of ["a", "b"]) cluster.put(leader.nodeId, key, `${ms}`);
    cluster.runFor(1);
  }
  return { cluster, leader, member: cluster.member(leader.nodeId) };
}

test("a member under load writes member/commit far less often than it commits", () => {
  const { member } = afterLoad(500);
  assert.ok(member.hint.count < 50, `${member.hint.count} writes`);
});

test("when a load ends, member/commit has its last entry as soon as that is committed", () => {
  const { cluster, leader, member } = afterLoad(30);
  for (let i = 0; i < 5; i++) cluster.put(leader.nodeId, "last", `${i}`);
  cluster.write(leader.nodeId, "last", "one");
  assert.equal(member.hint.index, leader.committedIndex);
});

test("a leader that loses its quorum with entries in flight has recorded its commit index 20 ms later", () => {
  let lastAcknowledged = Number.POSITIVE_INFINITY;
  const cluster = new ScriptedCluster({
    voters: 3,
    settings: { flushIntervalMs: 1_000_000 },
    passes: ({ type, index }) => type !== "MsgAppResp" || index <= lastAcknowledged,
    delayMs: ({ type }) => (type === "MsgAppResp" ? 20 : 0),
  });
  const leader = cluster.awaitLeader();
  // Several rounds, because a tick records the index too.
  for (let round = 0; round < 3; round++) {
    cluster.runFor(1_030);
    lastAcknowledged = leader.committedIndex + 5;
    for (let i = 0; i < 5; i++) cluster.put(leader.nodeId, "committed", `${i}`);
    cluster.runFor(10);
    cluster.put(leader.nodeId, "in flight", "");
    cluster.runUntil(() => leader.committedIndex === lastAcknowledged, "the first puts are committed");
    cluster.runFor(20);
    assert.equal(cluster.member(leader.nodeId).hint.index, lastAcknowledged);
    lastAcknowledged = Number.POSITIVE_INFINITY;
  }
});
