// Computes the conditions of a cluster. Ready summarizes them, and is only True when the cluster matches its spec.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { Condition } from "../../../api/conditions.ts";
import type { ClusterCondition, ClusterConditionOf } from "../../../api/reasons.ts";
import { nextCondition } from "../../../model/conditions.ts";
import { isHibernating, migrationOf } from "../../../model/migration.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { isBackgroundAction } from "../action.ts";
import { authConditionOf, lockoutOf } from "../auth/auth.ts";
import { bindingsConditionOf } from "../auth/bindings.ts";
import type { Step } from "../decision.ts";
import { needsTwoLearners } from "../membership/joining.ts";
import type { CertificatesReport } from "../objects/certificates.ts";
import { objectsConditionOf } from "../objects/objects.ts";
import { missingSecretOf } from "../objects/secret-copies.ts";
import { rejectionOfStep } from "../rejected-steps.ts";
import { historyConditionOf } from "../storage/history.ts";
import { quotaConditionOf } from "../storage/quota.ts";
import { storageConditionOf } from "../storage/storage.ts";
import { isHealthyVoter, lostQuorumText, type MemberView, type View } from "../view.ts";
import { archiveConditionOf } from "./backups.ts";
import { accessConditionOf } from "./client-access.ts";
import { plausibilityConditionOf } from "./plausibility.ts";
import { versionsConditionOf } from "./versions.ts";

/** Returns status.conditions. `step` is the step that the conditions describe. */
export function conditionsOf(
  view: View,
  step: Step,
  status: ClusterStatus,
  report: CertificatesReport,
): readonly Condition[] {
  const { cluster, nowMs } = view.observation;
  const available = availableOf(view, step, status);
  const progressing = progressingOf(view, step, status);
  const degraded = degradedOf(view, report);
  const isComplete =
    status.clusterId !== undefined &&
    migrationOf(cluster) === undefined &&
    view.members.length === cluster.spec.replicas &&
    view.learners.length === 0;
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
    available.isTrue &&
    versions.isTrue &&
    !progressing.isTrue &&
    !degraded.isTrue &&
    (objects.isTrue || objects.reason === "Changed") &&
    !isAuthMissing &&
    !isOutdated &&
    (isComplete || cluster.spec.paused);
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
  const updates: readonly ClusterCondition[] = [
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
    ...certificatesReadyOf(report),
    storageConditionOf(view),
    quotaConditionOf(view),
    accessConditionOf(view),
    survivesDrainOf(view),
    objects,
    bindingsConditionOf(view),
    ...historyConditionOf(view),
    ...plausibilityConditionOf(view.observation),
    ...archiveConditionOf(view.observation, status),
    {
      type: "Paused",
      isTrue: cluster.spec.paused,
      reason: cluster.spec.paused ? "Paused" : "Active",
      message: cluster.spec.paused ? "spec.paused is set: the operator only updates the status" : "",
    },
  ];
  return updates.map(({ type, isTrue, reason, message }) => {
    const value = isTrue === undefined ? "Unknown" : isTrue ? "True" : "False";
    return nextCondition(cluster, { type, status: value, reason, message }, nowMs);
  });
}

function availableOf(view: View, step: Step, status: ClusterStatus): ClusterConditionOf<"Available"> {
  const type = "Available";
  const { cluster } = view.observation;
  if (status.clusterId === undefined) {
    const problem = problemOf(view, step);
    const why = problem === undefined ? "" : `: ${problem.message}`;
    return { type, isTrue: false, reason: "Bootstrapping", message: `the cluster is not formed yet${why}` };
  }
  if (isHibernating(cluster)) {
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
    if (reason !== undefined) return { type, isTrue: false, reason, message };
  }
  const lockout = lockoutOf(view.observation);
  if (lockout !== undefined) return { type, isTrue: false, reason: "LoginRefused", message: lockout };
  if (!view.hasQuorum) {
    return {
      type,
      isTrue: false,
      reason: "QuorumLost",
      message: `${`quorum is lost; ${status.quorum ?? ""}`.trim()}: ${lostQuorumText(view)}`,
    };
  }
  const areVotersHealthy = view.voters.every((entry) =>
    [...view.members, ...view.sources].some((one) => one.entry === entry && isHealthyVoter(one)),
  );
  return {
    type,
    isTrue: true,
    reason: areVotersHealthy ? "QuorumHealthy" : "QuorumDegraded",
    message: `healthy voters: ${status.quorum ?? ""}`,
  };
}

const operationReasons = {
  Bootstrap: "Bootstrapping",
  Add: "ScalingOut",
  Replace: "ReplacingMember",
  Remove: "ScalingIn",
  Update: "Updating",
  Defragment: "Defragmenting",
  Adopt: "Adopting",
  Restore: "Restoring",
  Fence: "Fencing",
} as const;

