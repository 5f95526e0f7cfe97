// Resolves the arguments of a command to one stored snapshot, and reports it if that turns out to be damaged.

import type { Flags } from "../../common/cli/flags.ts";
import { type Context, fail } from "../command.ts";
import { serversOf } from "../object-store/flags.ts";
import { locationIn, openStore, parseDir, parseLocation } from "../object-store/location.ts";
import { type ArtifactStore, ColdStorageError, MissingArtifact, uriOf } from "../object-store/store.ts";
import { listSnapshots } from "./catalog.ts";
import type { Digest } from "./digest.ts";
import { identitiesOf } from "./flags.ts";
import { latestVerified } from "./latest.ts";
import type { Manifest } from "./manifest.ts";
import { manifestIfReadable, recordDamage } from "./record.ts";
import { fileNameOf, ResultError } from "./result.ts";
import { type SkippedFiles, skippedFilesOf } from "./survey.ts";
import { rejectUnrecordedHistory } from "./unrecorded.ts";

export const selectionFlags: Flags = {
  sha256: {
    value: "HEX",
    help: "expected SHA-256 checksum of the snapshot file",
  },
  latest: { help: "treat LOCATION as a folder, and use its newest verified snapshot" },
  before: {
    value: "TIME",
    help: "with --latest, only snapshots taken before TIME, such as 2026-03-10T02:00:00Z",
  },
  history: { value: "ID", help: "with --latest, the history to use if the folder has unrelated ones" },
  "skip-damaged": {
    value: "FILE,...",
    variable: "ETCDLIKE_SKIP_DAMAGED",
    help: "with --latest, names of damaged files whose manifests could not be updated",
  },
  cluster: {
    value: "NAME",
    variable: "ETCDLIKE_CLUSTER",
    help: "cluster name that manifests record and --latest filters by",
  },
};

export interface ChosenSnapshot {
  readonly store: ArtifactStore;
  readonly manifest: Manifest | undefined;
  /** The expected checksum: that of --sha256, or with --latest the manifest's. */
  readonly sha256: string | undefined;
  /** With --latest, `name` is the chosen file's path relative to the directory. */
  readonly artifact: { readonly uri: string; readonly name?: string };
  /** Only with --latest. */
  readonly skipped?: SkippedFiles;
  /** True if a newer file is damaged or unverified, so that a result for this one is partial. */
  readonly skipsNewer?: boolean;
}

export function checkSelection({ given }: Context): void {
  for (const flag of ["before", "history"])
    if (!given.isSet("latest") && given.value(flag) !== undefined) fail(`--${flag} needs --latest`);
  // An empty value, as from an unset shell variable, must not select whichever history there is.
  if (given.text("history") === "") fail("--history is empty");
}

/** Returns the snapshot that the arguments name, directly or with --latest, which may need a directory for temporary files. */
export async function selectSnapshot(context: Context, scratchDir: () => string): Promise<ChosenSnapshot> {
  checkSelection(context);
  const { given } = context;
  const text = context.words[0] ?? "";
  const sha256 = given.value("sha256");
  const filter = {
    cluster: given.value("cluster"),
    beforeMs: given.timeMs("before"),
    history: given.value("history"),
    skipped: given.value("skip-damaged")?.split(",") ?? [],
  };
  if (!given.isSet("latest")) {
    const location = parseLocation(text, serversOf(given));
    const store = await openStore(location);
    const manifest = await manifestIfReadable(store, context.log);
    return { store, manifest, sha256, artifact: { uri: uriOf(location) } };
  }
  const location = parseDir(text, serversOf(given));
  const dir = await openStore(location);
  const listed = await listSnapshots(dir);
  const chosen = latestVerified(listed, filter);
  const identities = () => identitiesOf(context);
  await rejectUnrecordedHistory({ dir, listed, chosen, filter, identities, scratchDir, log: context.log });
  const { name, manifest } = chosen;
  return {
    store: dir.extendedBy(name),
    manifest,
    sha256: sha256 ?? manifest.sha256,
    artifact: { uri: uriOf(locationIn(location, name)), name },
    ...skippedFilesOf(listed, name, filter),
  };
}

/** Returns the part of a result that names the chosen file as damaged. */
export function damageOf({ artifact }: ChosenSnapshot): { readonly damaged: readonly string[] } {
  return { damaged: [fileNameOf(artifact.uri)] };
}

/**
 * Returns a warning if a file that has passed its checks differs from its manifest, and marks that manifest. The command still
 * succeeds, because a job may save each day's snapshot under the same name.
 */
export async function warningOfReplacedFile(
  { log }: Pick<Context, "log">,
  { store, manifest }: Pick<ChosenSnapshot, "store" | "manifest">,
  digest: Digest,
): Promise<{ readonly warning?: string }> {
  if (manifest === undefined || manifest.sha256 === digest.sha256) return {};
  await recordDamage(store, { digest }, log);
  const warning = `the file is intact, but is not the snapshot from ${manifest.takenAt} that its manifest describes, so --latest skips it: if it was replaced on purpose, delete the manifest`;
  log.warn("the snapshot differs from its manifest", { sha256: digest.sha256, expected: manifest.sha256 });
  return { warning };
}

/** Returns a handler for a failed read. It rethrows the error, and names the file as damaged if it is gone. */
export function rethrowAsDamage(chosen: ChosenSnapshot): (error: unknown) => never {
  return (error) => {
    const isGone = error instanceof MissingArtifact && !(error instanceof ColdStorageError);
    throw isGone ? new ResultError(error.message, damageOf(chosen)) : error;
  };
}
