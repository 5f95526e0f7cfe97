import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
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
