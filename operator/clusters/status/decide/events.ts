// Decides the Events of a cluster: an operation that started or ended, a condition that changed its status, a new problem.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { Condition } from "../../../api/conditions.ts";
import { explain } from "../../../model/advice.ts";
import { conditionOf } from "../../../model/conditions.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
import { restoredDataText } from "../../../model/restored-data.ts";
import type { ClusterEvent, Step } from "../../base/decision.ts";

/** Whether the Wait step describes a problem that the Progressing condition does not report yet. */
function isUnreported(
  cluster: Cluster,
  status: ClusterStatus,
  { reason }: Step & { readonly kind: "Wait" },
): boolean {
  if (reason === "Waiting" || reason === "Paused" || reason === "MigrationPaused") return false;
  // The Available condition has its own Event, which is not repeated whenever another member responds or stops.
  if (reason === "QuorumLost" || reason === "MembersUnreachable") return false;
  return (
    conditionOf(cluster, "Progressing")?.message !==
    conditionOf({ ...cluster, status }, "Progressing")?.message
  );
}

const nearQuotaEvents = {
  compaction: ["CompactedNearQuota", "compacted the oldest history"],
  defragmentation: ["DefragmentedNearQuota", "defragmented its database"],
  disarm: ["DisarmedNoSpace", "disarmed a NOSPACE alarm"],
} as const;

/** A probe reports each step once, so these Events are also recorded if the decision is discarded. */
export function* nearQuotaEventsOf({ probes }: Observation): Generator<ClusterEvent> {
  for (const [name, probe] of Object.entries(probes)) {
    for (const { step, count } of (probe.hasResponded && probe.nearQuotaSteps) || []) {
      const [reason, what] = nearQuotaEvents[step];
      yield {
        type: "Normal",
        reason,
        message: `${name} ${what} (${count} in total since it started)`,
      };
    }
  }
}

/** Whether a member's failure has a cause that was not known. A member is often found to be down before that. */
function hasNewFailure({ status: before }: Cluster, now: ClusterStatus): boolean {
  const keysOf = (status: ClusterStatus | undefined) =>
    (status?.causes ?? []).flatMap(({ condition, code, member }) =>
      condition === "Degraded" ? `${member} ${code}` : [],
    );
  const known = keysOf(before);
  return keysOf(now).some((key) => !known.includes(key));
}

/** Yields the Events for the change from the stored `cluster` to `status`. */
export function* eventsOf(cluster: Cluster, status: ClusterStatus, step: Step): Generator<ClusterEvent> {
  if (step.warning !== undefined) yield { type: "Warning", ...step.warning };
  const ofStep = eventOfStep(cluster, status, step);
  if (ofStep !== undefined) yield ofStep;
  yield* eventsOfRecords(cluster.status ?? {}, status);
  for (const condition of status.conditions ?? []) {
    const before = conditionOf(cluster, condition.type);
    const { reason, message } = condition;
    if (isNewWarning(before, condition)) yield { type: "Warning", reason, message };
    if (before === undefined || !hasChanged(before, condition, () => hasNewFailure(cluster, status)))
      continue;
    const ofChange = eventOfChange(condition, status);
    if (ofChange !== undefined) yield ofChange;
  }
}

function eventOfStep(cluster: Cluster, status: ClusterStatus, step: Step): ClusterEvent | undefined {
  const { operation, migration } = cluster.status ?? {};
  if (step.kind === "Begin") {
    const { type, member, reason } = step.operation;
    return { type: "Normal", reason: `${type}Started`, message: `${member}: ${reason}` };
  }
  if (step.kind === "Finish" && operation !== undefined) {
    const { type, member, isAbandoned } = operation;
    const reason = `${type}${isAbandoned === true || step.isUndone === true ? "Abandoned" : "Finished"}`;
    return { type: "Normal", reason, message: member };
  }
  if (step.kind === "Migrate" && step.migration.phase !== migration?.phase) {
    const { phase } = step.migration;
    return { type: "Normal", reason: `Migration${phase}`, message: `the migration is in phase ${phase}` };
  }
  if (step.kind === "Wait" && isUnreported(cluster, status, step))
    return { type: "Warning", reason: step.reason, message: explain(step) };
  if (step.kind !== "Act") return undefined;
  const { kind, why: message } = step.action;
  if (kind === "RotateAuthority") return { type: "Normal", reason: "RotatingAuthority", message };
  return kind === "IssueCertificate" ? { type: "Normal", reason: "IssuingCertificate", message } : undefined;
}

