// What a cluster's status says about the restore that gave it its data.
import type { RestoredData } from "../api/backup-records.ts";
import type { Cluster } from "./objects.ts";
import { lineageOf } from "./timelines.ts";

/** Returns, for example, "the data of 2026-03-10T02:00:00Z, revision 31, 30 keys". It leaves out what is not known. */
export function restoredDataText({ takenAt, revision, totalKeys }: RestoredData): string {
  const parts = [
    takenAt === undefined ? "the source's data" : `the data of ${takenAt}`,
    revision !== undefined && `revision ${revision}`,
    totalKeys !== undefined && `${totalKeys} ${totalKeys === 1 ? "key" : "keys"}`,
  ];
  return parts.filter(Boolean).join(", ");
}

export interface FinishedRestore {
  /** The ID of the restored cluster. */
  readonly clusterId: string;
  /** A time after which no earlier cluster has served, in Unix ms. */
  readonly sinceMs: number;
}

/** Returns undefined for a cluster that started empty, and while a restore is in progress. */
export function finishedRestoreOf(cluster: Cluster | undefined): FinishedRestore | undefined {
  const { clusterId, operation, restoredData, lastRestore } = cluster?.status ?? {};
  const isRestored = restoredData !== undefined || lineageOf(cluster?.status).length > 1;
  const isForming = operation?.type === "Bootstrap" || operation?.type === "Restore";
  if (clusterId === undefined || !isRestored || isForming) return undefined;
  return {
    clusterId,
    sinceMs: Date.parse(lastRestore?.completedAt ?? cluster?.metadata.creationTimestamp ?? ""),
  };
}
