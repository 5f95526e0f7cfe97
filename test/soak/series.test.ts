import assert from "node:assert/strict";
import { test } from "node:test";
import { driftOf } from "./series.ts";

const panel = { title: "memory", tolerance: { share: 0.05, amount: 1 } };

function isFlat(valueAt: (minute: number) => number, minutes = 60): boolean {
  const points = Array.from({ length: minutes }, (_, minute) => [minute, valueAt(minute)] as const);
  return driftOf({ panel, name: "m1", points }, { fromMinute: 15, toMinute: 60 }).isFlat;
}

test("steady growth is drift, even under a sawtooth that is larger than the growth", () => {
  assert.ok(!isFlat((minute) => 40 + 0.2 * minute + 4 * (minute % 5)));
});

test("a sawtooth, a spike, and growth before the checked period do not count as drift", () => {
  assert.ok(isFlat((minute) => 40 + 4 * (minute % 5)));
  assert.ok(isFlat((minute) => (minute === 55 ? 400 : 40)));
  assert.ok(isFlat((minute) => Math.min(minute, 15) * 3));
});

test("a series whose samples end early is not reported as flat", () => {
  assert.ok(!isFlat(() => 40, 40));
});
