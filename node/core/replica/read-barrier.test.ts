import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeId } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { RequestIds } from "./proposals/request-ids.ts";
import { ReadBarrier, type ReadOutcome, waitingReadsMax } from "./read-barrier.ts";
import { TurnClock } from "./testing/turn-clock.ts";

function setup() {
  const reported: string[] = [];
  const rounds: Uint8Array[] = [];
  const outcomes: ReadOutcome[] = [];
  let nowMs = 0;
  const clock = Object.assign(new TurnClock(), { nowMs: () => nowMs });
  const warn = (message: string, fields = {}) =>
    reported.push(`${message.slice(0, 21)} ${Object.values(fields)[0]}`);
  const barrier = new ReadBarrier(
    {
      clock,
      afterInput: (fn) => clock.defer(fn),
      logger: { ...silentLogger, warn },
      metrics: { ...silentMetrics, readIndexesFailed: { increment: () => reported.push("leader changed") } },
      heartbeatIntervalMs: 100,
      electionTicks: 10,
    },
    {
      raft: { rawNode: { readIndex: (context) => void rounds.push(context) } },
      applied: { index: 10 },
      requestIds: new RequestIds(nodeId(0n), 0),
      loop: { isRunning: true, drive() {}, driveSoon() {}, apply() {} },
    },
  );
  return {
    barrier,
    rounds,
    outcomes,
    reported,
    /** Ends the event loop iteration, as the replica's loop does. */
    begin: () => {
      barrier.beginSoon();
      clock.endTurn();
    },
    add: () => barrier.add((outcome) => outcomes.push(outcome)),
    advance: (ms: number) => {
      nowMs += ms;
      barrier.onTick();
    },
    round: (at: number) => rounds[at] ?? new Uint8Array(),
  };
}

test("reads that arrive before a ReadIndex round starts share that round", () => {
  const { barrier, begin, rounds, outcomes, add, round } = setup();
  add();
  add();
  begin();
  assert.equal(rounds.length, 1);
  barrier.onReadState(round(0), 10);
  assert.deepEqual(outcomes, [{ ok: true }, { ok: true }]);
  assert.equal(barrier.count, 0);
});

test("a read that arrives during a round waits for the next one", () => {
  const { barrier, begin, rounds, outcomes, add, round } = setup();
  add();
  begin();
  add();
  begin();
  assert.equal(rounds.length, 1);
  barrier.onReadState(round(0), 10);
  assert.equal(outcomes.length, 1);
  begin();
  assert.equal(rounds.length, 2);
});

test("a read is served only when its index is applied", () => {
  const { barrier, begin, outcomes, add, round } = setup();
  add();
  begin();
  barrier.onReadState(round(0), 12);
  barrier.onApplied(11);
  assert.deepEqual(outcomes, []);
  barrier.onApplied(12);
  assert.deepEqual(outcomes, [{ ok: true }]);
});

for (const attempt of [0, 1, 2]) {
  test(`every retry of a ReadIndex request has a new context, and the response to attempt ${attempt} ends the round`, () => {
    const { barrier, begin, rounds, outcomes, add, advance, round } = setup();
    add();
    begin();
    advance(500);
    advance(500);
    assert.equal(new Set(rounds.map(String)).size, 3);
    barrier.onReadState(round(attempt), 10);
    assert.deepEqual(outcomes, [{ ok: true }]);
  });
}

test("a response to any attempt of an earlier round confirms no later read", () => {
  const { barrier, begin, outcomes, add, advance, round } = setup();
  add();
  begin();
  advance(500);
  advance(500);
  add();
  barrier.onReadState(round(1), 10);
  begin();
  for (const attempt of [0, 1, 2]) barrier.onReadState(round(attempt), 10);
  assert.equal(outcomes.length, 1);
  barrier.onReadState(round(3), 10);
  assert.equal(outcomes.length, 2);
});

test("a leader change fails only the reads of the round in progress", () => {
  const { barrier, begin, outcomes, add, round } = setup();
  add();
  begin();
  add();
  barrier.onLeaderChanged();
  assert.deepEqual(outcomes, [{ ok: false, reason: "leaderChanged" }]);
  barrier.onReadState(round(0), 10);
  assert.equal(barrier.count, 1);
});

test("a read times out while it waits for a round or for its index to be applied", () => {
  const { barrier, begin, outcomes, add, advance, round } = setup();
  add();
  begin();
  barrier.onReadState(round(0), 99);
  add();
  advance(6999);
  assert.deepEqual(outcomes, []);
  advance(1);
  assert.deepEqual(outcomes, [
    { ok: false, reason: "timeout" },
    { ok: false, reason: "timeout" },
  ]);
});

test("a read is rejected with tooManyRequests when the limit of waiting reads is reached", () => {
  const { outcomes, add } = setup();
  for (let i = 0; i <= waitingReadsMax; i++) add();
  assert.deepEqual(outcomes, [{ ok: false, reason: "tooManyRequests" }]);
});

test("a slow or failed ReadIndex round is reported once, however many reads wait for it", () => {
  const { barrier, begin, reported, add, advance, round } = setup();
  add();
  add();
  begin();
  advance(500);
  assert.deepEqual(reported.splice(0), ["waiting for ReadIndex 1"]);
  barrier.onReadState(round(1), 10);
  assert.deepEqual(reported, []);
  barrier.onReadState(round(0), 10);
  assert.deepEqual(reported.splice(0), ["ignored out-of-date r 1"]);
  add();
  begin();
  advance(7000);
  assert.deepEqual(reported.splice(0), ["timed out waiting for 7s"]);
  add();
  begin();
  barrier.onLeaderChanged();
  assert.deepEqual(reported, ["leader changed"]);
});
