// Ends the process after a fatal error. It writes one line of JSON to stderr and to the termination log, where a
// supervisor finds the reason, and exits with the code of that reason.

import { existsSync, writeFileSync } from "node:fs";
import { endProcess } from "../lib/end-process.ts";
import { exitCodes, FatalError } from "../lib/fatal.ts";
import { plainText } from "../lib/text/plain-text.ts";
import { timestamp } from "./logger.ts";
import { loadKoffi } from "./system-library.ts";
import { writeAll } from "./write-all.ts";

/** The file from which Kubernetes reads a container's termination message. */
const defaultTerminationLog = "/dev/termination-log";

/** The exit code for errors without a reason of their own: a bug, or an error that nobody expected. */
const unexpectedExitCode = 1;
/** A reader that hangs must not keep a member alive that cannot go on. */
const patienceMs = 1000;

export interface LastWords {
  readonly exitCode: number;
  /** One JSON object, without a line feed. */
  readonly line: string;
}

export function lastWords(error: unknown, at: Date): LastWords {
  const isFatal = error instanceof FatalError;
  const exitCode = isFatal ? exitCodes[error.reason] : unexpectedExitCode;
  const words = {
    level: "fatal",
    ts: timestamp(at),
    caller: "observe/fatal-exit.ts",
    msg: error instanceof Error ? error.message : String(error),
    ...(isFatal ? { reason: error.reason } : {}),
    "exit-code": exitCode,
    ...(isFatal ? error.details : {}),
    ...(isFatal || !(error instanceof Error) ? {} : { stack: error.stack }),
  };
  return { exitCode, line: plainText(JSON.stringify(words)) };
}

export interface FatalExitOptions {
  /** Undefined means the default path, if that file exists. */
  readonly terminationLog: string | undefined;
}

/** Writes the last line and ends the process at once. The caller must have saved everything that it wants to keep. */
export function exitWith(error: unknown, { terminationLog }: FatalExitOptions): never {
  const { exitCode, line } = lastWords(error, new Date());
  writeAll(2, `${line}\n`, patienceMs);
  const path = terminationLog ?? (existsSync(defaultTerminationLog) ? defaultTerminationLog : undefined);
  if (path !== undefined) {
    try {
      writeFileSync(path, `${line}\n`);
    } catch (writeError) {
      writeAll(2, `cannot write ${path}: ${String(writeError)}\n`);
    }
  }
  endAtOnce(exitCode);
}

/**
 * Ends the process without what native code does at a regular exit. When a write fails, LMDB puts a text of more than 100
 * bytes into memory for 100. Closing the store could then end the process with SIGABRT, which hides the reason from its
 * supervisor.
 */
function endAtOnce(exitCode: number): never {
  const end = systemExit();
  if (end !== undefined) {
    // Log lines that wait are written then.
    process.emit("exit", exitCode);
    end(exitCode);
  }
  endProcess(exitCode);
}

/** Undefined where the optional package that calls the C library is not installed. */
function systemExit(): ((exitCode: number) => unknown) | undefined {
  try {
    return loadKoffi().load(null).func("void _exit(int)");
  } catch {
    return undefined;
  }
}

/** Makes uncaught errors and rejections end the process in the same way. */
export function installFatalExit(options: FatalExitOptions): void {
  process.on("uncaughtException", (error) => exitWith(error, options));
  process.on("unhandledRejection", (reason) => exitWith(reason, options));
}
