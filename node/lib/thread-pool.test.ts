import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import {
  divideThreadPool,
  fitThreadPool,
  inFileShare,
  inLookupShare,
  inReadAheadShare,
  lookupThreadsMax,
  passwordThreadsMax,
  poolShares,
  readAheadThreadsMax,
} from "./thread-pool.ts";

/** Submits calls that hang. `running` holds the function that ends each one that has started. */
function hanging(queue: typeof inLookupShare, count: number): { readonly running: (() => void)[] } {
  const running: (() => void)[] = [];
  for (let i = 0; i < count; i++) void queue(() => new Promise<void>((end) => running.push(end)));
  return { running };
}

async function endOne({ running }: ReturnType<typeof hanging>): Promise<void> {
  running.shift()?.();
  await settled();
}

test("lookups and reads stay within their common share, and neither starves the other", async () => {
  const reads = hanging(inReadAheadShare, 100);
  const lookups = hanging(inLookupShare, lookupThreadsMax);
  const counts = () => [reads.running.length, lookups.running.length];
  assert.deepEqual(counts(), [readAheadThreadsMax, 2]);
  for (let i = 0; i < 40; i++) {
    await endOne(reads);
    assert.ok(reads.running.length + lookups.running.length <= poolShares.lookupsAndReads);
  }
  assert.deepEqual(counts(), [8, lookupThreadsMax]);
  while (lookups.running.length > 0) await endOne(lookups);
  assert.deepEqual(counts(), [readAheadThreadsMax, 0]);
  while (reads.running.length > 0) await endOne(reads);
});

test("under any limit on tasks, the pool leaves threads for the store and others, or the start is rejected", () => {
  for (let freeTasks = 0; freeTasks <= 100; freeTasks++) {
    const pool = fitThreadPool(44, { tasksMax: freeTasks + 7, freeTasks, source: "TasksMax" });
    assert.equal(pool.ok, freeTasks >= 5);
    if (!pool.ok) assert.match(pool.error, new RegExp(`is ${freeTasks + 7}, .*raise TasksMax`));
    else assert.ok(pool.threads >= 4 && pool.threads < freeTasks && pool.threads <= 44);
    if (pool.ok) assert.equal(pool.limitedBy === undefined, pool.threads === 44);
  }
});

test("in a pool of any size, hung lookups, reads, files and passwords leave a thread for the WAL", async (t) => {
  t.after(() => divideThreadPool({ threads: 44 }));
  for (let threads = 4; threads <= 44; threads++) {
    divideThreadPool({ threads });
    const { promise: hang, resolve: end } = Promise.withResolvers<void>();
    let busyCount = passwordThreadsMax();
    const call = () => {
      busyCount++;
      return hang;
    };
    const calls = [inReadAheadShare, inLookupShare, inFileShare].flatMap((queue) =>
      Array.from({ length: 50 }, () => queue(call)),
    );
    assert.ok(busyCount < threads, `${busyCount} of ${threads} threads are busy`);
    end();
    await Promise.all(calls);
  }
});
