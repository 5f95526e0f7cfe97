// What the status of a cluster says about its snapshots and its archive.
import type { ClusterStatus } from "../../api/cluster-status.ts";
import { archiveConditionRevision } from "../../api/group.ts";
import type { ClusterVerdictOf } from "../../api/reasons.ts";
import { isWithin, secondTime } from "../../lib/time.ts";
import type { Observation } from "../../model/observation.ts";
import { takenMsOf } from "../../model/snapshot-objects.ts";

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
    .filter(({ status }) =>
      status?.conditions?.some((one) => one.type === "Verified" && one.status === "True"),
    )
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

/** The limits of the alerts EtcdlikeArchiveLagging and EtcdlikeArchiveDamaged. */
const lagMsMax = 120_000;
const recentDamageMs = 6 * 3_600_000;

export function archiveVerdict(
  { cluster, nowMs, crdRevision = archiveConditionRevision }: Observation,
  { archive }: ClusterStatus,
): readonly ClusterVerdictOf<"ArchiveReady">[] {
  if (cluster.spec.backup?.continuous === undefined || crdRevision < archiveConditionRevision) return [];
  const { isRestorable, archivedUntil = "", damage = [], lastDamageAt = "" } = archive ?? {};
  const { keyProblem, otherCluster, message } = archive ?? {};
  const verdict = (reason: ClusterVerdictOf<"ArchiveReady">["reason"], ...parts: (string | undefined)[]) => {
    const holds = reason === "NoReport" ? undefined : reason === "Restorable" || reason === "Healed";
    return [{ type: "ArchiveReady", holds, reason, message: parts.filter(Boolean).join("; ") } as const];
  };
  if (keyProblem !== undefined) return verdict("KeyUnfit", keyProblem);
  if (isRestorable === undefined)
    return verdict("NoReport", message ?? "only an archiver of etcdlike 0.3.0 or newer checks the archive");
  if (otherCluster?.unchangedSince !== undefined) {
    const text = otherCluster.isLive
      ? "another cluster writes to the location: choose another destination"
      : "the location belongs to another cluster, and is taken over after 3 minutes without a write";
    return verdict("LocationInUse", text, message);
  }
  if (!isRestorable)
    return verdict("NotRestorable", "the latest state cannot be restored", ...damage, message);
  if (!isWithin(lagMsMax, archivedUntil, nowMs))
    return verdict("Lagging", `the archive has no writes after ${archivedUntil}`, message);
  if (damage.length > 0 || isWithin(recentDamageMs, lastDamageAt, nowMs))
    return verdict(
      "Healed",
      "the latest state can be restored, but files were missing or damaged",
      ...damage,
    );
  return verdict("Restorable", "the latest state can be restored");
}
