// The steps by which a new member comes to be: object, entry in the live list, volume, Pod, vote.

import type { MemberSpec } from "../../api/member.ts";
import { amountOf } from "../../lib/quantity.ts";
import { isInPhase, joinUrlOf, migrationOf } from "../../model/migration.ts";
import {
  clusterTokenOf,
  initialClusterOf,
  memberNameOf,
  peerUrlOf,
  volumeNameOf,
} from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { quorumOf } from "../../model/quorum.ts";
import { isAtLeast020 } from "../../model/releases.ts";
import { act, type Step, wait } from "./decision.ts";
import { releaseOf } from "./versions.ts";
import type { MemberView, View } from "./view.ts";

/** Steps until the learner answers; undefined once it does. */
export function stepToAddLearner(view: View, name: string, slot: number, why: string): Step | undefined {
  const { observation } = view;
  const { cluster, memberList } = observation;
  const joiner = view.members.find((one) => one.name === name);
  if (joiner?.member === undefined) {
    return act({ kind: "CreateMember", name, spec: memberSpecOf(observation, name, slot, "Joiner"), why });
  }
  if (memberList === undefined) return wait("adding a member requires quorum", "QuorumLost");
  const peerUrl = joinUrlOf(cluster, name);
  if (joiner.entry === undefined) {
    const other = view.learners[needsTwoLearners(view) ? 1 : 0];
    if (other !== undefined) return wait(`another learner is in the member list: ${other.peerUrl}`);
    return act({ kind: "AddLearner", member: name, peerUrl, why });
  }
  // As long as it has not started, it has to know the members of now.
  const initialCluster = initialClusterOf(cluster, memberList.members);
  const hasStarted = joiner.entry.name !== "";
  if (!hasStarted && joiner.member.spec.initialCluster !== initialCluster) {
    return act({
      kind: "UpdateMember",
      name,
      initialCluster,
      why: "its initial member list has changed",
    });
  }
  if (!hasStarted && hasOtherSize(joiner)) {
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
    return act({ kind: "CreatePod", member: name, initialClusterState: "existing", why });
  }
  if (!hasStarted && joiner.pod.initialCluster !== initialCluster && !joiner.pod.isTerminating) {
    return act({
      kind: "UpdatePod",
      name,
      initialCluster,
      why: "its initial member list has changed",
    });
  }
  if (joiner.probe === undefined) {
    const reason = joiner.pod.unschedulable === undefined ? "Waiting" : "NoEligibleNode";
    return wait(`${name} is not responding yet: ${joiner.reason}`, reason);
  }
  return undefined;
}

/**
 * Whether the only voter is to get two learners before either votes. Two voters lose their quorum with either of them, and
 * nothing can repair that, so the cluster must not stay at two while a third member copies the data.
 */
export function needsTwoLearners(view: View): boolean {
  const { replicas, version } = view.observation.cluster.spec;
  const voter = view.members.find(({ entry }) => entry?.isLearner === false);
  if (view.voters.length !== 1 || replicas < 3 || voter?.pod?.takesTwoLearners !== true) return false;
  return isAtLeast020(version) && isAtLeast020(releaseOf(view, voter) ?? version);
}

/**
 * Whether a migration keeps a further member from voting. Until the user confirms it, the source's members must be a
 * quorum on their own, so that they outlive the loss of all new members, such as by the deletion of the EtcdLikeCluster.
 */
export function holdsPromotion({ observation: { cluster }, voters, sources }: View): boolean {
  if (!isInPhase(cluster, "Joining", "Paused") || migrationOf(cluster)?.goal === "Complete") return false;
  return sources.filter(({ entry }) => entry?.isLearner === false).length < quorumOf(voters.length + 1);
}

export function learnersOf({ members }: View): readonly MemberView[] {
  return members.filter(({ entry }) => entry?.isLearner === true);
}

