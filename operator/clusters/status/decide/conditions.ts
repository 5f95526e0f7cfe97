// Computes the conditions of a cluster. Ready summarizes them, and is only True when the cluster matches its spec.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { explain } from "../../../model/advice.ts";
import type { Finding } from "../../../model/causes.ts";
import { conditionOf, nextCondition } from "../../../model/conditions.ts";
import { migrationOf } from "../../../model/migration.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { authConditionOf } from "../../accounts/decide/auth.ts";
import { bindingsConditionOf } from "../../accounts/decide/bindings.ts";
import type { Step } from "../../base/decision.ts";
import {
  causeOfFailure,
  isRestartPlanned,
  isStarting,
  isStopping,
  outageOf,
  suspectsNetwork,
} from "../../base/outage.ts";
import {
  findMember,
  hasLeft,
  isHealthyVoter,
  isLosingVolume,
  isVoter,
  type MemberView,
  type View,
} from "../../base/view.ts";
import { missingSecretOf } from "../../migration/decide/secret-copies.ts";
import { objectsConditionOf } from "../../objects/decide/objects.ts";
import { historyConditionOf } from "../../storage/decide/history.ts";
import { quotaConditionOf } from "../../storage/decide/quota.ts";
import { storageConditionOf } from "../../storage/decide/storage.ts";
import type { CertificatesReport } from "../../tls/decide/report.ts";
import { archiveConditionOf, recordConditionOf } from "./backups.ts";
import { accessConditionOf } from "./client-access.ts";
import { causesOf, type Explained, reportOf } from "./findings.ts";
import { otherTimelinesConditionOf } from "./other-timelines.ts";
import { plausibilityConditionOf } from "./plausibility.ts";
import { obstacleOf, progressingOf } from "./progress.ts";
import { spreadConditionsOf } from "./spread.ts";
import { versionsConditionOf } from "./versions.ts";

/** Returns status.conditions and status.causes. `step` is the step that the conditions describe. */
export function conditionsOf(
  view: View,
  step: Step,
  status: ClusterStatus,
  report: CertificatesReport,
): Required<Pick<ClusterStatus, "conditions" | "causes">> {
  const { cluster, nowMs } = view.observation;
  const updates: readonly Explained[] = [
    ...readinessConditionsOf(view, step, status, report),
    ...certificatesReadyOf(report),
    storageConditionOf(view),
    quotaConditionOf(view),
    accessConditionOf(view),
    ...spreadConditionsOf(view),
    bindingsConditionOf(view),
    ...historyConditionOf(view),
    ...plausibilityConditionOf(view.observation),
    ...archiveConditionOf(view.observation, status),
    ...otherTimelinesConditionOf(view.observation, status),
    ...recordConditionOf(status),
    {
      type: "Paused",
      isTrue: cluster.spec.paused,
      reason: cluster.spec.paused ? "Paused" : "Active",
      message: cluster.spec.paused ? "spec.paused is set: the operator only updates the status" : "",
    },
  ];
  const conditions = updates.map(({ type, isTrue, reason, message }) => {
    const value = isTrue === undefined ? "Unknown" : isTrue ? "True" : "False";
    return nextCondition(cluster, { type, status: value, reason, message }, nowMs);
  });
  return { conditions, causes: causesOf(updates) };
}

/** Returns Ready, and the conditions that it summarizes. */
function readinessConditionsOf(
  view: View,
  step: Step,
  status: ClusterStatus,
  report: CertificatesReport,
): readonly Explained[] {
  const { cluster } = view.observation;
  const available = availableOf(view, step, status);
  const progressing = progressingOf(view, step, status);
  const degraded = degradedOf(view, report);
  const isComplete =
    status.clusterId !== undefined &&
    migrationOf(cluster) === undefined &&
    view.members.length === cluster.spec.replicas &&
    view.members.every(isHealthyVoter);
  const updated = updatedOf(view, status);
  // With OnDelete, and while paused, the user decides when members are updated.
  const isOutdated =
    !updated.isTrue &&
    view.members.length > 0 &&
    cluster.spec.updateStrategy.type !== "OnDelete" &&
    !cluster.spec.paused;
  const objects = objectsConditionOf(view);
  const auth = authConditionOf(view);
  // Users who wait for Ready rely on authentication being enforced.
  const isAuthMissing = cluster.spec.auth?.enabled !== undefined && auth.some(({ isTrue }) => !isTrue);
  const versions = versionsConditionOf(view);
  const isReady =
    available.isTrue === true &&
    versions.isTrue &&
    !progressing.isTrue &&
    !degraded.isTrue &&
    (objects.isTrue || objects.reason === "Changed") &&
    !isAuthMissing &&
    !isOutdated &&
    (isComplete || (cluster.spec.paused && view.healthyVoters === view.voters.length));
  const firstProblem = [
    !versions.isTrue && versions,
    migrationOf(cluster) !== undefined && (status.clusterId === undefined || available.isTrue) && progressing,
    !available.isTrue && available,
    progressing.isTrue && progressing,
    degraded.isTrue && degraded,
    !objects.isTrue && objects,
    isAuthMissing && auth[0],
    isOutdated && { ...updated, message: [updated.message, progressing.message].filter(Boolean).join(": ") },
  ].find((update) => update !== false);
  return [
    available,
    progressing,
    degraded,
    {
      type: "Ready",
      isTrue: isReady,
      reason: firstProblem?.reason ?? (isReady ? "Ready" : "Incomplete"),
      message: firstProblem?.message ?? (isReady ? "all members are healthy" : "members are missing"),
    },
    updated,
    versions,
    ...auth,
    objects,
  ];
}

