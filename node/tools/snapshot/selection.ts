// Resolves the arguments of a command to one stored snapshot, and reports it if that turns out to be damaged.

import type { Arguments, Flags } from "../../common/cli/flags.ts";
import { type Context, fail } from "../command.ts";
import { serversOf } from "../object-store/flags.ts";
import { locationIn, openStore, parseDir, parseLocation, splitLocation } from "../object-store/location.ts";
import { type ArtifactStore, ColdStorageError, MissingArtifact, uriOf } from "../object-store/store.ts";
import type { BackupSummary } from "./backup-age.ts";
import { type Folder, listFolder } from "./catalog.ts";
import type { Digest } from "./digest.ts";
import { latestVerified } from "./latest.ts";
import type { Manifest } from "./manifest.ts";
import { manifestIfReadable, recordDamage } from "./record.ts";
import { fileNameOf, ResultError } from "./result.ts";
import { type SkippedFiles, skippedFilesOf } from "./survey.ts";

/** 0.6.0 has documented --timeline as --history. */
export const timelineFlags = (help: string): Flags => ({
  timeline: { value: "ID", help },
  history: { value: "ID", help: "" },
});

export function timelineOf(given: Arguments): string | undefined {
  const flag = given.oneOf("timeline", "history");
  // An empty value, as from an unset shell variable, must not select whichever timeline there is.
  return flag && (given.value(flag) ?? fail(`--${flag} is empty`));
}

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
  ...timelineFlags("with --latest, take this timeline, or the one that has replaced it"),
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
  /** The folder, and the file's path in it. */
  readonly dir: ArtifactStore;
  readonly name: string;
  /** With --latest, the listing that the file was chosen from, and the timeline whose latest state it is. */
  readonly folder?: Folder;
  readonly tip?: string | undefined;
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
  const timeline = timelineOf(given);
  if (given.isSet("latest")) return;
  if (timeline !== undefined) fail("--timeline needs --latest");
  if (given.value("before") !== undefined) fail("--before needs --latest");
}

/** Returns the snapshot that the arguments name, directly or with --latest. */
export async function selectSnapshot(context: Context): Promise<ChosenSnapshot> {
  checkSelection(context);
  const { given } = context;
  const text = context.words[0] ?? "";
  const sha256 = given.value("sha256");
  const filter = {
    cluster: given.value("cluster"),
    beforeMs: given.timeMs("before"),
    timeline: timelineOf(given),
    skipped: given.value("skip-damaged")?.split(",") ?? [],
  };
  if (!given.isSet("latest")) {
    const location = parseLocation(text, serversOf(given));
    const store = await openStore(location);
    const manifest = await manifestIfReadable(store, context.log);
    const [parent, name] = splitLocation(location);
    return {
      store,
      manifest,
      dir: await openStore(parent),
      name,
      sha256,
      artifact: { uri: uriOf(location) },
    };
  }
  const location = parseDir(text, serversOf(given));
  const dir = await openStore(location);
  const folder = await listFolder(dir);
  const latest = latestVerified(folder, filter);
  const { name, manifest } = latest.chosen;
  return {
    store: dir.extendedBy(name),
    manifest,
    dir,
    name,
    folder,
    tip: latest.tip,
    sha256: sha256 ?? manifest.sha256,
    artifact: { uri: uriOf(locationIn(location, name)), name },
    ...skippedFilesOf(folder, latest, filter),
  };
}

/** Without a manifest, the time is that of the file, and the content is not known before it is read. */
export async function backupSummaryOf({ store, manifest }: ChosenSnapshot): Promise<BackupSummary> {
  if (manifest === undefined) return { takenAt: new Date(await store.modifiedMs()).toISOString() };
  const { takenAt, revision, totalKeys } = manifest;
  return { takenAt, revision, totalKeys };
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
