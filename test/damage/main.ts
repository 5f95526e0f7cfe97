// Runs the sweep of sweep.ts, and prints how the damages were found.
//
//   node test/damage/main.ts [--seed N] [--every N] [--process-every N] [--format 1|2] [--kind TEXT] [--only N]
//
// --every N runs every Nth damage, --kind those whose kind contains TEXT, and --only one of them.
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { sweep } from "./sweep.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    every: { type: "string", default: isFull ? "1" : "17" },
    "process-every": { type: "string", default: "40" },
    format: { type: "string", default: "12" },
    kind: { type: "string", default: "" },
    only: { type: "string" },
  },
});

const counts = new Map<string, number>();
let failedCount = 0;
for (const format of [1, 2] as const) {
  if (!values.format.includes(String(format))) continue;
  await sweep({
    format,
    seed: Number(values.seed),
    isChosen: (i, { kind }) =>
      values.only === undefined
        ? i % Number(values.every) === 0 && kind.includes(values.kind)
        : i === Number(values.only),
    processEvery: Number(values["process-every"]),
    onOutcome: (outcome) => counts.set(outcome, (counts.get(outcome) ?? 0) + 1),
    onFailure(text, error) {
      failedCount++;
      console.log(`FAIL ${text}: ${values.only === undefined ? error : (error as Error).stack}`);
    },
  });
}
for (const [outcome, count] of [...counts].sort()) console.log(`${String(count).padStart(6)} ${outcome}`);
console.log(`${failedCount} failed`);
exitProcess(failedCount === 0 && counts.size > 0 ? 0 : 1);
