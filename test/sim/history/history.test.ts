import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { runSeeds } from "../seeded/runs.ts";
import { mutants } from "./mutants.ts";
import { mutants as siteMutants } from "./site-mutants.ts";
import { simulate } from "./sites.ts";

test("no timeline loses its last good backup in one simulated run", async () => {
  assert.deepEqual((await runSeeds({ simulator: "history", first: 401, seeds: 1 })).failures, []);
});

test("no timeline loses its last good backup while clusters are deleted, applied again and restored [long]", async () => {
  const { failures, counts } = await runSeeds({ simulator: "history", first: 1, seeds: isFull ? 400 : 30 });
  assert.deepEqual(failures, []);
  for (const what of [
    "a snapshot is restored",
    "a survivor is restored",
    "Event: OtherHistory",
    "Event: SnapshotDeleted",
    "Event: CompleteSnapshotDamaged",
  ])
    assert.ok(counts.has(what), `no seed has reached "${what}"`);
});

test("the latest snapshot is right beside twins, drills, returning sites and wrong clocks", async () => {
  for (let seed = 1; seed <= 100; seed++)
    assert.equal((await simulate(seed)).failure, undefined, `seed ${seed}`);
});

test("every mutant of the history simulator still applies to the source", () => {
  const stale = [...mutants, ...siteMutants].filter(({ file, from }) => {
    const source = readFileSync(new URL(`../../../${file}`, import.meta.url), "utf8");
    return source.split(from).length !== 2;
  });
  assert.deepEqual(stale, []);
});
