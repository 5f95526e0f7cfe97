// etcd's own end-to-end tests, its suites `common` and `e2e`, with our member in the place of etcd.
//
//   node test/suites/main.ts [common | e2e | short] [--release 3.6|3.7] [--runs N] [--jobs N] [--keep FOLDER] [PART...]
//
// Runs the tests of one or both suites whose name contains a PART. Without a PART, selection.ts chooses the tests. A
// failing test must be listed in the table of docs/compatibility.md, and a listed test must fail. The output of an
// unexpected failure is kept in FOLDER. `--jobs` sets how many tests run concurrently.
//
// It needs root: each test runs in separate network and PID namespaces, because the suites' ports are fixed and a
// failed test leaves its members running.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { isFull } from "../../node/lib/testing/mode.ts";
import { debianTool } from "../tools/debian.ts";
import { type SuiteRelease, suiteReleases } from "../tools/etcd-tests.ts";
import { EtcdTests, type Outcome } from "./etcd-tests.ts";
import { exceptionsOf } from "./exceptions.ts";
import { isAuthTest, isInShortForm, needsIdleMachine, skippedSubtests } from "./selection.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    release: { type: "string", default: "3.6" },
    runs: { type: "string", default: "1" },
    // Most tests spend more time on timeouts than on the CPU.
    jobs: { type: "string", default: String(availableParallelism() + 1) },
    keep: { type: "string", default: join(tmpdir(), "etcdlike-suites") },
  },
});
const release = (Object.keys(suiteReleases) as SuiteRelease[]).find((one) => one === values.release);
if (release === undefined) throw new Error(`--release must be 3.6 or 3.7, not "${values.release}"`);
const choices = ["short", "common", "e2e"] as const;
const choice = choices.find((name) => name === positionals[0]);
const parts = choice === undefined ? positionals : positionals.slice(1);
const keep = resolve(values.keep);
const page = readFileSync(join(import.meta.dirname, "..", "..", "docs", "compatibility.md"), "utf8");
const exceptions = exceptionsOf(page);

await debianTool("ip");
const suites: EtcdTests[] = [];
for (const name of choice === "common" || choice === "e2e" ? [choice] : (["common", "e2e"] as const)) {
  suites.push(await EtcdTests.open(name, release));
}
const wanted = suites.flatMap((suite) =>
  suite.names
    .filter((name) => choice !== "short" || isAuthTest(suite.name, name))
    .filter((name) =>
      parts.length > 0
        ? parts.some((part) => name.includes(part))
        : isFull || (isInShortForm(release, name) && !exceptions.has(name)),
    )
    .map((name) => ({ suite, name })),
);
if (wanted.length === 0) {
  console.error(`no test has ${parts.join(" or ")} in its name`);
  exitProcess(2);
}

type Counted = "ok" | "skipped" | "known";
const counts: Record<Counted, number> = { ok: 0, skipped: 0, known: 0 };
const runs = Array.from({ length: Number(values.runs) }, (_, index) => index + 1);
type Test = (typeof wanted)[number] & { readonly run: number };
const tests = runs.flatMap((run) => wanted.map((test) => ({ ...test, run })));
const failures: string[] = [];
const queue = tests.filter(({ name }) => !needsIdleMachine(name)).values();
await Promise.all(Array.from({ length: Number(values.jobs) }, () => work(queue)));
await work(tests.filter(({ name }) => needsIdleMachine(name)));
for (const suite of suites) rmSync(suite.scratch, { recursive: true, force: true });
if (failures.length > 0) console.log(["failed:", ...failures].join("\n"));
console.log(
  `${counts.ok} passed, ${failures.length} failed, ${counts.skipped} skipped, ${counts.known} known to fail`,
);
exitProcess(failures.length === 0 && counts.ok > 0 ? 0 : 1);

/** Runs tests in sequence until the iterator is exhausted. */
async function work(tests: Iterable<Test>): Promise<void> {
  for (const test of tests) await runOne(test);
}

async function runOne({ suite, name, run }: Test): Promise<void> {
  const startedAt = performance.now();
  const { outcome, output, cpuSeconds } = await suite.run(name, {
    isKnownToFail: exceptions.has(name),
    skipped: isFull || suite.name === "e2e" ? "" : skippedSubtests(name),
  });
  const took = `${((performance.now() - startedAt) / 1000).toFixed(0)} s, ${cpuSeconds.toFixed(1)} s of CPU`;
  const verdict = verdictOf(name, outcome);
  if (isCounted(verdict)) {
    counts[verdict]++;
    console.log(`${verdict.padEnd(7)} ${name} (${took})`);
    return;
  }
  mkdirSync(keep, { recursive: true });
  const file = join(keep, `${name}-${run}.log`);
  writeFileSync(file, output);
  const lines = [`FAIL    ${name} (${took}): ${verdict}`, ...errorsOf(output), `see ${file}`];
  console.log(lines.join("\n     "));
  failures.push(lines.join("\n     "));
}

function isCounted(verdict: string): verdict is Counted {
  return verdict in counts;
}

/** Returns the name of the counter for an expected outcome, or a description of the problem. */
function verdictOf(name: string, outcome: Outcome): string {
  if (outcome === "skipped") return outcome;
  if (exceptions.has(name)) {
    return outcome === "passed" ? "passed, and docs/compatibility.md says that it fails" : "known";
  }
  return outcome === "passed" ? "ok" : outcome;
}

function errorsOf(output: string): readonly string[] {
  const lines = output.match(/^.*(?:Error:|panic:|Test failed:).*(?:\n\s{8,}.*)?$/gm) ?? [];
  return lines.slice(0, 5).map((line) => line.trim().slice(0, 300));
}
