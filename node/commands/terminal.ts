// What long commands need besides their arguments: output while they run, progress, and a temporary directory.

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import type { Environment } from "../config/sources.ts";
import { endProcess } from "../lib/end-process.ts";
import type { Logger } from "../lib/log.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import type { Workspace } from "../tools/archive/replay.ts";
import { OfflineUsageError, usageWith } from "./offline-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";

export interface Terminal {
  readonly log: Logger;
  readonly environment: Environment;
  /** Writes to standard output (1) or standard error (2) at once. */
  readonly write: (descriptor: 1 | 2, text: string) => void;
}

const progressEveryMs = 2_000;

/** Returns a function that prints a line of progress on standard error, at most every two seconds. */
export function progressOn({ write }: Terminal): (text: string) => void {
  let shownMs = performance.now();
  return (text) => {
    if (performance.now() - shownMs < progressEveryMs) return;
    shownMs = performance.now();
    write(2, `${text}\n`);
  };
}

/** Creates a private directory in `parent` for `work`, and removes it afterwards, also on SIGINT and SIGTERM. */
export async function inWorkspace<T>(
  {
    parent,
    identities,
    terminal,
  }: { readonly parent: string; readonly identities: readonly string[]; readonly terminal: Terminal },
  work: (workspace: Workspace) => Promise<T>,
): Promise<T> {
  mkdirSync(parent, { recursive: true });
  const directory = mkdtempSync(join(parent, "etcdlike-"));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  const interrupt = (signal: NodeJS.Signals) => {
    remove();
    endProcess(128 + constants.signals[signal]);
  };
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  try {
    return await work({ directory, identities, onProgress: progressOn(terminal) });
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    remove();
  }
}

/** Returns the result for an error: exit code 2 for wrong arguments, and 1 for a failure. */
export function failureOf(error: unknown, usage: string): CommandResult {
  if (!(error instanceof Error)) throw error;
  if (!(error instanceof OfflineUsageError))
    return { exitCode: 1, stdout: "", stderr: `Error: ${plainLine(error.message)}\n` };
  return error.wantsHelp
    ? { exitCode: 0, stdout: usage, stderr: "" }
    : { exitCode: 2, stdout: "", stderr: usageWith(error, usage) };
}
