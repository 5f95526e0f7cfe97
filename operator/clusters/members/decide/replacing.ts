// The Replace operation, in which a successor takes the place of an old member. `replacementPhaseOf` names its phase, and each
// phase has one function. docs/internals/operator.md has the diagram.

import { must } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import { secondTime } from "../../../lib/time.ts";
import type { ReplaceOperation } from "../../../model/operation.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { isStarting, waitForQuorum } from "../../base/outage.ts";
import { lacksCapacity, rejectionOfStep } from "../../base/rejected-steps.ts";
import {
  findMember,
  hasLostVolume,
  isLosingVolume,
  isVoter,
  type MemberView,
  mayRemove,
  mayRestart,
  mayServe,
  needsReplacement,
  type View,
} from "../../base/view.ts";
import { needsClassChange } from "../../storage/decide/storage.ts";
import {
  cannotReturn,
  canStopForSuccessor,
  holdsQuotaOf,
  isTiedToNode,
  mayFreeCapacity,
  mayHoldCapacityOf,
} from "./capacity.ts";
import { stepToGiveUp, stepToUndoJoin } from "./giving-up.ts";
import { hasSpareVoter, reasonToReplace } from "./healing.ts";
import { freeSlot, hasCaughtUp, stepToAddLearner, stepToCleanUpMember, stepToPromote } from "./joining.ts";
import { stepToMoveLeader, stepToRemove, stepToReplaceCorruptLeader } from "./leaving.ts";
import { failuresMax } from "./retries.ts";
import { needsOtherNode } from "./updating.ts";

/** Members count a peer as connected only after 5 s, and may reject a membership change until then. */
const connectionsSettleMs = 10_000;

interface Replacement {
  readonly view: View;
  readonly operation: ReplaceOperation;
  /** Undefined once it is cleaned up. */
  readonly old: MemberView | undefined;
  /** Undefined until its EtcdLikeMember exists. */
  readonly successor: MemberView | undefined;
}

const phases = {
  Joining: whileJoining,
  FreeingCapacity: whileFreeingCapacity,
  RemovingFirst: whileRemovingFirst,
  JoiningAlone: whileJoiningAlone,
  RemovingOld: whileRemovingOld,
  CleaningUp: whileCleaningUp,
  RollingBack: whileRollingBack,
} as const;

export function stepOfReplace(view: View, operation: ReplaceOperation): Step {
  if (!view.hasQuorum) return waitForQuorum(view);
  const [old, successor] = [findMember(view, operation.member), findMember(view, operation.replacement)];
  return phases[replacementPhaseOf(view, operation)]({ view, operation, old, successor });
}

/** The phase follows from the member list and the record, so the result is only meaningful with quorum. */
export function replacementPhaseOf(view: View, operation: ReplaceOperation): keyof typeof phases {
  const isOldListed = findMember(view, operation.member)?.entry !== undefined;
  if (isVoter(findMember(view, operation.replacement))) return isOldListed ? "RemovingOld" : "CleaningUp";
  if (operation.isAbandoned === true) return "RollingBack";
  if (!isOldListed) return "JoiningAlone";
  if (operation.makesRoom === true) return "FreeingCapacity";
  return operation.order === "RemoveFirst" ? "RemovingFirst" : "Joining";
}

/** The successor joins as a learner beside the old member, and is promoted. */
function whileJoining(replacement: Replacement): Step {
  return (
    stepToChangeOrder(replacement) ??
    stepToWithdraw(replacement) ??
    stepToRemoveBlockingMember(replacement) ??
    stepToStopFencedMember(replacement) ??
    stepToBeginFreeingCapacity(replacement) ??
    stepToJoinBesideOld(replacement)
  );
}

/** The healthy old member is stopped, so that the successor's Pod fits. It stays a voter, and a rollback starts it again. */
function whileFreeingCapacity(replacement: Replacement): Step {
  return (
    stepToChangeOrder(replacement) ??
    stepToWithdraw(replacement) ??
    stepToRemoveForLearner(replacement) ??
    stepToRemoveBlockingMember(replacement) ??
    stepToKeepOld(replacement) ??
    stepToStopOld(replacement) ??
    stepToJoinBesideOld(replacement)
  );
}

/** The members reject a learner while the old member is down, so that is removed first. It may recover before. */
function whileRemovingFirst(replacement: Replacement): Step {
  return stepToWithdraw(replacement) ?? stepToRemoveForLearner(replacement) ?? whileJoining(replacement);
}

/** The old member has left the member list, and the successor joins. */
function whileJoiningAlone(replacement: Replacement): Step {
  const { view, operation, successor: joiner } = replacement;
  const { replicas } = view.observation.cluster.spec;
  // spec.replicas was lowered meanwhile.
  const isObsolete = replicas > 0 && view.voters.length >= replicas;
  const step = isObsolete
    ? stepToGiveUp({ view, operation, name: operation.replacement, joiner, isObsolete })
    : undefined;
  return withCleanUp(replacement, step ?? stepToJoin(replacement));
}

