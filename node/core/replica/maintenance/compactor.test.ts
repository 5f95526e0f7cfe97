import assert from "node:assert/strict";
import { test } from "node:test";
import type { Engine, ReadAhead, UpcomingRecords } from "../../../lib/backend.ts";
import type { Clock } from "../../../lib/clock.ts";
import { noLease } from "../../../lib/ids.ts";
import { silentLogger } from "../../../lib/log.ts";
import { compactionBehindMs, compactionQuickMs } from "../../../lib/maintenance-limits.ts";
import { silentMetrics } from "../../../lib/silent-metrics.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { mainOf } from "../../mvcc/revision.ts";
import type { FailpointHooks, ReplicaOptions } from "../options.ts";
import { compactorOf } from "../testing/compactor.ts";
import { Defragmenter } from "./defragmenter.ts";

const sliceMs = 4;

/** A scheduled compaction of 49 versions, in slices of 10 that take `sliceMs` each. It began `ageMs` ago. */
function setUp(options: Partial<ReplicaOptions> = {}, ageMs = compactionQuickMs) {
  const time = { nowMs: 0 };
  const pauses: number[] = [];
  const asked: string[] = [];
  const due: (() => void)[] = [];
  const clock: Clock = {
    nowMs: () => time.nowMs,
    after(ms, fn) {
      pauses.push(ms);
      time.nowMs += ms;
      due.push(fn);
      return { cancel() {} };
    },
    defer: (fn) => void due.push(fn),
  };
  const beforeCompactionSlice = (): void => {
    time.nowMs += sliceMs;
  };
  const failpoints = { beforeCompactionSlice } as FailpointHooks;
  const parts = compactorOf({ clock, compactionBatchRecords: 10, failpoints, ...options });
  const { store, compactor, flusher } = parts;
  const write = (bytes = 10): void => {
    const txn = store.beginWrite();
    txn.put({ key: Uint8Array.of(1), value: new Uint8Array(bytes), lease: noLease });
    txn.end();
    flusher.flushIfIdle();
  };
  for (let i = 0; i < 50; i++) write();
  parts.scheduler.pauseAfter("usual", 0);
  time.nowMs = 1000;
  store.compact(store.currentRevision);
  compactor.run();
  time.nowMs += ageMs;
  /** Delays the compaction, and records the demands. */
  const hold = () => store.pins.add(-Infinity, (demand) => asked.includes(demand) || asked.push(demand));
  /** Returns the distinct pauses. */
  const run = ({ ms = 10_000, hasWrites = false } = {}): number[] => {
    for (const endMs = time.nowMs + ms; due.length > 0 && time.nowMs < endMs; due.shift()?.())
      if (hasWrites) write();
    return [...new Set(pauses.splice(0))];
  };
  return { ...parts, time, asked, hold, write, run };
}

test("a compaction takes a quarter of the time under writes, half once the next one is queued, and most without writes", () => {
  assert.deepEqual(setUp().run({ hasWrites: true }), [3 * sliceMs]);
  assert.deepEqual(setUp().run(), [sliceMs / 4]);
  const { store, write, run } = setUp({ compactionBatchRecords: 40 });
  write();
  store.compact(store.currentRevision);
  assert.deepEqual(run({ ms: 50, hasWrites: true }), [sliceMs]);
});

/** Starts to compact 5,000 versions. In each `turn` of the event loop, clients write 200 records unless applying is paused. */
function startCompaction(options: Partial<ReplicaOptions>) {
  const due: (() => void)[] = [];
  const later = (fn: () => void) => {
    due.push(fn);
    return { cancel() {} };
  };
  const clock: Clock = { nowMs: () => 0, after: (_, fn) => later(fn), defer: later };
  const { store, compactor, flusher, applyLoop } = compactorOf({ clock, ...options });
  const write = (count: number): void => {
    const txn = store.beginWrite();
    for (let i = 0; i < count; i++)
      txn.put({ key: Uint8Array.of(1, i), value: Uint8Array.of(1), lease: noLease });
    txn.end();
    flusher.flushIfIdle();
  };
  for (let i = 0; i < 26; i++) write(200);
  store.compact(store.currentRevision);
  compactor.run();
  const turn = (): void => {
    if (!applyLoop.isPaused) write(200);
    due.shift()?.();
  };
  return { store, applyLoop, turn };
}

/** Returns how many records the clients wrote. */
function writesDuringCompaction(options: Partial<ReplicaOptions>): number {
  const { store, applyLoop, turn } = startCompaction(options);
  while (store.compaction.finishedRevision < store.compactRevision) turn();
  assert.equal(store.compaction.removed, 5_000);
  assert.equal(applyLoop.isPaused, false);
  return store.counters.puts - 5_200;
}

