// Scales timeouts with the database size. A timeout in a spec applies up to 8 GiB and grows in proportion above that, because
// copying, verifying and defragmenting take time linear in the size.

import type { OperationRecord } from "../api/cluster-status.ts";
import { isJoined } from "./migration.ts";
import type { Cluster } from "./objects.ts";

const baselineDbBytes = 8 * 2 ** 30;

/** Returns the timeout for a database of this size, in whole seconds. */
export function scaledTimeoutOf(seconds: number, storeBytes: number): number {
  return Math.ceil(seconds * Math.max(1, storeBytes / baselineDbBytes));
}

/** Returns the size of the largest database that the status has on record, or 0. */
export function maxDbBytesOf(cluster: Cluster | undefined): number {
  return Math.max(0, ...(cluster?.status?.members ?? []).map(({ dbSizeBytes = 0 }) => dbSizeBytes));
}

/** Returns the quota, as an estimate of a database size that no member has reported yet. It is 0 if unknown. */
export function dbBytesBoundOf(cluster: Cluster | undefined): number {
  return cluster?.spec.options.quotaBackendBytes ?? cluster?.status?.quotaBackendBytes ?? 0;
}

/** Returns whether an operation has exceeded `spec.progressDeadlineSeconds`. */
export function isOverdue(
  { cluster, nowMs }: { readonly cluster: Cluster; readonly nowMs: number },
  { type, startedAt }: Pick<OperationRecord, "type" | "startedAt">,
): boolean {
  const isRestored =
    type === "Restore" || (type === "Bootstrap" && cluster.spec.bootstrap?.restoreFrom !== undefined);
  const isUnknown = isRestored || type === "Adopt" || isJoined(cluster);
  const storeBytes = isUnknown ? dbBytesBoundOf(cluster) : maxDbBytesOf(cluster);
  return (
    nowMs - Date.parse(startedAt) > scaledTimeoutOf(cluster.spec.progressDeadlineSeconds, storeBytes) * 1000
  );
}