/** The successor votes. It is added to the client Service, and the old member is removed. */
function whileRemovingOld({ view, operation: { reason }, ...members }: Replacement): Step {
  const old = must(members.old, "the old member is in the list");
  const labeling = stepToPromote(must(members.successor, "the successor votes"), reason);
  if (labeling !== undefined) return labeling;
  // The removal is unsafe if another voter has failed since. The operation is then canceled, so that the next reconcile
  // can choose which member to repair first.
  return mayRemove(view, old) ? stepToRemove(view, old, reason) : { kind: "Finish", isUndone: true };
}

/** The old member's Pod and object are deleted, and its PVC is quarantined. */
function whileCleaningUp({ view, operation: { reason }, old, successor }: Replacement): Step {
  return (
    stepToPromote(must(successor, "the successor votes"), reason) ??
    stepToCleanUpMember(view, old, "Quarantine", reason) ?? { kind: "Finish" }
  );
}

/** The successor is removed again. giving-up.ts lists the reasons. */
function whileRollingBack(replacement: Replacement): Step {
  const { view, operation, old } = replacement;
  const step = stepToUndoJoin(view, operation.replacement);
  return old?.entry === undefined ? withCleanUp(replacement, step) : step;
}

/** The successor gets the new member list and its vote first. If it has to wait, the cleanup may free capacity for it. */
function withCleanUp({ view, operation, old }: Replacement, step: Step): Step {
  const isReady =
    step.kind === "Act" && step.action.kind !== "AddLearner" && rejectionOfStep(view, step) === undefined;
  return isReady ? step : (stepToCleanUpMember(view, old, "Quarantine", operation.reason) ?? step);
}

/** Returns the next step for the successor, up to its promotion. */
function stepToJoin({ view, operation, old, successor }: Replacement): Step {
  const { replacement: name, reason: why } = operation;
  const awaitsCapacity =
    old !== undefined && successor !== undefined && mayFreeCapacity(view, old, successor);
  return (
    stepToGiveUp({ view, operation, name, joiner: successor, isObsolete: false, awaitsCapacity }) ??
    stepToReplaceCorruptLeader(view, why) ??
    stepToAddLearner(view, name, old?.member?.spec.slot ?? freeSlot(view), why) ??
    (successor !== undefined && hasCaughtUp(view, successor) ? stepToPromote(successor, why) : undefined) ??
    wait(`waiting for ${name} to catch up`)
  );
}

/** An old member that is down leaves just before the promotion, so that the quorum never grows while a vote is missing. */
function stepToJoinBesideOld(replacement: Replacement): Step {
  const { view, operation, old } = replacement;
  const step = stepToJoin(replacement);
  const isPromotion = step.kind === "Act" && step.action.kind === "PromoteMember";
  if (!isPromotion || old === undefined || mayServe(old)) return step;
  const isComing = old.health === "Starting" && isStarting(view, old);
  return isComing ? wait(`waiting for ${old.name} to start`) : stepToRemove(view, old, operation.reason);
}

/** Gives up if the old member has recovered, or can leave without a successor. */
function stepToWithdraw({ view, operation, old, successor }: Replacement): Step | undefined {
  if (old === undefined) return undefined;
  // A member that crashes has no exit reason while it restarts, so only one that serves or is fenced has recovered.
  const hasRecovered =
    (mayServe(old) || old.isFenced) &&
    !needsClassChange(view, old) &&
    !needsOtherNode(view, old) &&
    reasonToReplace(view, old) === undefined;
  const isObsolete = hasRecovered || (hasSpareVoter(view) && mayRemove(view, old));
  return isObsolete
    ? stepToGiveUp({ view, operation, name: operation.replacement, joiner: successor, isObsolete })
    : undefined;
}

/** Records that strict reconfiguration checks have rejected the learner for good, as they do while a voter is down. */
function stepToChangeOrder({ view, operation, old }: Replacement): Step | undefined {
  const { unhealthyAtMs } = view.observation;
  if (unhealthyAtMs === undefined || operation.order !== "LearnerFirst" || old?.health === "Healthy")
    return undefined;
  const changedAtMs = view.members.filter(({ health }) => health === "Healthy").map(({ sinceMs }) => sinceMs);
  const settledAtMs = Math.max(Date.parse(operation.startedAt), ...changedAtMs) + connectionsSettleMs;
  if (unhealthyAtMs < settledAtMs) return undefined;
  return { kind: "UpdateOperation", operation: { ...operation, order: "RemoveFirst" } };
}

