// Recreates missing or terminated Pods on the same volumes, which is enough to recover from most failures.
//
// Without quorum the member list is unknown, so every member gets a Pod, which may restore the quorum. If not all Pods fit, the
// members get capacity in the order of their last known standing.

import type { MemberStatus } from "../../../api/cluster-status.ts";
import { joinerOf, type Operation } from "../../../model/operation.ts";
import { isUsable } from "../../../model/volumes.ts";
import { act, type Step } from "../../base/decision.ts";
import { lacksCapacity } from "../../base/rejected-steps.ts";
import { hasLeft, isLosingVolume, type MemberView, needsReplacement, type View } from "../../base/view.ts";
import { mayHoldCapacityOf } from "./capacity.ts";
import { stepToRestorePod } from "./undoing.ts";

type Standing = NonNullable<MemberStatus["standing"]>;

/** A learner may have been promoted unseen, and a damaged volume may be repaired. A removed member never votes again. */
const standings: readonly Standing[] = ["Voter", "Learner", "Damaged", "Removed"];

/** Returns status.members[].standing. A member of which nothing is known counts as a voter. */
export function standingOf({ hasQuorum, operation, observation }: View, one: MemberView): Standing {
  const { name, entry, probe, pod, exitReason } = one;
  if (exitReason === "REMOVED" || (hasQuorum && hasLeft(one))) return "Removed";
  if (needsReplacement(one)) return "Damaged";
  if (hasQuorum) return entry?.isLearner === false ? "Voter" : "Learner";
  if (probe !== undefined) return probe.isLearner ? "Learner" : "Voter";
  const given = observation.probes[name];
  if (given?.hasResponded === false && given.needsVoter === true) return "Learner";
  const recorded = observation.cluster.status?.members?.find((each) => each.name === name)?.standing;
  const isNew = name === joinerOf(operation) && pod?.role !== "voter";
  return recorded ?? (isNew ? "Learner" : "Voter");
}

export function* stepsToRecreatePods(view: View, operation: Operation | undefined): Generator<Step> {
  const rankOf = (one: MemberView) => standings.indexOf(standingOf(view, one));
  // A member that is being removed also gets its Pod back, because it is a voter until it leaves the member list.
  const members = view.members
    .filter(({ member, isFenced }) => member !== undefined && !isFenced)
    .toSorted((a, b) => rankOf(a) - rankOf(b));
  const waiting = view.hasQuorum
    ? undefined
    : members.find((one) => isUsable(one.volume) && lacksCapacity(view, one));
  for (const one of members) {
    if (waiting !== undefined && rankOf(one) > rankOf(waiting))
      yield* stepsToYieldCapacity(view, one, waiting);
    else yield* stepsToRecreatePod(view, one, operation);
  }
}

function* stepsToYieldCapacity(view: View, one: MemberView, waiting: MemberView): Generator<Step> {
  const { name, pod } = one;
  if (pod === undefined || isLosingVolume(one) || !mayHoldCapacityOf(view, one, waiting)) return;
  yield act({
    kind: "DeletePod",
    name,
    uid: pod.uid,
    why: `${waiting.name} needs its capacity to restore quorum`,
  });
}

function* stepsToRecreatePod(view: View, one: MemberView, operation: Operation | undefined): Generator<Step> {
  const { name, member, pod, volume, entry } = one;
  if (!isUsable(volume)) return;
  if (pod?.isTerminating === false && (pod.phase === "Failed" || pod.phase === "Succeeded"))
    yield act({ kind: "DeletePod", name, uid: pod.uid, why: `its Pod terminated with phase ${pod.phase}` });
  const freesCapacity =
    operation?.type === "Replace" &&
    operation.makesRoom === true &&
    !operation.isAbandoned &&
    name === operation.member;
  const isManaged = view.hasQuorum && (name === joinerOf(operation) || entry === undefined || freesCapacity);
  if (pod !== undefined || isManaged || member?.spec.initialCluster === undefined) return;
  yield act({
    kind: "CreatePod",
    member: name,
    initialClusterState: "existing",
    why: "the member has no Pod",
  });
  const undo = stepToRestorePod(view, one);
  if (undo !== undefined) yield undo;
}
