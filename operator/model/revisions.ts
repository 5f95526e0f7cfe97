// A restored cluster must not use a revision twice, because a resumed watch would silently miss writes. A restore starts at
// the revision that belongs to its time, which needs no record of earlier clusters. The status also keeps a ceiling above all
// revisions so far, so that a restore in place does not depend on the clock.
import { defaultBumpRevision, startRevisionAt } from "../../node/common/start-revision.ts";
import type { Member } from "./objects.ts";
import type { Observation } from "./observation.ts";

/**
 * The granularity of status.revisionCeiling, which stays 1 to 2 steps above the highest known revision. The ceiling
 * therefore changes rarely, and covers the writes between two probes.
 */
const ceilingStep = 1_000_000;

/** Returns status.revisionCeiling, which never decreases. It is undefined until a revision is known. */
export function revisionCeilingOf({ cluster, probes, restores }: Observation): number | undefined {
  const { spec, status = {} } = cluster;
  // A cluster that has lost its status has no ceiling. Each of its restores may have added the default bump.
  const isUnrecorded = status.revisionCeiling === undefined && status.clusterId !== undefined;
  const restoreCount = (status.restored?.length ?? 0) + (spec.bootstrap?.restoreFrom === undefined ? 0 : 1);
  const known = [
    ...Object.values(probes).map((probe) => (probe.hasResponded ? probe.revision : 0)),
    ...restores.map((restore) => restore.status?.highestRevision),
    status.archive?.lastRecoverableRevision,
    status.lastBackup?.revision,
    status.compaction?.revision,
    isUnrecorded ? restoreCount * defaultBumpRevision : 0,
  ];
  const highest = Math.max(...known.map((revision) => revision ?? 0));
  if (highest === 0) return status.revisionCeiling;
  return Math.max(status.revisionCeiling ?? 0, (Math.floor(highest / ceilingStep) + 2) * ceilingStep);
}

/**
 * Returns the revision to which the first member of a restored cluster raises a lower one. The time is that of the member's
 * creation, so a retry gets the same result. Call this after the old members stop, so the ceiling covers their last writes.
 */
export function startRevisionOf(
  observation: Observation,
  { metadata }: Member,
  bumpRevision: number,
): number {
  const byTime = startRevisionAt(Date.parse(metadata.creationTimestamp ?? "") || 0);
  const ceiling = revisionCeilingOf(observation) ?? 0;
  // A needless bump would put the cluster ahead of the time, and a recovery without the status would start below it.
  const isAhead = ceiling - 2 * ceilingStep > byTime;
  return isAhead ? ceiling + bumpRevision : Math.max(byTime, ceiling);
}

/**
 * Returns the --bump-revision for the in-place restore in progress, raised to clear the revision ceiling. It applies if the
 * backup is at or above the start revision, and with the previous release's image, which knows no start revision.
 */
export function revisionBumpOf(observation: Observation, bumpRevision: number): number {
  if (bumpRevision === 0) return 0;
  const { operation, members } = observation.cluster.status ?? {};
  // A lower bound of the restored revision is enough, because underestimating it only makes the bump larger.
  const restored =
    observation.restores.find(({ metadata }) => metadata.uid === operation?.runUid)?.status?.revision ??
    members?.find(({ name }) => name === operation?.survivor)?.revision ??
    0;
  return bumpRevision + Math.max(0, (revisionCeilingOf(observation) ?? 0) - restored);
}