function stepToRemoveForLearner({ view, operation, old }: Replacement): Step | undefined {
  if (operation.order !== "RemoveFirst" || old === undefined || mayServe(old) || !mayRemove(view, old))
    return undefined;
  return stepToRemove(view, old, operation.reason);
}

/** Removes a failed member before its successor has started, if the successor cannot start otherwise. */
function stepToRemoveBlockingMember({ view, operation, old, successor }: Replacement): Step | undefined {
  if (old === undefined || successor === undefined || mayServe(old) || !mayRemove(view, old))
    return undefined;
  // A successor would have the same image and resources, so a member that fails for those keeps its place and its data.
  // So does one whose new Pod may be about to serve, or that went down only briefly while it was being moved.
  const isBriefly = old.health !== "Failed" && reasonToReplace(view, old) === undefined;
  const mayRecover = isBriefly || isStarting(view, old) || (old.problem !== undefined && !isTiedToNode(old));
  const isBeyondRepair = needsReplacement(old) || hasLostVolume(old);
  const isBlocking = isBeyondRepair
    ? lacksCapacity(view, successor)
    : mayHoldCapacityOf(view, old, successor) && !mayRecover;
  return isBlocking ? stepToRemove(view, old, operation.reason) : undefined;
}

/** No other operation runs meanwhile, so the replacement itself stops an old member that a user has fenced. */
function stepToStopFencedMember(replacement: Replacement): Step | undefined {
  return replacement.old?.isFenced === true ? stepToStopOld(replacement) : undefined;
}

/** Returns to the phase Joining if the old member's node has changed before the stop, and would not take it back. */
function stepToKeepOld({ view, operation, old, successor }: Replacement): Step | undefined {
  if (successor === undefined || old?.pod?.isTerminating !== false || !mayServe(old)) return undefined;
  if (isRiskAccepted(view, successor) || !cannotReturn(view, old)) return undefined;
  const { makesRoom: _, ...joining } = operation;
  return { kind: "UpdateOperation", operation: joining };
}

function stepToStopOld({ view, old, successor }: Replacement): Step | undefined {
  if (successor === undefined || old?.pod?.isTerminating !== false || !mayServe(old)) return undefined;
  if (!mayRestart(view, old)) return undefined;
  const why = `the Pod of ${successor.name} needs its capacity`;
  // Unless a user has decided it, the successor's Pod must pass a dry run first.
  const check =
    old.isFenced || isRiskAccepted(view, successor)
      ? {}
      : ({ isReplaced: true, successor: successor.name } as const);
  const stop = act({ kind: "DeletePod", name: old.name, uid: old.pod.uid, ...check, why });
  return rejectionOfStep(view, stop) === undefined ? (stepToMoveLeader(view, old, why) ?? stop) : undefined;
}

function isRiskAccepted({ observation: { cluster } }: View, successor: MemberView): boolean {
  return cluster.metadata.annotations?.[annotations.freeCapacityFor] === successor.name;
}

function stepToBeginFreeingCapacity({ view, operation, old, successor }: Replacement): Step | undefined {
  if (old === undefined || successor === undefined || !lacksCapacity(view, successor)) return undefined;
  const { nowMs } = view.observation;
  const isWanted = isRiskAccepted(view, successor) || isSafeToFreeCapacity(view, old, successor);
  if (!isWanted || !canStopForSuccessor(view, old)) return undefined;
  const why = `the Pod of ${successor.name} needs its capacity`;
  // The data on a PVC that is being deleted is lost with the Pod, so that member has to go anyway.
  if (isLosingVolume(old)) {
    const step = stepToRemove(view, old, why);
    const message = `${old.name} is removed first, because ${why}`;
    const isRemoval = step.kind === "Act" && step.action.kind === "RemoveMember";
    return isRemoval ? { ...step, warning: { reason: "RemovingHealthyMember", message } } : step;
  }
  return {
    kind: "UpdateOperation",
    operation: { ...operation, makesRoom: true, startedAt: secondTime(nowMs) },
    warning: { reason: "StoppingHealthyMember", message: `${old.name} is stopped, because ${why}` },
  };
}

/** Whether a quota is the successor's obstacle, and the old member can start again if another one follows. */
function isSafeToFreeCapacity(view: View, old: MemberView, successor: MemberView): boolean {
  const { spec, status } = view.observation.cluster;
  const isComplete = view.healthyVoters >= Math.max(view.voters.length, spec.replicas);
  const mayRetry = (status?.failedJoins ?? 0) < failuresMax.late;
  const canComeBack = isLosingVolume(old) || !cannotReturn(view, old);
  // A quota's rejection hides that the nodes are full too, and a Pod that waits for one would take the old member's capacity.
  const hasNoRival = view.observation.hasUnscheduledPods === false;
  return isComplete && mayRetry && canComeBack && hasNoRival && holdsQuotaOf(view, old, successor);
}
