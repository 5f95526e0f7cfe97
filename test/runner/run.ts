// Runs batches in parallel. It prints a line for each file, then the details of the failures, and then the counts.
import { availableParallelism } from "node:os";
import { type BatchOptions, type FileResult, runBatch } from "./batch.ts";
import type { Batch } from "./selection.ts";

export interface RunOptions extends Omit<BatchOptions, "onResult"> {
  readonly print: (line: string) => void;
}

/** Resolves to true if every file has run and passed. The last line that it prints begins with "N passed, N failed". */
export async function runBatches(batches: readonly Batch[], options: RunOptions): Promise<boolean> {
  const { signal, print } = options;
  const results: FileResult[] = [];
  const onResult = (result: FileResult): void => {
    results.push(result);
    print(lineOf(result));
  };
  const waiting = [...batches];
  const runWaiting = async (): Promise<void> => {
    while (waiting.length > 0 && !signal.aborted) {
      const batch = waiting.shift() as Batch;
      const files = await runBatch(batch, { ...options, onResult });
      if (files.length > 0) waiting.unshift({ ...batch, files });
    }
  };
  // One more process than cores, because some tests wait for the disk or for a timer.
  await Promise.all(Array.from({ length: availableParallelism() + 1 }, runWaiting));

  const failed = results.filter(({ failures }) => failures.length > 0);
  // The gate shows the lines that follow this one.
  if (failed.length > 0) print("failed:");
  for (const result of failed) print(detailsOf(result));
  const sumOf = (count: (result: FileResult) => number) => results.reduce((sum, one) => sum + count(one), 0);
  const counts = [
    `${sumOf(({ passedCount }) => passedCount)} passed`,
    `${sumOf(({ failures }) => failures.length)} failed`,
    `${sumOf(({ skippedCount }) => skippedCount)} skipped`,
  ];
  const fileCount = batches.flatMap(({ files }) => files).length;
  const cpu = `CPU ${seconds(sumOf(({ cpuMs = 0 }) => cpuMs))}`;
  print(`${counts.join(", ")} (${signal.aborted ? "interrupted" : countOf(fileCount, "file")}, ${cpu})`);
  return failed.length === 0 && !signal.aborted;
}

function lineOf({ file, passedCount, skippedCount, failures, cpuMs }: FileResult): string {
  const facts = [
    `${passedCount} passed`,
    ...(failures.length > 0 ? [`${failures.length} failed`] : []),
    ...(skippedCount > 0 ? [`${skippedCount} skipped`] : []),
    ...(cpuMs === undefined ? [] : [`CPU ${seconds(cpuMs)}`]),
  ];
  return `${failures.length === 0 ? "ok  " : "FAIL"} ${file} (${facts.join(", ")})`;
}

function detailsOf({ file, failures, output }: FileResult): string {
  const blocks = failures.map(({ name, error }) => `FAIL ${file}: ${name}\n${indented(error)}`);
  if (output !== "") blocks.push(`output of ${file}:\n${indented(output.trimEnd())}`);
  return blocks.join("\n");
}

const countOf = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;
const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const indented = (text: string): string => text.replaceAll(/^/gm, "     ");