/** Somebody may have corrected spec.storage.size since the claim was made, which is refused until it is bound. */
function hasOtherSize({ member, volume }: MemberView): boolean {
  if (member === undefined || volume === undefined || volume.bound !== undefined) return false;
  return volume.requestedBytes !== amountOf(member.spec.storage.size);
}

/** Takes Pod and volume of a member away that never started; undefined when both are gone. */
export function stepToDeletePodAndVolume({ name, pod, volume }: MemberView, why: string): Step | undefined {
  if (pod !== undefined && !pod.isTerminating) return act({ kind: "DeletePod", name, uid: pod.uid, why });
  if (pod !== undefined) return wait(`the Pod of ${name} is being deleted`);
  if (volume !== undefined && !volume.isTerminating)
    return act({ kind: "DeleteVolume", name: volume.name, why });
  if (volume !== undefined) return wait(`the PVC of ${name} is being deleted`);
  return undefined;
}

/** The last steps: the vote, and a place behind the client Service; undefined when all is done. */
export function stepToPromote(joiner: MemberView, why: string): Step | undefined {
  if (joiner.entry === undefined) return wait(`${joiner.name} is not in the member list`);
  if (joiner.entry.isLearner) {
    return act({ kind: "PromoteMember", member: joiner.name, id: joiner.entry.id, why });
  }
  if (joiner.pod !== undefined && joiner.pod.role !== "voter") {
    return act({ kind: "UpdatePod", name: joiner.name, role: "voter", why: "it is a voter now" });
  }
  // Should it fail from here on, it is healed like any other voter.
  return undefined;
}

/** Steps that take a member that was joining back; undefined when nothing of it is left. */
export function stepToRollBackJoin(view: View, name: string, why: string): Step | undefined {
  const joiner = view.members.find((one) => one.name === name);
  if (!view.hasQuorum) return wait("removing a member requires quorum", "QuorumLost");
  if (joiner === undefined) return undefined;
  if (joiner.entry !== undefined) {
    return act({ kind: "RemoveMember", member: name, id: joiner.entry.id, why });
  }
  if (joiner.pod !== undefined && !joiner.pod.isTerminating) {
    return act({ kind: "DeletePod", name, uid: joiner.pod.uid, why });
  }
  if (joiner.pod !== undefined && !isStuck(view, joiner)) return wait(`the Pod of ${name} is being deleted`);
  // A learner's volume holds nothing that others do not hold.
  if (joiner.volume !== undefined && !joiner.volume.isTerminating) {
    return act({ kind: "DeleteVolume", name: joiner.volume.name, why });
  }
  if (joiner.member !== undefined) return act({ kind: "DeleteMember", name, why });
  return undefined;
}

const stuckAfterMs = 60_000;

/** Its node does not answer, so nobody confirms that the Pod is gone. It matters no more once it was removed. */
export function isStuck(view: View, of: MemberView): boolean {
  const since = of.pod?.terminatingSinceMs;
  return since !== undefined && view.observation.nowMs - since > stuckAfterMs;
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

/** The lowest slot that no member has. */
export function freeSlot(view: View): number {
  const taken = new Set(view.members.map((one) => one.member?.spec.slot));
  let slot = 0;
  while (taken.has(slot)) slot++;
  return slot;
}

/** A name never given out before, nor in use by anything that is left of one. */
export function newName(view: View, slot: number): string {
  const { cluster, members, finalizedMemberNames, volumes, pods } = view.observation;
  const used = new Set([
    ...finalizedMemberNames.map(volumeNameOf),
    ...[...members.map((one) => one.metadata.name), ...view.members.map((one) => one.name)].map(volumeNameOf),
    ...pods.map((one) => volumeNameOf(one.name)),
    ...volumes.map((one) => one.name),
  ]);
  let incarnation = cluster.status?.incarnations ?? 0;
  while (used.has(volumeNameOf(memberNameOf(cluster, slot, incarnation)))) incarnation++;
  return memberNameOf(cluster, slot, incarnation);
}
