// The output of a command. A command whose standard output was lost has failed, whatever else it has done.

import { constants } from "node:os";
import { exitProcess } from "../lib/exit-process.ts";
import { describeSystemError } from "../lib/text/system-errors.ts";
import { writeAll } from "./write-all.ts";

/** What a shell reports for a program that SIGPIPE has ended, such as etcdctl. Node ignores that signal. */
export const closedPipeExitCode = 128 + constants.signals.SIGPIPE;

export class CommandOutput {
  #stdoutError: NodeJS.ErrnoException | undefined;

  /** Returns false if the write fails. After a failure, standard output gets nothing more, so that it has no hole. */
  write(descriptor: 1 | 2, data: string | Uint8Array): boolean {
    if (descriptor === 2) return writeAll(2, data) === undefined;
    this.#stdoutError ??= writeAll(1, data);
    return this.#stdoutError === undefined;
  }

  exit({
    stdout = "",
    stderr = "",
    exitCode,
  }: {
    stdout?: string;
    stderr?: string;
    exitCode: number;
  }): never {
    this.write(1, stdout);
    this.write(2, stderr);
    const error = this.#stdoutError;
    if (error === undefined) exitProcess(exitCode);
    if (error.code === "EPIPE") exitProcess(closedPipeExitCode);
    this.write(2, `Error: cannot write to standard output: ${describeSystemError(error)}\n`);
    exitProcess(1);
  }
}
