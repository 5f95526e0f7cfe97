import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../lib/clock.ts";
import { HeapShrinker } from "./heap-shrinker.ts";

const large = 50 * 1024 * 1024;

/** Runs one check for each share, and returns the numbers of those that shrank the heap. */
function checksThatShrank(
  shares: readonly number[],
  { youngBytes = large, bufferBytes = 0, usedBytes = 0 } = {},
): readonly number[] {
  let due: (() => void) | undefined;
  const clock: Clock = {
    nowMs: () => 0,
    after(_delayMs, fn) {
      due = fn;
      return { cancel: () => (due = undefined) };
    },
    defer() {},
  };
  const shrank: number[] = [];
  let check = 0;
  const shrinker = new HeapShrinker(clock, {
    busyShare: () => shares[check] as number,
    youngBytes: () => youngBytes,
    bufferBytes: () => bufferBytes,
    usedBytes: () => usedBytes,
    shrink: () => shrank.push(check),
  });
  for (; check < shares.length; check++) due?.();
  shrinker.stop();
  assert.equal(due, undefined);
  return shrank;
}

test("the heap shrinks when a load has been over for two checks", () => {
  assert.deepEqual(checksThatShrank([0.5, 0.9, 0.01, 0.3, 0.01, 0.01, 0.01, 0.01]), [5]);
});

test("a small heap stays as it is", () => {
  assert.deepEqual(checksThatShrank([0, 0, 0, 0], { youngBytes: 1024 * 1024 }), []);
});

test("buffers are collected once, since those that are left are in use", () => {
  const sizes = { youngBytes: 1024 * 1024, bufferBytes: 500 * 1024 * 1024 };
  assert.deepEqual(checksThatShrank(new Array(70).fill(0), sizes), [1]);
});

test("a heap with much in use stays, since collecting it takes long", () => {
  assert.deepEqual(checksThatShrank([0, 0, 0, 0], { usedBytes: 200 * 1024 * 1024 }), []);
});

test("the next time is minutes later", () => {
  assert.deepEqual(checksThatShrank(new Array(70).fill(0)), [1, 31, 61]);
});