function availableOf(
  view: View,
  step: Step,
  { stage }: ClusterStatus,
): Explained<ClusterConditionOf<"Available">> {
  const type = "Available";
  const { cluster } = view.observation;
  if (stage === "Forming") {
    const obstacle = obstacleOf(view, step);
    const why = obstacle === undefined ? "" : `: ${explain(obstacle)}`;
    return { type, isTrue: false, reason: "Bootstrapping", message: `the cluster is not formed yet${why}` };
  }
  if (stage === "Hibernated") {
    return {
      type,
      isTrue: false,
      reason: "Hibernated",
      message: "spec.replicas is 0: the cluster is hibernated",
    };
  }
  for (const raised of view.observation.memberList?.alarms ?? []) {
    const reason = writeBlockingAlarms.get(raised.alarm);
    const message = `the cluster rejects writes: ${alarmSourceOf(raised)} raised the ${raised.alarm} alarm`;
    if (reason !== undefined)
      return { type, isTrue: false, reason, ...reportOf({ message, cause: { code: reason } }) };
  }
  if (!view.hasQuorum) {
    const { reason, message, cause = { code: reason } } = outageOf(view);
    const isUnknown = reason === "LoginRefused" || view.members.some(({ isCutOff }) => isCutOff);
    return { type, isTrue: isUnknown ? undefined : false, reason, ...reportOf({ message, cause }) };
  }
  // During a migration, the members of the source vote too.
  const wanted = migrationOf(cluster) === undefined ? cluster.spec.replicas : 0;
  const count = Math.max(view.voters.length, wanted);
  const message = `${view.healthyVoters} of ${count} voters are healthy, and a quorum is ${quorumOf(view.voters.length)}`;
  if (stage === "Restarting") return { type, isTrue: true, reason: "Restarting", message };
  return {
    type,
    isTrue: true,
    reason: view.healthyVoters < count ? "QuorumDegraded" : "QuorumHealthy",
    message,
  };
}

/** Maps each alarm that makes members reject writes to its condition reason. */
const writeBlockingAlarms = new Map([
  ["NOSPACE", "AlarmNoSpace"],
  ["CORRUPT", "AlarmCorrupt"],
] as const) as ReadonlyMap<string, "AlarmNoSpace" | "AlarmCorrupt">;

/** Names the member that raised an alarm, for messages. Member ID 0 means no particular member. */
function alarmSourceOf({ memberId }: { readonly memberId: string }): string {
  return memberId === "0" ? "members" : `member ${memberId}`;
}

function degradedOf(view: View, { problems }: CertificatesReport): Explained<ClusterConditionOf<"Degraded">> {
  const type = "Degraded";
  const alarm = view.observation.memberList?.alarms[0];
  if (alarm !== undefined) {
    const reason = writeBlockingAlarms.get(alarm.alarm) ?? "Alarm";
    return { type, isTrue: true, reason, message: `${alarmSourceOf(alarm)} raised ${alarm.alarm}` };
  }
  const missing = missingSecretOf(view.observation);
  if (missing !== undefined) return { type, isTrue: true, reason: "SecretMissing", message: missing };
  const unhealthy = unhealthyOf(view);
  const texts = unhealthy.map(({ text }) => text);
  const findings = unhealthy.flatMap(({ finding }) => finding ?? []);
  const losing = view.members.filter(isLosingVolume).map(({ name }) => name);
  if (losing.length > 0) {
    const message = `the PVCs of ${losing.join(", ")} are being deleted: do not delete these Pods before the operator has replaced them`;
    return {
      type,
      isTrue: true,
      reason: "VolumeDeleted",
      message: [message, ...texts].join(". "),
      findings,
    };
  }
  if (unhealthy.length > 0)
    return { type, isTrue: true, reason: "MemberUnhealthy", message: texts.join(", "), findings };
  const vacancy = vacancyOf(view);
  if (vacancy !== undefined) return { type, isTrue: true, reason: "MemberMissing", message: vacancy };
  if (problems.length > 0)
    return { type, isTrue: true, reason: "CertificateProblem", message: problems.join("; ") };
  return { type, isTrue: false, reason: "AllHealthy", message: "" };
}

