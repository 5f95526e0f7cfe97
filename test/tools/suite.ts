// Runs each test file in a separate process, prints one line per test, and repeats the failures at the end.
import { globSync } from "node:fs";
import { join } from "node:path";
import { run } from "node:test";
import { exitProcess } from "../../node/lib/exit-process.ts";
import { childrenCpuMs } from "./cpu-time.ts";

/**
 * Runs every *.test.ts below `directory` whose path contains one of `parts` (any path if it is empty) and none of
 * `except`, `concurrency` files at a time. The files named in `alone` run last, one at a time. Then it exits the process.
 */
export async function runSuite(
  directory: string,
  parts: readonly string[],
  except: readonly string[] = [],
  concurrency = 1,
  alone: readonly string[] = [],
): Promise<never> {
  const files = globSync("**/*.test.ts", { cwd: directory })
    .filter((file) => parts.length === 0 || parts.some((part) => file.includes(part)))
    .filter((file) => !except.some((part) => file.includes(part)))
    .sort();
  if (files.length === 0) {
    console.error(`no test below ${directory} matches ${parts.join(" ")}`);
    exitProcess(2);
  }

  let passed = 0;
  const failures: string[] = [];
  const laneCount = Math.min(concurrency, files.length);
  let countedCpuMs = childrenCpuMs();
  const runRemaining = async (queue: string[]): Promise<void> => {
    for (let file = queue.shift(); file !== undefined; file = queue.shift()) {
      const startedMs = performance.now();
      // The output of concurrent files is buffered until each finishes, so that their lines do not interleave.
      const held: string[] = [];
      const write = (text: string) => (laneCount > 1 ? held.push(text) : process.stdout.write(text));
      const count = await runFile(join(directory, file), failures, write);
      passed += count;
      // The kernel adds the CPU time of a file when its process exits.
      const cpuMs = childrenCpuMs() - countedCpuMs;
      countedCpuMs += cpuMs;
      console.log(
        `${held.join("")}file ${file} (${seconds(performance.now() - startedMs)}, CPU ${seconds(cpuMs)})`,
      );
    }
  };
  const shared = files.filter((file) => !alone.includes(file));
  await Promise.all(Array.from({ length: laneCount }, () => runRemaining(shared)));
  await runRemaining(files.filter((file) => alone.includes(file)));
  if (failures.length > 0) console.log(["failed:", ...failures].join("\n"));
  console.log(`${passed} passed, ${failures.length} failed`);
  exitProcess(failures.length === 0 && passed > 0 ? 0 : 1);
}

/** Resolves to the number of tests that passed, and adds a report of each failed test to `failures`. */
async function runFile(file: string, failures: string[], write: (text: string) => void): Promise<number> {
  let passed = 0;
  const events = run({
    files: [file],
    isolation: "process",
    execArgv: [
      "--disable-warning=ExperimentalWarning",
      "--import",
      join(import.meta.dirname, "exit-watchdog.ts"),
    ],
  });
  for await (const { type, data } of events) {
    if (type === "test:pass" && data.details.type !== "suite") {
      const isSkipped = data.skip !== undefined && data.skip !== false;
      if (!isSkipped) passed++;
      write(`${isSkipped ? "skip" : "ok  "} ${data.name} (${seconds(data.details.duration_ms)})\n`);
    } else if (type === "test:fail" && data.details.error.failureType !== "subtestsFailed") {
      const text = `FAIL ${data.name} (${seconds(data.details.duration_ms)})\n${indented(describe(data.details.error))}`;
      failures.push(text);
      write(`${text}\n`);
    } else if (type === "test:diagnostic" && data.file !== undefined) {
      write(`     ${data.message}\n`);
    } else if (type === "test:stdout" || type === "test:stderr") {
      write(data.message);
    }
  }
  return passed;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

function describe(error: Error): string {
  const cause = error.cause;
  return cause instanceof Error ? (cause.stack ?? cause.message) : String(cause ?? error.message);
}

function indented(text: string): string {
  return text.replaceAll(/^/gm, "     ");
}
