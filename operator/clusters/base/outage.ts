// Tells apart the reasons why no member returns the member list: the members restart as planned, the operator cannot reach them
// or log in, or the quorum is lost. It also keeps the time of an outage from counting against the members.

import type { ClusterStatus } from "../../api/cluster-status.ts";
import { interruptionRevision } from "../../api/group.ts";
import { secondTime } from "../../lib/time.ts";
import { credentialsRefOf, passwordKeyOf, rootPasswordRefOf } from "../../model/accounts.ts";
import { cutOffAdvice, withAdvice } from "../../model/advice.ts";
import { conditionOf } from "../../model/conditions.ts";
import { isHibernating } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import { joinerOf } from "../../model/operation.ts";
import { quorumOf } from "../../model/quorum.ts";
import { isOverdue } from "../../model/time-limits.ts";
import { hasTls } from "../../model/tls-names.ts";
import { isUsable } from "../../model/volumes.ts";
import { type Step, wait } from "./decision.ts";
import { lacksRoom } from "./rejected-steps.ts";
import { findMember, isLosingVolume, type MemberView, nameWithNode, type View, viewOf } from "./view.ts";

/** A member that the operator has restarted counts as failed if it does not serve after this long. */
const plannedStartMs = 120_000;
/** A Pod may stay Ready for this long after its member or its node has failed. */
const readinessLagMs = 60_000;

export interface Outage {
  readonly reason: "LoginRefused" | "MembersUnreachable" | "Restarting" | "QuorumLost";
  readonly message: string;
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
    const advice = members.some((one) => suspectsNetwork(view, one)) ? `: ${cutOffAdvice}` : "";
    return { reason: "MembersUnreachable", message: message + advice };
  }
  const silent = members.filter(({ probe }) => probe === undefined).map(nameWithNode);
  const message =
    `quorum is lost: ${silent.length === 0 ? "" : `no response from ${silent.join(", ")}. `}` +
    "If a change of the spec caused this, revert it. Bring the nodes and volumes back; if they are lost for good, " +
    "create an EtcdLikeRestore";
  return { reason: "QuorumLost", message };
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
  // A new member gets no Pod while a voter lacks room.
  const heldBack = members.some((one) => lacksRoom(view, one)) ? joinerOf(operation) : undefined;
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
  const { reason, message } = outageOf(view);
  return wait(message, reason === "Restarting" ? "Waiting" : reason);
}

/** Whether the members are to stop. Those whose PVCs are being deleted first get successors, or the data would be lost. */
export function isStopping(observation: Observation): boolean {
  return isHibernating(observation.cluster) && !viewOf(observation).members.some(isLosingVolume);
}

/** Whether the operator has stopped the members that the quorum needs, and not all have served since. */
export function isRestartPlanned({ observation: { cluster } }: View): boolean {
  const { reason = "" } = conditionOf(cluster, "Available") ?? {};
  const { operation, votingMembers = 0 } = cluster.status ?? {};
  const isUpdatingAlone = operation?.type === "Update" && votingMembers === 1;
  return reason === "Hibernated" || reason === "Restarting" || isUpdatingAlone;
}

/** Whether nothing keeps the member from starting, and it has not taken too long yet. */
export function isStarting({ observation }: View, { pod, volume, problem, isFenced }: MemberView): boolean {
  const { nowMs, cluster, rejections = [] } = observation;
  if (problem !== undefined || isFenced || !isUsable(volume)) return false;
  if (pod === undefined)
    return !cluster.spec.paused && !rejections.some(({ action }) => action === `CreatePod ${volume.member}`);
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

/** Appends to a message what a user can do about this member, which is not healthy. */
export function adviceOn(view: View, one: MemberView, message: string): string {
  if (one.isCutOff) return suspectsNetwork(view, one) ? `${message}; ${cutOffAdvice}` : message;
  const isSilent = one.pod?.address !== undefined && one.probe === undefined && !one.pod.isTerminating;
  const isLate = isSilent && one.health !== "LoginRefused" && !isStarting(view, one);
  const silence = one.entry?.isLearner === true ? "LearnerNotResponding" : "NotResponding";
  return withAdvice(message, one.exitReason ?? one.problem?.reason ?? (isLate ? silence : undefined));
}

/** Whether members can be expected to become healthy and to join. For that they need a quorum, and the operator's help. */
function isOperating(observation: Observation): boolean {
  return observation.memberList !== undefined && !observation.cluster.spec.paused && !isStopping(observation);
}

/** Returns status.interruptedAt. An operator before 0.4.0 left only the Available condition as a record of an outage. */
export function interruptionRecordOf(observation: Observation): Pick<ClusterStatus, "interruptedAt"> {
  const { cluster, nowMs, crdRevision = interruptionRevision } = observation;
  if (
    isOperating(observation) ||
    cluster.status?.clusterId === undefined ||
    crdRevision < interruptionRevision
  )
    return {};
  const available = conditionOf(cluster, "Available");
  const before = available?.status === "False" ? available.lastTransitionTime : undefined;
  return { interruptedAt: cluster.status.interruptedAt ?? before ?? secondTime(nowMs) };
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
