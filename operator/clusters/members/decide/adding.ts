// The operations that add a member: Add, and Replace, which also removes one. Each step first checks that the operation is still
// wanted and can still succeed, so that nothing waits for the deadline of an obsolete operation.

import { must } from "../../../../node/common/lib.ts";
import type { Operation } from "../../../api/cluster-status.ts";
import { operationFlagsRevision } from "../../../api/group.ts";
import { isWithin, secondTime } from "../../../lib/time.ts";
import { withAdvice } from "../../../model/advice.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { act, type Step, wait } from "../../decide/decision.ts";
import { isStarting, waitForQuorum } from "../../decide/outage.ts";
import { rejectionOfStep } from "../../decide/rejected-steps.ts";
import {
  findMember,
  hasLeft,
  hasLostVolume,
  isLosingVolume,
  isVoter,
  type MemberView,
  mayRemove,
  mayRestart,
  mayServe,
  needsReplacement,
  type View,
} from "../../decide/view.ts";
import { needsClassChange } from "../../storage/decide/storage.ts";
import { hasSpareVoter, reasonToReplace } from "./healing.ts";
import {
  blocksPromotion,
  freeSlot,
  isStuck,
  learnersOf,
  needsTwoLearners,
  stepToAddLearner,
  stepToCleanUpMember,
  stepToPromote,
  stepToRollBackJoin,
} from "./joining.ts";
import { mustLeave, stepToMoveLeader, stepToRemove, stepToReplaceCorruptLeader } from "./leaving.ts";
import { failJoin, failuresMax } from "./retries.ts";
import { holdsRoomOf, isTiedToNode, lacksRoom, mayHoldRoomOf } from "./room.ts";
import { stepToUpdate } from "./updating.ts";

/** How long a new member waits for a node before a healthy member makes room. It is the cluster autoscaler's default limit. */
const autoscalerMsMax = 900_000;
/** How long a new member's Pod may take to be scheduled where there is room for it, which includes provisioning its volume. */
const schedulingMsMax = 180_000;
/** Members count a peer as connected only after 5 s, and may reject a membership change until then. */
const connectionsSettleMs = 10_000;

export function stepOfAdd(view: View, operation: Operation): Step {
  if (!view.hasQuorum) return waitForQuorum(view);
  const { member: name, reason: why } = operation;
  const joiner = findMember(view, name);
  if (!isVoter(joiner)) {
    const isObsolete = view.members.filter(isVoter).length >= view.observation.cluster.spec.replicas;
    const end = stepToEndJoin(view, operation, name, isObsolete);
    if (end !== undefined) return end;
    // This operation was started to add a second learner, which is no longer needed.
    if (joiner?.entry === undefined && view.learners.length > 0 && !needsTwoLearners(view)) {
      return { kind: "Finish", isUndone: true };
    }
    const joining =
      stepToReplaceCorruptLeader(view, why) ?? stepToStart(view, name, why) ?? stepToAwaitBothLearners(view);
    if (joining !== undefined) return joining;
    if (joiner !== undefined && blocksPromotion(view)) {
      return hasCaughtUp(view, joiner) ? { kind: "Finish" } : wait(`waiting for ${name} to catch up`);
    }
  }
  // The second learner is promoted immediately after the first.
  const second =
    isVoter(joiner) && view.voters.length === 2
      ? learnersOf(view).find((one) => hasCaughtUp(view, one))
      : undefined;
  return stepToPromote(second ?? must(joiner, "a member that joins is known"), why) ?? { kind: "Finish" };
}

/**
 * Returns the next step until the learner responds. With two learners, both are added before either gets a Pod, because a
 * starting member must know the complete member list. They then start together.
 */
function stepToStart(view: View, name: string, why: string): Step | undefined {
  const joiner = findMember(view, name);
  const own = stepToAddLearner(view, name, joiner?.member?.spec.slot ?? freeSlot(view), why);
  if (!needsTwoLearners(view) || joiner?.entry === undefined) return own;
  const other = learnersOf(view).find((one) => one.name !== name);
  if (other === undefined) return joiner.pod === undefined ? { kind: "Finish" } : own;
  if (own?.kind === "Act" || other.member === undefined || mustLeave(other)) return own;
  const step = stepToAddLearner(view, other.name, other.member.spec.slot, why);
  return step?.kind === "Act" ? step : own;
}

