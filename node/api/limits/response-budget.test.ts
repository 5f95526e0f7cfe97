import assert from "node:assert/strict";
import { test } from "node:test";
import { type Access, OverBudget, ResponseBudget } from "./response-budget.ts";

const all = (): Access => "all";

test("the total size of responses is limited to the size of the memory pool, and released memory can be reused", () => {
  const budget = new ResponseBudget({ poolBytes: 100, responseBytesMax: 1_000, reserveBytes: 0 });
  const [one, two] = [budget.open(all), budget.open(all)];
  one.resize(60);
  two.resize(40);
  assert.throws(() => two.resize(41), OverBudget);
  assert.equal(budget.bytes, 100);
  one.release();
  one.release();
  assert.equal(budget.bytes, 40);
  const three = budget.open(all);
  three.resize(60);
  two.release();
  three.release();
  assert.equal(budget.bytes, 0);
});

test("a single response may exceed the pool size, up to a limit that the error message reports", () => {
  const budget = new ResponseBudget({ poolBytes: 100, responseBytesMax: 2_000, reserveBytes: 0 });
  const alone = budget.open(all);
  alone.resize(1_000);
  assert.throws(() => budget.open(all).resize(1), OverBudget);
  alone.resize(2_000);
  assert.throws(() => alone.resize(2_001), { code: "ResourceExhausted", message: /more than 2000 bytes/ });
});

test("small responses use reserved memory, so they and an oversized response do not block each other", () => {
  const budget = new ResponseBudget({ poolBytes: 100, responseBytesMax: 1_000, reserveBytes: 10 });
  const [large, small] = [budget.open(all), budget.open(() => "reserve")];
  large.resize(5);
  large.resize(500);
  small.resize(10);
  large.resize(1_000);
  large.release();
  assert.throws(() => small.resize(11), OverBudget);
  small.release();
  assert.throws(() => budget.open(() => "none").resize(1), OverBudget);
  assert.equal(budget.bytes, 0);
});

test("the response to an applied write may exceed the pool size, but only up to a limit", () => {
  const mebibyte = 1 << 20;
  const budget = new ResponseBudget({ poolBytes: mebibyte, responseBytesMax: 3 * mebibyte, reserveBytes: 0 });
  budget.open(all).resize(mebibyte);
  const [one, two] = [budget.open(all), budget.open(all)];
  assert.equal(one.forceResize(2 * mebibyte), true);
  assert.equal(two.forceResize(mebibyte), false);
  assert.equal(two.forceResize(100), true);
  assert.equal(budget.bytes, 3 * mebibyte + 100);
});
