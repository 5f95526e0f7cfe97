// Decides which EtcdLikeSnapshots belong to a cluster's history, and which of them count as good backups. Names and times
// prove neither: a cluster that is created again has the same name, and newer snapshots.
import { groupBySharedIds, type Lineage } from "../../node/common/lineage.ts";
import type { DamagedSnapshots } from "../api/history.ts";
import { conditionOf } from "./conditions.ts";
import type { Cluster } from "./objects.ts";
import type { Snapshot } from "./snapshot-objects.ts";

/** Returns an empty lineage for a cluster that is not formed. */
export function lineageOfCluster({ status = {} }: Cluster): Lineage {
  const { clusterId, lineage } = status;
  if (clusterId === undefined) return [];
  return lineage?.[0] === clusterId ? lineage : [clusterId];
}

/** Returns an empty lineage if it is not known which cluster the snapshot was taken from. */
export function lineageOfSnapshot({ status = {} }: Snapshot): Lineage {
  return status.lineage ?? (status.clusterId === undefined ? [] : [status.clusterId]);
}

export interface Histories {
  readonly own: readonly Snapshot[];
  readonly others: readonly (readonly Snapshot[])[];
}

/** Groups the snapshots by their history, in their order. `own` are those of the history with this lineage. */
export function historiesOf(lineage: Lineage, snapshots: readonly Snapshot[]): Histories {
  const [own = [], ...others] = groupBySharedIds([undefined, ...snapshots], (snapshot) =>
    snapshot === undefined ? lineage : lineageOfSnapshot(snapshot),
  ).map((group) => group.filter((snapshot) => snapshot !== undefined));
  return { own, others };
}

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
