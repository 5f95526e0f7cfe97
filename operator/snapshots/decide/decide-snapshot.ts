// Decides a snapshot's status and its single next action. The function is pure. A snapshot changes nothing in its cluster, so it
// does not wait for the cluster's operations.

import type { DamagedSnapshots } from "../../api/backup-records.ts";
import { labels, snapshotFinalizer } from "../../api/group.ts";
import { type SnapshotReason, snapshotReasons } from "../../api/reasons.ts";
import type { SnapshotStatus } from "../../api/snapshot.ts";
import { secondTime } from "../../lib/time.ts";
import { conditionOf } from "../../model/conditions.ts";
import { damageReportOf } from "../../model/damaged-snapshots.ts";
import { definedOf } from "../../model/defined.ts";
import { clientUrlOf } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import { statusOfOriginal } from "../../model/origin.ts";
import {
  type AgentResult,
  errorOf,
  hasEnded,
  isDisposable,
  type JobFact,
  type Problem,
  precedesDeletion,
  type Restore,
  type Snapshot,
  type Task,
} from "../../model/snapshot-objects.ts";
import { lineageOf } from "../../model/timelines.ts";
import { jobNameOf, verifyRequestOf } from "../../render/agent-job.ts";
import { uriOf } from "../../render/artifact.ts";
import { type ConditionUpdate, complete, rejectionIn, verified, withConditions } from "./conditions.ts";

export interface SnapshotObservation {
  readonly nowMs: number;
  readonly snapshot: Snapshot;
  readonly cluster: Cluster | undefined;
  /** The Jobs labeled with the snapshot's name. They may belong to an earlier snapshot of the same name. */
  readonly jobs: readonly JobFact[];
  /** What the clusters, restores and snapshots of the namespace have found damaged. */
  readonly damageReports?: readonly DamagedSnapshots[];
  /** Whether an agent of the snapshot is running or may still start. Only read before a Delete Job is created. */
  readonly hasLiveAgent?: boolean;
  /** The restores in the snapshot's namespace. Only read before a Delete Job is created. */
  readonly restores?: readonly Restore[];
  /** A problem that keeps the snapshot's Job from running, such as a missing Secret. */
  readonly obstacle?: Obstacle;
}

export interface Obstacle extends Problem {
  /** True for a missing Secret or PVC. The Job is then created anyway, and its Pod waits for the object. */
  readonly mayAppear: boolean;
}

export type SnapshotAction =
  | { readonly kind: "AddFinalizer" | "RemoveFinalizer" }
  /** Removes the finalizer, although the file could not be deleted. */
  | { readonly kind: "LeaveFile"; readonly why: string }
  | { readonly kind: "CreateJob"; readonly task: Task; readonly endpoints: readonly string[] }
  | { readonly kind: "DeleteJob"; readonly name: string; readonly uid: string };

export interface SnapshotDecision {
  /** The new status. It is written before the action, if it differs. */
  readonly status: SnapshotStatus;
  readonly action: SnapshotAction | undefined;
  /** The delay until the next reconcile; undefined waits for a change. */
  readonly requeueAfterMs: number | undefined;
}

const waitMs = 5_000;

export function decideSnapshot(observation: SnapshotObservation): SnapshotDecision {
  const { snapshot } = observation;
  if (snapshot.metadata.deletionTimestamp !== undefined) return decideDeletion(observation);
  const { phase } = snapshot.status ?? {};
  const original = phase === undefined ? statusOfOriginal(snapshot) : undefined;
  if (original !== undefined) return decideRecreated(observation, original);
  if (hasEnded(snapshot.status)) {
    // A Job can go once its result is in the status, but the log of a failed snapshot is kept.
    const kept = [
      ...(phase === "Failed" ? [jobNameOf(snapshot, "Take")] : []),
      ...(needsVerification(snapshot) ? [jobNameOf(snapshot, "Verify")] : []),
    ];
    const disposable = observation.jobs.find(
      (job) => isDisposable(job, snapshot) && !kept.includes(job.name),
    );
    if (disposable === undefined) return decideVerification(observation);
    return decision(observation, {}, { kind: "DeleteJob", name: disposable.name, uid: disposable.uid });
  }
  // The finalizer is set before anything is stored, so that the stored file will be removed with the object.
  if (needsFinalizer(snapshot)) return decision(observation, {}, { kind: "AddFinalizer" });
  return decideNewSnapshot(observation);
}

