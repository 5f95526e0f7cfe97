// Tells apart the reasons why no member returns the member list: the members restart as planned, the operator cannot reach them
// or log in, or the quorum is lost. It also keeps the time of an outage from counting against the members.

import type { ClusterStatus } from "../../api/cluster-status.ts";
import { secondTime } from "../../lib/time.ts";
import { credentialsRefOf, passwordKeyOf, rootPasswordRefOf } from "../../model/accounts.ts";
import { type Cause, causeOfProblem } from "../../model/causes.ts";
import { isHibernating } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import { joinerOf } from "../../model/operation.ts";
import { quorumOf } from "../../model/quorum.ts";
import { isOverdue } from "../../model/time-limits.ts";
import { hasTls } from "../../model/tls-names.ts";
import { isUsable } from "../../model/volumes.ts";
import { type Step, wait } from "./decision.ts";
import { lacksCapacity, rejectionOfCreation } from "./rejected-steps.ts";
import {
  findMember,
  isLosingVolume,
  isVoter,
  type MemberView,
  nameWithNode,
  type View,
  viewOf,
} from "./view.ts";

/** A member that the operator has restarted counts as failed if it does not serve after this long. */
const plannedStartMs = 120_000;
/** A Pod may stay Ready for this long after its member or its node has failed. */
const readinessLagMs = 60_000;

export interface Outage {
  readonly reason: "LoginRefused" | "MembersUnreachable" | "Restarting" | "QuorumLost";
  readonly message: string;
  /** Set if more is known than the reason says. */
  readonly cause?: Cause;
}

/** Returns why the operator sees no quorum. */
export function outageOf(view: View): Outage {
  const { members, observation } = view;
  const lockout = lockoutOf(observation);
  if (lockout !== undefined) return { reason: "LoginRefused", message: lockout };
  if (isRestarting(view)) return { reason: "Restarting", message: "waiting for the members to start" };
  const cutOff = members.filter(({ isCutOff }) => isCutOff).map(({ name }) => name);
  if (cutOff.length > 0) {
    const message = `the operator cannot reach ${cutOff.join(", ")}, but the cluster may be serving, because their Pods are Ready`;
    const isNetwork = members.some((one) => suspectsNetwork(view, one));
    return { reason: "MembersUnreachable", message, ...(isNetwork && { cause: { code: "CutOff" } }) };
  }
  const silent = members.filter(({ probe }) => probe === undefined).map(nameWithNode);
  const blocking = unformedRestoreOf(view);
  const message =
    `quorum is lost: ${silent.length === 0 ? "" : `no response from ${silent.join(", ")}. `}` +
    "If a change of the spec caused this, revert it. Bring the nodes and volumes back; if they are lost for good, " +
    (blocking === undefined
      ? "create an EtcdLikeRestore"
      : `delete EtcdLikeRestore ${blocking}, which quarantines the new PVC and starts the old members again`);
  return { reason: "QuorumLost", message };
}

/** Returns the name of an EtcdLikeRestore that has not formed its cluster yet. No other restore starts before it ends. */
function unformedRestoreOf(view: View): string | undefined {
  const { operation } = view;
  if (operation?.type !== "Restore") return undefined;
  return findMember(view, operation.member)?.member?.spec.clusterId === undefined ? operation.run : undefined;
}

/** Returns why the operator cannot authenticate, if the members respond but reject its login. */
export function lockoutOf({ probes, memberList, cluster, passwords }: Observation): string | undefined {
  if (memberList !== undefined) return undefined;
  const rejected = Object.values(probes).find(
    (probe) => !probe.hasResponded && probe.isLoginRejected === true,
  );
  if (rejected === undefined || rejected.hasResponded) return undefined;
  const { auth } = cluster.spec;
  const account = auth?.enabled === true ? "root" : "a user with the root role";
  const ref = rootPasswordRefOf(cluster);
  const isNamed = auth !== undefined || credentialsRefOf(cluster) !== undefined;
  const unusable = !isNamed ? undefined : passwords.get(passwordKeyOf(ref))?.problem;
  if (unusable !== undefined) {
    return (
      `the operator cannot authenticate to the members (${rejected.error}), and Secret ` +
      `${ref.secret} is not usable: ${unusable}`
    );
  }
  const remedy = isNamed
    ? `put the username and password of ${account} into Secret ${ref.secret}`
    : "set spec.auth.credentialsSecretRef to a Secret with a username and password";
  return `the operator cannot authenticate to the members (${rejected.error}): ${remedy}`;
}

/** Whether the operator has stopped the members, and enough of them are on their way back. Otherwise it is an outage. */
function isRestarting(view: View): boolean {
  const { members, observation, operation } = view;
  const { votingMembers = members.length } = observation.cluster.status ?? {};
  if (operation?.type === "Restore" && operation.isPreparing !== true) {
    const { problem, pod, member, volume } = findMember(view, operation.member) ?? {};
    if (member?.spec.clusterId !== undefined && !isUsable(volume)) return false;
    return problem === undefined && pod?.restoreError === undefined && !isOverdue(observation, operation);
  }
  // A new member gets no Pod while a voter lacks capacity.
  const heldBack = members.some((one) => lacksCapacity(view, one)) ? joinerOf(operation) : undefined;
  const coming = members.filter(
    (one) => one.health === "Lagging" || (one.name !== heldBack && isStarting(view, one)),
  );
  return (
    isRestartPlanned(view) &&
    coming.length >= quorumOf(votingMembers) &&
    coming.some((one) => isStarting(view, one))
  );
}

