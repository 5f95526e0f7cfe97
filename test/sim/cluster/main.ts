// The command of the cluster simulator:
//   npm run sim                                  2,000 seeds and every mutant
//   npm run sim -- --seed N --seeds M [--events K] [--trace]
//   npm run sim -- --fresh [--seeds M]           seeds from a random first one on
//   npm run sim -- --mutants [--mutant NAME] [--seeds M]
// Exits with 1 when a guarantee was violated, a mutant survived, or a required event never occurred.

import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { mutants } from "./mutants.ts";
import { runTasks } from "./pool.ts";
import { addTo, eventsDefault, requiredCounts, runSeeds, type Task } from "./runs.ts";
import type { Counts } from "./simulation.ts";

const seedsDefault = 2_000;
const mutantSeedsMax = 1_000;
/** The number of seeds per task. */
const seedsPerTask = 20;
/** Fresh seeds start above those that run by default. From 2^28 on, seeds repeat the runs of lower ones. */
const freshSeedMin = 1_000_000;
const freshSeedMax = 250_000_000;

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    fresh: { type: "boolean", default: false },
    seeds: { type: "string" },
    events: { type: "string", default: String(eventsDefault) },
    workers: { type: "string", default: String(availableParallelism()) },
    trace: { type: "boolean", default: false },
    mutants: { type: "boolean", default: false },
    mutant: { type: "string" },
  },
});

function number(text: string, what: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1)
    throw new Error(`--${what} ${text} is not a positive number`);
  return value;
}

function seedTasks(first: number, seeds: number, events: number): Task[] {
  const tasks: Task[] = [];
  for (let at = first; at < first + seeds; at += seedsPerTask) {
    tasks.push({ kind: "seeds", first: at, seeds: Math.min(seedsPerTask, first + seeds - at), events });
  }
  return tasks;
}

function mutantTasks(seeds: number, events: number): Task[] {
  const chosen = mutants.filter(({ name }) => values.mutant === undefined || name === values.mutant);
  if (chosen.length === 0)
    throw new Error(`--mutant "${values.mutant}" is none of ${mutants.map(({ name }) => name).join("; ")}`);
  return chosen.map(({ name }) => ({ kind: "mutant", name, seeds, events }));
}

function print(counts: Counts, cpuSeconds: number): void {
  for (const what of requiredCounts) console.log(`  ${what.padEnd(46)} ${counts.get(what) ?? 0}`);
  const [events = 0, virtualMs = 0] = [counts.get("events"), counts.get("virtualMs")];
  console.log(
    `passed seeds: ${events} events, ${Math.round(virtualMs / 60_000)} min of cluster time; on one core ` +
      `${(seeds / cpuSeconds).toFixed(1)} seeds/s, ${Math.round(events / cpuSeconds)} events/s`,
  );
}

function printSummary(failedCount: number): void {
  console.log(`seeds ${seeds} from seed ${first}: ${seeds - failedCount} passed, ${failedCount} failed`);
}

if (values.fresh && values.seed !== undefined)
  throw new Error("--fresh chooses the first seed: leave out --seed");
const first = values.fresh ? randomInt(freshSeedMin, freshSeedMax) : number(values.seed ?? "1", "seed");
const events = number(values.events, "events");
const isEverything =
  values.seeds === undefined && !values.fresh && !values.mutants && values.mutant === undefined;
const wantsMutants = values.mutants || values.mutant !== undefined || isEverything;
const seeds = number(
  values.seeds ?? String(wantsMutants && !isEverything ? mutantSeedsMax : seedsDefault),
  "seeds",
);

// Print the seed first, so that an interrupted run can be reproduced too.
if (values.fresh) console.log(`first seed ${first}`);
if (values.trace) {
  const { failures } = runSeeds({ first, seeds, events, print: (line) => console.log(line) });
  for (const failure of failures) console.log(failure);
  printSummary(failures.length);
  if (failures.length > 0) process.exitCode = 1;
} else {
  const tasks = isEverything
    ? [...mutantTasks(mutantSeedsMax, events), ...seedTasks(first, seeds, events)]
    : wantsMutants
      ? mutantTasks(seeds, events)
      : seedTasks(first, seeds, events);
  const counts: Counts = new Map();
  let badCount = 0;
  let failedCount = 0;
  let killedCount = 0;
  let seedsCpu = 0;
  let cpu = process.cpuUsage();
  await runTasks(tasks, number(values.workers, "workers"), (result) => {
    const used = process.cpuUsage(cpu);
    cpu = process.cpuUsage();
    if (result.kind === "seeds") {
      seedsCpu += (used.user + used.system) / 1e6;
      addTo(counts, result.counts);
      for (const failure of result.failures) console.log(failure);
      failedCount += result.failures.length;
    } else {
      console.log(result.line);
      if (result.isKilled) killedCount++;
      else badCount++;
    }
  });
  if (wantsMutants) console.log(`mutants killed: ${killedCount} of ${mutants.length}`);
  if (isEverything || !wantsMutants) {
    print(counts, seedsCpu);
    const gaps = seeds >= 200 ? requiredCounts.filter((what) => !counts.has(what)) : [];
    for (const what of gaps) console.log(`no run has counted: ${what}`);
    badCount += gaps.length;
    printSummary(failedCount);
  }
  if (badCount + failedCount > 0) process.exitCode = 1;
}