/** An object that was recreated from a backup takes no snapshot. It gets the original's status, and its file is verified. */
function decideRecreated(observation: SnapshotObservation, original: SnapshotStatus): SnapshotDecision {
  if (needsFinalizer(observation.snapshot)) return decision(observation, {}, { kind: "AddFinalizer" });
  const copy = { ...observation, snapshot: { ...observation.snapshot, status: original } };
  if (original.artifact === undefined) return decision(copy, {}, undefined);
  const message = "this object was recreated from a backup, and its file is being verified again";
  return polling(copy, {}, verified("Unknown", "Verifying", message));
}

function needsFinalizer(snapshot: Snapshot): boolean {
  return snapshot.spec.deletionPolicy === "Delete" && !hasFinalizer(snapshot);
}

/** A GitOps tool creates a cluster and its snapshots within this time of each other. */
const gitSyncWindowMs = 5 * 60_000;

/**
 * A snapshot created together with its cluster may have been recreated from Git, without its status. For such a
 * snapshot, returns the cluster's creation time: an older file with the snapshot's name is reused.
 */
export function reuseCutoffOf({ snapshot: { metadata }, cluster }: SnapshotObservation): string | undefined {
  const clusterCreatedAt = cluster?.metadata.creationTimestamp ?? "";
  const laterMs = Date.parse(metadata.creationTimestamp ?? "") - Date.parse(clusterCreatedAt);
  return laterMs < gitSyncWindowMs && metadata.labels?.[labels.schedule] === undefined
    ? clusterCreatedAt
    : undefined;
}

function decideNewSnapshot(observation: SnapshotObservation): SnapshotDecision {
  const { cluster, snapshot, nowMs } = observation;
  const job = jobOf(observation, "Take");
  if (job === "Foreign")
    return pending(observation, "NameInUse", "a Job of a previous snapshot still exists");
  if (job === undefined) {
    if (cluster === undefined) {
      return pending(
        observation,
        "ClusterNotFound",
        `EtcdLikeCluster ${snapshot.spec.clusterRef.name} does not exist`,
      );
    }
    const endpoints = endpointsOf(cluster);
    if (endpoints.length === 0)
      return pending(observation, "ClusterNotReady", "no member of the cluster is healthy");
    const { obstacle } = observation;
    if (obstacle?.mayAppear === false) return pending(observation, obstacle.reason, obstacle.message);
    const startedAt = snapshot.status?.startedAt ?? secondTime(nowMs);
    return decision(
      observation,
      { phase: "Running", startedAt, ...(snapshot.status?.clusterId === undefined && identityOf(cluster)) },
      { kind: "CreateJob", task: "Take", endpoints },
      // Keep reporting the Job's last rejection, so that the status does not flap with each attempt.
      runningCondition(rejectionIn(snapshot) ?? obstacle),
    );
  }
  if (job.outcome === "Active") {
    const problem = observation.obstacle ?? job.problem;
    const running = decision(observation, { phase: "Running" }, undefined, runningCondition(problem));
    // No watch event signals that a Pod was rejected, or that a missing object has appeared, so this polls.
    return problem === undefined && job.isRunning ? running : { ...running, requeueAfterMs: waitMs };
  }
  const error = errorOf(job);
  if (error !== undefined) {
    const failed = complete("False", "JobFailed", error);
    return decision(observation, { phase: "Failed", completedAt: secondTime(nowMs) }, undefined, failed);
  }
  const { result } = job;
  // The result was lost with the Job's Pod. The Job is recreated, and finds any file that is already stored.
  if (result?.artifact === undefined) {
    return decision(observation, {}, { kind: "DeleteJob", name: job.name, uid: job.uid });
  }
  const taken = { ...snapshot, status: withIdentityOfFile(snapshot.status, result) };
  return decision(
    { ...observation, snapshot: taken },
    takenStatus(observation, result),
    undefined,
    ...takenConditions(result),
  );
}

/** The cluster is recorded before the Job runs, so that it is also known if the Job fails or finds its file stored. */
function identityOf({ status }: Cluster): Pick<SnapshotStatus, "clusterId" | "lineage" | "replaces"> {
  const { clusterId, replaces } = status ?? {};
  return clusterId === undefined ? {} : definedOf({ clusterId, lineage: lineageOf(status), replaces });
}