function progressingOf(view: View, step: Step, status: ClusterStatus): ClusterConditionOf<"Progressing"> {
  const type = "Progressing";
  const { operation } = status;
  const problem = problemOf(view, step);
  if (problem !== undefined) return { type, isTrue: false, ...problem };
  if (operation !== undefined) {
    const message = `${operation.type} ${operation.member}: ${operation.message ?? operation.reason}`;
    // A defragmentation has its own timeout per member.
    if (isOverdue(view.observation, operation) && operation.type !== "Defragment")
      return { type, isTrue: false, reason: "DeadlineExceeded", message };
    return { type, isTrue: true, reason: operationReasons[operation.type], message };
  }
  if (step.kind === "Migrate") {
    return {
      type,
      isTrue: true,
      reason: "Migrating",
      message: `the migration is in phase ${step.migration.phase}`,
    };
  }
  if (step.kind === "Wait" && step.reason === "Waiting") {
    const reason = migrationOf(view.observation.cluster) === undefined ? "Waiting" : "Migrating";
    return { type, isTrue: true, reason, message: step.message };
  }
  // The next reconcile follows immediately, and may begin the next operation.
  if (step.kind === "Finish")
    return { type, isTrue: true, reason: "Acting", message: "an operation has finished" };
  if (step.kind === "Act" && isBackgroundAction(step.action)) {
    return { type, isTrue: false, reason: "Idle", message: step.action.why };
  }
  if (step.kind === "Act") return { type, isTrue: true, reason: "Acting", message: step.action.why };
  return { type, isTrue: false, reason: "Idle", message: "" };
}

/** Returns the problem that needs a user's attention, if any. */
function problemOf(
  view: View,
  step: Step,
): Pick<ClusterConditionOf<"Progressing">, "reason" | "message"> | undefined {
  const rejected = rejectionOfStep(view, step);
  if (step.kind === "Act" && rejected !== undefined) {
    return { reason: rejected.reason, message: `${step.action.why}: ${rejected.message}` };
  }
  if (step.kind !== "Wait" || step.reason === "Paused") return undefined;
  if (step.reason === "MigrationPaused") return { reason: step.reason, message: step.message };
  if (step.reason !== "Waiting") return { reason: "Blocked", message: step.message };
  const stuck = view.members.find(({ problem }) => problem !== undefined);
  if (stuck?.problem === undefined) return undefined;
  return { reason: stuck.problem.reason, message: `${stuck.name}: ${stuck.problem.message}` };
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

function degradedOf(view: View, { problems }: CertificatesReport): ClusterConditionOf<"Degraded"> {
  const type = "Degraded";
  const alarm = view.observation.memberList?.alarms[0];
  if (alarm !== undefined) {
    const reason = writeBlockingAlarms.get(alarm.alarm) ?? "Alarm";
    return { type, isTrue: true, reason, message: `${alarmSourceOf(alarm)} raised ${alarm.alarm}` };
  }
  const missing = missingSecretOf(view.observation);
  if (missing !== undefined) return { type, isTrue: true, reason: "SecretMissing", message: missing };
  const unhealthy = isHibernating(view.observation.cluster)
    ? []
    : view.members.filter((one) => one.health !== "Healthy" && !isStartingUp(view, one));
  const [first] = unhealthy;
  if (first === undefined && problems.length > 0) {
    return { type, isTrue: true, reason: "CertificateProblem", message: problems.join("; ") };
  }
  if (first === undefined) return { type, isTrue: false, reason: "AllHealthy", message: "" };
  const list = unhealthy.map((one) => `${one.name} is ${one.health} (${one.reason})`).join(", ");
  return { type, isTrue: true, reason: "MemberUnhealthy", message: list };
}

/** Whether the member is starting for the first time without a problem, which does not degrade the cluster. */
function isStartingUp(view: View, { name, entry, problem, exitReason }: MemberView): boolean {
  if (problem !== undefined || exitReason !== undefined) return false;
  // When two learners join together, the first learner starts during the operation that adds the second.
  if (entry?.isLearner === true && needsTwoLearners(view)) return true;
  const { operation } = view.observation.cluster.status ?? {};
  const isNew = name === (operation?.type === "Replace" ? operation.replacement : operation?.member);
  const hasVoted = entry !== undefined && !entry.isLearner;
  const isAddingMember = operation !== undefined && ["Bootstrap", "Add", "Replace"].includes(operation.type);
  return isAddingMember && isNew && !hasVoted;
}

function certificatesReadyOf({
  certificates,
  problems,
  isComplete,
}: CertificatesReport): readonly ClusterConditionOf<"CertificatesReady">[] {
  const type = "CertificatesReady";
  if (certificates === undefined) return [];
  if (problems.length > 0) return [{ type, isTrue: false, reason: "Problem", message: problems.join("; ") }];
  if (!isComplete)
    return [{ type, isTrue: false, reason: "Issuing", message: "certificates are being issued" }];
  return [{ type, isTrue: true, reason: "Valid", message: "all certificates exist and are valid" }];
}

/** Reports whether a node drain causes downtime. The PDB lets a sole member be evicted, so that drains never hang. */
function survivesDrainOf({ observation, voters }: View): ClusterConditionOf<"SurvivesDrain"> {
  const type = "SurvivesDrain";
  const count = Math.max(voters.length, observation.cluster.spec.replicas);
  if (count !== 1)
    return {
      type,
      isTrue: true,
      reason: "SeveralMembers",
      message: "node drains evict one member at a time",
    };
  const message =
    "draining the node of the only member makes the cluster unavailable until the member runs on " +
    "another node; a cluster of three members stays available";
  return { type, isTrue: false, reason: "OneMember", message };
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
