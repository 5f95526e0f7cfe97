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
