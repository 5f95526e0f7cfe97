import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { Overlay } from "../mvcc/overlay/overlay.ts";
import { recordKey } from "../mvcc/revision.ts";
import { Store } from "../mvcc/store.ts";
import { emptyConfState } from "../raft/conf-state.ts";
import { Flusher } from "./flusher.ts";

const usual = {
  defers: true,
  intervals: 20,
  lastPutInterval: Infinity,
  valueBytes: 1000,
  putsPerInterval: 1,
  removalsPerInterval: 0,
  layerBytesMax: Infinity,
  snapshotCount: Infinity,
};

/** Applies puts in each interval, and returns the numbers of the intervals that had a flush. */
function flushesOf(changes: Partial<typeof usual>): number[] {
  const {
    defers,
    intervals,
    lastPutInterval,
    valueBytes,
    putsPerInterval,
    removalsPerInterval,
    layerBytesMax,
    snapshotCount,
  } = {
    ...usual,
    ...changes,
  };
  const overlay = new Overlay(new MemoryEngine());
  const store = new Store(overlay);
  const flushes: number[] = [];
  let [index, interval, flushedIndex] = [0, 0, 0];
  let timer = { dueInterval: 0, fn() {} };
  const flusher = new Flusher(
    {
      overlay,
      clock: {
        nowMs: () => 0,
        after(delayMs, fn) {
          timer = { dueInterval: interval + delayMs / 100, fn };
          return { cancel() {} };
        },
        defer() {},
      },
      intervalMs: 100,
      mayDefer: defers ? (at) => at - flushedIndex <= snapshotCount : undefined,
      layerBytesMax,
      appliedState: () => ({
        index,
        term: 1,
        confState: emptyConfState,
        members: [],
        clusterVersion: "3.6.0",
      }),
      lastStartedIndex: () => index,
      whenSynced: (_, done) => done(),
      onFlushed(state) {
        flushedIndex = state.index;
        flushes.push(interval);
      },
    },
    0,
  );
  flusher.start();
  for (interval = 1; interval <= intervals; interval++) {
    for (let i = 0; i < putsPerInterval && interval <= lastPutInterval; i++) {
      const txn = store.beginWrite();
      txn.put({ key: utf8(`key-${index++}`), value: new Uint8Array(valueBytes), lease: noLease });
      txn.end();
    }
    for (let i = 0; i < removalsPerInterval; i++) overlay.delete("key", recordKey(1, i, false));
    flusher.onApplied();
    if (timer.dueInterval <= interval) timer.fn();
  }
  return flushes;
}

// A member without changes looks for some every fifth interval, so its first deferral is four intervals longer.

test("an explicit interval ends with a flush every time", () => {
  assert.equal(flushesOf({ defers: false }).length, 20);
});

test("a steady trickle of writes is flushed every 5 s", () => {
  assert.deepEqual(flushesOf({ intervals: 110 }), [54, 108]);
});

test("the last write is flushed within a second", () => {
  assert.deepEqual(flushesOf({ lastPutInterval: 1 }), [10]);
  assert.deepEqual(flushesOf({ lastPutInterval: 12 }), [17]);
});

test("a flush follows 1,000 writes, or 5,000 records that a compaction has removed", () => {
  assert.deepEqual(flushesOf({ putsPerInterval: 200 }), [5, 10, 15, 20]);
  assert.deepEqual(flushesOf({ removalsPerInterval: 800 }), [7, 14]);
});

test("a flush follows 2 MiB, but at most once a second", () => {
  assert.deepEqual(flushesOf({ valueBytes: 100_000, intervals: 50 }), [21, 42]);
  assert.deepEqual(flushesOf({ valueBytes: 1_000_000, intervals: 30 }), [14, 28]);
});

test("the flush that a due Raft snapshot waits for is not deferred", () => {
  assert.deepEqual(flushesOf({ putsPerInterval: 15, snapshotCount: 100 }), [7, 14]);
});

test("a full write buffer is flushed at once", () => {
  assert.ok(flushesOf({ putsPerInterval: 100, layerBytesMax: 200_000 }).length >= 10);
});
