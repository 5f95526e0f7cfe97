// Decides the Events of a cluster: an operation that started or ended, a condition that changed its status, a new problem.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { explain } from "../../../model/advice.ts";
import { conditionOf } from "../../../model/conditions.ts";
import type { Cluster } from "../../../model/objects.ts";
import type { Observation } from "../../../model/observation.ts";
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
  if (step.kind === "Begin") {
    const { type, member, reason } = step.operation;
    yield { type: "Normal", reason: `${type}Started`, message: `${member}: ${reason}` };
  } else if (step.kind === "Finish" && cluster.status?.operation !== undefined) {
    const { type, member, isAbandoned } = cluster.status.operation;
    const reason = `${type}${isAbandoned === true || step.isUndone === true ? "Abandoned" : "Finished"}`;
    yield { type: "Normal", reason, message: member };
  } else if (step.kind === "Migrate" && step.migration.phase !== cluster.status?.migration?.phase) {
    const { phase } = step.migration;
    yield {
      type: "Normal",
      reason: `Migration${phase}`,
      message: `the migration is in phase ${phase}`,
    };
  } else if (step.kind === "Wait" && isUnreported(cluster, status, step)) {
    yield { type: "Warning", reason: step.reason, message: explain(step) };
  }
  if (step.kind === "Act" && step.action.kind === "RotateAuthority") {
    yield { type: "Normal", reason: "RotatingAuthority", message: step.action.why };
  } else if (step.kind === "Act" && step.action.kind === "IssueCertificate") {
    yield { type: "Normal", reason: "IssuingCertificate", message: step.action.why };
  }
  const { files = [], foundAt } = status.damagedSnapshots ?? {};
  if (foundAt !== cluster.status?.damagedSnapshots?.foundAt && files.length > 0) {
    const message = `the restore cannot use these snapshots, because they are damaged or missing: ${files.join(", ")}`;
    yield { type: "Warning", reason: "SnapshotDamaged", message };
  }
  for (const { name, missingOriginal } of status.secretCopies ?? []) {
    const before = cluster.status?.secretCopies?.find((one) => one.name === name);
    if (missingOriginal === undefined || missingOriginal === before?.missingOriginal) continue;
    const message = `Secret ${missingOriginal} was deleted. The cluster is not affected, because it uses the copy ${name}`;
    yield { type: "Warning", reason: "OriginalSecretDeleted", message };
  }
  for (const { type, status: now, reason, message } of status.conditions ?? []) {
    const isAdvice = type === "SpecPlausible" || type === "SingleHistory";
    if (isAdvice && now === "False" && message !== conditionOf(cluster, type)?.message)
      yield { type: "Warning", reason, message };
    const before = conditionOf(cluster, type);
    if (reason !== before?.reason && (reason === "Overwritten" || reason === "TrustUnknown"))
      yield { type: "Warning", reason, message };
    const hasWorsened = type === "Available" && now !== "True" && reason !== before?.reason;
    const namesCause = type === "Degraded" && message !== before?.message && hasNewFailure(cluster, status);
    if (before === undefined || (before.status === now && !hasWorsened && !namesCause)) continue;
    // Available only returns to Bootstrapping after an aborted migration, which has a separate Event.
    if (type === "Available" && reason !== "Bootstrapping") {
      const isFine = now === "True" || reason === "Hibernated" || reason === "Restarting";
      yield { type: isFine ? "Normal" : "Warning", reason, message };
    } else if (type === "AuthReady") {
      // Without a quorum the users cannot be listed, which the Available condition reports.
      const isFine =
        now === "True" || reason === "Changing" || (reason === "Unknown" && status.leader === undefined);
      yield { type: isFine ? "Normal" : "Warning", reason: `Auth${reason}`, message };
    } else if ((type === "Degraded" && now === "True") || (type === "HistoryCompacted" && now === "False")) {
      yield { type: "Warning", reason, message };
    }
  }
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
  const files = results.flatMap(({ unverified }) => unverified ?? []);
  if (status.restoredFrom !== cluster.status?.restoredFrom && files.length > 0) {
    const message = `the restore has skipped files that have no verified manifest: ${files.join(", ")}`;
    yield { type: "Warning", reason: "SnapshotSkipped", message };
  }
}