/** Replaces the recorded cluster with the one that the agent has found, because it may have been restored since. */
function withIdentityOfFile(status: SnapshotStatus | undefined, result: AgentResult): SnapshotStatus {
  const { clusterId, lineage, replaces, ...rest } = status ?? {};
  const isAsRecorded = result.reused === undefined && (result.clusterId ?? clusterId) === clusterId;
  const recorded = isAsRecorded ? definedOf({ clusterId, lineage, replaces }) : {};
  const found = { clusterId: result.clusterId, lineage: result.lineage, timeline: result.timeline };
  return { ...rest, ...recorded, ...definedOf(found) };
}

/** Returns the status after the creation of a Job was rejected. */
export function statusOfRejectedJob(
  observation: SnapshotObservation,
  task: Task,
  { reason, message }: Problem,
): SnapshotStatus {
  const updates = {
    Take: complete("False", reason, message),
    Verify: verified("Unknown", reason, message),
    Delete: deletionFailure(observation, message),
  };
  return decision(observation, {}, undefined, updates[task]).status;
}

function runningCondition(obstacle: Problem | undefined): ConditionUpdate {
  const { reason, message } = obstacle ?? { reason: "Running", message: "the snapshot is being taken" };
  return complete("False", reason, message);
}

function takenStatus({ snapshot, nowMs }: SnapshotObservation, result: AgentResult): Partial<SnapshotStatus> {
  const { artifact, endpoint, verification, reused, timelines, damaged, filesWithoutManifest } = result;
  const uri = reused === undefined ? uriOf(snapshot) : uriOf(snapshot).replace(/[^/]+$/, () => reused.name);
  const verifiedContent = verification?.isSound === true ? verification : undefined;
  const member = endpoint === undefined ? undefined : /^https?:\/\/([^.:/]+)/.exec(endpoint)?.[1];
  const request = verifyRequestOf(snapshot);
  return {
    phase: verifiedContent === undefined ? "Failed" : "Succeeded",
    ...(artifact === undefined ? {} : { artifact: { uri, ...artifact } }),
    ...(reused === undefined ? {} : { startedAt: secondTime(Date.parse(reused.takenAt) || nowMs) }),
    ...definedOf({ member, otherHistories: timelines, filesWithoutManifest }),
    // The agent has listed the destination at some time after the snapshot started.
    ...(damaged && {
      damagedSnapshots: { files: damaged, foundAt: snapshot.status?.startedAt ?? secondTime(nowMs) },
    }),
    completedAt: secondTime(nowMs),
    verifiedAt: secondTime(nowMs),
    // This also satisfies a verification that was requested before the file existed.
    ...(request === undefined ? {} : { verifyRequest: request }),
    ...contentOf(verification),
  };
}

function contentOf(verification: AgentResult["verification"]): Partial<SnapshotStatus> {
  if (verification?.isSound !== true) return {};
  const { revision, hash, totalKeys, storageVersion } = verification;
  return { revision, hash, totalKeys, storageVersion };
}

function takenConditions({ verification, reused, warning }: AgentResult): readonly ConditionUpdate[] {
  const stored =
    reused === undefined
      ? "the snapshot is stored"
      : "no new snapshot was taken: this object was recreated together with its cluster, and its file " +
        `from ${reused.takenAt} already exists`;
  return [
    complete("True", "Stored", warning === undefined ? stored : `${stored}, but ${warning}`),
    verifiedCondition(verification),
  ];
}

function verifiedCondition(verification: AgentResult["verification"]): ConditionUpdate {
  if (verification === undefined)
    return verified("Unknown", "NotVerified", "the agent did not verify the snapshot");
  if (verification.isSound) {
    return verified("True", "Restored", `a trial restore succeeded, at revision ${verification.revision}`);
  }
  return verified("False", reasonOf(verification.reason), verification.message);
}

/** Converts the agent's reason to a known one, since an agent of another version may report unknown reasons. */
function reasonOf(text: string): SnapshotReason {
  return snapshotReasons.find((one) => one === text) ?? "NotSound";
}

