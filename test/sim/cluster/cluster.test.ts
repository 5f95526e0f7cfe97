import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isFull } from "../../../node/lib/testing/mode.ts";
import { rules } from "./rules.ts";
import { clusterEventsDefault, neverHappened, runClusters } from "./runs.ts";
import { runCluster } from "./simulation.ts";

/** Parses the lines of seeds.txt that begin with "cluster": seed, event count, and the bug that the seed found. */
function seedsThatFailed(): { readonly seed: number; readonly events: number }[] {
  const text = readFileSync(new URL("../seeds.txt", import.meta.url), "utf8");
  return [...text.matchAll(/^cluster (\d+) (\d+) /gm)].map(([, seed, events]) => ({
    seed: Number(seed),
    events: Number(events),
  }));
}

// `npm run sim` runs many more, and checks that every fault happens in them.
test("seeded cluster simulations check every invariant and violate none", () => {
  const { counts, failures } = runClusters({
    first: 1,
    seeds: isFull ? 200 : 10,
    events: clusterEventsDefault,
  });
  assert.deepEqual(failures, []);
  assert.deepEqual(
    rules.filter((rule) => !counts.checked.get(rule)),
    [],
  );
  if (isFull) assert.deepEqual(neverHappened(counts), []);
});

test("the cluster regression seeds pass", () => {
  for (const { seed, events } of seedsThatFailed()) {
    assert.deepEqual(runClusters({ first: seed, seeds: 1, events }).failures, []);
  }
});

test("a cluster seed produces the same trace on every run", () => {
  for (const seed of isFull ? [1, 2, 3, 24] : [1, 24]) {
    const traceOf = (): string => {
      const lines: string[] = [];
      runCluster({ seed, events: clusterEventsDefault, print: (line) => lines.push(line) });
      return lines.join("\n");
    };
    assert.equal(traceOf(), traceOf());
  }
});
