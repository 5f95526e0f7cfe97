import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import type { Timer } from "../../lib/clock.ts";
import { localOptions } from "../../member/testing/local-replica.ts";
import { codecs } from "../../wire/codecs.ts";
import { ReplicaLoop } from "./loop.ts";
import { ManualWal, startSoleLeader } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

/** Commits 10 puts at once, each of which takes `putMs` to apply. Returns how many each event loop iteration applies. */
function appliedPerTurn(putMs: number): number[] {
  let nowMs = 0;
  const clock = Object.assign(new TurnClock(), { nowMs: () => nowMs });
  const log = new ManualWal();
  const replica = startSoleLeader(clock, log);
  const counts: number[] = [];
  let count = 0;
  for (let i = 0; i < 10; i++) {
    replica.writes.propose({ put: codecs.PutRequest.create({ key: utf8("k") }) }, () => {
      nowMs += putMs;
      count++;
    });
  }
  for (let turn = 0; turn < 20; turn++) {
    clock.endTurn();
    if (count === 0) log.sync();
    if (count > 0) counts.push(count);
    count = 0;
  }
  return counts;
}

test("applying yields to the event loop once it has taken a heartbeat interval", () => {
  assert.deepEqual(appliedPerTurn(0), [10]);
  assert.deepEqual(appliedPerTurn(30), [4, 4, 2]);
  assert.deepEqual(appliedPerTurn(5_000), Array(10).fill(1));
});

/** Starts a sole leader whose pauses of 20 ms end only when the test calls the function in `timeouts`. */
function pausableLeader() {
  const timeouts = new Set<() => void>();
  const after = (delayMs: number, fn: () => void): Timer => {
    if (delayMs === 20) timeouts.add(fn);
    return { cancel: () => timeouts.delete(fn) };
  };
  const clock = Object.assign(new TurnClock(), { after });
  const loop = new ReplicaLoop(localOptions({ clock }));
  loop.start(() => {});
  clock.runDeferred();
  const put = () => {
    const state = { isApplied: false };
    loop.proposer.propose({ put: codecs.PutRequest.create({ key: utf8("k") }) }, ({ ok }) => {
      state.isApplied = ok;
    });
    clock.runDeferred();
    return state;
  };
  const elapse = (): void => {
    const due = [...timeouts];
    timeouts.clear();
    for (const timeout of due) timeout();
  };
  return { clock, applyLoop: loop.applyLoop, timeouts, put, elapse };
}

test("a pause is not prolonged, and is followed by another one only if that was asked for during it", () => {
  const { applyLoop, put, elapse } = pausableLeader();
  applyLoop.pause(20);
  const first = put();
  applyLoop.pause(20);
  assert.equal(first.isApplied, false);
  elapse();
  const second = put();
  assert.deepEqual([first.isApplied, second.isApplied], [true, false]);
  elapse();
  assert.deepEqual([second.isApplied, put().isApplied], [true, true]);
});

test("a pause can be ended early", () => {
  const { clock, applyLoop, timeouts, put } = pausableLeader();
  applyLoop.pause(20);
  const held = put();
  assert.equal(held.isApplied, false);
  applyLoop.endPause();
  clock.runDeferred();
  assert.deepEqual([held.isApplied, timeouts.size], [true, 0]);
});
