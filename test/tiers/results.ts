// The stored results of suites. A result belongs to the suite's form and to the content of its inputs (inputs.ts), so
// it counts in any later run for which those are the same.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { modeVariable } from "../../node/lib/testing/mode.ts";
import { Checkout } from "./inputs.ts";
import type { Suite } from "./table.ts";

export interface Places {
  /** The directory with package.json. */
  readonly checkout: string;
  /** The directory for logs and results. */
  readonly directory: string;
}

export type Result = { readonly seconds: number } & (
  | { readonly hasPassed: true }
  | { readonly hasPassed: false; readonly problem: string }
);

export interface ResultFiles {
  readonly resultFile: string;
  readonly logFile: string;
}

/** main.ts sets the variable after this module was loaded. */
export const isFull = (): boolean => process.env[modeVariable] === "full";

/** Returns the paths of the suite's result and log, for its inputs as they are now. */
export function filesOf(suite: Suite, places: Places, files = new Checkout(places.checkout)): ResultFiles {
  const base = join(places.directory, `${suite.name}-${isFull() ? "full-" : ""}${files.keyOf(suite)}`);
  return { resultFile: `${base}.json`, logFile: `${base}.log` };
}

/** Returns the result of the suite's last run with these inputs, or undefined if none has ended. */
export function resultIn({ resultFile }: ResultFiles): Result | undefined {
  return existsSync(resultFile) ? (JSON.parse(readFileSync(resultFile, "utf8")) as Result) : undefined;
}

/** Prints each suite that has not passed with the checkout's files as they are now. Returns true if there is none. */
export function printStatus(
  suites: readonly Suite[],
  places: Places,
  print: (line: string) => void,
): boolean {
  const checkout = new Checkout(places.checkout);
  let missingCount = 0;
  for (const suite of suites) {
    const files = filesOf(suite, places, checkout);
    const result = resultIn(files);
    if (result?.hasPassed) continue;
    missingCount++;
    print(
      result === undefined
        ? `MISSING ${suite.name} (no result for these files)`
        : `FAILED  ${suite.name} (${result.problem}, log: ${files.logFile})`,
    );
  }
  print(`${suites.length - missingCount} of ${suites.length} suites have passed with these files`);
  return missingCount === 0;
}
