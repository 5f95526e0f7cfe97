import assert from "node:assert/strict";
import { test } from "node:test";
import { ReadBarrier, type ReadOutcome } from "./read-barrier.ts";

function setup(appliedIndex = 10, countMax = 100) {
  const reported: string[] = [];
  const rounds: Uint8Array[] = [];
  const outcomes: ReadOutcome[] = [];
  let nowMs = 0;
  let id = 0n;
  const barrier = new ReadBarrier(
    {
      nextId: () => ++id,
      startRound: (context) => rounds.push(context),
      nowMs: () => nowMs,
      timeoutMs: 7000,
      retryMs: 500,
      countMax,
      reports: {
        onRetry: (sent) => reported.push(`retry of ${sent}`),
        onTimeout: () => reported.push("timeout"),
        onLeaderChanged: () => reported.push("leader changed"),
        onLateResponse: (received) => reported.push(`late response to ${received}`),
      },
    },
    appliedIndex,
  );
  return {
    barrier,
    rounds,
    outcomes,
    reported,
    add: () => barrier.add((outcome) => outcomes.push(outcome)),
    advance: (ms: number) => {
      nowMs += ms;
      barrier.onTick();
    },
    round: (at: number) => rounds[at] ?? new Uint8Array(),
  };
}

test("reads that arrive before a ReadIndex round starts share that round", () => {
  const { barrier, rounds, outcomes, add, round } = setup();
  add();
  add();
  barrier.begin();
  assert.equal(rounds.length, 1);
  barrier.onReadState(round(0), 10);
  assert.deepEqual(outcomes, [{ ok: true }, { ok: true }]);
  assert.equal(barrier.count, 0);
});

test("a read that arrives during a round waits for the next one", () => {
  const { barrier, rounds, outcomes, add, round } = setup();
  add();
  barrier.begin();
  add();
  assert.equal(barrier.wantsRound, false);
  barrier.onReadState(round(0), 10);
  assert.equal(outcomes.length, 1);
  assert.equal(barrier.wantsRound, true);
  barrier.begin();
  assert.equal(rounds.length, 2);
});

test("a read is served only when its index is applied", () => {
  const { barrier, outcomes, add, round } = setup();
  add();
  barrier.begin();
  barrier.onReadState(round(0), 12);
  barrier.onApplied(11);
  assert.deepEqual(outcomes, []);
  barrier.onApplied(12);
  assert.deepEqual(outcomes, [{ ok: true }]);
});

for (const attempt of [0, 1, 2]) {
  test(`every retry of a ReadIndex request has a new context, and the response to attempt ${attempt} ends the round`, () => {
    const { barrier, rounds, outcomes, add, advance, round } = setup();
    add();
    barrier.begin();
    advance(500);
    advance(500);
    assert.equal(new Set(rounds.map(String)).size, 3);
    barrier.onReadState(round(attempt), 10);
    assert.deepEqual(outcomes, [{ ok: true }]);
  });
}

test("a response to any attempt of an earlier round confirms no later read", () => {
  const { barrier, outcomes, add, advance, round } = setup();
  add();
  barrier.begin();
  advance(500);
  advance(500);
  add();
  barrier.onReadState(round(1), 10);
  barrier.begin();
  for (const attempt of [0, 1, 2]) barrier.onReadState(round(attempt), 10);
  assert.equal(outcomes.length, 1);
  barrier.onReadState(round(3), 10);
  assert.equal(outcomes.length, 2);
});

test("a leader change fails only the reads of the round in progress", () => {
  const { barrier, outcomes, add, round } = setup();
  add();
  barrier.begin();
  add();
  barrier.onLeaderChanged();
  assert.deepEqual(outcomes, [{ ok: false, reason: "leaderChanged" }]);
  barrier.onReadState(round(0), 10);
  assert.equal(barrier.count, 1);
});

test("a read times out while it waits for a round or for its index to be applied", () => {
  const { barrier, outcomes, add, advance, round } = setup();
  add();
  barrier.begin();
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
  const { outcomes, add } = setup(10, 1);
  add();
  add();
  assert.deepEqual(outcomes, [{ ok: false, reason: "tooManyRequests" }]);
});

test("a slow or failed ReadIndex round is reported once, however many reads wait for it", () => {
  const { barrier, reported, add, advance, round } = setup();
  add();
  add();
  barrier.begin();
  advance(500);
  assert.deepEqual(reported.splice(0), ["retry of 1"]);
  barrier.onReadState(round(1), 10);
  assert.deepEqual(reported, []);
  barrier.onReadState(round(0), 10);
  assert.deepEqual(reported.splice(0), ["late response to 1"]);
  add();
  barrier.begin();
  advance(7000);
  assert.deepEqual(reported.splice(0), ["timeout"]);
  add();
  barrier.begin();
  barrier.onLeaderChanged();
  assert.deepEqual(reported, ["leader changed"]);
});
