// Performs an in-place restore, whose source a trial restore has verified (snapshots/decide/decide-restore.ts). A new first
// member is declared with that source. Once it has its PVC and Secrets, all old members are stopped, and the restore waits until
// their last Pod is confirmed gone. The new member forms a cluster with another token, and so with IDs that the old members
// cannot join. Only then are the old PVCs quarantined and the old objects deleted. Until the new cluster is formed, the old PVCs
// are untouched, so deleting the EtcdLikeRestore brings the old members back.

import type { Operation } from "../../../api/cluster-status.ts";
import { isWithin } from "../../../lib/time.ts";
import { withAdvice } from "../../../model/advice.ts";
import { conditionOf } from "../../../model/conditions.ts";
import { clusterTokenOf } from "../../../model/names.ts";
import { needsCurrentLogin } from "../../../model/restore-login.ts";
import { isRecreated, isSuperseded } from "../../../model/restore-order.ts";
import { hasEnded, type Restore } from "../../../model/snapshot-objects.ts";
import { chooseSurvivor, positionsOf } from "../../../model/survivor.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOfRestore } from "../../../render/restore-source.ts";
import { lockoutOf, stepToRootPassword } from "../../accounts/decide/auth.ts";
import { stepToFormCluster } from "../../bootstrap/decide/forming.ts";
import { isDiscardedSeedPod, stepToDiscard, stepToStartOver } from "../../bootstrap/decide/lost-seed.ts";
import { act, begin, type Step, wait } from "../../decide/decision.ts";
import { byAge, compare, findMember, type MemberView, type View } from "../../decide/view.ts";
import { memberSpecOf, stepToCleanUpMember, stepToDeletePodAndVolume } from "../../members/decide/joining.ts";
import { candidatesOf, reject, stepToSecureSurvivor, stepToStop, survivorTimeoutMs } from "./survivor.ts";

/**
 * Recovers the cluster ID from orphaned members after the EtcdLikeCluster is recreated. If a restore was interrupted,
 * the ID of its new first member takes precedence over the old members' ID, provided that the new cluster was formed.
 */
