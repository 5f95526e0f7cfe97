import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import {
  inLookupShare,
  inReadAheadShare,
  lookupThreadsMax,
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
});
