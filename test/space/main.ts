// Seeded workloads on real members with small quotas, which check the rules of maintenance (docs/internals/maintenance.md).
//
//   node test/space/main.ts [--from N] [--seeds N] [--concurrency N] [--mutants] [--mutant NAME]
//
// A seed decides the workload and the faults, but not the timing. --mutants also checks that each injected bug is found.
// --mutant runs the seeds on one injected bug.
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { mutants, mutatedProgram } from "./mutants.ts";
import { runNearQuota } from "./near-quota.ts";
import { runChurn, stopMembers } from "./run.ts";

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: isFull ? "500" : "40" },
    concurrency: { type: "string", default: "2" },
    mutants: { type: "boolean", default: false },
    mutant: { type: "string" },
  },
});

const counts = { passed: 0, failed: 0 };
const seen = new Map<string, number>();
const note = (what: string): void => void seen.set(what, (seen.get(what) ?? 0) + 1);

const runSeed: typeof runChurn = async (...run) => (await runChurn(...run)) ?? (await runNearQuota(...run));

async function report(name: string, run: Promise<string | undefined>): Promise<void> {
  const startedMs = performance.now();
  const problem = await run;
  const title = `${name} (${((performance.now() - startedMs) / 1000).toFixed(1)} s)`;
  counts[problem === undefined ? "passed" : "failed"]++;
  console.log(problem === undefined ? `ok   ${title}` : `FAIL ${title}: ${problem}`);
}

async function problemOfMutant(name: string): Promise<string | undefined> {
  const { seeds = [], symptom = /$^/ } = mutants[name] ?? {};
  const program = mutatedProgram(name);
  for (const seed of seeds)
    if (symptom.test((await runSeed(seed, program, () => {})) ?? "")) return undefined;
  return `none of the seeds ${seeds} showed ${symptom}`;
}

const program = values.mutant === undefined ? undefined : mutatedProgram(values.mutant);
const jobs = Array.from({ length: Number(values.seeds) }, (_, i) => Number(values.from) + i).map(
  (seed) => () => report(`seed ${seed}`, runSeed(seed, program, note)),
);
for (const name of values.mutants ? Object.keys(mutants) : [])
  jobs.push(() => report(`mutant ${name}`, problemOfMutant(name)));
await Promise.all(
  Array.from({ length: Number(values.concurrency) }, async () => {
    for (let job = jobs.shift(); job !== undefined; job = jobs.shift()) await job();
  }),
);
await stopMembers();
for (const [what, count] of [...seen].sort()) console.log(`${String(count).padStart(6)} ${what}`);
console.log(`${counts.passed} passed, ${counts.failed} failed`);
exitProcess(counts.failed === 0 && counts.passed > 0 ? 0 : 1);
