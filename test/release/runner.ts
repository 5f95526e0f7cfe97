// Runs parts of the release suite, and keeps the log and the result of each so that an interrupted run can resume.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Part } from "./parts.ts";

export interface RunOptions {
  /** The parts to run whether or not they have a result. Without any, all parts that have no result are run. */
  readonly named: readonly string[];
  /** The folder with package.json. */
  readonly checkout: string;
  /** The folder for logs and results. */
  readonly folder: string;
  readonly print: (line: string) => void;
}

interface Result {
  readonly verdict: "passed" | "FAILED";
  readonly seconds: number;
  readonly lastLine: string;
}

/** The exit code of `timeout` for a command that it had to stop. */
const timedOutCode = 124;

/** Resolves to true when all chosen parts have passed. A failed part runs again only when it is named. */
export async function runParts(parts: readonly Part[], options: RunOptions): Promise<boolean> {
  const { named, folder, print } = options;
  mkdirSync(folder, { recursive: true });
  const fileOf = ({ name }: Part) => join(folder, `${name}.json`);
  const resultOf = (part: Part) =>
    existsSync(fileOf(part)) ? (JSON.parse(readFileSync(fileOf(part), "utf8")) as Result) : undefined;

  const chosen = parts.filter(({ name }) => named.length === 0 || named.includes(name));
  if (named.length > 0) for (const part of chosen) rmSync(fileOf(part), { force: true });
  for (const part of chosen) {
    if (resultOf(part) === undefined) writeFileSync(fileOf(part), JSON.stringify(await run(part, options)));
  }

  const width = Math.max(...parts.map(({ name }) => name.length));
  for (const part of parts) {
    const result = resultOf(part);
    const cells =
      result === undefined
        ? ["not run"]
        : [result.verdict.padEnd(7), `${result.seconds} s`.padStart(7), result.lastLine];
    print([part.name.padEnd(width), ...cells].join("  "));
  }
  const passedCount = chosen.filter((part) => resultOf(part)?.verdict === "passed").length;
  print(`logs: ${folder}`);
  print(`${passedCount} passed, ${chosen.length - passedCount} failed`);
  return passedCount === chosen.length;
}

async function run({ name, script, limitMinutes }: Part, options: RunOptions): Promise<Result> {
  const logFile = join(options.folder, `${name}.log`);
  options.print(`running ${name}: ${logFile}`);
  const startedMs = performance.now();
  const log = openSync(logFile, "w");
  const child = spawn(
    "timeout",
    ["--kill-after=30", `${limitMinutes}m`, "npm", "run", "--silent", ...script],
    {
      cwd: options.checkout,
      stdio: ["ignore", log, log],
    },
  );
  closeSync(log);
  // `timeout` has a process group of its own, which Ctrl-C does not reach. An interrupted part gets no result.
  const interrupt = (): void => {
    child.kill("SIGTERM");
    process.exit(130);
  };
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt);
  const [code] = await once(child, "exit");
  process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
  const printed = readFileSync(logFile, "utf8").trimEnd().split("\n").at(-1) ?? "";
  return {
    verdict: code === 0 ? "passed" : "FAILED",
    seconds: Math.round((performance.now() - startedMs) / 1000),
    lastLine: code === timedOutCode ? `not done after ${limitMinutes} minutes` : printed.slice(0, 100),
  };
}
