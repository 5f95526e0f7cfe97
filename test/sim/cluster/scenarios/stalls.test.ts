// What members report while disks hang. The cluster keeps its leader meanwhile, so only these reports show the fault.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Replica } from "../../../../node/core/replica/replica.ts";
import { writeStages } from "../../../../node/core/replica/stall-monitor.ts";
import { ScriptedCluster } from "./scripted-cluster.ts";

const hangMs = 20_000;

/** Returns a cluster of three, and its members with the leader first. */
function startThree() {
  const cluster = new ScriptedCluster({ voters: 3 });
  const leader = cluster.awaitLeader();
  cluster.runFor(1_000);
  return { cluster, leader, all: [leader, ...cluster.running.filter((one) => one !== leader)] };
}

function stalledStages({ stalls }: Replica): string {
  return writeStages.filter((stage) => stalls.stalledMs(stage) > 0).join();
}

const rows = [
  { what: "the WAL of one follower", part: "log", hung: [1], stalled: ["", "wal", ""] },
  {
    what: "the WALs of both followers",
    part: "log",
    hung: [1, 2],
    stalled: ["commit", "wal,commit", "wal,commit"],
  },
  {
    what: "the WALs of the leader and a follower",
    part: "log",
    hung: [0, 1],
    stalled: ["wal,commit", "wal,commit", "commit"],
  },
  { what: "the store of the leader", part: "store", hung: [0], stalled: ["store", "", ""] },
] as const;

for (const { what, part, hung, stalled } of rows)
  test(`each member reports the stages that wait for ${what}, until the disks recover`, () => {
    const { cluster, leader, all } = startThree();
    for (const i of hung)
      cluster.member((all[i] ?? assert.fail()).nodeId).stalledUntilMs[part] = cluster.nowMs + hangMs;
    cluster.put(leader.nodeId, "k", "v");
    cluster.runFor(1_000);
    assert.deepEqual(all.map(stalledStages), ["", "", ""]);
    cluster.runFor(4_000);
    assert.deepEqual(all.map(stalledStages), stalled);
    const marks = all.map(({ stalls }) => stalls.markEntries());
    assert.deepEqual(
      marks.map((isFinished) => isFinished()),
      stalled.map((stages) => stages === "" || stages === "store"),
    );
    cluster.runFor(hangMs);
    assert.deepEqual(all.map(stalledStages), ["", "", ""]);
    assert.ok(marks.every((isFinished) => isFinished()));
  });

test("entries that a new leader has replaced no longer count as stalled", () => {
  const { cluster, leader } = startThree();
  cluster.isolate(leader.nodeId);
  for (let i = 0; i < 20; i++) cluster.put(leader.nodeId, "k", "lost");
  cluster.runFor(10_000);
  assert.equal(stalledStages(leader), "commit");
  const isFinished = leader.stalls.markEntries();
  cluster.network.heal();
  cluster.runFor(2_000);
  assert.deepEqual([stalledStages(leader), isFinished()], ["", true]);
});

test("a pause of all members during a write is not a stall", () => {
  const { cluster, leader, all } = startThree();
  const put = cluster.put(leader.nodeId, "k", "v");
  cluster.runUntil(() => !leader.stalls.markEntries()(), "the entry is in the log");
  for (const { nodeId } of all) cluster.pause(nodeId, hangMs);
  cluster.runUntil(() => {
    assert.deepEqual(all.map(stalledStages), ["", "", ""]);
    return put.isDone;
  }, "the response");
});
