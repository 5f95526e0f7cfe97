// The command of the cluster simulator:
//   npm run sim                                  2,000 seeds, the seeds that once failed, and every mutant
//   npm run sim -- --seed N --seeds M [--events K] [--trace]
//   npm run sim -- --fresh [--seeds M]           seeds from a random first one on
//   npm run sim -- --mutants [--mutant NAME] [--seeds M]
// Exits with 1 when a rule was violated, a mutant survived, or a required event never occurred.

import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { clusterMutants } from "./mutants.ts";
import { runTasks } from "./pool.ts";
import { rules } from "./rules.ts";
import {
  type Counts,
  clusterEventsDefault,
  neverHappened,
  noCounts,
  requiredEvents,
  runClusters,
  sum,
  type Task,
} from "./runs.ts";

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
    events: { type: "string", default: String(clusterEventsDefault) },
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
  const chosen = clusterMutants.filter(({ name }) => values.mutant === undefined || name === values.mutant);
  if (chosen.length === 0)
    throw new Error(
      `--mutant "${values.mutant}" is none of ${clusterMutants.map(({ name }) => name).join("; ")}`,
    );
  return chosen.map(({ name }) => ({ kind: "mutant", name, seeds, events }));
}

function print(counts: Counts, cpuSeconds: number): void {
  for (const what of requiredEvents) console.log(`  ${what.padEnd(28)} ${counts.happened.get(what) ?? 0}`);
  for (const rule of rules) console.log(`  ${`rule ${rule}`.padEnd(28)} ${counts.checked.get(rule) ?? 0}`);
  const { seeds, events, virtualMs } = counts;
  console.log(
    `passed seeds: ${events} events, ${Math.round(virtualMs / 3_600_000)} h of cluster time; on one core ` +
      `${(seeds / cpuSeconds).toFixed(1)} seeds/s, ${Math.round(events / cpuSeconds)} events/s, ` +
      `${Math.round(virtualMs / 1000 / cpuSeconds)} times real time`,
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
  const { failures } = runClusters({ first, seeds, events, print: (line) => console.log(line) });
  for (const failure of failures) console.log(failure);
  printSummary(failures.length);
  if (failures.length > 0) process.exitCode = 1;
} else {
  const tasks = isEverything
    ? [...mutantTasks(mutantSeedsMax, events), ...seedTasks(first, seeds, events)]
    : wantsMutants
      ? mutantTasks(seeds, events)
      : seedTasks(first, seeds, events);
  let counts = noCounts;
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
      counts = sum(counts, result.counts);
      for (const failure of result.failures) console.log(failure);
      failedCount += result.failures.length;
    } else {
      console.log(result.line);
      if (result.isKilled) killedCount++;
      else badCount++;
    }
  });
  if (wantsMutants) console.log(`mutants killed: ${killedCount} of ${clusterMutants.length}`);
  if (counts.seeds > 0) {
    const zeros = counts.seeds >= 200 ? neverHappened(counts) : [];
    for (const line of zeros) console.log(line);
    badCount += zeros.length;
    print(counts, seedsCpu);
  }
  if (counts.seeds + failedCount > 0) printSummary(failedCount);
  if (badCount + failedCount > 0) process.exitCode = 1;
}