export function stepToRecoverClusterId(view: View): Step | undefined {
  const seed = seedOfInterruptedRestore(view);
  const hasFormed = seed !== undefined && clusterIdOf(seed) !== undefined;
  const first = hasFormed ? seed : view.members.find(({ member }) => member?.spec.clusterId !== undefined);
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
  const isFormed = seed.member?.spec.clusterId !== undefined || isClusterIdRecorded(view, seed);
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
    ...({ type: "Restore", member: newName, run: name, runUid: uid, isPreparing: true } as const),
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
function nextRestore({ observation }: View): Restore | undefined {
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

export function stepOfRestore(view: View, operation: Operation): Step {
  const { observation } = view;
  const { cluster, pods } = observation;
  const { member: name, reason: why } = operation;
  const seed = view.members.find((one) => one.name === name);
  const isFormed = seed?.member?.spec.clusterId !== undefined || isClusterIdRecorded(view, seed);
  const restore = observation.restores.find(({ metadata }) => metadata.uid === operation.runUid);
  const isDeleted = restore === undefined || restore.metadata.deletionTimestamp !== undefined;
  if (isDeleted && !isFormed) return stepToRollBackRestore(view, operation, seed);
  const isSurvivorLost =
    operation.survivor !== undefined && !isUsable(findMember(view, operation.survivor)?.volume);
  if (restore !== undefined && !isFormed && isSurvivorLost && seed?.pod?.isIdle !== false)
    return reject(restore, `the volume of ${operation.survivor} was lost`);
  const lost = isFormed ? undefined : stepToStartOver(view, operation);
  if (lost !== undefined) return lost;
  if (seed?.member === undefined) {
    if (restore === undefined) return { kind: "Finish" };
    const found = originOfRestore(restore, observation, operation.survivor);
    // The snapshot was deleted after its verification. Waiting for it would keep the members from being healed.
    if (!found.ok && !found.isFinal && restore.spec.snapshotRef !== undefined)
      return reject(restore, found.message);
    if (!found.ok) return wait(found.message, found.isFinal ? "RestoreRefused" : "Waiting");
    const { clusterId: _, ...spec } = memberSpecOf(observation, name, 0, "Seed");
    const clusterToken = `${clusterTokenOf(cluster)}-${restore.metadata.uid}`;
    return act({
      kind: "CreateMember",
      name,
      spec: { ...spec, clusterToken, restoreFrom: found.origin },
      why,
    });
  }
  if (!isFormed && restore !== undefined) {
    if (
      seed.volume?.bound === undefined &&
      seed.member.spec.storage.storageClassName !== cluster.spec.storage.storageClassName
    )
      return stepToDeletePodAndVolume(seed, why) ?? act({ kind: "DeleteMember", name, why });
    // The old members keep serving until the new member has a PVC.
    if (seed.volume === undefined) return act({ kind: "CreateVolume", member: name, why });
    const old = pods.filter((pod) => pod.name !== name && !isDiscardedSeedPod(pod));
    const password = seed.pod === undefined ? stepToRootPassword(view) : undefined;
    if (password !== undefined) return password;
    const stopping =
      (old.some((pod) => !pod.isTerminating) ? stepBeforeStopping(view, restore, seed) : undefined) ??
      (seed.pod === undefined ? stepToSecureSurvivor(view, operation, restore, old) : undefined) ??
      stepToStop(view, old, why);
    if (stopping !== undefined) return stopping;
  }
  const forming = stepToFormCluster(view, [seed], { isFormed, mayCreateVolumes: true, why });
  // A first member that is lost after it has formed the cluster must not block the next restore.
  const isLost = isFormed && seed.probe === undefined && observation.nowMs - seed.sinceMs > seedTimeoutMs;
  const yields = forming?.kind === "Wait" && isLost && nextRestore(view) !== undefined;
  if (forming !== undefined && !yields) return forming;
  return stepToQuarantineOldMembers(view, name, why) ?? { kind: "Finish" };
}

const seedTimeoutMs = 60_000;
/** How long to watch a new PVC for a provisioning warning. It may not bind until it has a Pod (WaitForFirstConsumer). */
const provisioningWaitMs = 5_000;

/** Delays stopping the old members while the new member would fail to start or would reject the operator's login. */
function stepBeforeStopping(view: View, restore: Restore, { member, volume }: MemberView): Step | undefined {
  const { observation } = view;
  const lockout = needsCurrentLogin(observation.cluster, restore) ? lockoutOf(observation) : undefined;
  if (lockout !== undefined) return wait(lockout, "LoginRefused");
  if (volume?.problem !== undefined)
    return wait(
      withAdvice(`the new PVC ${volume.name} is not bound: ${volume.problem.message}`, volume.problem.reason),
      "RestoreRefused",
    );
  // Without quorum the cluster is already unavailable, so stopping the old members needs no further checks.
  if (!view.hasQuorum) return undefined;
  for (const { name, pod } of view.members) {
    const isStuckPod = pod?.problem !== undefined && pod.problem.reason !== "OOMKilled";
    if (isStuckPod && pod.templateHash === view.templateHash(name))
      return wait(
        withAdvice(
          `the new member could not start, just like ${name}: ${pod.problem.message}`,
          pod.problem.reason,
        ),
        "RestoreRefused",
      );
  }
  const mayBeProvisioning = isWithin(
    provisioningWaitMs,
    member?.metadata.creationTimestamp ?? "",
    observation.nowMs,
  );
  return volume?.bound === undefined && mayBeProvisioning
    ? wait("waiting for the new PVC to be provisioned")
    : undefined;
}

/** Whether the cluster ID in the status is already that of the new cluster. */
function isClusterIdRecorded({ observation }: View, seed: MemberView | undefined): boolean {
  const { status } = observation.cluster;
  return seed?.member !== undefined && status?.clusterToken === seed.member.spec.clusterToken;
}

/** Quarantines each old member's PVC, and then deletes the EtcdLikeMember, which owns its Pod. */
function stepToQuarantineOldMembers(view: View, seed: string, why: string): Step | undefined {
  for (const { name, member, volume } of view.members) {
    if (member === undefined || name === seed) continue;
    if (volume !== undefined && !volume.isQuarantined && !volume.isTerminating) {
      return act({ kind: "QuarantineVolume", name: volume.name, reason: why, why });
    }
    return act({ kind: "DeleteMember", name, why });
  }
  return undefined;
}

/** Rolls back an abandoned restore. Only the old Pods were deleted, so removing the new member lets them be recreated. */
function stepToRollBackRestore(view: View, operation: Operation, seed: MemberView | undefined): Step {
  const why = "the restore was abandoned before the new cluster was formed";
  if (operation.isAbandoned !== true)
    return { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } };
  if (seed?.member === undefined) return { kind: "Finish" };
  // The new member gets a Pod only after all old Pods are gone. From then on it may have run without the operator seeing it.
  const hasOldPods = view.observation.pods.some((pod) => pod.name !== seed.name && !isDiscardedSeedPod(pod));
  const isEmpty = seed.pod === undefined && (operation.isPreparing === true || hasOldPods);
  if (!isEmpty && isUsable(seed.volume)) return stepToDiscard(seed, why);
  const fate = isUsable(seed.volume) ? "Delete" : "Quarantine";
  return stepToCleanUpMember(view, seed, fate, why) ?? { kind: "Finish" };
}
