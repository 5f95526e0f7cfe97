import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReadAhead } from "../../lib/backend.ts";
import type { Clock } from "../../lib/clock.ts";
import { noLease } from "../../lib/ids.ts";
import { silentLogger } from "../../lib/log.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { mainOf } from "../mvcc/revision.ts";
import { Store } from "../mvcc/store.ts";
import { RecentUsage } from "../usage/recent-usage.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { Background } from "./background.ts";

const pauseMs = 10;
const batchRecords = 10;

/** Returns the pauses of a compaction whose slices take 3 ms: those after the first, reading slices, and the later ones. */
function pausesOf(
  compactionPauseMs: number | undefined,
  { hasWrites, readAhead }: { readonly hasWrites: boolean; readonly readAhead?: ReadAhead },
) {
  const store = new Store(new Overlay(new MemoryEngine()));
  const write = () => {
    const txn = store.beginWrite();
    txn.put({ key: Uint8Array.of(1), value: new Uint8Array(10), lease: noLease });
    txn.end();
  };
  const writeTwice = () => [write(), write()];
  for (let i = 0; i < 50; i++) write();
  const revision = store.currentRevision;
  assert.ok(store.compact(revision).ok);

  const pauses: { readonly ms: number; readonly removed: number }[] = [];
  let due: (() => void) | undefined;
  let nowMs = 0;
  const clock: Clock = {
    // Every reading of the clock advances it by 3 ms.
    nowMs: () => {
      nowMs += 3;
      return nowMs;
    },
    after: (ms, fn) => {
      pauses.push({ ms, removed: store.compaction.removed });
      due = fn;
      return { cancel() {} };
    },
    defer: (fn) => {
      due = fn;
    },
  };
  const logged: unknown[] = [];
  const background = new Background({
    usage: new RecentUsage(0),
    clock,
    store,
    hub: {} as WatchHub,
    compactionBatchRecords: batchRecords,
    compactionPauseMs,
    readAhead: readAhead && {
      isNeeded: true,
      load(records, done) {
        if (hasWrites) writeTwice();
        readAhead.load(records, done);
      },
    },
    isStoreFull: () => false,
    sizes: () => ({ sizeBytes: 2, sizeInUseBytes: 1 }),
    logger: {
      ...silentLogger,
      info: (message, fields) =>
        logged.push([message, fields?.["compact-revision"], typeof fields?.["hash"]]),
    },
    metrics: { ...silentMetrics, compactionTotalMs: { observe: () => void logged.push("duration") } },
  });
  background.runCompaction();
  while (due !== undefined) {
    const fn = due;
    due = undefined;
    if (hasWrites) writeTwice();
    fn();
  }
  assert.equal(store.compaction.removed, 49);
  assert.deepEqual(logged, ["duration", ["finished scheduled compaction", revision, "number"]]);
  const reading = pauses.filter(({ removed }) => removed === 0);
  // The last pause follows the end of the compaction.
  const removing = pauses.slice(0, -1).filter(({ removed }) => removed > 0);
  assert.ok(reading.length >= 5 && removing.length >= 5);
  return [reading, removing].map((some) => [...new Set(some.map(({ ms }) => ms))]);
}

test("a compaction sleeps for the configured interval after it has walked or removed records, but not after it has hashed them or read the index", () => {
  assert.deepEqual(pausesOf(pauseMs, { hasWrites: false }), [[93, 0.75, pauseMs], [pauseMs]]);
});

test("by default a compaction takes 1/32 of the time under writes, half once the history has grown by half, and most without writes", () => {
  assert.deepEqual(pausesOf(undefined, { hasWrites: true }), [[93, 3], [3]]);
  assert.deepEqual(pausesOf(undefined, { hasWrites: false }), [[93, 0.75], [0.75]]);
});

test("a compaction removes no more records in a batch than were loaded for it", () => {
  const firstRevisions: number[] = [];
  const load: ReadAhead["load"] = ({ keys }, done) => {
    firstRevisions.push(mainOf(keys[0] as Uint8Array));
    done(Math.min(keys.length, 7));
  };
  pausesOf(undefined, { hasWrites: false, readAhead: { isNeeded: true, load } });
  assert.deepEqual(firstRevisions, [2, 9, 16, 23, 30, 37, 44]);
});

test("a compaction that is behind does not pause for writes after loading records", () => {
  const readAhead: ReadAhead = { isNeeded: true, load: ({ keys }, done) => done(keys.length) };
  assert.deepEqual(pausesOf(pauseMs, { hasWrites: true, readAhead })[1], [pauseMs]);
});

test("unsynced watchers are synced at most once per event loop iteration, however often a sync is requested", () => {
  let timers: (() => void)[] = [];
  let deferred: (() => void)[] = [];
  const clock: Clock = {
    nowMs: () => 0,
    after: (_ms, fn) => {
      timers.push(fn);
      return { cancel() {} };
    },
    defer: (fn) => void deferred.push(fn),
  };
  let steps = 0;
  const hub = {
    eventCount: 0,
    tick() {},
    syncStep() {
      steps++;
      return true;
    },
  };
  const background = new Background({
    usage: new RecentUsage(0),
    clock,
    store: new Store(new Overlay(new MemoryEngine())),
    hub: hub as unknown as WatchHub,
    compactionBatchRecords: batchRecords,
    compactionPauseMs: pauseMs,
    isStoreFull: () => false,
    sizes: () => ({ sizeBytes: 2, sizeInUseBytes: 1 }),
    logger: silentLogger,
    metrics: silentMetrics,
  });
  background.start();
  const turns = 50;
  for (let turn = 0; turn < turns; turn++) {
    background.onSyncWanted();
    const due = [...timers, ...deferred];
    timers = [];
    deferred = [];
    for (const fn of due) fn();
  }
  assert.ok(steps >= turns / 2 && steps <= turns, `${steps} steps in ${turns} turns`);
});
