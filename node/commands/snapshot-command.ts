// The commands `etcdlike snapshot status|restore`, with the flags, texts and exit codes of etcdutl.

import { parseInitialCluster } from "../config/member-config.ts";
import { parseUrls } from "../config/values.ts";
import type { Logger } from "../lib/log.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { type RestoreOptions, restoreSnapshot } from "../tools/datadir/snapshot-restore.ts";
import { formatStatus, outputFormat, snapshotStatus } from "../tools/datadir/snapshot-status.ts";
import { describeSnapshot, refuseOwnStore } from "./bolt-file.ts";
import {
  type OfflineArguments,
  OfflineUsageError,
  readOfflineArguments,
  usageWith,
} from "./offline-flags.ts";
import { identitiesOf } from "./packing-flags.ts";
import { readPasswordFile } from "./password-file.ts";
import { restoreFlags, statusFlags } from "./snapshot-flags.ts";

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

const usageText = `Usage:
  etcdlike snapshot status FILE [-w simple|table|json|fields]
  etcdlike snapshot restore FILE --data-dir DIR [options]

status prints the hash, revision, key count and size of a snapshot. restore creates a data directory from it.
FILE is a snapshot file (plain, gzip, zstd, tar or zip) or the data directory of a stopped etcdlike member.
For a file that is encrypted with age, both commands take --age-identity FILE, a file with the private key.

Options for restore:
  --data-dir DIR                     data directory to create (default: NAME.etcd)
  --wal-dir DIR                      WAL directory (default: member/wal in the data directory)
  --name NAME                        name of this member (default "default")
  --initial-cluster NAME=URL,...     all members of the new cluster (default "default=http://localhost:2380")
  --initial-cluster-token TOKEN      token of the new cluster (default "etcd-cluster")
  --initial-advertise-peer-urls URLS peer URLs of this member (default "http://localhost:2380")
  --skip-hash-check                  skip the integrity hash check; required for a file copied from a data directory
  --bump-revision N                  increase the revision by N
  --mark-compacted                   mark all revisions before the new one as compacted; required with --bump-revision
  --root-password-file FILE          file with a new password for the root user; the old password is not required

For snapshots in object storage, see "etcdlike snapshot list --help".
`;

const exitCodes = { error: 1, badArguments: 128 } as const;

/** Thrown for wrong arguments, which have another exit code than a command that failed. */
class BadArguments extends Error {
  override readonly name = "BadArguments";
}

/** Runs a command. `argv` holds the arguments after the word "snapshot". */
export async function runSnapshotCommand(argv: readonly string[], log: Logger): Promise<CommandResult> {
  try {
    const [command, ...rest] = argv;
    switch (command) {
      case "status":
        return { exitCode: 0, ...(await status(rest)) };
      case "restore":
        await restore(rest, log);
        return { exitCode: 0, stdout: "", stderr: "" };
      case undefined:
      case "help":
      case "-h":
      case "--help":
        return { exitCode: 0, stdout: usageText, stderr: "" };
      default:
        throw new OfflineUsageError(`unknown command "${command}" for "etcdlike snapshot"`);
    }
  } catch (error) {
    return failed(error);
  }
}

function failed(error: unknown): CommandResult {
  if (!(error instanceof Error)) throw error;
  if (error instanceof OfflineUsageError) {
    const exitCode = error.wantsHelp ? 0 : exitCodes.error;
    return { exitCode, stdout: "", stderr: usageWith(error, usageText) };
  }
  const exitCode = error instanceof BadArguments ? exitCodes.badArguments : exitCodes.error;
  return { exitCode, stdout: "", stderr: `Error: ${plainLine(error.message)}\n` };
}

function status(argv: readonly string[]): Promise<Omit<CommandResult, "exitCode">> {
  const given = readOfflineArguments(argv, statusFlags);
  const { text, positionals } = given;
  const path = onlyArgument(positionals, "status");
  const format = outputFormat(text("write-out"));
  return describeSnapshot({ path, identities: identitiesOf(given) }, (file) =>
    formatStatus(snapshotStatus(file), format),
  );
}

async function restore(argv: readonly string[], log: Logger): Promise<void> {
  const given = readOfflineArguments(argv, restoreFlags);
  const path = onlyArgument(given.positionals, "restore");
  const options = restoreOptionsOf(given, log);
  refuseOwnStore(path);
  await restoreSnapshot({ ...options, path, identities: identitiesOf(given) });
}

/** Reads the flags of `snapshot restore`. Throws an Error for a wrong value. */
export function restoreOptionsOf(
  { text, number, isSet }: OfflineArguments,
  log: Logger,
): Omit<RestoreOptions, "path"> {
  const bumpRevision = number("bump-revision");
  if (bumpRevision > 0 !== isSet("mark-compacted")) {
    throw new BadArguments("--mark-compacted required if --revision-bump > 0");
  }
  const advertised = parseUrls(text("initial-advertise-peer-urls"));
  if (!advertised.ok) throw new Error(advertised.error);
  const name = text("name");
  return {
    name,
    dataDir: text("data-dir") === "" ? `${name}.etcd` : text("data-dir"),
    walDir: text("wal-dir") === "" ? undefined : text("wal-dir"),
    initialCluster: parseInitialCluster(text("initial-cluster")),
    initialClusterToken: text("initial-cluster-token"),
    initialAdvertisePeerUrls: advertised.value.map((url) => url.text),
    hashCheck: isSet("skip-hash-check") ? "skipped" : "required",
    bumpRevision,
    rootPassword: readPasswordFile(text("root-password-file")),
    log,
  };
}

function onlyArgument(positionals: readonly string[], command: string): string {
  const [path, ...others] = positionals;
  if (path === undefined || others.length > 0) {
    throw new BadArguments(`snapshot ${command} requires exactly one argument`);
  }
  return path;
}
