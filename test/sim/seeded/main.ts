// The command of the archive's simulator (../archive) and, with --operator, --history or --sites in place of --archive, of those in
// ../operator and ../history:
//   npm run sim -- --archive                       20,000 seeds (the others: 5,000) and every mutant
//   npm run sim -- --archive --seed N --seeds M [--trace]
//   npm run sim -- --archive --fresh --seeds M     M seeds from a random start, which the last line prints
//   npm run sim -- --archive --mutants
// Exits with 1 when a rule was broken or a mutant survived.

import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { mutantsOf, runSeeds, type Task } from "./runs.ts";

const mutantSeedsMax = 2_000;

const { values } = parseArgs({
  options: {
    archive: { type: "boolean" },
    operator: { type: "boolean" },
    history: { type: "boolean" },
    sites: { type: "boolean" },
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    workers: { type: "string", default: String(availableParallelism()) },
    trace: { type: "boolean", default: false },
    fresh: { type: "boolean", default: false },
    mutants: { type: "boolean", default: false },
  },
});
const simulator = (["operator", "history", "sites"] as const).find((name) => values[name]) ?? "archive";
const [seedsDefault, seedsPerTask] = simulator === "archive" ? ["20000", 500] : ["5000", 250];
const { mutants } = await mutantsOf(simulator);
const [first, seeds, workers] = [
  values.fresh ? String(randomInt(10 ** 6, 10 ** 9)) : values.seed,
  values.seeds ?? (values.mutants ? "0" : seedsDefault),
  values.workers,
].map((text) => {
  if (!/^\d{1,9}$/.test(text)) throw new Error(`expected a number, got "${text}"`);
  return Number(text);
}) as [number, number, number];

const tasks: Task[] = (values.mutants || values.seeds === undefined ? mutants : []).map(
  ({ name, seedsMax }) => ({
    simulator,
    first,
    seeds: seedsMax ?? mutantSeedsMax,
    mutant: name,
  }),
);
for (let at = first; at < first + seeds; at += seedsPerTask)
  tasks.push({
    simulator,
    first: at,
    seeds: Math.min(seedsPerTask, first + seeds - at),
    isTraced: values.trace,
  });

const totals = new Map<string, number>();
let [passed, failed] = [0, 0];
const work = async () => {
  for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) {
    const { seeds, failures, counts, trace } = await runSeeds(task);
    if (task.mutant !== undefined) {
      console.log(
        `${failures.length > 0 ? "caught" : "SURVIVED"}: ${task.mutant} (${failures[0]?.slice(0, 80) ?? `${seeds} seeds`})`,
      );
      if (failures.length === 0) process.exitCode = 1;
      continue;
    }
    for (const line of [...trace, ...failures]) console.log(line);
    for (const [what, count] of counts) totals.set(what, (totals.get(what) ?? 0) + count);
    passed += seeds - failures.length;
    failed += failures.length;
  }
};
await Promise.all(Array.from({ length: Math.max(1, workers) }, work));
for (const [what, count] of [...totals].sort()) console.log(`  ${what.padEnd(44)} ${count}`);
if (seeds > 0) console.log(`seeds ${seeds} from seed ${first}: ${passed} passed, ${failed} failed`);
if (failed > 0) process.exitCode = 1;
