// Makes the data directory of a new cluster's first member from a snapshot file. This runs at each start of the
// member's Pod, before the member, so it must recognize when there is nothing to do. It never touches existing data.

import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "../../lib/log.ts";
import { restoringPath } from "../../storage/data-dir.ts";
import { type RestoreOptions, restoreSnapshot } from "../datadir/snapshot-restore.ts";
import type { Digest } from "./digest.ts";

export interface FirstMemberOptions {
  readonly dataDir: string;
  readonly name: string;
  readonly peerUrl: string;
  readonly clusterToken: string;
  /** "new", or "existing" when the member belongs to a cluster that already exists. */
  readonly clusterState: string;
  /** How much the revision is raised. Zero leaves it as it is; else everything up to the new revision is compacted. */
  readonly bumpRevision: number;
  /** The new password of the user root; undefined keeps the one in the snapshot. */
  readonly rootPassword: string | undefined;
  /** The private keys for a snapshot that is encrypted with age. */
  readonly identities?: readonly string[];
  readonly log: Logger;
}

export interface SnapshotFile {
  readonly path: string;
  readonly digest: Digest;
  readonly hashCheck: RestoreOptions["hashCheck"];
  /** These take the place of the restore's own options. */
  readonly overrides?: Pick<RestoreOptions, "range" | "bumpRevision">;
}

export type Bootstrapped =
  | { readonly restored: true; readonly sizeBytes: number; readonly sha256: string }
  | { readonly restored: false; readonly reason: "ClusterExists" | "DataExists" };

/**
 * Restores the file that `obtain` writes into the folder that it is given; that folder is removed afterwards. Rejects
 * with an Error when the restore fails; the data directory is then empty.
 */
export async function formFirstMember(
  options: FirstMemberOptions,
  obtain: (folder: string) => Promise<SnapshotFile>,
): Promise<Bootstrapped> {
  const { dataDir, name, peerUrl, clusterToken, bumpRevision, rootPassword, identities, log } = options;
  // If an existing cluster lost the disk of its first member, restoring old data here would start a second cluster.
  if (options.clusterState !== "new") return { restored: false, reason: "ClusterExists" };
  await mkdir(dataDir, { recursive: true, mode: 0o700 });
  // The file does not fit into memory. This folder is beside the data directory, so it is in the same volume.
  const folder = join(dataDir, "..", "first-member");
  await rm(folder, { recursive: true, force: true });
  await rm(restoringPath(dataDir), { recursive: true, force: true });
  if ((await readdir(dataDir)).length > 0) return { restored: false, reason: "DataExists" };
  try {
    await mkdir(folder, { mode: 0o700 });
    const { path, digest, hashCheck, overrides } = await obtain(folder);
    await restoreSnapshot({
      path,
      name,
      dataDir,
      walDir: undefined,
      initialCluster: [{ name, url: peerUrl }],
      initialClusterToken: clusterToken,
      initialAdvertisePeerUrls: [peerUrl],
      hashCheck,
      bumpRevision,
      rootPassword,
      identities,
      log,
      ...overrides,
    });
    return { restored: true, ...digest };
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
