// The commands for a stopped member's data directory: `etcdlike inspect`, `etcdlike export-datadir`, `etcdlike defrag`.

import { writeFileSync } from "node:fs";
import type { Logger } from "../lib/log.ts";
import { plainLine, plainText } from "../lib/text/plain-text.ts";
import { defragmentDataDir } from "../tools/datadir/defragment.ts";
import { endOfLog } from "../tools/datadir/end-of-log.ts";
import { exportDataDir } from "../tools/datadir/export-data-dir.ts";
import { inspectDataDir } from "../tools/datadir/inspect.ts";
import {
  type OfflineArguments,
  type OfflineFlags,
  OfflineUsageError,
  readOfflineArguments,
  usageWith,
} from "./offline-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";

const inspectUsage = `Usage:
  etcdlike inspect DIR [--wal-dir DIR] [--result-file FILE]

Prints a JSON report of the contents of the data directory DIR and of any damage found. DIR can be an etcdlike or an
etcd data directory, and is not modified. Exits with 0 if nothing is damaged, and with 1 otherwise.

Options:
  --wal-dir DIR        WAL directory (default: member/wal in the data directory)
  --result-file FILE   write the last index and term of the Raft log to FILE, as one line of JSON
`;

const exportUsage = `Usage:
  etcdlike export-datadir --data-dir DIR --out DIR [--wal-dir DIR]

Creates an etcd data directory from which etcd starts as the same member. Stop the member first. The source data
directory is not modified.

Options:
  --data-dir DIR   data directory of the stopped member
  --wal-dir DIR    WAL directory (default: member/wal in the data directory)
  --out DIR        data directory to create; it must be empty or not exist
`;

const defragUsage = `Usage:
  etcdlike defrag --data-dir DIR

Defragments the store of a stopped member, which returns its free space to the file system.
`;

const walDirFlag: OfflineFlags = { "wal-dir": { kind: "string", default: "" } };
const inspectFlags: OfflineFlags = { ...walDirFlag, "result-file": { kind: "string", default: "" } };
const exportFlags: OfflineFlags = {
  ...walDirFlag,
  "data-dir": { kind: "string", default: "" },
  out: { kind: "string", default: "" },
};

/** Runs `etcdlike inspect` with the arguments after that word. */
export async function runInspect(argv: readonly string[]): Promise<CommandResult> {
  return run(inspectUsage, async () => {
    const flags = readOfflineArguments(argv, inspectFlags);
    const [dataDir, ...more] = flags.positionals;
    if (dataDir === undefined || more.length > 0)
      throw new OfflineUsageError(
        `inspect requires exactly one data directory, got ${flags.positionals.length}`,
      );
    const resultFile = flags.text("result-file");
    if (resultFile !== "") {
      writeFileSync(resultFile, `${plainText(JSON.stringify(endOfLog(dataDir, walDirOf(flags))))}\n`);
    }
    const inspection = await inspectDataDir(dataDir, walDirOf(flags));
    const stdout = `${JSON.stringify(inspection, null, 2)}\n`;
    return { exitCode: inspection.problems.length > 0 ? 1 : 0, stdout, stderr: "" };
  });
}

/** Runs `etcdlike export-datadir` with the arguments after that word. */
export async function runExport(argv: readonly string[], log: Logger): Promise<CommandResult> {
  return run(exportUsage, async () => {
    const flags = readOfflineArguments(argv, exportFlags);
    const dataDir = required(flags, "data-dir");
    const out = required(flags, "out");
    if (flags.positionals.length > 0) {
      throw new OfflineUsageError(
        `unexpected argument "${flags.positionals[0]}": export-datadir accepts flags only`,
      );
    }
    await exportDataDir({ dataDir, out, walDir: walDirOf(flags), log });
    return { exitCode: 0, stdout: "", stderr: "" };
  });
}

/** Runs `etcdlike defrag` with the arguments after that word. */
export async function runDefrag(argv: readonly string[], log: Logger): Promise<CommandResult> {
  return run(defragUsage, async () => {
    const flags = readOfflineArguments(argv, { "data-dir": { kind: "string", default: "" } });
    if (flags.positionals.length > 0) {
      throw new OfflineUsageError(`unexpected argument "${flags.positionals[0]}": defrag accepts flags only`);
    }
    await defragmentDataDir(required(flags, "data-dir"), log);
    return { exitCode: 0, stdout: "", stderr: "" };
  });
}

async function run(usage: string, command: () => Promise<CommandResult>): Promise<CommandResult> {
  try {
    return await command();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (error instanceof OfflineUsageError && error.wantsHelp)
      return { exitCode: 0, stdout: usage, stderr: "" };
    const stderr =
      error instanceof OfflineUsageError ? usageWith(error, usage) : `Error: ${plainLine(error.message)}\n`;
    return { exitCode: 1, stdout: "", stderr };
  }
}

function required(flags: OfflineArguments, name: string): string {
  const text = flags.text(name);
  if (text === "") throw new OfflineUsageError(`--${name} is required`);
  return text;
}

function walDirOf(flags: OfflineArguments): string | undefined {
  return flags.text("wal-dir") || undefined;
}