/** Whether a user has requested a verification, or the object was recreated from a backup and lacks verifiedAt. */
function needsVerification(snapshot: Snapshot): boolean {
  const { verifyRequest, verifiedAt, artifact } = snapshot.status ?? {};
  const request = verifyRequestOf(snapshot);
  return (
    (request !== undefined && request !== verifyRequest) ||
    (artifact !== undefined && verifiedAt === undefined)
  );
}

/** Returns the condition for a snapshot whose file a restore or another check has found damaged. */
function reportedDamageOf({ snapshot, damageReports = [] }: SnapshotObservation): readonly ConditionUpdate[] {
  const report = damageReportOf(snapshot, damageReports);
  if (report === undefined || conditionOf(snapshot, "Verified")?.status === "False") return [];
  const message = `a restore or another check has found the file damaged or missing (reported at ${report.foundAt})`;
  return [verified("False", "NotSound", message)];
}

/** Verifies a stored snapshot again when the annotation etcdlike.io/verify gets a new value. */
function decideVerification(observation: SnapshotObservation): SnapshotDecision {
  const { snapshot, nowMs } = observation;
  const request = verifyRequestOf(snapshot);
  if (!needsVerification(snapshot) || snapshot.status?.artifact === undefined) {
    return decision(observation, {}, undefined, ...reportedDamageOf(observation));
  }
  const job = jobOf(observation, "Verify");
  if (job === "Foreign") return polling(observation);
  if (job === undefined && observation.obstacle?.mayAppear === false) {
    const { reason, message } = observation.obstacle;
    return polling(observation, {}, verified("Unknown", reason, message));
  }
  if (job === undefined) {
    return decision(observation, {}, { kind: "CreateJob", task: "Verify", endpoints: [] });
  }
  if (job.outcome === "Active") {
    const { problem, isRunning } = job;
    const reported = problem === undefined ? [] : [verified("Unknown", problem.reason, problem.message)];
    const running = decision(observation, {}, undefined, ...reported);
    return problem === undefined && isRunning ? running : { ...running, requeueAfterMs: waitMs };
  }
  const handled = {
    ...(request === undefined ? {} : { verifyRequest: request }),
    verifiedAt: secondTime(nowMs),
  };
  const error = errorOf(job);
  if (error !== undefined)
    return decision(observation, handled, undefined, verified("Unknown", "JobFailed", error));
  const { verification } = job.result ?? {};
  if (verification === undefined) {
    return decision(observation, {}, { kind: "DeleteJob", name: job.name, uid: job.uid });
  }
  const status = { ...handled, ...contentOf(verification) };
  return decision(observation, status, undefined, verifiedCondition(verification));
}

/** Deletes the stored file before the object, if the policy says so. Nothing may still write or need the file by then. */
function decideDeletion(observation: SnapshotObservation): SnapshotDecision {
  const { snapshot, jobs, restores = [] } = observation;
  if (!hasFinalizer(snapshot)) return decision(observation, {}, undefined);
  const isUntouched = jobOf(observation, "Take") === undefined && snapshot.status?.startedAt === undefined;
  if (isUntouched) return decision(observation, {}, { kind: "RemoveFinalizer" });
  const job = jobOf(observation, "Delete");
  if (job === "Foreign") return polling(observation);
  if (job !== undefined) return decideDeleteJob(observation, job);
  // Even a Job whose agent has succeeded starts another Pod if a sidecar has failed.
  const writer = jobs.find(
    ({ ownerUid, isTerminating }) => ownerUid === snapshot.metadata.uid && !isTerminating,
  );
  if (writer !== undefined)
    return decision(observation, {}, { kind: "DeleteJob", name: writer.name, uid: writer.uid });
  const user = restores.find((restore) => needsFileOf(restore, snapshot));
  if (user !== undefined) {
    const message = `the file is kept until EtcdLikeRestore ${user.metadata.name} has ended or is deleted`;
    return polling(observation, {}, deletionCondition(observation, "SnapshotInUse", message));
  }
  if (observation.hasLiveAgent === true) return polling(observation);
  return decision(observation, {}, { kind: "CreateJob", task: "Delete", endpoints: [] });
}

function needsFileOf(restore: Restore, snapshot: Snapshot): boolean {
  if (restore.spec.snapshotRef?.name !== snapshot.metadata.name || hasEnded(restore.status)) return false;
  return precedesDeletion(restore, snapshot) || conditionOf(restore, "Verified") !== undefined;
}

