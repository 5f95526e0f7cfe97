// The commands `snapshot status`, `snapshot restore` and `hashkv`, with etcdutl's flags, messages and exit codes.

import { createReadStream, existsSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname } from "node:path";
import type { Flags } from "../../common/cli/flags.ts";
import { ArgumentsError } from "../../common/cli/program.ts";
import type { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import {
  type Command,
  type CommandResult,
  type Context,
  etcdutlExitCodes,
  printed,
  uintOf,
} from "../command.ts";
import { formatHash, hashOfFile } from "../datadir/file-hash.ts";
import { withSnapshot } from "../datadir/open-snapshot.ts";
import {
  checkRestore,
  fewerMembersWarning,
  type RestoreOptions,
  restoreSnapshot,
} from "../datadir/snapshot-restore.ts";
import { formatStatus, type OutputFormat, outputFormat, snapshotStatus } from "../datadir/snapshot-status.ts";
import { FileStore } from "../object-store/file-store.ts";
import { lineageIdOf } from "./descent.ts";
import { digestOf } from "./digest.ts";
import { identitiesOf, identityFlag, ignoredByRestore, restoreFlags, restoreOptionsOf } from "./flags.ts";
import { manifestSuffix } from "./manifest.ts";
import { manifestIfReadable } from "./record.ts";
import { placeOfRestore } from "./record-restore.ts";
import { warningOfReplacedFile } from "./selection.ts";
import { inheritanceOf } from "./timelines.ts";

const fileCommand = {
  details:
    "FILE is a snapshot file (plain, gzip, zstd, tar, zip or age), a copy of member/snap/db, or the data directory of a stopped etcdlike member.",
  wordCount: [1, 1],
  exitCodes: { flags: 1, words: 128 },
} as const;

const summaryFlags: Flags = {
  "write-out": { value: "simple|table|json|fields", short: "w", default: "simple", help: "output format" },
  ...identityFlag,
};

export const status: Command = {
  ...fileCommand,
  synopsis: "FILE [flags]",
  summary: "Prints the hash, revision, key count and size of a snapshot.",
  flags: summaryFlags,
  run: (context) => summarize(context, (file, format) => formatStatus(snapshotStatus(file), format)),
};

export const restore: Command = {
  ...fileCommand,
  synopsis: "FILE --data-dir DIR [flags]",
  summary: "Creates a data directory from a snapshot.",
  flags: { ...restoreFlags, ...identityFlag },
  ignores: ignoredByRestore,
  async run(context) {
    if (uintOf(context.given, "bump-revision") > 0 !== context.given.isSet("mark-compacted"))
      throw new ArgumentsError("--mark-compacted required if --revision-bump > 0");
    const options = restoreOptionsOf(context);
    const { memberCount } = await restoreWithOrigin({
      ...options,
      path: context.words[0] ?? "",
      identities: identitiesOf(context),
    });
    return { ...printed(), stderr: fewerMembersWarning(options, memberCount) };
  },
};

/**
 * The new data directory names the file, by its checksum or by what its manifest says, so that the cluster's timeline gets a
 * parent. Damage is recorded in the manifest.
 */
async function restoreWithOrigin(options: RestoreOptions) {
  const { path, log } = options;
  await checkRestore(options);
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return restoreSnapshot(options);
  const store = new FileStore(path);
  const manifest = existsSync(path + manifestSuffix) ? await manifestIfReadable(store, log) : undefined;
  const digest = await digestOf(createReadStream(path, { highWaterMark: 1 << 20 }));
  if (digest.sha256 !== manifest?.sha256) {
    // As with etcdutl, only the file's own checksum decides here, and only the log has the warning.
    await warningOfReplacedFile({ log }, { store, manifest }, digest);
    return restoreSnapshot({ ...options, lineage: [lineageIdOf(digest.sha256)] });
  }
  const place = await placeOfRestore(
    { dir: new FileStore(`${dirname(path)}/`), name: basename(path) },
    options,
  );
  const endRevision = place instanceof Error ? 0 : place.endRevision;
  return restoreSnapshot({ ...options, ...inheritanceOf(manifest), endRevision });
}

export const hashKv: Command = {
  synopsis: "FILE [flags]",
  summary: "Prints the KV hash of a snapshot file, or of member/snap/db.",
  details:
    "Also prints the last revision hashed and the compact revision. Members with the same history return the same hash from HashKV.",
  wordCount: [1, 1],
  exitCodes: etcdutlExitCodes,
  flags: {
    rev: { value: "N", help: "last revision to hash (default: the latest revision in the file)" },
    ...summaryFlags,
  },
  run: (context) =>
    summarize(context, (file, format) => formatHash(hashOfFile(file, uintOf(context.given, "rev")), format)),
};

/** Opens the snapshot and prints the result of `textOf`. */
function summarize(
  context: Context,
  textOf: (file: StoredSnapshot, format: OutputFormat) => string,
): Promise<CommandResult> {
  const format = outputFormat(context.given.text("write-out") ?? "");
  const input = { path: context.words[0] ?? "", scratchDir: tmpdir(), identities: identitiesOf(context) };
  return withSnapshot(input, (file) => {
    const text = textOf(file, format);
    // etcdutl does not check the checksum, so it succeeds for a file that it cannot restore.
    if (file.hasDigest && context.isEtcdutl !== true) file.verifyDigest();
    return printed(`${text}\n`);
  });
}
