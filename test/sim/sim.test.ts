import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isFull } from "../../node/lib/testing/mode.ts";
import { GuaranteeViolation } from "./cluster/checks/guarantees.ts";
import { mutants } from "./mutants.ts";
import { eventsDefault, killMutant, runSeeds, seedsDefault } from "./runs.ts";
import { faultNames } from "./settings.ts";
import { runSeed } from "./simulation.ts";

/** Parses the seed and event count of each line in seeds.txt; the rest of a line describes the bug. */
function seedsThatFailed(): { readonly seed: number; readonly events: number }[] {
  const text = readFileSync(new URL("seeds.txt", import.meta.url), "utf8");
  return text
    .split("\n")
    .filter((line) => /^\d/.test(line))
    .map((line) => {
      const [seed = 0, events = 0] = line.split(" ").map(Number);
      return { seed, events };
    });
}

const seeds = isFull ? seedsDefault : 5;

// With 200 or more seeds, a run also fails unless every fault has occurred and every guarantee was checked.
test(`simulations with ${seeds} different seeds violate no guarantee`, () => {
  const { lines, isGood } = runSeeds({ first: 1, seeds, events: eventsDefault });
  assert.ok(isGood, lines.join("\n"));
});

test("the regression seeds pass", () => {
  for (const { seed, events } of seedsThatFailed()) {
    const { lines, isGood } = runSeeds({ first: seed, seeds: 1, events });
    assert.ok(isGood, lines.join("\n"));
  }
});

test("each seed runs the requested number of events and at least three crashes", () => {
  for (let seed = 1; seed <= (isFull ? 20 : 3); seed++) {
    const { events, crashes } = runSeed({ seed, events: eventsDefault });
    assert.ok(events >= 2_000 && crashes >= 3, `seed ${seed}: ${events} events, ${crashes} crashes`);
  }
});

test("a seed produces the same trace on every run, and different seeds produce different traces", () => {
  const count = isFull ? 10 : 2;
  const traces = new Set<string>();
  for (let seed = 1; seed <= count; seed++) {
    const { trace } = runSeed({ seed, events: eventsDefault });
    assert.equal(runSeed({ seed, events: eventsDefault }).trace, trace);
    traces.add(trace);
  }
  assert.equal(traces.size, count);
});

test("toggling any fault changes the trace", () => {
  const run = (switched: readonly (typeof faultNames)[number][]) =>
    runSeed({ seed: 1, events: eventsDefault, switched: new Set(switched) }).trace;
  const traces = new Set([run([]), ...faultNames.map((name) => run([name]))]);
  assert.equal(traces.size, faultNames.length + 1);
});

for (const mutant of mutants) {
  test(`the simulator finds a member that ${mutant.name}`, () => {
    const killed = killMutant(mutant, { first: 1, seeds: seedsDefault, events: eventsDefault });
    assert.ok(killed?.error instanceof GuaranteeViolation, `${killed?.error.stack ?? "survived"}`);
    assert.ok(mutant.breaks.includes(killed.error.guarantee), killed.error.message);
  });
}
