// Creates the data directory of a new cluster's first member from a snapshot file. This runs before the member at each
// start of its Pod, so it must detect when there is nothing to do. It never touches existing data.

import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { ensurePrivateDir } from "../../lib/files/private-files.ts";
import { createScratchDir, hasScratchInUse } from "../../lib/files/scratch.ts";
import { restoringPath } from "../../storage/data-dir.ts";
import {
  fetchingName,
  lostAndFoundName,
  type RestoredContent,
  type RestoreOptions,
  restoreSnapshot,
} from "../datadir/snapshot-restore.ts";
import type { Digest } from "./digest.ts";

export interface FirstMemberOptions extends Omit<RestoreOptions, "path" | "hashCheck"> {
  /** "new", or "existing" when the member belongs to a cluster that already exists. */
  readonly clusterState: string;
}

export interface SnapshotFile extends Pick<RestoreOptions, "path" | "hashCheck"> {
  readonly digest: Digest;
  readonly overrides?: Partial<
    Pick<
      RestoreOptions,
      "range" | "lineage" | "directories" | "endRevision" | "replaces" | "bumpRevision" | "startRevision"
    >
  >;
}

export type BootstrapResult =
  | {
      readonly restored: true;
      readonly sizeBytes: number;
      readonly sha256: string;
      readonly backup: RestoredContent;
    }
  | { readonly restored: false; readonly reason: "ClusterExists" | "DataExists" | "NoBackup" };

/**
 * Calls `fetchSnapshot` to write a snapshot file into a temporary directory, restores that file, and removes the directory.
 * `fetchSnapshot` resolves to undefined if the member is to start without data. Rejects with an Error if the restore fails; the
 * data directory is then empty.
 */
export async function bootstrapMember(
  options: FirstMemberOptions,
  fetchSnapshot: (dir: string) => Promise<SnapshotFile | undefined>,
): Promise<BootstrapResult> {
  const { dataDir, clusterState } = options;
  // If an existing cluster lost the disk of its first member, restoring old data here would start a second cluster.
  if (clusterState !== "new") return { restored: false, reason: "ClusterExists" };
  ensurePrivateDir(dataDir);
  // The snapshot may not fit into memory, so it goes into the data directory. A killed attempt leaves these two behind.
  const dir = join(dataDir, fetchingName);
  const leftovers = [dir, restoringPath(dataDir)];
  if (leftovers.some(hasScratchInUse)) throw new Error(`another restore is writing to data-dir "${dataDir}"`);
  for (const path of leftovers) await rm(path, { recursive: true, force: true });
  if ((await readdir(dataDir)).some((name) => name !== lostAndFoundName))
    return { restored: false, reason: "DataExists" };
  try {
    using scratch = createScratchDir(dir);
    const fetched = await fetchSnapshot(scratch.path);
    if (fetched === undefined) return { restored: false, reason: "NoBackup" };
    const { path, digest, hashCheck, overrides } = fetched;
    const { revision, totalKeys } = await restoreSnapshot({ ...options, path, hashCheck, ...overrides });
    return { restored: true, ...digest, backup: { revision, totalKeys } };
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
