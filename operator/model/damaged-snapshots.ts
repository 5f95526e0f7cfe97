// Decides which EtcdLikeSnapshots count as good backups, from what any object has reported about their files.
import type { DamagedSnapshots } from "../api/backup-records.ts";
import { conditionOf } from "./conditions.ts";
import type { Snapshot } from "./snapshot-objects.ts";

/** A cluster, a restore or a snapshot. Each can find a damaged file. */
export interface Witness {
  readonly status?: { readonly damagedSnapshots?: DamagedSnapshots };
}

export function damageReportsOf(witnesses: readonly Witness[]): readonly DamagedSnapshots[] {
  return witnesses.flatMap(({ status }) => status?.damagedSnapshots ?? []);
}

/** Returns the name of the snapshot's file without its directory. It contains a UID, so it is unique. */
export function fileNameOf({ status }: Snapshot): string | undefined {
  return status?.artifact?.uri.split("/").at(-1);
}

/** Returns the report that has found the snapshot's file damaged since its own last verification, if there is one. */
export function damageReportOf(
  snapshot: Snapshot,
  reports: readonly DamagedSnapshots[],
): DamagedSnapshots | undefined {
  const file = fileNameOf(snapshot);
  const verifiedMs = Date.parse(snapshot.status?.verifiedAt ?? "");
  return reports.find(
    ({ files, foundAt }) => file !== undefined && files.includes(file) && Date.parse(foundAt) >= verifiedMs,
  );
}

/** Whether the snapshot passed its last verification, and nothing has found it damaged since. */
export function isGoodBackup(snapshot: Snapshot, reports: readonly DamagedSnapshots[]): boolean {
  const isVerified = conditionOf(snapshot, "Verified")?.status === "True";
  return isVerified && damageReportOf(snapshot, reports) === undefined;
}

const damagedFilesMax = 100;

/** Returns the names of the files that `latest` must skip. Their manifests do not say so if the credentials are read-only. */
export function damagedFilesOf(
  snapshots: readonly Snapshot[],
  others: readonly Witness[],
): readonly string[] {
  const reports = damageReportsOf([...others, ...snapshots]);
  const failed = snapshots.filter((one) => conditionOf(one, "Verified")?.status === "False");
  const repaired = new Set(snapshots.filter((one) => isGoodBackup(one, reports)).map(fileNameOf));
  const files = [
    ...reports.flatMap((report) => report.files),
    ...failed.flatMap((one) => fileNameOf(one) ?? []),
  ];
  // The agent's list is separated by commas. The names of a schedule's files sort by time, so the newest are kept.
  return [...new Set(files)]
    .filter((file) => !repaired.has(file) && !file.includes(","))
    .sort()
    .slice(-damagedFilesMax);
}
