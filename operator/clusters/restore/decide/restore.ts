// Chooses the EtcdLikeRestore that runs next, and resumes a restore whose record was lost. restoring.ts performs it.

import { isWithin } from "../../../lib/time.ts";
import { conditionOf } from "../../../model/conditions.ts";
import { isRecreated, isSuperseded } from "../../../model/restore-order.ts";
import { hasEnded, type Restore } from "../../../model/snapshot-objects.ts";
import { chooseSurvivor, positionsOf } from "../../../model/survivor.ts";
import { begin, type Step } from "../../base/decision.ts";
import { byAge, compare, type MemberView, type View } from "../../base/view.ts";
import { candidatesOf, reject, survivorTimeoutMs } from "./survivor.ts";

/**
 * Recovers the cluster ID from orphaned members after the EtcdLikeCluster is recreated. If a restore was interrupted,
 * the ID of its new first member takes precedence over the old members' ID, provided that the new cluster was formed.
 */
export function stepToRecoverClusterId(view: View): Step | undefined {
  const seed = seedOfInterruptedRestore(view);
  const isFormed = seed !== undefined && clusterIdOf(seed) !== undefined;
  const first = isFormed ? seed : view.members.find(({ member }) => member?.spec.clusterId !== undefined);
  const clusterId = first && clusterIdOf(first);
  if (first?.member === undefined || clusterId === undefined) return undefined;
  return { kind: "RecordClusterId", clusterId, clusterToken: first.member.spec.clusterToken };
}

function clusterIdOf({ member, probe }: MemberView): string | undefined {
  return member?.spec.clusterId ?? (probe?.isParticipating === true ? probe.clusterId : undefined);
}

/** Returns the first member of a restore whose operation record was lost. */
function seedOfInterruptedRestore({ members }: View): MemberView | undefined {
  const ids = new Set(members.flatMap(({ member }) => member?.spec.clusterId ?? []));
  const createdAt = ({ member }: MemberView) => member?.metadata.creationTimestamp ?? "";
  return members
    .filter(({ member }) => {
      const others = member?.spec.clusterId === undefined ? 0 : 1;
      return member?.spec.restoreFrom !== undefined && ids.size > others;
    })
    .toSorted((a, b) => compare(createdAt(a), createdAt(b)))
    .at(-1);
}

/** Completes an interrupted restore if it has formed the new cluster, and otherwise rolls it back. */
function stepToEndInterruptedRestore(view: View): Step | undefined {
  const seed = seedOfInterruptedRestore(view);
  if (seed === undefined) return undefined;
  const isFormed = hasFormed(view, seed);
  const { name, refusal } = view.observation.cluster.status?.lastRestore ?? {};
  const reason = refusal
    ? `rolling back the rejected EtcdLikeRestore ${name}`
    : "the EtcdLikeCluster was recreated during a restore";
  const record = { type: "Restore", member: seed.name, reason } as const;
  return begin(view.observation, isFormed ? record : { ...record, isAbandoned: true });
}

/** Starts or rejects the next EtcdLikeRestore. Returns undefined if none can start yet, so that other work continues. */
export function stepToRestore(view: View, newName: string): Step | undefined {
  const left = stepToEndInterruptedRestore(view);
  if (left !== undefined) return left;
  const restore = nextRestore(view);
  if (restore === undefined || isLastUnreported(view)) return undefined;
  const { name, uid, creationTimestamp } = restore.metadata;
  const record = {
    ...({
      type: "Restore",
      member: newName,
      run: name,
      runUid: uid,
      isPreparing: true,
    } as const),
    // The time is recorded because the EtcdLikeRestore may be deleted before the restore ends.
    ...(creationTimestamp === undefined ? {} : { runCreatedAt: creationTimestamp }),
  };
  if (restore.spec.survivor === undefined) {
    return begin(view.observation, { ...record, reason: `EtcdLikeRestore ${name}` });
  }
  const candidates = candidatesOf(view, restore);
  const chosen = chooseSurvivor(restore.spec.survivor, candidates);
  if (chosen.ok) {
    const reason = `EtcdLikeRestore ${name}, from ${chosen.member} (${positionsOf(candidates)})`;
    const isLossless = candidates.some((one) => one.name === chosen.member && one.isCurrent);
    return begin(view.observation, {
      ...record,
      survivor: chosen.member,
      ...(isLossless && { isLossless }),
      reason,
    });
  }
  const ageMs = view.observation.nowMs - Date.parse(restore.metadata.creationTimestamp ?? "");
  return chosen.isFinal || ageMs >= survivorTimeoutMs ? reject(restore, chosen.message) : undefined;
}

/** Whether the previous EtcdLikeRestore has yet to get its result from status.lastRestore, which the next one overwrites. */
function isLastUnreported({ observation: { cluster, restores, nowMs } }: View): boolean {
  const { uid, completedAt = "" } = cluster.status?.lastRestore ?? {};
  const isOpen = restores.some(({ metadata, status }) => metadata.uid === uid && !hasEnded(status));
  return isOpen && isWithin(survivorTimeoutMs, completedAt, nowMs);
}

/** Returns the oldest unfinished restore, once its source is verified. A blocked restore may wait forever, so it is skipped. */
export function nextRestore({ observation }: View): Restore | undefined {
  const { cluster, restores } = observation;
  const createdMs = Date.parse(cluster.metadata.creationTimestamp ?? "1970-01-01T00:00:00Z");
  const [first] = restores
    .filter((restore) => {
      const { metadata, status } = restore;
      // A restore that predates the cluster was confirmed for a previous cluster with this name.
      const isOlder = Date.parse(metadata.creationTimestamp ?? "") < createdMs;
      const isOver =
        hasEnded(status) || isOlder || isSuperseded(restore, cluster) || isRecreated(restore, cluster);
      return !isOver && metadata.deletionTimestamp === undefined && !isBlocked(restore);
    })
    .toSorted(byAge);
  if (first === undefined || cluster.status?.lastRestore?.uid === first.metadata.uid) return undefined;
  return isAccepted(first) ? first : undefined;
}

/** Whether the restore passed verification. Restoring from a member's volume is exempt, as that needs a stopped member. */
function isAccepted(restore: Restore): boolean {
  const verified = conditionOf(restore, "Verified");
  return verified?.status === "True" || (restore.spec.survivor !== undefined && verified !== undefined);
}

/** Whether the restore's source cannot be verified until a user fixes something. */
function isBlocked(restore: Restore): boolean {
  const reason = conditionOf(restore, "Complete")?.reason;
  return conditionOf(restore, "Verified") === undefined && reason !== undefined && reason !== "Verifying";
}

/** Whether the cluster that this member founds in a restore has its ID on record. */
export function hasFormed({ observation: { cluster } }: View, founder: MemberView | undefined): boolean {
  const { spec } = founder?.member ?? {};
  return (
    spec !== undefined && (spec.clusterId !== undefined || spec.clusterToken === cluster.status?.clusterToken)
  );
}
