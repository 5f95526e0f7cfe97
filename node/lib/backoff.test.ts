import assert from "node:assert/strict";
import { test } from "node:test";
import { type BackoffOptions, backoffMs } from "./backoff.ts";

const limits = { firstMs: 100, maxMs: 500 };
const delaysMs = (options: BackoffOptions) => [1, 2, 3, 4].map((failures) => backoffMs(failures, options));

test("the delay doubles with each failure, up to the maximum", () => {
  assert.deepEqual(delaysMs(limits), [100, 200, 400, 500]);
});

test("the delay grows by a given factor", () => {
  assert.deepEqual(delaysMs({ ...limits, factor: 1.5 }), [100, 150, 225, 337.5]);
});

test("the delay stays at the maximum after any number of failures", () => {
  assert.equal(backoffMs(Number.MAX_SAFE_INTEGER, limits), 500);
});

test("jitter shortens a delay by up to half, also at the maximum", () => {
  assert.deepEqual(delaysMs({ ...limits, random: () => 0 }), [100, 200, 400, 500]);
  assert.deepEqual(delaysMs({ ...limits, random: () => 0.9999 }), [50, 100, 200, 250]);
});
