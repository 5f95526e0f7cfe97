import assert from "node:assert/strict";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { runSeeds } from "../seeded/runs.ts";

test("the archive keeps its invariants in simulated runs that include restores, rejected restores and pruning", async () => {
  const { failures, counts } = await runSeeds({
    simulator: "archive",
    ...(isFull ? { first: 1, seeds: 100 } : { first: 1, seeds: 20 }),
  });
  assert.deepEqual(failures, []);
  for (const what of [
    "restored: time",
    "rejected as ambiguous: latest",
    "retention of an ancestor",
    "range: gap",
    "consent",
    "drill",
  ])
    assert.ok(counts.has(what), `no seed has reached "${what}"`);
});

test("a seed produces the same trace on every run", async () => {
  const task = { simulator: "archive", first: 7, seeds: 1, isTraced: true } as const;
  const { trace } = await runSeeds(task);
  assert.ok(trace.length > 50);
  assert.deepEqual((await runSeeds(task)).trace, trace);
});
