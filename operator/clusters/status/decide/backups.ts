// Computes the parts of a cluster's status that describe its snapshots and its archive.
import { alerts } from "../../../../node/common/alerts.ts";
import { damagedSnapshotsMax } from "../../../api/backup-records.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { isWithin, secondTime } from "../../../lib/time.ts";
import { damageReportsOf, isGoodBackup } from "../../../model/damaged-snapshots.ts";
import { definedOf } from "../../../model/defined.ts";
import type { Observation } from "../../../model/observation.ts";
import { takenMsOf } from "../../../model/snapshot-objects.ts";
import { lineageOf, snapshotsUpTo, snapshotTimelinesOf } from "../../../model/timelines.ts";

/** `identity` has the cluster ID and the lineage that the status is about to get. */
export function backupStatusOf(
  observation: Observation,
  identity: Pick<ClusterStatus, "clusterId" | "lineage" | "replaces">,
): Pick<ClusterStatus, "lastBackup" | "restoredFrom" | "damagedSnapshots" | "archive"> {
  const { cluster, pods, archive = cluster.status?.archive } = observation;
  const [chosen] = pods.flatMap(
    ({ restoreResult }) => restoreResult?.chosen?.uri ?? restoreResult?.archiveUri ?? [],
  );
  return definedOf({
    lastBackup: lastBackupOf(observation, identity),
    restoredFrom: chosen?.slice(0, 2_048) ?? cluster.status?.restoredFrom,
    damagedSnapshots: damagedSnapshotsOf(observation),
    archive: cluster.spec.backup?.continuous && archive,
  });
}

function lastBackupOf(observation: Observation, identity: ClusterStatus): ClusterStatus["lastBackup"] {
  const { cluster, snapshots, restores } = observation;
  const reports = damageReportsOf([cluster, ...restores, ...snapshots]);
  const timelines = snapshotTimelinesOf({ ...cluster, status: identity }, snapshots);
  const newest = snapshotsUpTo(timelines, timelines.running).findLast(
    (one) => lineageOf(identity).includes(one.status?.clusterId ?? "") && isGoodBackup(one, reports),
  );
  const { artifact, revision = 0 } = newest?.status ?? {};
  if (newest === undefined || artifact === undefined) return undefined;
  return { name: newest.metadata.name, takenAt: secondTime(takenMsOf(newest)), uri: artifact.uri, revision };
}

/** Records the damaged files that the restore init container has found, because its Pod does not last. */
function damagedSnapshotsOf(observation: Observation): ClusterStatus["damagedSnapshots"] {
  const { cluster, pods, nowMs } = observation;
  const before = cluster.status?.damagedSnapshots;
  const found = pods.map(({ restoreResult }) => restoreResult?.damaged).find((one) => one !== undefined);
  // Each attempt of a bootstrap finds one more file, and must also skip those of the attempts before it.
  const earlier = cluster.status?.clusterId === undefined ? (before?.files ?? []) : [];
  const files = [...new Set([...earlier, ...(found ?? [])])].slice(0, damagedSnapshotsMax);
  if (files.every((file) => before?.files.includes(file))) return before;
  return { files, foundAt: secondTime(nowMs) };
}

/** The condition exists only while the record is missing. */
export function recordConditionOf({
  restoredData,
}: ClusterStatus): readonly ClusterConditionOf<"RestoreRecorded">[] {
  const { uri, message: cause } = restoredData?.missingRecord ?? {};
  if (cause === undefined) return [];
  const message =
    `the record of the restore is missing beside ${uri}, so a recovery could bring back the data that the restore has ` +
    `discarded. The next backup of this cluster repairs that. The record could not be written: ${cause}`;
  return [{ type: "RestoreRecorded", isTrue: false, reason: "RecordMissing", message }];
}

const lagMsMax = alerts.ArchiveLagging.threshold * 1000;
/** How long damage to the archive counts as recent. It matches the alert EtcdlikeArchiveDamaged. */
const damageWindowMs = 6 * 3_600_000;

export function archiveConditionOf(
  { cluster, nowMs }: Observation,
  { archive, clusterId }: ClusterStatus,
): readonly ClusterConditionOf<"ArchiveReady">[] {
  if (cluster.spec.backup?.continuous === undefined) return [];
  const { isRestorable, archivedUntil = "", damage = [], lastDamageAt = "" } = archive ?? {};
  const { keyProblem, otherCluster, message } = archive ?? {};
  const update = (reason: ClusterConditionOf<"ArchiveReady">["reason"], ...parts: (string | undefined)[]) => {
    const isTrue = reason === "NoReport" ? undefined : reason === "Restorable" || reason === "Healed";
    return [{ type: "ArchiveReady", isTrue, reason, message: parts.filter(Boolean).join("; ") } as const];
  };
  if (keyProblem !== undefined) return update("KeyUnfit", keyProblem);
  if (isRestorable === undefined)
    return update("NoReport", message ?? "the archiver has not checked the archive yet");
  if (otherCluster?.unchangedSince !== undefined) {
    const text = otherCluster.isLive
      ? "another cluster writes to the location: choose another destination"
      : "the location belongs to another cluster, and is taken over after 3 minutes without a write";
    return update("LocationInUse", text, message);
  }
  if (!isRestorable)
    return update("NotRestorable", "the latest state cannot be restored", ...damage, message);
  if ((archive?.clusterId ?? clusterId) !== clusterId)
    return update("NoReport", "the archive has no backup of the restored cluster yet", message);
  if (!isWithin(lagMsMax, archivedUntil, nowMs))
    return update("Lagging", `the archive has no writes after ${archivedUntil}`, message);
  if (damage.length > 0 || isWithin(damageWindowMs, lastDamageAt, nowMs))
    return update("Healed", "the latest state can be restored, but files were missing or damaged", ...damage);
  return update("Restorable", "the latest state can be restored", message);
}
