// The steps by which a new member joins: create its object, add it as a learner, create its PVC and Pod, and promote it.

import type { MemberSpec } from "../../../api/member.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { isInPhase, joinUrlOf, migrationOf } from "../../../model/migration.ts";
import {
  clusterTokenOf,
  initialClusterOf,
  memberNameOf,
  peerUrlOf,
  volumeNameOf,
} from "../../../model/names.ts";
import type { Observation } from "../../../model/observation.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { isUsable } from "../../../model/volumes.ts";
import { act, begin, type Step, wait, waitForHealth } from "../../base/decision.ts";
import { causeOfFailure, waitForQuorum } from "../../base/outage.ts";
import { exceededQuotaOf } from "../../base/rejected-steps.ts";
import { hasLastingCopy, hasLeft, isVoter, type MemberView, type View } from "../../base/view.ts";
import { stepToWaitForRetry } from "./retries.ts";

/** Begins to replace a member, unless the last new member has only just failed to join. */
export function beginReplace(view: View, old: MemberView, reason: string): Step {
  // A member that has begun to join for another operation is reused.
  const joiner = view.members.find((one) => !isVoter(one) && !hasLeft(one));
  const replacement = joiner?.name ?? newName(view, old.member?.spec.slot ?? 0);
  return (
    stepToWaitForRetry(view) ??
    begin(view.observation, { type: "Replace", member: old.name, replacement, order: "LearnerFirst", reason })
  );
}

/** Returns the next step to add and start a learner, or undefined once the learner responds. */
export function stepToAddLearner(view: View, name: string, slot: number, why: string): Step | undefined {
  const { observation } = view;
  const { cluster, memberList } = observation;
  const joiner = view.members.find((one) => one.name === name);
  if (joiner?.member === undefined) {
    return act({ kind: "CreateMember", name, spec: memberSpecOf(observation, name, slot, "Joiner"), why });
  }
  if (memberList === undefined) return waitForQuorum(view);
  const peerUrl = joinUrlOf(cluster, name);
  if (joiner.entry === undefined) {
    const other = view.learners[needsTwoLearners(view) ? 1 : 0];
    if (other !== undefined) return wait(`another learner is in the member list: ${other.peerUrl}`);
    return act({ kind: "AddLearner", member: name, peerUrl, why });
  }
  // A member needs the current member list for its first start.
  const initialCluster = initialClusterOf(cluster, memberList.members);
  const listChanged = "its initial member list has changed";
  const hasStarted = joiner.entry.name !== "";
  if (!hasStarted && joiner.member.spec.initialCluster !== initialCluster) {
    return act({ kind: "UpdateMember", name, initialCluster, why: listChanged });
  }
  if (!hasStarted && hasWrongPvcSize(joiner)) {
    const step = stepToDeletePodAndVolume(
      joiner,
      "its PVC is not bound yet and requests a different size than the spec",
    );
    if (step !== undefined) return step;
  }
  if (joiner.volume === undefined) {
    if (hasStarted) return undefined;
    return act({ kind: "CreateVolume", member: name, why });
  }
  if (joiner.pod === undefined) {
    const voter = voterWithoutQuota(view);
    if (voter !== undefined) return waitForHealth(`not starting ${name}`, voter);
    return act({ kind: "CreatePod", member: name, initialClusterState: "existing", why });
  }
  if (!hasStarted && joiner.pod.initialCluster !== initialCluster && !joiner.pod.isTerminating) {
    return act({ kind: "UpdatePod", name, initialCluster, why: listChanged });
  }
  if (joiner.probe === undefined || joiner.pod.isTerminating) {
    const reason = joiner.problem?.reason === "Unschedulable" ? "NoEligibleNode" : "Waiting";
    return wait(`${name} is not responding yet: ${joiner.reason}`, reason, causeOfFailure(view, joiner));
  }
  return undefined;
}

/** Returns a voter whose Pod a quota rejects. It has the data already, so it goes before a new member. */
function voterWithoutQuota(view: View): MemberView | undefined {
  const { operation } = view;
  const stopped =
    operation?.type === "Replace" && operation.makesRoom === true ? operation.member : undefined;
  return view.members.find(
    (one) =>
      isVoter(one) &&
      isUsable(one.volume) &&
      !one.isFenced &&
      one.name !== stopped &&
      exceededQuotaOf(view, one) !== undefined,
  );
}

/**
 * Whether a single voter needs two learners before either is promoted. A two-voter cluster loses quorum irreparably if either
 * fails, so it must not stay at two while a third member copies the data.
 */
export function needsTwoLearners(view: View): boolean {
  const { replicas } = view.observation.cluster.spec;
  const voter = view.members.find(isVoter);
  return view.voters.length === 1 && replicas >= 3 && voter?.pod?.allowsTwoLearners === true;
}

/**
 * Whether a migration blocks the next promotion. Until the goal is Complete, the source's members alone must form a
 * quorum, so that the source survives the loss of all new members, for example if the EtcdLikeCluster is deleted.
 */
export function blocksPromotion({ observation: { cluster }, voters, sources }: View): boolean {
  if (!isInPhase(cluster, "Joining", "Paused") || migrationOf(cluster)?.goal === "Complete") return false;
  return sources.filter(isVoter).length < quorumOf(voters.length + 1);
}

export function learnersOf({ members }: View): readonly MemberView[] {
  return members.filter(({ entry }) => entry?.isLearner === true);
}

/** Whether an unbound PVC requests a size other than the member's spec. An unbound PVC cannot be resized. */
function hasWrongPvcSize({ member, volume }: MemberView): boolean {
  if (member === undefined || volume === undefined || volume.bound !== undefined) return false;
  return volume.requestedBytes !== amountOf(member.spec.storage.size);
}

