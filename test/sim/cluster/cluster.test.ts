import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { guaranteeNames } from "./checks/guarantees.ts";
import { eventsDefault as events, requiredCounts, runSeeds } from "./runs.ts";
import { runSeed } from "./simulation.ts";

// The suites `sim-slice` and `sim-mutants` run many more, and the mutants.
test("the first seeds check every guarantee, and neither they nor the regression seeds violate any", () => {
  const { counts, failures } = runSeeds({ first: 1, seeds: isFull ? 200 : 9, events });
  assert.deepEqual(failures, []);
  assert.deepEqual(
    (isFull ? requiredCounts : guaranteeNames).filter((name) => !counts.has(name)),
    [],
  );
  const text = readFileSync(new URL("../seeds.txt", import.meta.url), "utf8");
  for (const [, seed, count] of text.matchAll(/^(\d+) (\d+) /gm))
    assert.deepEqual(runSeeds({ first: Number(seed), seeds: 1, events: Number(count) }).failures, []);
});

test("a seed produces the same trace on every run, and different seeds produce different traces [long]", () => {
  const traceOf = (seed: number): string => {
    const lines: string[] = [];
    runSeed({ seed, events, print: (line) => lines.push(line) });
    return lines.slice(1).join("\n");
  };
  const seeds = Array.from({ length: isFull ? 10 : 3 }, (_, i) => i + 1);
  const traces = seeds.map(traceOf);
  for (const [i, seed] of seeds.entries()) assert.ok(traceOf(seed) === traces[i], `seed ${seed}`);
  assert.equal(new Set(traces).size, seeds.length);
});
