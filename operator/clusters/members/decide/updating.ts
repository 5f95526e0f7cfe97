// Keeps each member's Pod up to date: the rolling update, and the outdated Pods that do not work.

import type { UpdateOperation } from "../../../model/operation.ts";
import { jwtKeyRefOf } from "../../../model/secret-copies.ts";
import { act, begin, type Step, wait, waitForHealth } from "../../base/decision.ts";
import { isStarting, waitForQuorum } from "../../base/outage.ts";
import { rejectionOfStep } from "../../base/rejected-steps.ts";
import {
  findMember,
  isLosingVolume,
  isVoter,
  type MemberView,
  mayRestart,
  mayServe,
  mustTransferLeadership,
  type View,
} from "../../base/view.ts";
import { checkNewQuotaFits } from "../../storage/decide/quota.ts";
import { cannotReturn } from "./capacity.ts";
import { reasonToReplace } from "./healing.ts";
import { beginReplace } from "./joining.ts";
import { stepToMoveLeader } from "./leaving.ts";
import { podBlockerOf } from "./pod-preconditions.ts";
import { hasRejectedUpdate, waitIfUpdateRejected } from "./undoing.ts";

/** Members that all respond, but have had no leader for this long, are not in an ordinary election. */
const electionMsMax = 30_000;

/** Immediately replaces outdated Pods whose members do not serve, because the new spec may fix them. It needs no quorum. */
export function* stepsToReplaceBrokenPods(view: View): Generator<Step> {
  const { observation, members, templateHash } = view;
  const { spec, status } = observation.cluster;
  for (const one of members) {
    const { name, member, pod } = one;
    if (member === undefined || pod === undefined || pod.isTerminating) continue;
    const isFounder =
      status?.clusterId === undefined ||
      (status.operation?.type === "Restore" && status.operation.member === name);
    if (spec.updateStrategy.type === "OnDelete" && !isFounder) continue;
    if (isLosingVolume(one) || !isOutOfService(view, one) || hasRejectedUpdate(view, one)) continue;
    // A Pod that mounts the original JWT Secret instead of the cluster's copy cannot restart once the original is gone.
    const isCurrent =
      pod.templateHash === templateHash(name) &&
      (pod.isIdle !== true || pod.jwtSecret === jwtKeyRefOf(observation.cluster)?.secretName);
    if (isCurrent || podBlockerOf(observation, name) !== undefined) continue;
    const why = "its Pod does not serve and does not match the spec";
    yield act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why });
  }
}

/** Whether it is certain that the member's Pod neither serves nor restores a backup, so that stopping it costs nothing. */
function isOutOfService({ members, hasQuorum, observation }: View, one: MemberView): boolean {
  const { pod, probe, health, sinceMs } = one;
  // The kubelet reports that a container has started up to a second later.
  if (pod?.isIdle === true && probe?.isParticipating !== true) return true;
  if (pod?.isRestoring === true || pod?.isReady === true || health === "LoginRefused") return false;
  const given = observation.probes[one.name];
  if (probe === undefined) return given?.hasResponded !== false || given.needsVoter !== true;
  const isLeaderless = !hasQuorum && members.every((each) => each.probe?.isParticipating === false);
  return isLeaderless && observation.nowMs - sinceMs > electionMsMax;
}

export function stepToUpdate(view: View): Step | undefined {
  const rejected = waitIfUpdateRejected(view);
  if (rejected !== undefined) return rejected;
  const { spec } = view.observation.cluster;
  const outdated = view.members
    .filter((one) => one.pod?.isTerminating === false && one.pod.templateHash !== view.templateHash(one.name))
    .filter((one) => !isBeyondUpdate(view, one))
    .toSorted(
      (a, b) =>
        Number(a.health === "Healthy") - Number(b.health === "Healthy") ||
        Number(a.isLeader) - Number(b.isLeader),
    )[0];
  if (outdated?.pod === undefined || spec.updateStrategy.type === "OnDelete") return undefined;
  const incompatible = view.members.find((one) => one.exitReason === "UNKNOWN_ENTRY");
  if (incompatible !== undefined && incompatible.name !== outdated.name) {
    return wait(`rolling update is stopped: ${incompatible.name} exited with UNKNOWN_ENTRY`, "NotSafe");
  }
  const unhealthy = view.members.find((one) => isVoter(one) && one.health !== "Healthy" && one !== outdated);
  if (unhealthy !== undefined) return waitForHealth(`not updating ${outdated.name}`, unhealthy);
  if (view.members.some(isLosingVolume)) return undefined;
  const obstacle = podBlockerOf(view.observation, outdated.name);
  if (obstacle !== undefined) {
    return wait(`not updating ${outdated.name}: ${obstacle.message}`, obstacle.reason);
  }
  const tooLarge = checkNewQuotaFits(view.observation, outdated);
  if (tooLarge !== undefined) return tooLarge;
  if (needsOtherNode(view, outdated))
    return beginReplace(
      view,
      outdated,
      "its Pod does not match the spec, and its node would not take it back",
    );
  if (!mayRestart(view, outdated))
    return wait(`restarting ${outdated.name} would lose quorum`, "QuorumAtRisk");
  const { name, pod } = outdated;
  const reason = "its Pod does not match the spec";
  const replaced = act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why: reason });
  // A rejected Pod replacement is retried without an Update operation, unless leadership must be transferred first.
  const skipsOperation =
    rejectionOfStep(view, replaced) !== undefined && !mustTransferLeadership(view, outdated);
  return skipsOperation ? replaced : begin(view.observation, { type: "Update", member: name, reason });
}

export function stepOfUpdate(view: View, { member: name, reason: why }: UpdateOperation): Step {
  const updated = findMember(view, name);
  if (updated?.member === undefined) return { kind: "Finish" };
  // The problem of the new Pod says more than the outage that it has caused.
  if (!view.hasQuorum && updated.problem === undefined) return waitForQuorum(view);
  const { pod } = updated;
  if (view.hasQuorum && isBeyondUpdate(view, updated)) return { kind: "Finish" };
  if (pod === undefined || pod.isTerminating) return wait(`the Pod of ${name} is being recreated`);
  const undone = { kind: "Finish", isUndone: true } as const;
  const isRejected = hasRejectedUpdate(view, updated);
  if (pod.templateHash !== view.templateHash(name) && !isRejected) {
    const replaced = act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why });
    const isBlocked = podBlockerOf(view.observation, name) !== undefined || needsOtherNode(view, updated);
    if (!mayRestart(view, updated) || isBlocked) return undone;
    const transfer = stepToMoveLeader(view, updated, why);
    return transfer ?? (rejectionOfStep(view, replaced) === undefined ? replaced : undone);
  }
  if (updated.health === "Healthy") return isRejected ? undone : { kind: "Finish" };
  return wait(`${name} is not healthy yet: ${updated.reason}`);
}

/** Whether a serving member is due for an update, but could not return to its node. It is then replaced instead of restarted. */
export function needsOtherNode(view: View, one: MemberView): boolean {
  const isDue =
    view.observation.cluster.spec.updateStrategy.type !== "OnDelete" &&
    one.pod?.templateHash !== view.templateHash(one.name);
  return isDue && mayServe(one) && cannotReturn(view, one);
}

/** Whether the member is down and a new Pod is not the remedy, for example because its old Pod is stuck terminating. */
function isBeyondUpdate(view: View, one: MemberView): boolean {
  if (one.health === "Healthy") return false;
  return (
    one.isFenced ||
    one.entry === undefined ||
    (reasonToReplace(view, one) !== undefined && !isStarting(view, one))
  );
}
