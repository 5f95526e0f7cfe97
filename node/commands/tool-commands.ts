// The commands `etcdlike hashkv|version|completion|migrate`, which people know from etcdutl and etcdctl.

import { plainLine } from "../lib/text/plain-text.ts";
import { buildVersion, compatibleVersion } from "../lib/version.ts";
import { formatHash, hashOfFile } from "../tools/datadir/file-hash.ts";
import { outputFormat } from "../tools/datadir/snapshot-status.ts";
import { describeSnapshot, migrateRefusal } from "./bolt-file.ts";
import { completionScript, shells } from "./completion.ts";
import { OfflineUsageError, readOfflineArguments, usageWith } from "./offline-flags.ts";
import { identitiesOf } from "./packing-flags.ts";
import type { CommandResult } from "./snapshot-command.ts";
import { hashFlags } from "./snapshot-flags.ts";

const usageTexts = {
  hashkv: `Usage:
  etcdlike hashkv FILE [--rev N] [-w simple|table|json|fields]

Prints the KV hash of a snapshot file, or of member/snap/db in an etcd data directory, with the last revision hashed
and the compact revision. Members with the same history return the same hash from HashKV.

Options:
  --rev N              last revision to hash (default: the latest revision in the file)
  --age-identity FILE  file with the age private key, for an encrypted snapshot
`,
  version: `Usage:
  etcdlike version

Prints the etcd version that etcdlike is compatible with, the API version and the etcdlike version.
`,
  completion: `Usage:
  etcdlike completion ${shells.join("|")}

Prints a shell completion script for commands and flags. To load it in bash: source <(etcdlike completion bash)
`,
  migrate: `Error: ${migrateRefusal}\n`,
} as const;

export type ToolCommand = keyof typeof usageTexts;

/** Runs a command. `argv` holds the arguments after its word. */
export async function runToolCommand(command: ToolCommand, argv: readonly string[]): Promise<CommandResult> {
  try {
    if (command === "hashkv") return { exitCode: 0, ...(await hashKv(argv)) };
    return { exitCode: 0, stdout: `${outputOf(command, argv)}\n`, stderr: "" };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (!(error instanceof OfflineUsageError)) {
      return { exitCode: 1, stdout: "", stderr: `Error: ${plainLine(error.message)}\n` };
    }
    if (error.wantsHelp) return { exitCode: 0, stdout: usageTexts[command], stderr: "" };
    return { exitCode: 1, stdout: "", stderr: usageWith(error, usageTexts[command]) };
  }
}

function hashKv(argv: readonly string[]): Promise<Omit<CommandResult, "exitCode">> {
  const given = readOfflineArguments(argv, hashFlags);
  const { positionals, text, number } = given;
  const path = onlyArgument(positionals, 1);
  const format = outputFormat(text("write-out"));
  return describeSnapshot({ path, identities: identitiesOf(given) }, (file) =>
    formatHash(hashOfFile(file, number("rev")), format),
  );
}

function outputOf(command: Exclude<ToolCommand, "hashkv">, argv: readonly string[]): string {
  switch (command) {
    case "version": {
      onlyArgument(readOfflineArguments(argv, {}).positionals, 0);
      const api = compatibleVersion.split(".").slice(0, 2).join(".");
      return `etcd version: ${compatibleVersion}\nAPI version: ${api}\netcdlike version: ${buildVersion}`;
    }
    case "completion": {
      const name = onlyArgument(readOfflineArguments(argv, {}).positionals, 1);
      const shell = shells.find((one) => one === name);
      if (shell === undefined)
        throw new OfflineUsageError(`invalid argument "${name}" for "etcdlike completion"`);
      return completionScript(shell);
    }
    case "migrate":
      throw new Error(migrateRefusal);
  }
}

function onlyArgument(positionals: readonly string[], count: 0 | 1): string {
  if (positionals.length !== count) {
    throw new OfflineUsageError(`accepts ${count} arg(s), received ${positionals.length}`);
  }
  return positionals[0] ?? "";
}