/** Warns of the damaged snapshots and deleted Secrets that the status has just recorded. */
function* eventsOfRecords(before: ClusterStatus, now: ClusterStatus): Generator<ClusterEvent> {
  const { files = [], foundAt } = now.damagedSnapshots ?? {};
  if (foundAt !== before.damagedSnapshots?.foundAt && files.length > 0) {
    const message = `the restore cannot use these snapshots, because they are damaged or missing: ${files.join(", ")}`;
    yield { type: "Warning", reason: "SnapshotDamaged", message };
  }
  for (const { name, missingOriginal } of now.secretCopies ?? []) {
    const known = before.secretCopies?.find((one) => one.name === name);
    if (missingOriginal === undefined || missingOriginal === known?.missingOriginal) continue;
    const message = `Secret ${missingOriginal} was deleted. The cluster is not affected, because it uses the copy ${name}`;
    yield { type: "Warning", reason: "OriginalSecretDeleted", message };
  }
}

/** Whether the condition has a new problem that needs a user, and that is also reported if the condition itself is new. */
function isNewWarning(before: Condition | undefined, { type, status, reason, message }: Condition): boolean {
  if (type === "SpecPlausible" || type === "SingleHistory" || type === "RestoreRecorded")
    return status === "False" && message !== before?.message;
  return reason !== before?.reason && (reason === "Overwritten" || reason === "TrustUnknown");
}

/** Whether the condition has another status, or reports another outage or another failure of a member. */
function hasChanged(before: Condition, now: Condition, isNewFailure: () => boolean): boolean {
  if (before.status !== now.status) return true;
  if (now.type === "Available") return now.status !== "True" && now.reason !== before.reason;
  return now.type === "Degraded" && now.message !== before.message && isNewFailure();
}

function eventOfChange(
  { type, status, reason, message }: Condition,
  { leader }: ClusterStatus,
): ClusterEvent | undefined {
  // Available only returns to Bootstrapping after an aborted migration, which has a separate Event.
  if (type === "Available" && reason !== "Bootstrapping") {
    const isFine = status === "True" || reason === "Hibernated" || reason === "Restarting";
    return { type: isFine ? "Normal" : "Warning", reason, message };
  }
  if (type === "AuthReady") {
    // Without a quorum the users cannot be listed, which the Available condition reports.
    const isFine =
      status === "True" || reason === "Changing" || (reason === "Unknown" && leader === undefined);
    return { type: isFine ? "Normal" : "Warning", reason: `Auth${reason}`, message };
  }
  const isProblem =
    (type === "Degraded" && status === "True") || (type === "HistoryCompacted" && status === "False");
  return isProblem ? { type: "Warning", reason, message } : undefined;
}

/** Reports what the restore init container has decided, when the status records its result. Its Pod does not last. */
export function* restoreEventsOf(
  { pods }: Observation,
  cluster: Cluster,
  status: ClusterStatus,
): Generator<ClusterEvent> {
  const results = pods.flatMap(({ restoreResult }) => restoreResult ?? []);
  const isFormed = cluster.status?.clusterId === undefined && status.clusterId !== undefined;
  if (isFormed && results.some(({ hasNoBackup }) => hasNoBackup)) {
    const message = "the cluster has started empty, because spec.bootstrap.restoreFrom has no backup";
    yield { type: "Normal", reason: "StartedEmpty", message };
  }
  const isNewCluster = status.clusterId !== cluster.status?.clusterId;
  const [before, now] = [cluster.status?.restoredData, status.restoredData].map(
    (one) => one && restoredDataText(one),
  );
  if (now !== undefined && (isNewCluster || now !== before))
    yield { type: "Normal", reason: "DataRestored", message: `the cluster was restored to ${now}` };
  const files = results.flatMap(({ unverified }) => unverified ?? []);
  if (status.restoredFrom !== cluster.status?.restoredFrom && files.length > 0) {
    const message = `the restore has skipped files that have no verified manifest: ${files.join(", ")}`;
    yield { type: "Warning", reason: "SnapshotSkipped", message };
  }
}
