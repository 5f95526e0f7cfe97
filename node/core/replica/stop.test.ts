import assert from "node:assert/strict";
import { test } from "node:test";
import type { AutoCompaction } from "./options.ts";
import { ManualWal, startSoleLeader } from "./testing/manual-wal.ts";
import { TurnClock } from "./testing/turn-clock.ts";

const hourMs = 3_600_000;
const policies: readonly AutoCompaction[] = [
  { mode: "periodic", retentionMs: hourMs },
  { mode: "revision", retentionRevisions: 1000 },
];

for (const autoCompaction of policies) {
  test(`a stopped replica with ${autoCompaction.mode} compaction leaves no long timer that keeps the process alive`, () => {
    const clock = new TurnClock();
    const log = new ManualWal();
    const replica = startSoleLeader(clock, log, { autoCompaction, flushIntervalMs: hourMs });
    let isStopped = false;
    replica.stop(() => {
      isStopped = true;
    });
    for (let turn = 0; turn < 10; turn++) {
      log.sync();
      clock.endTurn();
    }
    assert.ok(isStopped);
    assert.ok(clock.longestTimerMs <= 1000, `a timer of ${clock.longestTimerMs} ms is left`);
  });
}
