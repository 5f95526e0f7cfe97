import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { silentMetrics } from "../../lib/silent-metrics.ts";
import { shippedSettings } from "../../member/testing/local-replica.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Members } from "../membership/members.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { recordKey } from "../mvcc/revision.ts";
import { Store } from "../mvcc/store.ts";
import { emptyConfState } from "../raft/conf-state.ts";
import { AppliedPosition } from "./applied.ts";
import { Flusher } from "./flusher.ts";

const usual = {
  hasExplicitInterval: false,
  isBusy: true,
  lastPutInterval: Infinity,
  valueBytes: 1000,
  putsPerInterval: 1,
  removalsPerInterval: 0,
  layerBytesMax: Infinity,
  snapshotCount: Infinity,
  seed: 1,
};

/** Returns the number of the interval of each flush. */
function flushesOf(changes: Partial<typeof usual>): number[] {
  return run(changes).map(({ interval }) => interval);
}

/** Applies puts for 20 intervals, and returns the interval and the applied index of each flush. */
function run(changes: Partial<typeof usual>): { interval: number; index: number }[] {
  const {
    hasExplicitInterval,
    isBusy,
    lastPutInterval,
    valueBytes,
    putsPerInterval,
    removalsPerInterval,
    layerBytesMax,
    snapshotCount,
    seed,
  } = {
    ...usual,
    ...changes,
  };
  const overlay = new Overlay(new MemoryEngine());
  const store = new Store(overlay);
  const flushes: { interval: number; index: number }[] = [];
  let [interval, flushedIndex] = [0, 0];
  let endInterval = () => {};
  const applied = new AppliedPosition({ index: 0, term: 1, confState: emptyConfState }, new Members(overlay));
  const flusher = new Flusher(
    {
      ...shippedSettings(...(hasExplicitInterval ? ["--backend-batch-interval=100ms"] : [])),
      flushBytesMax: layerBytesMax,
      clock: {
        nowMs: () => 0,
        after(_, fn) {
          endInterval = fn;
          return { cancel() {} };
        },
        defer() {},
      },
      wasBusy: () => isBusy,
      metrics: silentMetrics,
      random: new SeededRandom(seed),
    },
    {
      overlay,
      store,
      applied,
      raft: { whenSynced: (_, done) => done() },
      snapshotter: {
        isDue: (at) => at - flushedIndex > snapshotCount,
        onFlushed(state) {
          flushedIndex = state.index;
          flushes.push({ interval, index: state.index });
        },
      },
      loop: { apply() {} },
    },
  );
  flusher.start();
  for (interval = 1; interval <= 20; interval++) {
    for (let i = 0; i < putsPerInterval && interval <= lastPutInterval; i++) {
      const txn = store.beginWrite();
      txn.put({ key: utf8(`key-${applied.index}`), value: new Uint8Array(valueBytes), lease: noLease });
      txn.end();
      applied.startedIndex = ++applied.index;
      flusher.onApplied();
    }
    for (let i = 0; i < removalsPerInterval; i++) overlay.delete("key", recordKey(1, i, false));
    flusher.onApplied();
    endInterval();
  }
  return flushes;
}

test("an explicit interval ends with a flush every time", () => {
  assert.equal(flushesOf({ hasExplicitInterval: true }).length, 20);
});

test("a light load is flushed after every fifth interval", () => {
  assert.deepEqual(flushesOf({ isBusy: false }), [5, 10, 15, 20]);
});

test("a light load is flushed after the first interval without an entry", () => {
  assert.deepEqual(flushesOf({ isBusy: false, lastPutInterval: 1 }), [2]);
  assert.deepEqual(flushesOf({ isBusy: false, lastPutInterval: 7 }), [5, 8]);
});

test("a member that is not busy keeps its flushes small", () => {
  for (const load of [{ putsPerInterval: 64 }, { valueBytes: 300_000 }, { removalsPerInterval: 64 }])
    assert.equal(flushesOf({ isBusy: false, ...load }).length, 20, JSON.stringify(load));
});

test("a busy member with few changes flushes after every tenth interval", () => {
  assert.deepEqual(flushesOf({}), [10, 20]);
});

test("a busy member flushes after 1,000 writes, or when a compaction has removed 5,000 records", () => {
  assert.deepEqual(flushesOf({ putsPerInterval: 200, valueBytes: 10 }), [5, 10, 15, 20]);
  assert.deepEqual(flushesOf({ removalsPerInterval: 800 }), [7, 14]);
});

test("a busy member does not defer the flush that a due Raft snapshot waits for", () => {
  assert.deepEqual(flushesOf({ putsPerInterval: 30, snapshotCount: 100 }), [4, 8, 12, 16, 20]);
});

test("a busy member flushes when its write buffer is full", () => {
  assert.ok(flushesOf({ putsPerInterval: 100, layerBytesMax: 200_000 }).length >= 10);
});

test("a busy member flushes about every MiB, and at other entries than a member with another seed", () => {
  const indexesOf = (seed: number) =>
    run({ putsPerInterval: 100, valueBytes: 15_000, seed }).map(({ index }) => index);
  const [one, other] = [indexesOf(1), indexesOf(2)];
  for (const indexes of [one, other]) {
    const sizes = indexes.map((index, i) => (index - (indexes[i - 1] ?? 0)) * 15_000);
    assert.ok(sizes.length >= 22 && sizes.every((bytes) => bytes > 500_000 && bytes < 1_600_000), `${sizes}`);
  }
  assert.ok(one.filter((index) => other.includes(index)).length <= 2);
});

test("with an explicit interval, a flush waits for its end", () => {
  assert.equal(flushesOf({ hasExplicitInterval: true, putsPerInterval: 20, valueBytes: 100_000 }).length, 20);
});