/** Delays a promotion until two learners have caught up. The second learner is added by a separate Add operation. */
function stepToAwaitBothLearners(view: View): Step | undefined {
  if (!needsTwoLearners(view)) return undefined;
  const learners = learnersOf(view).filter(({ probe }) => probe !== undefined);
  if (learners.length < 2) return { kind: "Finish" };
  const behind = learners.find((one) => !hasCaughtUp(view, one));
  return behind === undefined
    ? undefined
    : wait(`waiting for ${behind.name} to catch up; both learners are promoted together`);
}

export function stepOfReplace(view: View, operation: Operation): Step {
  if (!view.hasQuorum) return waitForQuorum(view);
  const { reason: why } = operation;
  const name = must(operation.replacement, "a replacement has a name");
  const [old, joiner] = [findMember(view, operation.member), findMember(view, name)];
  if (joiner !== undefined && isVoter(joiner)) return stepAfterPromotion(view, joiner, old, why);
  if (old?.entry === undefined) {
    const step = stepToBringIn(view, operation, { name, slot: old?.member?.spec.slot, isObsolete: false });
    // The successor gets the new member list and its vote first. If it has to wait, the cleanup may make room for it.
    const isReady =
      step.kind === "Act" && step.action.kind !== "AddLearner" && rejectionOfStep(view, step) === undefined;
    return isReady ? step : (stepToCleanUpMember(view, old, "Quarantine", why) ?? step);
  }
  // A member that crashes has no exit reason while it restarts, so only one that serves or is fenced has recovered.
  const hasRecovered =
    (mayServe(old) || old.isFenced) &&
    !needsClassChange(view, old) &&
    reasonToReplace(view, old) === undefined;
  if (rejectsLearner(view, operation, old))
    return { kind: "UpdateOperation", operation: { ...operation, order: "RemoveFirst" } };
  const isObsolete = hasRecovered || (hasSpareVoter(view) && mayRemove(view, old));
  const step =
    (isObsolete || operation.isAbandoned
      ? undefined
      : (stepToRemoveFirst(view, operation, old, joiner) ?? stepToMakeRoom(view, operation, old, joiner))) ??
    stepToBringIn(view, operation, { name, slot: old.member?.spec.slot, isObsolete });
  // A member that is down leaves first, so that the quorum never grows while a vote is missing.
  return isPromotion(step) && !mayServe(old) ? stepToRemove(view, old, why) : step;
}

/** Whether strict reconfiguration checks have rejected the learner for good, as they do while a voter is down. */
function rejectsLearner(
  { observation, members }: View,
  { order, startedAt }: Operation,
  old: MemberView,
): boolean {
  const { unhealthyAtMs } = observation;
  if (unhealthyAtMs === undefined || order !== "LearnerFirst" || old.health === "Healthy") return false;
  const changedAtMs = members.filter(({ health }) => health === "Healthy").map(({ sinceMs }) => sinceMs);
  return unhealthyAtMs - Math.max(Date.parse(startedAt), ...changedAtMs) >= connectionsSettleMs;
}

/** Returns the next step for a successor that does not vote yet, up to its promotion. */
function stepToBringIn(
  view: View,
  operation: Operation,
  {
    name,
    slot = freeSlot(view),
    isObsolete,
  }: { readonly name: string; readonly slot: number | undefined; readonly isObsolete: boolean },
): Step {
  const { reason: why } = operation;
  const joiner = findMember(view, name);
  return (
    stepToEndJoin(view, operation, name, isObsolete) ??
    stepToReplaceCorruptLeader(view, why) ??
    stepToAddLearner(view, name, slot, why) ??
    (joiner !== undefined && hasCaughtUp(view, joiner) ? stepToPromote(joiner, why) : undefined) ??
    wait(`waiting for ${name} to catch up`)
  );
}

function isPromotion(step: Step): boolean {
  return step.kind === "Act" && step.action.kind === "PromoteMember";
}

