// Exits the process after a fatal error. It writes one line of JSON to stderr and to the termination log, where a
// supervisor finds the reason, and exits with the code of that reason.

import { existsSync, writeFileSync } from "node:fs";
import { exitProcess } from "../lib/exit-process.ts";
import { exitCodes, FatalError } from "../lib/fatal.ts";
import { systemFunction } from "../lib/system-library.ts";
import { plainText } from "../lib/text/plain-text.ts";
import { redactText } from "../lib/text/redact.ts";
import { timestamp } from "./logger.ts";
import { writeAll } from "./write-all.ts";

/** The file from which Kubernetes reads a container's termination message. */
const defaultTerminationLog = "/dev/termination-log";

/** The exit code for errors without a FatalReason: bugs and other unexpected errors. */
const unexpectedExitCode = 1;
/** The timeout for writing to stderr, so that a blocked reader cannot keep a failed member alive. */
const timeoutMs = 1000;

export interface TerminationMessage {
  readonly exitCode: number;
  /** One JSON object, without a line feed. */
  readonly line: string;
}

export function terminationMessage(error: unknown, at: Date): TerminationMessage {
  const isFatal = error instanceof FatalError;
  const exitCode = isFatal ? exitCodes[error.reason] : unexpectedExitCode;
  const fields = {
    level: "fatal",
    ts: timestamp(at),
    caller: "observe/fatal-exit.ts",
    msg: error instanceof Error ? error.message : String(error),
    ...(isFatal ? { reason: error.reason } : {}),
    "exit-code": exitCode,
    ...(isFatal ? error.details : {}),
    ...(isFatal || !(error instanceof Error) ? {} : { stack: error.stack }),
  };
  const line = JSON.stringify(fields, (_, value) => (typeof value === "string" ? redactText(value) : value));
  return { exitCode, line: plainText(line) };
}

export interface FatalExitOptions {
  /** The file for the termination message. If undefined, /dev/termination-log is used if it exists. */
  readonly terminationLog: string | undefined;
}

/** Writes the termination message and exits immediately, without flushing or closing the WAL and the store. */
export function exitWith(error: unknown, { terminationLog }: FatalExitOptions): never {
  const { exitCode, line } = terminationMessage(error, new Date());
  writeAll(2, `${line}\n`, timeoutMs);
  const path = terminationLog ?? (existsSync(defaultTerminationLog) ? defaultTerminationLog : undefined);
  if (path !== undefined) {
    try {
      writeFileSync(path, `${line}\n`);
    } catch (writeError) {
      writeAll(2, `cannot write ${path}: ${String(writeError)}\n`);
    }
  }
  exitImmediately(exitCode);
}

/**
 * Exits without running native exit handlers. When a write fails, LMDB overflows a 100-byte buffer with its error
 * message. Closing the store could then abort the process with SIGABRT, which hides the real reason from the
 * supervisor.
 */
function exitImmediately(exitCode: number): never {
  const exit = systemFunction("void _exit(int)");
  if (exit !== undefined) {
    // The exit listeners flush buffered log lines.
    process.emit("exit", exitCode);
    exit(exitCode);
  }
  exitProcess(exitCode);
}

/** Handles uncaught exceptions and unhandled rejections with `exit`. */
export function installFatalExit(exit: (error: unknown) => never): void {
  process.on("uncaughtException", exit);
  process.on("unhandledRejection", exit);
}