test("a compaction ends before clients have written as much again, unless a fixed pause limits it [long]", () => {
  const paced = writesDuringCompaction({ engine: engineWithReadAhead(true) });
  const fixed = writesDuringCompaction({ engine: engineWithReadAhead(true), compactionPauseMs: 10 });
  assert.ok(paced > 2_500 && paced <= 5_000, `${paced} writes`);
  assert.ok(fixed > 7_500, `${fixed} writes`);
});

/** Returns an engine whose records are on the disk from revision `coldFrom` on, and counts those removed without a load. */
function coldEngine(coldFrom: number, isNeeded: boolean) {
  const loaded = new Set<string>();
  const isOnDisk = (key: Uint8Array): boolean => mainOf(key) >= coldFrom && !loaded.has(key.join());
  const readAhead = {
    isNeeded,
    probe(key: Uint8Array): boolean {
      readAhead.isNeeded ||= isOnDisk(key);
      return isOnDisk(key);
    },
    load({ keys }: UpcomingRecords, done: (count: number) => void): void {
      for (const key of keys) loaded.add(key.join());
      done(keys.length);
    },
  };
  return { engine: Object.assign(new MemoryEngine(), { readAhead }), loadedCount: () => loaded.size };
}

test("a compaction in debt loads every record ahead while reads miss the page cache", () => {
  const { engine, loadedCount } = coldEngine(0, true);
  writesDuringCompaction({ engine });
  assert.equal(loadedCount(), 5_000);
});

test("writes wait longer for a load once the next compaction is queued", () => {
  const { store, applyLoop, turn } = startCompaction({ engine: coldEngine(0, true).engine });
  while (applyLoop.pauses.size === 0) turn();
  assert.deepEqual([...applyLoop.pauses], [20]);
  store.compact(store.currentRevision);
  while (store.compaction.finishedRevision < store.compactRevision) turn();
  assert.deepEqual([...applyLoop.pauses], [20, 200]);
});

test("a compaction notices within 40 removals that its records are on the disk, although nothing else reads from it", () => {
  // The first ten revisions have 2,000 records.
  const { engine, loadedCount } = coldEngine(12, false);
  writesDuringCompaction({ engine });
  assert.ok(loadedCount() >= 3_000 - 40 && loadedCount() < 3_000, `${loadedCount()} records were loaded`);
});

test("a small compaction does not pause under writes, unless reads miss the page cache", () => {
  const { store, run } = setUp({}, 0);
  assert.deepEqual(run({ hasWrites: true }), []);
  assert.equal(store.compaction.removed, 49);
  assert.deepEqual(setUp({ engine: engineWithReadAhead(true) }, 0).run({ hasWrites: true }), [3 * sliceMs]);
});

test("a compaction that a caller waits for does not pause under writes, and is logged and durable before the response", () => {
  const events: unknown[] = [];
  const { compactor, store, overlay, run } = setUp({
    logger: {
      ...silentLogger,
      info: (text, fields) => events.push([text, fields?.["compact-revision"], typeof fields?.["hash"]]),
    },
    metrics: { ...silentMetrics, compactionTotalMs: { observe: () => events.push("duration") } },
  });
  for (const revision of [7, 51])
    compactor.finish(revision, (ok) => events.push([ok, store.compaction.removed, overlay.activeBytes]));
  assert.deepEqual(run({ hasWrites: true }), []);
  assert.deepEqual(events, [
    "duration",
    ["finished scheduled compaction", 51, "number"],
    [true, 49, 0],
    [true, 49, 0],
  ]);
});

test("a defragmentation first finishes a pending compaction, at full speed", () => {
  const { options, store, space, compactor, run } = setUp();
  const before = options.engine.size().sizeBytes;
  let after = Infinity;
  new Defragmenter(options, { store, space, compactor }).run(() => {
    after = options.engine.size().sizeBytes;
  });
  assert.deepEqual(run(), []);
  assert.ok(after < before / 10, `${after} of ${before} bytes are left`);
});