/** A failed Job is not deleted here. The next one starts when its TTL has expired, or when a user has deleted it. */
function decideDeleteJob(observation: SnapshotObservation, job: JobFact): SnapshotDecision {
  if (job.outcome === "Complete") return decision(observation, {}, { kind: "RemoveFinalizer" });
  if (job.outcome === "Active" || job.isTerminating) {
    const reported = job.problem === undefined ? [] : [deletionFailure(observation, job.problem.message)];
    return polling(observation, {}, ...reported);
  }
  // The destination may never have worked, and a snapshot that recorded no file is not worth waiting for.
  if (observation.snapshot.status?.artifact === undefined)
    return decision(observation, {}, { kind: "LeaveFile", why: job.message });
  const remedy = `delete Job ${job.name} to try again, or remove the finalizer to keep the file`;
  return decision(observation, {}, undefined, deletionFailure(observation, `${job.message}; ${remedy}`));
}

/** A failed deletion is repeated whenever the Job's TTL expires, for this long. */
const deletionRetriesMs = 24 * 3_600_000;
/** The deadline for deleting a file that may not exist. It ends the wait for a Secret or PVC that was never there. */
const unrecordedFileSeconds = 600;

/** Returns the limits of a Delete Job, where they differ from those of the snapshot's other Jobs. */
export function deleteJobLimitsOf({ snapshot: { metadata, status }, nowMs }: SnapshotObservation) {
  if (status?.artifact === undefined) return { activeDeadlineSeconds: unrecordedFileSeconds };
  return { isKept: nowMs - Date.parse(metadata.deletionTimestamp ?? "") > deletionRetriesMs };
}

function deletionFailure(observation: SnapshotObservation, why: string): ConditionUpdate {
  return deletionCondition(observation, "DeletionFailed", `the snapshot file could not be deleted: ${why}`);
}

function deletionCondition({ snapshot }: SnapshotObservation, reason: SnapshotReason, message: string) {
  return complete(snapshot.status?.artifact === undefined ? "False" : "True", reason, message);
}

function hasFinalizer({ metadata }: Snapshot): boolean {
  return metadata.finalizers?.includes(snapshotFinalizer) === true;
}

function jobOf({ jobs, snapshot }: SnapshotObservation, task: Task): JobFact | "Foreign" | undefined {
  const name = jobNameOf(snapshot, task);
  const job = jobs.find((one) => one.name === name);
  return job === undefined || job.ownerUid === snapshot.metadata.uid ? job : "Foreign";
}

/** Returns the URLs of the voters that were healthy at the last probe. The agent chooses among them. */
function endpointsOf(cluster: Cluster): readonly string[] {
  const { members = [], plaintextMembers = [], migration } = cluster.status ?? {};
  if (migration?.phase === "Snapshotting")
    return (migration.members ?? []).flatMap(({ clientUrl }) => clientUrl ?? []);
  // The snapshot needs the cluster's lineage, which is recorded with its ID.
  if (cluster.status?.clusterId === undefined) return [];
  return members
    .filter(({ health, role }) => health === "Healthy" && role !== "Learner")
    .map(({ name }) => clientUrlOf(cluster, name, plaintextMembers.includes(name) ? "http" : undefined));
}

function pending(
  observation: SnapshotObservation,
  reason: SnapshotReason,
  message: string,
): SnapshotDecision {
  return polling(observation, { phase: "Pending" }, complete("False", reason, message));
}

/** Returns a decision without an action, for a snapshot that has to be reconciled again without an event. */
function polling(
  observation: SnapshotObservation,
  change: Partial<SnapshotStatus> = {},
  ...updates: readonly ConditionUpdate[]
): SnapshotDecision {
  return { ...decision(observation, change, undefined, ...updates), requeueAfterMs: waitMs };
}

function decision(
  { snapshot, nowMs }: SnapshotObservation,
  change: Partial<SnapshotStatus>,
  action: SnapshotAction | undefined,
  ...updates: readonly ConditionUpdate[]
): SnapshotDecision {
  return {
    status: { ...snapshot.status, ...change, ...withConditions(snapshot, updates, nowMs) },
    action,
    // This requeue is a fallback. The watch usually reports the action's effect earlier.
    requeueAfterMs: action === undefined ? undefined : waitMs,
  };
}
