// Starts the process of a batch, and turns its messages, its output and its exit into a result for each file.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdtempDisposableSync, openSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { type Failure, type Message, messagesFd } from "./messages.ts";
import type { Batch } from "./selection.ts";

export interface FileResult {
  readonly file: string;
  readonly passedCount: number;
  readonly skippedCount: number;
  readonly failures: readonly Failure[];
  /** Undefined if the process did not reach the end of the file. */
  readonly cpuMs: number | undefined;
  /** The file's standard output and standard error. */
  readonly output: string;
}

export interface BatchOptions {
  readonly root: string;
  /** Kills the process, which fails the file that is running. */
  readonly signal: AbortSignal;
  /** Is called once for each file, and once more if the process fails after its last file. */
  readonly onResult: (result: FileResult) => void;
}

const noProgress = () => ({ passedCount: 0, skippedCount: 0, failures: [] as Failure[], lastTest: "" });

/** Resolves to the files that did not start, because the process ended in an earlier one. */
export async function runBatch(batch: Batch, { root, signal, onResult }: BatchOptions): Promise<string[]> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "etcdlike-batch-"));
  // Writes to a file are synchronous, so a crash loses none of them, and both streams keep their order.
  const outputFile = join(directory.path, "output");
  const child = start(batch, root, outputFile);
  const exited = once(child, "exit");
  const kill = () => child.kill("SIGKILL");
  signal.addEventListener("abort", kill);

  const remaining = [...batch.files];
  let progress = noProgress();
  let outputStart = 0;
  let hasFailed = false;
  const finish = (file: string, cpuMs?: number, outputEnd?: number): void => {
    const output = readFileSync(outputFile).subarray(outputStart, outputEnd);
    hasFailed ||= progress.failures.length > 0;
    onResult({ file, ...progress, cpuMs, output: output.toString() });
    outputStart += output.length;
    progress = noProgress();
  };
  for await (const line of createInterface(child.stdio[messagesFd] as Readable)) {
    const message = JSON.parse(line) as Message;
    if (message.type === "test started") progress.lastTest = message.name;
    else if (message.type === "test passed") progress.passedCount++;
    else if (message.type === "test skipped") progress.skippedCount++;
    else if (message.type === "test failed") progress.failures.push(message.failure);
    else finish(remaining.shift() as string, message.cpuMs, message.outputBytes);
  }
  const [code, exitSignal] = await exited;
  signal.removeEventListener("abort", kill);

  const end = exitSignal === null ? `exited with code ${code}` : `was killed by ${exitSignal}`;
  const unfinished = remaining.shift();
  if (unfinished !== undefined) {
    const error = signal.aborted
      ? "The run was interrupted."
      : `The process ${end} before the end of the file.`;
    progress.failures.push({ name: progress.lastTest || "outside a test", error });
    finish(unfinished);
  } else if (progress.failures.length > 0 || code !== (hasFailed ? 1 : 0)) {
    const error = `The process ${end}. It ran these files:\n${batch.files.join("\n")}`;
    progress.failures.push({ name: "after the last test", error });
    finish(`the process that began with ${batch.files[0]}`);
  }
  return remaining;
}

function start({ files, flags }: Batch, root: string, outputFile: string) {
  const reporter = `--test-reporter=${import.meta.resolve("./reporter.ts")}`;
  const program = join(import.meta.dirname, "batch-process.ts");
  const output = openSync(outputFile, "a");
  const child = spawn(process.execPath, [reporter, ...flags, program, ...files], {
    cwd: root,
    // Below `node --test`, this variable would replace the reporter.
    env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    stdio: ["ignore", output, output, "pipe"],
  });
  closeSync(output);
  return child;
}
