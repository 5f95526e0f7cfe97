// The restores of a cluster run in creation order. A blocked restore is skipped and never runs later, because it would discard
// the writes since the newer restore.
import type { Cluster } from "./objects.ts";
import { isCopiedRestore, restoreIdOf } from "./origin.ts";
import type { Restore } from "./snapshot-objects.ts";

/** Whether the restore was recreated from a backup or from Git. Such a restore never runs. */
export function isRecreated(restore: Restore, { status }: Pick<Cluster, "status">): boolean {
  return isCopiedRestore(restore) || status?.restored?.includes(restoreIdOf(restore)) === true;
}

export function isSuperseded(
  { metadata }: Pick<Restore, "metadata">,
  { status }: Pick<Cluster, "status">,
): boolean {
  const { lastRestore } = status ?? {};
  if (lastRestore?.createdAt === undefined || lastRestore.uid === metadata.uid) return false;
  const ageDifferenceMs = Date.parse(lastRestore.createdAt) - Date.parse(metadata.creationTimestamp ?? "");
  if (ageDifferenceMs !== 0) return ageDifferenceMs > 0;
  // Names break ties, except after a rejection, when lastRestore's name and createdAt belong to different restores.
  return lastRestore.refusal !== undefined || metadata.name < lastRestore.name;
}

/**
 * Fills in the creation time of the last restore, which older operators did not record. If its object is gone, every restore that
 * was created before it finished counts as older.
 */
export function withLastRestoreTime(cluster: Cluster, restores: readonly Restore[]): Cluster {
  const { lastRestore, clusterToken } = cluster.status ?? {};
  if (lastRestore === undefined || lastRestore.createdAt !== undefined) return cluster;
  // Only a restore that ran is in the cluster token. `refusal` cannot tell, as the first release's CRDs prune it.
  if (clusterToken?.endsWith(`-${lastRestore.uid}`) !== true) return cluster;
  const createdAt = creationTimeOf(restores, lastRestore.uid) ?? lastRestore.completedAt;
  return { ...cluster, status: { ...cluster.status, lastRestore: { ...lastRestore, createdAt } } };
}

export function creationTimeOf(restores: readonly Restore[], uid: string): string | undefined {
  return restores.find(({ metadata }) => metadata.uid === uid)?.metadata.creationTimestamp;
}