/** Adds the successor to the client Service, removes the old member, deletes its Pod and object, and quarantines its PVC. */
function stepAfterPromotion(view: View, joiner: MemberView, old: MemberView | undefined, why: string): Step {
  const labeling = stepToPromote(joiner, why);
  if (labeling !== undefined) return labeling;
  if (old?.entry === undefined)
    return stepToCleanUpMember(view, old, "Quarantine", why) ?? { kind: "Finish" };
  // Removing the old member is unsafe if another voter has failed since. The operation is then canceled, so that the
  // next reconcile can choose which member to repair first.
  return mayRemove(view, old) ? stepToRemove(view, old, why) : { kind: "Finish", isUndone: true };
}

/** Removes a failed member before its successor has started, if the successor cannot start otherwise. */
function stepToRemoveFirst(
  view: View,
  operation: Operation,
  old: MemberView,
  joiner: MemberView | undefined,
): Step | undefined {
  if (mayServe(old) || !mayRemove(view, old)) return undefined;
  // A successor would have the same image and resources, so a member that fails for those keeps its place and its data.
  // So does one whose new Pod may be about to serve, or that went down only briefly while it was being moved.
  const isBriefly = old.health !== "Failed" && reasonToReplace(view, old) === undefined;
  const mayRecover = isBriefly || isStarting(view, old) || (old.problem !== undefined && !isTiedToNode(old));
  const isBeyondRepair = needsReplacement(old) || hasLostVolume(old);
  const isBlocking =
    joiner !== undefined &&
    (isBeyondRepair ? lacksRoom(view, joiner) : mayHoldRoomOf(view, old, joiner) && !mayRecover);
  return isBlocking || operation.order === "RemoveFirst"
    ? stepToRemove(view, old, operation.reason)
    : undefined;
}

/** Stops a healthy member whose Pod is in the way. It stays a voter, and gets its Pod back if the successor does not join. */
function stepToMakeRoom(
  view: View,
  operation: Operation,
  old: MemberView,
  joiner: MemberView | undefined,
): Step | undefined {
  const { observation } = view;
  const { pod, name } = old;
  if (joiner === undefined || pod?.isTerminating !== false || !mayServe(old)) return undefined;
  const why = `the Pod of ${joiner.name} needs the room`;
  if ((operation.makesRoom === true || old.isFenced) && mayRestart(view, old))
    return stepToMoveLeader(view, old, why) ?? act({ kind: "DeletePod", name, uid: pod.uid, why });
  if (operation.makesRoom === true || !mayMakeRoom(view, old, joiner)) return undefined;
  // A short progress deadline shortens the wait. No autoscaler raises a quota.
  const waitMs = Math.min(autoscalerMsMax, 1_500 * observation.cluster.spec.progressDeadlineSeconds);
  if (joiner.pod !== undefined && isWithin(waitMs, operation.startedAt, observation.nowMs)) return undefined;
  // The data on a PVC that is being deleted is lost with the Pod, so that member could not come back.
  if (isLosingVolume(old)) {
    const step = stepToRemove(view, old, why);
    const warning = { reason: "RemovingHealthyMember", message: `${name} is removed first, because ${why}` };
    return step.kind === "Act" && step.action.kind === "RemoveMember" ? { ...step, warning } : step;
  }
  return {
    kind: "UpdateOperation",
    operation: { ...operation, makesRoom: true, startedAt: secondTime(observation.nowMs) },
    warning: { reason: "StoppingHealthyMember", message: `${name} is stopped, because ${why}` },
  };
}

function mayMakeRoom(view: View, old: MemberView, joiner: MemberView): boolean {
  const { cluster, crdRevision = operationFlagsRevision } = view.observation;
  const isFull = view.healthyVoters >= Math.max(3, view.voters.length, cluster.spec.replicas);
  const mayRetry =
    (cluster.status?.failedJoins ?? 0) < failuresMax.late && crdRevision >= operationFlagsRevision;
  return isFull && mayRetry && mayRemove(view, old) && holdsRoomOf(view, old, joiner);
}

