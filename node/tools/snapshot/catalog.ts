// Lists the snapshots in a directory with their manifests.

import { isArchiveFile } from "../archive/format/format.ts";
import type { ArtifactStore, StoredFile } from "../object-store/store.ts";
import {
  type Identity,
  type Manifest,
  ManifestError,
  manifestSuffix,
  readListedManifest,
} from "./manifest.ts";
import { isRestoreRecord, readRestoreRecord, type StoredRestore } from "./restore-record.ts";

/** The maximum number of files to list, because the list is sorted in memory. */
const filesMax = 200_000;
const parallelReads = 16;

export interface ListedSnapshot extends StoredFile {
  /** The snapshot's manifest. Absent for snapshots from etcd or from earlier releases, and when `problem` is set. */
  readonly manifest?: Manifest;
  /** The reason why the file's manifest was ignored. */
  readonly problem?: string;
  /** The manifest that was ignored because the file is missing or has another size. It still names the timeline. */
  readonly mismatchedManifest?: Manifest;
  /** Only the manifest exists. */
  readonly isMissing?: true;
}

export type DescribedSnapshot = ListedSnapshot & { readonly manifest: Manifest };

/** Returns the snapshots that have a manifest, oldest first. One with the wrong size counts as not verified. */
export function describedOf(listed: readonly ListedSnapshot[]): readonly DescribedSnapshot[] {
  return listed.flatMap((one) => {
    const manifest =
      one.manifest ?? (one.mismatchedManifest && { ...one.mismatchedManifest, verified: false });
    return manifest === undefined ? [] : [{ ...one, manifest }];
  });
}

export interface Folder {
  /**
   * All files except manifests, restore records and continuous archives, oldest first. A snapshot of which only the manifest is
   * left is included, because it still says which timeline has lost a snapshot.
   */
  readonly snapshots: readonly ListedSnapshot[];
  readonly restores: readonly StoredRestore[];
}

/** Lists everything below `dir`. An unreadable restore record rejects, because what it says decides which snapshot is the latest. */
export async function listFolder(dir: ArtifactStore): Promise<Folder> {
  const all = await filesOf(dir);
  const restores: StoredRestore[] = [];
  for (const { name } of all.filter((one) => isRestoreRecord(one.name))) {
    const record = await readRestoreRecord(dir, name);
    if (record !== undefined) restores.push(record);
  }
  const files = all.filter(({ name }) => !isRestoreRecord(name));
  return { snapshots: await snapshotsOf(dir, files), restores };
}

async function snapshotsOf(
  dir: ArtifactStore,
  files: readonly StoredFile[],
): Promise<readonly ListedSnapshot[]> {
  const names = new Set(files.map(({ name }) => name));
  const snapshots = files.flatMap((file): readonly ListedSnapshot[] => {
    if (!file.name.endsWith(manifestSuffix)) return [file];
    const name = file.name.slice(0, -manifestSuffix.length);
    return names.has(name) ? [] : [{ ...file, name, sizeBytes: 0, isMissing: true }];
  });
  const listed: ListedSnapshot[] = [];
  for (let i = 0; i < snapshots.length; i += parallelReads) {
    const reads = snapshots
      .slice(i, i + parallelReads)
      .map((file) => (names.has(file.name + manifestSuffix) ? withManifest(dir, file) : file));
    listed.push(...(await Promise.all(reads)));
  }
  // A deletion removes the file first, and may have removed the manifest since the listing.
  return listed.filter(({ isMissing, problem }) => isMissing !== true || problem !== undefined).sort(byTime);
}

/** Sorts the oldest snapshot first. */
function byTime(a: ListedSnapshot, b: ListedSnapshot): number {
  return takenMsOf(a) - takenMsOf(b) || (a.name < b.name ? -1 : 1);
}

async function filesOf(dir: ArtifactStore): Promise<readonly StoredFile[]> {
  const files: StoredFile[] = [];
  for await (const file of dir.list()) {
    if (!isArchiveFile(file.name) && files.push(file) > filesMax) {
      throw new Error(`the location has more than ${filesMax} files: name a folder below it`);
    }
  }
  return files;
}

async function withManifest(dir: ArtifactStore, file: ListedSnapshot): Promise<ListedSnapshot> {
  try {
    const manifest = await readListedManifest(dir.extendedBy(file.name));
    if (manifest === undefined) return file;
    if (file.isMissing) return { ...file, problem: "the file is missing", mismatchedManifest: manifest };
    if (manifest.sizeBytes === file.sizeBytes) return { ...file, manifest };
    const problem = `the file has ${file.sizeBytes} bytes, expected ${manifest.sizeBytes}`;
    return { ...file, problem, mismatchedManifest: manifest };
  } catch (error) {
    if (!(error instanceof ManifestError)) throw error;
    return { ...file, problem: error.message };
  }
}

/** Without a manifest, the file's modification time is used as the time of the snapshot. */
export function takenMsOf({ manifest, mismatchedManifest, modifiedMs }: ListedSnapshot): number {
  const takenAt = (manifest ?? mismatchedManifest)?.takenAt;
  return takenAt === undefined ? modifiedMs : Date.parse(takenAt);
}

export interface SnapshotFilter {
  /** The cluster to select, as NAME or NAMESPACE/NAME; undefined accepts any cluster. */
  readonly cluster?: string | undefined;
  /** If set, only snapshots taken before this Unix time are selected. */
  readonly beforeMs?: number | undefined;
}

/** Whether a manifest belongs to the wanted cluster. A manifest without a cluster name matches every cluster. */
export function isOfCluster({ cluster: own }: Identity, wanted: string | undefined): boolean {
  return wanted === undefined || own === undefined || own === wanted || own.endsWith(`/${wanted}`);
}

const uuidSuffix = /-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\.db$/;

/**
 * The operator stores a snapshot as NAME-UUID.db. Returns the newest file in `dir` that differs from `name` only in
 * the UUID and was taken before the given time, or undefined.
 */
export async function findEarlierUpload(
  dir: ArtifactStore,
  name: string,
  { cluster, beforeMs }: SnapshotFilter & { readonly beforeMs: number },
): Promise<ListedSnapshot | undefined> {
  const stem = name.replace(uuidSuffix, "");
  const isEarlier = (file: string) => file !== stem && file.replace(uuidSuffix, "") === stem;
  const files = (await filesOf(dir)).filter((file) => isEarlier(file.name.replace(manifestSuffix, "")));
  return (await snapshotsOf(dir, files))
    .filter(({ isMissing }) => isMissing !== true)
    .filter((one) => takenMsOf(one) < beforeMs)
    .filter(({ manifest }) => manifest === undefined || isOfCluster(manifest, cluster))
    .at(-1);
}