/** Says how many voters are left after a failure. A bootstrap or a scale-out alone is no failure. */
function vacancyOf(view: View): string | undefined {
  const { cluster } = view.observation;
  const { replicas } = cluster.spec;
  if (cluster.status?.votingMembers === undefined || migrationOf(cluster) !== undefined) return undefined;
  const { votingMembers, members = [], failedJoins = 0, operation, observedGeneration } = cluster.status;
  // A member and its successor count as one while both vote.
  const pair = [operation?.member, operation?.replacement];
  const voted = members.filter(({ name, role = "Learner" }) => pair.includes(name) && role !== "Learner");
  const before = votingMembers - Number(voted.length === 2);
  const bothVote = pair.every((name) => isVoter(findMember(view, name)));
  const count = view.hasQuorum ? view.voters.length - Number(bothVote) : before;
  const { status, reason } = conditionOf(cluster, "Degraded") ?? {};
  const isRestored = operation?.type === "Restore" && !operation.isPreparing;
  const wasComplete = before >= replicas && !isRestored && observedGeneration === cluster.metadata.generation;
  const hasFailed = wasComplete || failedJoins > 0 || (status === "True" && reason !== "CertificateProblem");
  return hasFailed && count < replicas
    ? `the cluster has ${count} of ${replicas} voters until a new member has joined`
    : undefined;
}

/** Describes each member that is not healthy although it should be, with what a user can do about it. */
function unhealthyOf(view: View): readonly { readonly text: string; readonly finding?: Finding }[] {
  if (isStopping(view.observation)) return [];
  return view.members
    .filter((one) => one.health !== "Healthy" && !isDownAsPlanned(view, one))
    .map((one) => {
      const { name, health, reason, pod } = one;
      const isKept =
        view.observation.cluster.spec.updateStrategy.type === "OnDelete" &&
        pod !== undefined &&
        pod.templateHash !== view.templateHash(name);
      const cause = causeOfFailure(view, one);
      const kept = isKept ? "; its Pod is outdated, and with OnDelete you have to delete it" : "";
      return {
        text: `${name} is ${health} (${explain({ message: reason, cause })}${kept})`,
        ...(cause && { finding: { member: name, message: reason, cause } }),
      };
    });
}

/** Whether the member is joining, leaving or restarting because the operator wants that, and has no problem. */
function isDownAsPlanned(view: View, one: MemberView): boolean {
  const { type, member, replacement, isPreparing } = view.observation.cluster.status?.operation ?? {};
  const isNamed = one.name === member || one.name === replacement;
  const isGone = view.hasQuorum
    ? hasLeft(one)
    : one.exitReason === "REMOVED" || one.volume?.isQuarantined === true;
  // A restore may have taken the place of the operation that removed the member.
  if (isNamed ? isGone : type === "Restore" && (isGone || isPreparing !== true)) return true;
  if (one.problem !== undefined || one.exitReason !== undefined || suspectsNetwork(view, one)) return false;
  if (one.health === "Lagging" && !view.hasQuorum && outageOf(view).reason === "Restarting") return true;
  const hasNeverStarted = one.member !== undefined && one.member.spec.initialCluster === undefined;
  // A new member has no time limit here, because it may have much data to copy.
  const isNew = view.hasQuorum
    ? !isVoter(one)
    : hasNeverStarted ||
      one.name === replacement ||
      type === "Bootstrap" ||
      (isNamed && (type === "Add" || type === "Restore"));
  // A restore may have taken the place of an update.
  const isRestarted = isRestartPlanned(view) || type === "Restore" || (isNamed && type === "Update");
  return isNew || (isStarting(view, one) && isRestarted);
}

function certificatesReadyOf({
  certificates,
  problems,
  reason,
  isComplete,
  rejection,
}: CertificatesReport): readonly ClusterConditionOf<"CertificatesReady">[] {
  const type = "CertificatesReady";
  if (certificates === undefined) return [];
  if (problems.length > 0) return [{ type, isTrue: false, reason, message: problems.join("; ") }];
  if (!isComplete)
    return [
      { type, isTrue: false, reason: "Issuing", message: rejection ?? "certificates are being issued" },
    ];
  return [{ type, isTrue: true, reason: "Valid", message: "all certificates exist and are valid" }];
}

function updatedOf(view: View, status: ClusterStatus): ClusterConditionOf<"AllMembersUpdated"> {
  const type = "AllMembersUpdated";
  const isUpdated = status.updatedReplicas === view.members.length && view.members.length > 0;
  return {
    type,
    isTrue: isUpdated,
    reason: isUpdated ? "Updated" : "Outdated",
    message: `${status.updatedReplicas} of ${view.members.length} members are up to date`,
  };
}
