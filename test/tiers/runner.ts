// Runs suites one at a time, or two in parallel if both need only one core (`isLight`). It keeps each suite's log and
// result.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { filesOf, isFull, type Places, type Result, resultIn } from "./results.ts";
import type { Suite } from "./table.ts";

export interface RunOptions extends Places {
  /** True to skip a suite that has passed with its current inputs. A suite that has failed always runs again. */
  readonly reusesResults: boolean;
  readonly print: (line: string) => void;
}

/** The exit code of `timeout` for a command that it had to stop. */
const timedOutCode = 124;
const failureLinesMax = 60;

/** Returns the timeout after which a suite counts as hung. It includes time to build the suite's tools. */
export function limitMinutesOf({ minutes }: Suite): number {
  return Math.ceil(30 + minutes * (isFull() ? 30 : 3));
}

/** Resolves to true if all suites have passed. The last line that it prints is "N passed, N failed". */
export async function runSuites(suites: readonly Suite[], options: RunOptions): Promise<boolean> {
  const { directory, reusesResults, print } = options;
  mkdirSync(directory, { recursive: true });
  const startedMs = performance.now();
  const summaries: string[] = [];
  let failedCount = 0;
  let reusedCount = 0;
  const runOrReuse = async (suite: Suite): Promise<void> => {
    const { resultFile, logFile } = filesOf(suite, options);
    const earlier = reusesResults ? resultIn({ resultFile, logFile }) : undefined;
    if (earlier?.hasPassed) {
      reusedCount++;
      print(`ok      ${suite.name} (${earlier.seconds} s, from an earlier run)`);
      return;
    }
    rmSync(resultFile, { force: true });
    const result = await run(suite, logFile, options);
    // After an edit during the run, the result belongs neither to the old files nor to the new ones.
    if (filesOf(suite, options).resultFile === resultFile) writeFileSync(resultFile, JSON.stringify(result));

    const lines = readFileSync(logFile, "utf8").trimEnd().split("\n");
    const indent = (line: string) => `        ${line}`;
    const report = result.hasPassed
      ? [`ok      ${suite.name} (${result.seconds} s)`, ...lines.slice(-1).map(indent)]
      : [`FAILED  ${suite.name} (${result.problem}, ${result.seconds} s)`, ...failuresIn(lines).map(indent)];
    print(report.join("\n"));
    if (result.hasPassed) return;
    failedCount++;
    summaries.push(...report.slice(0, 4).map((line) => line.slice(0, 200)), indent(`log: ${logFile}`));
  };
  const waiting = [...suites];
  const runLightSuites = async (): Promise<void> => {
    while (waiting[0]?.isLight) await runOrReuse(waiting.shift() as Suite);
  };
  while (waiting.length > 0) {
    if (waiting[0]?.isLight) await Promise.all([runLightSuites(), runLightSuites()]);
    else await runOrReuse(waiting.shift() as Suite);
  }
  // A CI service may keep only the end of the output.
  for (const line of summaries) print(line);
  const minutes = ((performance.now() - startedMs) / 60_000).toFixed(1);
  print(`${minutes} minutes${reusedCount === 0 ? "" : `; results from earlier runs: ${reusedCount}`}`);
  print(`${suites.length - failedCount} passed, ${failedCount} failed`);
  return failedCount === 0;
}

/** Runs a suite with further arguments and its output on the terminal, and resolves to its exit code. */
export async function runDirectly(suite: Suite, args: readonly string[], checkout: string): Promise<number> {
  const [program = "", ...words] = suite.command.split(" ");
  const all = [...words, ...(program === "npm" ? ["--"] : []), ...args];
  const [code] = await once(spawn(program, all, { ...spawnOptionsOf(checkout), stdio: "inherit" }), "exit");
  return code ?? 1;
}

async function run(suite: Suite, logFile: string, { checkout, print }: RunOptions): Promise<Result> {
  if (suite.minutes >= 5) print(`running ${suite.name}: ${logFile}`);
  const startedMs = performance.now();
  const log = openSync(logFile, "w");
  const limitMinutes = limitMinutesOf(suite);
  const child = spawn("timeout", ["--kill-after=30", `${limitMinutes}m`, ...suite.command.split(" ")], {
    ...spawnOptionsOf(checkout),
    stdio: ["ignore", log, log],
  });
  closeSync(log);
  // `timeout` runs in a separate process group, which Ctrl-C does not reach. An interrupted suite gets no result.
  const stop = () => child.kill("SIGTERM");
  const interrupt = () => process.exit(130);
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt).once("exit", stop);
  const [code, signal] = await once(child, "exit");
  process.off("SIGINT", interrupt).off("SIGTERM", interrupt).off("exit", stop);
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  if (code === 0) return { hasPassed: true, seconds };
  return {
    hasPassed: false,
    seconds,
    problem: code === timedOutCode ? `stopped after ${limitMinutes} minutes` : `exit ${code ?? signal}`,
  };
}

function spawnOptionsOf(checkout: string) {
  const path = `${join(checkout, "node_modules", ".bin")}${delimiter}${process.env["PATH"]}`;
  return { cwd: checkout, env: { ...process.env, PATH: path } };
}

/** Most suites repeat their failures after a line "failed:", and Node's test runner after "failing tests:". */
function failuresIn(lines: readonly string[]): readonly string[] {
  const heading = lines.findLastIndex((line) => /^(failed|✖ failing tests):$/.test(line));
  return heading < 0
    ? lines.slice(-failureLinesMax)
    : lines.slice(heading + 1, heading + 1 + failureLinesMax);
}