/** Deletes the Pod and PVC of a member that never started. Returns undefined when both are gone. */
export function stepToDeletePodAndVolume({ name, pod, volume }: MemberView, why: string): Step | undefined {
  if (pod !== undefined && !pod.isTerminating) return act({ kind: "DeletePod", name, uid: pod.uid, why });
  if (pod !== undefined) return wait(`the Pod of ${name} is being deleted`);
  if (volume !== undefined && !volume.isTerminating)
    return act({ kind: "DeleteVolume", name: volume.name, why });
  if (volume !== undefined) return wait(`the PVC of ${name} is being deleted`);
  return undefined;
}

/** Promotes the learner and adds it to the client Service. Returns undefined when both are done. */
export function stepToPromote(joiner: MemberView, why: string): Step | undefined {
  if (joiner.entry === undefined) return wait(`${joiner.name} is not in the member list`);
  if (joiner.entry.isLearner) {
    return act({ kind: "PromoteMember", member: joiner.name, id: joiner.entry.id, why });
  }
  if (joiner.pod !== undefined && joiner.pod.role !== "voter") {
    return act({ kind: "UpdatePod", name: joiner.name, role: "voter", why: "it is a voter now" });
  }
  // The join is complete. A later failure of this member is handled like that of any other voter.
  return undefined;
}

/** Removes a joining member with its Pod, PVC and object. Returns undefined when nothing is left. */
export function stepToRollBackJoin(view: View, name: string, why: string): Step | undefined {
  const joiner = view.members.find((one) => one.name === name);
  if (!view.hasQuorum) return waitForQuorum(view);
  if (joiner?.entry !== undefined) {
    return act({ kind: "RemoveMember", member: name, id: joiner.entry.id, why });
  }
  return stepToCleanUpMember(view, joiner, fateOfVolume(view, joiner, "Delete"), why);
}

/** Returns what becomes of the PVC of a member that has left. It is kept if it may be the last lasting copy of the data. */
export function fateOfVolume(view: View, left: MemberView | undefined, policy: "Delete" | "Retain") {
  return left?.volume?.bound === undefined || hasLastingCopy(view, left) ? policy : "Quarantine";
}

/** Cleans up the Pod, PVC and object of a member that has left the member list. */
export function stepToCleanUpMember(
  view: View,
  leaving: MemberView | undefined,
  volumeFate: "Delete" | "Retain" | "Quarantine",
  why: string,
): Step | undefined {
  if (leaving === undefined) return undefined;
  const { pod, volume, name } = leaving;
  if (pod !== undefined && !pod.isTerminating) return act({ kind: "DeletePod", name, uid: pod.uid, why });
  if (pod !== undefined && !isStuck(view, leaving)) return wait(`the Pod of ${name} is being deleted`);
  if (volume !== undefined && volumeFate === "Delete" && !volume.isTerminating) {
    return act({ kind: "DeleteVolume", name: volume.name, why });
  }
  if (volume !== undefined && volumeFate !== "Delete" && !volume.isQuarantined && !volume.isTerminating) {
    return act({ kind: "QuarantineVolume", name: volume.name, reason: why, why });
  }
  if (leaving.member !== undefined) return act({ kind: "DeleteMember", name, why });
  return undefined;
}

const terminatingTimeoutMs = 60_000;

/** Whether the Pod is stuck terminating, as on an unreachable node. The cleanup of a removed member then goes ahead. */
export function isStuck(view: View, member: MemberView): boolean {
  const since = member.pod?.graceEndsAtMs;
  return since !== undefined && view.observation.nowMs - since > terminatingTimeoutMs;
}

export function memberSpecOf(
  { cluster }: Observation,
  name: string,
  slot: number,
  role: "Seed" | "Joiner",
): MemberSpec {
  const { size, storageClassName } = cluster.spec.storage;
  const clusterId = cluster.status?.clusterId;
  return {
    clusterName: cluster.metadata.name,
    clusterToken: cluster.status?.clusterToken ?? clusterTokenOf(cluster),
    ...(clusterId === undefined ? {} : { clusterId }),
    slot,
    role,
    ...(role === "Seed" ? { initialCluster: `${name}=${peerUrlOf(cluster, name)}` } : {}),
    volumeName: volumeNameOf(name),
    storage: { size, ...(storageClassName === undefined ? {} : { storageClassName }) },
  };
}

/** Returns the lowest member ordinal (slot) that is not in use. */
export function freeSlot(view: View): number {
  const taken = new Set(view.members.map((one) => one.member?.spec.slot));
  let slot = 0;
  while (taken.has(slot)) slot++;
  return slot;
}

/** Returns a member name that was never assigned, and that no leftover object uses. */
export function newName(view: View, slot: number): string {
  const { cluster, members, finalizedMemberNames, volumes, pods } = view.observation;
  const objects = [...members.map((one) => one.metadata), ...view.members, ...pods, ...volumes];
  // The first members share their suffix, so it must be unused in every slot.
  const suffixOf = (name: string) => name.slice(name.lastIndexOf("-"));
  const used = new Set([...finalizedMemberNames, ...objects.map(({ name }) => name)].map(suffixOf));
  let incarnation = cluster.status?.incarnations ?? 0;
  while (used.has(suffixOf(memberNameOf(cluster, slot, incarnation)))) incarnation++;
  return memberNameOf(cluster, slot, incarnation);
}

/** Whether the learner has reached 90% of the leader's commit index, as promotion requires. Removals wait for this. */
export function hasCaughtUp(view: View, learner: MemberView): boolean {
  const leaderIndex = view.leader?.probe?.raftIndex;
  return leaderIndex !== undefined && (learner.probe?.raftIndex ?? 0) >= leaderIndex * 0.9;
}
