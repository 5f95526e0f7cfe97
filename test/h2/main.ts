// Tests a real member's HTTP/2 server with all of h2spec, with clients in three languages, and with a fuzzer.
//
//   node test/h2/main.ts [--fuzz-seconds N] [--merge-corpus] [PART...]
//
// The parts are h2spec, clients and fuzz. The fuzzer keeps new inputs in the user's cache directory between runs.
// --merge-corpus merges them into fuzz/corpus.txt, which you then commit:
//
//   node test/h2/main.ts --fuzz-seconds 600 --merge-corpus fuzz

import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { runClients } from "./clients.ts";
import { runFuzz } from "./fuzz/run.ts";
import { runH2spec } from "./h2spec.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    "fuzz-seconds": { type: "string", default: isFull ? "30" : "5" },
    "merge-corpus": { type: "boolean", default: false },
  },
});
const fuzz = { seconds: Number(values["fuzz-seconds"]), isMerging: values["merge-corpus"] };

const parts: Readonly<Record<string, (report: Report) => Promise<void>>> = {
  h2spec: runH2spec,
  clients: runClients,
  fuzz: (report) => runFuzz(report, fuzz),
};

/** `problem` is undefined if the check passed. */
export type Report = (name: string, problem: string | undefined) => void;

const counts = { passed: 0, failed: 0 };
const report: Report = (name, problem) => {
  counts[problem === undefined ? "passed" : "failed"] += 1;
  console.log(problem === undefined ? `ok   ${name}` : `FAIL ${name}\n${problem.replaceAll(/^/gm, "     ")}`);
};

const unknown = positionals.filter((name) => parts[name] === undefined);
if (unknown.length > 0) {
  console.error(`unknown part ${unknown.join(", ")}; known: ${Object.keys(parts).join(", ")}`);
  exitProcess(2);
}
for (const [name, run] of Object.entries(parts)) {
  if (positionals.length === 0 || positionals.includes(name)) await run(report);
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
exitProcess(counts.failed === 0 && counts.passed > 0 ? 0 : 1);