/** Returns the next step to give up on the new member with this name, or undefined while it should still join. */
function stepToEndJoin(
  view: View,
  operation: Operation,
  name: string,
  isObsolete: boolean,
): Step | undefined {
  const { cluster, nowMs } = view.observation;
  const joiner = findMember(view, name);
  if (operation.isAbandoned === true)
    return stepToRollBackJoin(view, name, "its operation was abandoned") ?? { kind: "Finish" };
  // The member was removed externally. Its data belongs to the removed ID, so it cannot be added again.
  if (joiner !== undefined && hasLeft(joiner)) return { kind: "Finish", isUndone: true };
  const { metadata, spec } = joiner?.member ?? {};
  const hasOtherClass =
    spec !== undefined && spec.storage.storageClassName !== cluster.spec.storage.storageClassName;
  if (
    isObsolete ||
    metadata?.deletionTimestamp !== undefined ||
    (hasOtherClass && joiner?.volume?.bound === undefined)
  )
    return { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } };
  const { failedJoins = 0 } = cluster.status ?? {};
  const defect = joiner && defectOf(view, joiner);
  if (defect !== undefined) {
    const message = `${name} cannot join: ${defect}`;
    if (failedJoins < failuresMax.broken) return failJoin(view, operation, message);
    return wait(
      `${message}. After ${failedJoins} failed attempts, delete its EtcdLikeMember to try again`,
      "JoinFailed",
    );
  }
  const old = operation.type === "Replace" ? findMember(view, operation.member) : undefined;
  if (joiner !== undefined && lacksRoom(view, joiner)) {
    // The old member makes room once the autoscaler has had its time.
    if (old !== undefined && operation.makesRoom !== true && mayMakeRoom(view, old, joiner)) return undefined;
    // Updated Pods may need less room. The pause before the next attempt lets the update begin.
    if (stepToUpdate({ ...view, members: view.members.filter(isVoter) })?.kind === "Begin")
      return failJoin(view, operation, `${name} has no room, so the other members are updated first`);
  }
  const isUnplaced =
    joiner?.pod?.nodeName === undefined && !isWithin(schedulingMsMax, operation.startedAt, nowMs);
  if (operation.makesRoom === true && isUnplaced)
    return failJoin(
      view,
      operation,
      `${name} has no room even without ${operation.member}, which starts again`,
    );
  // A member that has waited for a node gets the whole deadline once it has one. The kubelet reports that a moment later.
  const { pod } = joiner ?? {};
  const placedMs =
    pod?.nodeName === undefined
      ? 0
      : (pod.startedMs ?? Math.min(nowMs, (pod.createdMs ?? 0) + autoscalerMsMax));
  const startedAt = secondTime(Math.max(Date.parse(operation.startedAt), placedMs));
  if (!isOverdue(view.observation, { ...operation, startedAt }) || failedJoins >= failuresMax.late)
    return undefined;
  const rejection = view.observation.rejections?.findLast(({ action }) => action.endsWith(` ${name}`));
  const cause = rejection === undefined ? joiner?.reason : withAdvice(rejection.message, rejection.reason);
  return failJoin(view, operation, `${name} did not join in time${cause ? `: ${cause}` : ""}`);
}

/** Returns why a new member will never catch up, where another one could. */
function defectOf(view: View, joiner: MemberView): string | undefined {
  const { pod, exitReason } = joiner;
  if (needsReplacement(joiner)) return `it exited with ${exitReason}`;
  if (hasLostVolume(joiner) || isLosingVolume(joiner)) return "its volume is lost";
  if (isStuck(view, joiner)) return "its Pod does not terminate";
  return isTiedToNode(joiner) && view.observation.nowMs - (pod?.createdMs ?? 0) > schedulingMsMax
    ? joiner.reason
    : undefined;
}

/** Whether the learner has reached 90% of the leader's commit index, as promotion requires. Removals wait for this. */
function hasCaughtUp(view: View, learner: MemberView): boolean {
  const leaderIndex = view.leader?.probe?.raftIndex;
  return leaderIndex !== undefined && (learner.probe?.raftIndex ?? 0) >= leaderIndex * 0.9;
}