test("the free pages that a file gains during a defragmentation do not count against the quota, but new data does", () => {
  let size = { sizeBytes: 900e6, sizeInUseBytes: 900e6 };
  let end = (): void => assert.fail("the defragmentation has not begun");
  const defragment: Engine["defragment"] = (done) => {
    end = () => done({ ok: false, reason: "interrupted" });
  };
  const engine = Object.assign(new MemoryEngine(), { size: () => size, defragment });
  const { options, store, space, compactor, run } = setUp({ engine, quotaBytes: 1e9 });
  new Defragmenter(options, { store, space, compactor }).run(() => {});
  run();
  size = { sizeBytes: 1_500e6, sizeInUseBytes: 950e6 };
  assert.equal(space.usedBytes, 950e6);
  end();
  assert.equal(space.usedBytes, 1_175e6);
});

test("a caller that has left is not called, and the others are told when the member stops", () => {
  const { compactor } = setUp();
  const outcomes: boolean[] = [];
  compactor.finish(51, () => assert.fail())();
  compactor.finish(51, (ok) => outcomes.push(ok));
  compactor.stop();
  assert.deepEqual(outcomes, [false]);
});

test("a compaction sleeps for the configured interval after it has walked or removed records, but not after it has hashed them", () => {
  assert.deepEqual(setUp({ compactionPauseMs: 10 }).run(), [sliceMs / 4, 10]);
});

test("a compaction removes no more records in a batch than were loaded for it, and does not pause for loads when it is awaited", () => {
  const firstRevisions: number[] = [];
  const load: ReadAhead["load"] = ({ keys }, done) => {
    firstRevisions.push(mainOf(keys[0] as Uint8Array));
    time.nowMs += 5;
    write();
    done(Math.min(keys.length, 7));
  };
  const engine = Object.assign(new MemoryEngine(), {
    readAhead: { isNeeded: true, load, probe: () => false },
  });
  const { compactor, time, write, run } = setUp({ engine });
  compactor.finish(51, () => {});
  assert.deepEqual(run(), []);
  assert.deepEqual(firstRevisions, [2, 9, 16, 23, 30, 37, 44]);
});

function engineWithReadAhead(isNeeded: boolean) {
  const load: ReadAhead["load"] = ({ keys }, done) => done(keys.length);
  return Object.assign(new MemoryEngine(), { readAhead: { isNeeded, load, probe: () => false } });
}

test("a long compaction takes half of the time, unless reads miss the page cache and no other one is queued", () => {
  const pausesOf = ({ isCold = false, isQueued = false }): number[] => {
    const { store, time, write, run } = setUp({
      engine: engineWithReadAhead(isCold),
      compactionBatchRecords: 40,
    });
    time.nowMs += compactionBehindMs;
    write();
    if (isQueued) store.compact(store.currentRevision);
    return run({ ms: 50, hasWrites: true });
  };
  assert.deepEqual(pausesOf({}), [sliceMs]);
  assert.deepEqual(pausesOf({ isCold: true }), [3 * sliceMs]);
  assert.deepEqual(pausesOf({ isCold: true, isQueued: true }), [sliceMs]);
});

test("a compaction reads the index in shorter slices while reads miss the page cache", (t) => {
  const firstSlices = [false, true].map((isNeeded) => {
    const { store, run } = setUp({ engine: engineWithReadAhead(isNeeded), compactionBatchRecords: 1000 });
    const step = t.mock.method(store.compaction, "runBatch");
    run();
    assert.equal(store.compaction.removed, 49);
    return step.mock.calls[0]?.arguments[0].recordsMax;
  });
  assert.deepEqual(firstSlices, [1000, 256]);
});

test("jobs share one budget", () => {
  const { scheduler, time, write } = setUp();
  write();
  assert.equal(scheduler.pauseAfter("check", 10), 150);
  time.nowMs += 10;
  assert.equal(scheduler.pauseAfter("usual", 10), 60);
});

test("readers give way step by step as writes take the space that was left, and not for time alone", () => {
  const { store, hold, asked, write, run } = setUp({ quotaBytes: 1_000_000 });
  hold();
  store.pins.add(51, () => assert.fail("this reader does not delay the compaction"));
  const after = (bytes: number, ms: number): string => {
    write(bytes);
    run({ ms });
    return asked.join();
  };
  assert.equal(after(200_000, 600_000), "");
  assert.equal(after(100_000, 100), "wanted");
  assert.equal(after(500_000, 2_900), "wanted,needed");
  assert.equal(after(0, 200), "wanted,needed,critical");
});

test("a waiting caller makes readers give way, but never ends a snapshot", () => {
  const { hold, compactor, asked, run } = setUp();
  hold();
  compactor.finish(51, () => {});
  const steps = [900, 200, 600_000].map((ms) => run({ ms }) && asked.join());
  assert.deepEqual(steps, ["", "wanted", "wanted,needed"]);
});
