import assert from "node:assert/strict";
import { test } from "node:test";
import { formatDuration } from "./duration.ts";

test("a duration prints as Go prints it", () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, "0s"],
    [0.000001, "1ns"],
    [0.403526, "403.526µs"],
    [9.672333, "9.672333ms"],
    [100, "100ms"],
    [1000, "1s"],
    [2377.73673, "2.37773673s"],
    [90_000, "1m30s"],
    [7_200_000, "2h0m0s"],
  ];
  for (const [ms, text] of cases) assert.equal(formatDuration(ms), text);
});
