// Reads the files without a manifest that are older than the history which --latest has chosen. They are usually earlier
// snapshots of the same cluster, as from etcdctl, or no snapshots at all. But they may be all that is left of the real backups.

import { join } from "node:path";
import { contentsOfBolt, summaryOf } from "../../datadir/store-summary.ts";
import { createScratchDir } from "../../lib/files/scratch.ts";
import type { Logger } from "../../lib/log.ts";
import { buildVersion } from "../../lib/version.ts";
import { BoltReader } from "../../storage/bbolt/reader.ts";
import type { StoredSnapshot } from "../../storage/bbolt/snapshot-file.ts";
import { withSnapshot } from "../datadir/open-snapshot.ts";
import { snapshotStatus } from "../datadir/snapshot-status.ts";
import type { ArtifactStore } from "../object-store/store.ts";
import { type DescribedSnapshot, describedOf, type ListedSnapshot } from "./catalog.ts";
import { historiesOf, wasRestored } from "./histories.ts";
import { type LatestFilter, unknownHistoryError } from "./latest.ts";
import { isLegacyLocation } from "./legacy.ts";
import type { Manifest } from "./manifest.ts";
import { fetchTo, isFaultOfFile } from "./verify.ts";

/** Each of these files is downloaded. Any others are only named as skipped. */
const filesMax = 8;
/** Even an empty, compressed snapshot is larger. A file with the checksum of a snapshot is not. */
const snapshotBytesMin = 256;

export interface UnrecordedOptions {
  readonly dir: ArtifactStore;
  /** Sorted oldest first. */
  readonly listed: readonly ListedSnapshot[];
  readonly chosen: DescribedSnapshot;
  readonly filter: LatestFilter;
  /** This and `scratchDir` are called only if a file is read. */
  readonly identities: () => readonly string[];
  readonly scratchDir: () => string;
  readonly log: Logger;
}

/** Returns the files without a manifest that are older than the named snapshot's history, oldest first. */
export function unrecordedFilesOf(
  listed: readonly ListedSnapshot[],
  name: string,
): readonly ListedSnapshot[] {
  const history = historiesOf(describedOf(listed)).find(({ snapshots }) =>
    snapshots.some((one) => one.name === name),
  );
  const first = listed.findIndex((one) => one.name === history?.snapshots[0]?.name);
  return listed
    .slice(0, Math.max(0, first))
    .filter(({ manifest, problem }) => manifest === undefined && problem === undefined);
}

/** Rejects with a ResultError if an older file is a snapshot of another history, or may be. It writes no manifest. */
export async function rejectUnrecordedHistory(options: UnrecordedOptions): Promise<void> {
  const { listed, chosen, filter } = options;
  const isEmpty = chosen.manifest.totalKeys === 0;
  if (filter.history !== undefined || isLegacyLocation(listed, filter.cluster)) return;
  // A restored cluster has new IDs, so its own past would look like another history once that has expired.
  if (wasRestored(chosen.manifest) && !isEmpty) return;
  const errorOf = ({ name }: ListedSnapshot, why: string) =>
    unknownHistoryError(listed, filter, name, `it has no manifest, and ${why}`);
  const older = unrecordedFilesOf(listed, chosen.name);
  const found = new Map<string, DescribedSnapshot>();
  for (const file of sampleOf(older.filter(({ sizeBytes }) => sizeBytes >= snapshotBytesMin))) {
    const manifest = await inspect(options, file).catch((error: Error) => {
      throw errorOf(file, `cannot be checked: ${error.message}`);
    });
    if (manifest !== undefined) found.set(file.name, { ...file, manifest });
  }
  const all = describedOf(listed.map((one) => found.get(one.name) ?? one));
  // A history that has a manifest is either the chosen one, or one that the filter has excluded.
  const lost = historiesOf(all).find(({ snapshots }) => snapshots.every(({ name }) => found.has(name)));
  const last = lost?.snapshots.at(-1);
  if (last !== undefined) {
    const { takenAt, revision, totalKeys } = last.manifest;
    throw errorOf(
      last,
      `no snapshot here continues it: it is from ${takenAt}, at revision ${revision}, with ${totalKeys} keys`,
    );
  }
  // An empty snapshot must not win even against a file that is damaged, or was not read.
  const unknown = older.findLast(({ name }) => !found.has(name));
  if (isEmpty && unknown !== undefined) throw errorOf(unknown, `${chosen.name} has no keys`);
}

/** Returns up to `filesMax` files at even distances, including the first and the last. */
function sampleOf(files: readonly ListedSnapshot[]): readonly ListedSnapshot[] {
  const step = (files.length - 1) / (filesMax - 1);
  const indexes = new Set(Array.from({ length: filesMax }, (_, i) => Math.round(i * step)));
  return files.filter((_, index) => indexes.has(index));
}

/** Describes the file as a manifest would. Returns undefined if it is not an intact snapshot. */
async function inspect(
  options: UnrecordedOptions,
  { name, modifiedMs }: ListedSnapshot,
): Promise<Manifest | undefined> {
  const [parent, identities] = [options.scratchDir(), options.identities()];
  options.log.info("checking the history of an older file without a manifest", { file: name });
  using scratch = createScratchDir(parent);
  const scratchDir = scratch.path;
  const path = join(scratchDir, "snapshot");
  const digest = await fetchTo(options.dir.extendedBy(name), path);
  const content = await withSnapshot({ path, scratchDir, identities }, contentOf).catch((error: Error) => {
    if (isFaultOfFile(error)) return undefined;
    throw new Error(error.message.replaceAll(path, "the file"));
  });
  const takenAt = new Date(modifiedMs).toISOString();
  return content && { ...content, ...digest, takenAt, release: buildVersion, verified: false };
}

function contentOf(file: StoredSnapshot) {
  if (file.hasDigest) file.verifyDigest();
  const contents = contentsOfBolt(new BoltReader(file));
  const { index, memberIds: members } = summaryOf(contents);
  const { revision, totalKey: totalKeys } = snapshotStatus(file);
  // A compaction may have removed the record of the last revision.
  const compacted = contents.metadata.compactRevision ?? 0;
  return {
    members,
    index,
    totalKeys,
    revision: Math.max(1, revision, compacted),
  };
}
