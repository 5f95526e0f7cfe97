// Restores of one cluster are carried out in the order in which they were made. One that was held up is passed over, and its
// turn does not come again: it would take back what was written since a newer one.
import type { Cluster } from "./objects.ts";
import { isCopiedRestore, restoreIdOf } from "./origin.ts";
import type { Restore } from "./snapshot-objects.ts";

/** Whether the restore is an object that came back, from a backup or from Git. Such a restore never runs. */
export function isRecreated(restore: Restore, { status }: Pick<Cluster, "status">): boolean {
  return isCopiedRestore(restore) || status?.restored?.includes(restoreIdOf(restore)) === true;
}

export function isSuperseded(
  { metadata }: Pick<Restore, "metadata">,
  { status }: Pick<Cluster, "status">,
): boolean {
  const { lastRestore } = status ?? {};
  if (lastRestore?.createdAt === undefined || lastRestore.uid === metadata.uid) return false;
  const olderMs = Date.parse(lastRestore.createdAt) - Date.parse(metadata.creationTimestamp ?? "");
  if (olderMs !== 0) return olderMs > 0;
  // Of one second, the names give the order. A refusal is on record under a name that has nothing to do with the time.
  return lastRestore.refusal !== undefined || metadata.name < lastRestore.name;
}

/**
 * The cluster with the creation time of the restore that was carried out last, which earlier operators did not record. If
 * its object is gone, whatever was made before its end counts as older.
 */
export function withLastCreation(cluster: Cluster, restores: readonly Restore[]): Cluster {
  const { lastRestore, clusterToken } = cluster.status ?? {};
  if (lastRestore === undefined || lastRestore.createdAt !== undefined) return cluster;
  // A refused one is not in the token. Definitions of the first release do not keep the refusal itself.
  if (clusterToken?.endsWith(`-${lastRestore.uid}`) !== true) return cluster;
  const createdAt = creationOf(restores, lastRestore.uid) ?? lastRestore.completedAt;
  return { ...cluster, status: { ...cluster.status, lastRestore: { ...lastRestore, createdAt } } };
}

export function creationOf(restores: readonly Restore[], uid: string): string | undefined {
  return restores.find(({ metadata }) => metadata.uid === uid)?.metadata.creationTimestamp;
}
