// Computes the parts of a cluster's status that describe its snapshots and its archive.
import { alerts } from "../../../../node/common/alerts.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { archiveConditionRevision } from "../../../api/group.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { isWithin, secondTime } from "../../../lib/time.ts";
import { conditionOf } from "../../../model/conditions.ts";
import type { Observation } from "../../../model/observation.ts";
import { takenMsOf } from "../../../model/snapshot-objects.ts";

export function backupStatusOf({
  cluster,
  snapshots,
  pods,
  archive = cluster.status?.archive,
}: Observation): Pick<ClusterStatus, "lastBackup" | "restoredFrom" | "archive"> {
  const [newest] = snapshots
    .filter(
      ({ metadata, spec }) =>
        spec.clusterRef.name === cluster.metadata.name && metadata.deletionTimestamp === undefined,
    )
    .filter((snapshot) => conditionOf(snapshot, "Verified")?.status === "True")
    .toSorted((a, b) => takenMsOf(b) - takenMsOf(a));
  const { artifact, revision = 0 } = newest?.status ?? {};
  const restoredFrom =
    pods.find((pod) => pod.restoredFrom !== undefined)?.restoredFrom ?? cluster.status?.restoredFrom;
  return {
    ...(newest &&
      artifact && {
        lastBackup: {
          name: newest.metadata.name,
          takenAt: secondTime(takenMsOf(newest)),
          uri: artifact.uri,
          revision,
        },
      }),
    ...(cluster.spec.backup?.continuous && archive && { archive }),
    ...(restoredFrom === undefined ? {} : { restoredFrom }),
  };
}

const lagMsMax = alerts.ArchiveLagging.threshold * 1000;
/** How long damage to the archive counts as recent. It matches the alert EtcdlikeArchiveDamaged. */
const damageWindowMs = 6 * 3_600_000;

export function archiveConditionOf(
  { cluster, nowMs, crdRevision = archiveConditionRevision }: Observation,
  { archive }: ClusterStatus,
): readonly ClusterConditionOf<"ArchiveReady">[] {
  if (cluster.spec.backup?.continuous === undefined || crdRevision < archiveConditionRevision) return [];
  const { isRestorable, archivedUntil = "", damage = [], lastDamageAt = "" } = archive ?? {};
  const { keyProblem, otherCluster, message } = archive ?? {};
  const update = (reason: ClusterConditionOf<"ArchiveReady">["reason"], ...parts: (string | undefined)[]) => {
    const isTrue = reason === "NoReport" ? undefined : reason === "Restorable" || reason === "Healed";
    return [{ type: "ArchiveReady", isTrue, reason, message: parts.filter(Boolean).join("; ") } as const];
  };
  if (keyProblem !== undefined) return update("KeyUnfit", keyProblem);
  if (isRestorable === undefined)
    return update("NoReport", message ?? "only an archiver of etcdlike 0.3.0 or newer checks the archive");
  if (otherCluster?.unchangedSince !== undefined) {
    const text = otherCluster.isLive
      ? "another cluster writes to the location: choose another destination"
      : "the location belongs to another cluster, and is taken over after 3 minutes without a write";
    return update("LocationInUse", text, message);
  }
  if (!isRestorable)
    return update("NotRestorable", "the latest state cannot be restored", ...damage, message);
  if (!isWithin(lagMsMax, archivedUntil, nowMs))
    return update("Lagging", `the archive has no writes after ${archivedUntil}`, message);
  if (damage.length > 0 || isWithin(damageWindowMs, lastDamageAt, nowMs))
    return update("Healed", "the latest state can be restored, but files were missing or damaged", ...damage);
  return update("Restorable", "the latest state can be restored", message);
}