export function waitForQuorum(view: View): Step {
  const { reason, message, cause } = outageOf(view);
  return wait(message, reason === "Restarting" ? "Waiting" : reason, cause);
}

/** Whether the members are to stop. Those whose PVCs are being deleted first get successors, or the data would be lost. */
export function isStopping(observation: Observation): boolean {
  return isHibernating(observation.cluster) && !viewOf(observation).members.some(isLosingVolume);
}

/** Whether the operator has stopped the members that the quorum needs, and not all have served since. */
export function isRestartPlanned({ observation: { cluster } }: View): boolean {
  const { stage, operation, votingMembers = 0 } = cluster.status ?? {};
  const isUpdatingAlone = operation?.type === "Update" && votingMembers === 1;
  return stage === "Hibernated" || stage === "Restarting" || isUpdatingAlone;
}

/** Returns status.stage. `clusterId` is the ID that the status is about to get. */
export function stageOf(view: View, clusterId: string | undefined): NonNullable<ClusterStatus["stage"]> {
  const { observation, members, hasQuorum } = view;
  const { cluster } = observation;
  // No member list is trusted before the cluster ID has been written.
  if (clusterId === undefined || cluster.status?.clusterId === undefined) return "Forming";
  if (isStopping(observation) && !(cluster.spec.paused && hasQuorum)) return "Hibernated";
  if (!hasQuorum) return outageOf(view).reason === "Restarting" ? "Restarting" : "Running";
  const late = members.filter((one) => isVoter(one) && one.health !== "Healthy");
  return isRestartPlanned(view) && late.some((one) => isStarting(view, one)) ? "Restarting" : "Running";
}

/** Whether nothing keeps the member from starting, and it has not taken too long yet. */
export function isStarting(
  { observation }: View,
  { name, pod, volume, problem, isFenced }: MemberView,
): boolean {
  const { nowMs, cluster } = observation;
  if (problem !== undefined || isFenced || !isUsable(volume)) return false;
  if (pod === undefined)
    return !cluster.spec.paused && rejectionOfCreation(observation, "CreatePod", name) === undefined;
  const sinceMs = pod.graceEndsAtMs ?? (pod.exit === undefined ? pod.createdMs : undefined);
  return nowMs - (sinceMs ?? 0) < plannedStartMs;
}

/** Whether the network is the likely reason why a member does not respond, rather than a crash or a missing certificate. */
export function suspectsNetwork(
  { observation: { cluster, access, nowMs } }: View,
  { isCutOff, sinceMs }: MemberView,
): boolean {
  return (
    isCutOff && nowMs - sinceMs >= readinessLagMs && (access !== undefined || !hasTls(cluster, "client"))
  );
}

/** Returns the cause that a user has to act on, if one is known for this member, which is not healthy. */
export function causeOfFailure(view: View, one: MemberView): Cause | undefined {
  if (one.isCutOff) return suspectsNetwork(view, one) ? { code: "CutOff" } : undefined;
  if (one.exitReason !== undefined) return { code: one.exitReason };
  if (one.problem !== undefined) return causeOfProblem(one.problem);
  const isSilent = one.pod?.address !== undefined && one.probe === undefined && !one.pod.isTerminating;
  if (!isSilent || one.health === "LoginRefused" || isStarting(view, one)) return undefined;
  return { code: one.entry?.isLearner === true ? "LearnerNotResponding" : "NotResponding" };
}

/** Whether members can be expected to become healthy and to join. For that they need a quorum, and the operator's help. */
function isOperating(observation: Observation): boolean {
  return observation.memberList !== undefined && !observation.cluster.spec.paused && !isStopping(observation);
}

/** Returns status.interruptedAt. */
export function interruptionRecordOf(observation: Observation): Pick<ClusterStatus, "interruptedAt"> {
  const { cluster, nowMs } = observation;
  if (isOperating(observation) || cluster.status?.clusterId === undefined) return {};
  return { interruptedAt: cluster.status.interruptedAt ?? secondTime(nowMs) };
}

/**
 * Returns the cluster with the timers of its status moved forward by an outage, a hibernation or a pause that has just ended.
 * That time must not count towards a member's replacement or an operation's deadline.
 */
export function withoutInterruption(cluster: Cluster, observation: Observation): Cluster {
  const { interruptedAt } = cluster.status ?? {};
  if (interruptedAt === undefined || !isOperating(observation)) return cluster;
  const { nowMs } = observation;
  const outageMs = Math.max(0, nowMs - Date.parse(interruptedAt));
  const moved = (time: string) => secondTime(Math.min(nowMs, Date.parse(time) + outageMs));
  const { members = [], operation } = cluster.status ?? {};
  const timers: ClusterStatus = {
    members: members.map((one) => ({ ...one, since: moved(one.since) })),
    ...(operation !== undefined &&
      ["Add", "Replace", "Remove", "Update"].includes(operation.type) && {
        operation: { ...operation, startedAt: moved(operation.startedAt) },
      }),
  };
  return { ...cluster, status: { ...cluster.status, ...timers } };
}
