import type { SnapshotReason } from "../../api/reasons.ts";
import type { RestoreSpec, RestoreStatus } from "../../api/restore.ts";
import { isWithin, secondTime } from "../../lib/time.ts";
import { causeOf } from "../../model/causes.ts";
import { conditionOf } from "../../model/conditions.ts";
import { fileNameOf } from "../../model/damaged-snapshots.ts";
import type { Cluster } from "../../model/objects.ts";
import { isCopiedRestore, restoreIdOf } from "../../model/origin.ts";
import { needsCurrentLogin } from "../../model/restore-login.ts";
import { isSuperseded } from "../../model/restore-order.ts";
import { restoredDataText } from "../../model/restored-data.ts";
import {
  errorOf,
  hasEnded,
  isDisposable,
  type JobFact,
  type Problem,
  precedesDeletion,
  type Restore,
  type Schedule,
  type Snapshot,
} from "../../model/snapshot-objects.ts";
import { maxDbBytesOf, scaledTimeoutOf } from "../../model/time-limits.ts";
import { restoreJobNameOf } from "../../render/agent-job.ts";
import { findSourceOfRestore, type SourceResult } from "../../render/restore-source.ts";
import { type ConditionUpdate, complete, rejectionIn, verified, withConditions } from "./conditions.ts";
import type { Obstacle } from "./decide-snapshot.ts";
import { awaitedLocationsOf } from "./first-backups.ts";
import { logPositionsOf, type UnreachableVolume } from "./log-positions.ts";

export interface RestoreObservation {
  readonly nowMs: number;
  readonly restore: Restore;
  readonly cluster: Cluster | undefined;
  readonly snapshots: readonly Snapshot[];
  /** The schedules of the namespace. */
  readonly schedules?: readonly Schedule[];
  /** Whether another restore of the cluster has not ended. It waits for this one. */
  readonly hasSuccessor?: boolean;
  /** The Jobs labeled with the restore's name. They may belong to an earlier restore of the same name. */
  readonly jobs: readonly JobFact[];
  /** A problem that keeps the restore's Job from running, such as a missing Secret. */
  readonly obstacle?: Obstacle;
  /** The volumes of unreachable members, whose Raft logs are inspected before a member is chosen to restore from. */
  readonly unreachableVolumes?: readonly UnreachableVolume[];
}

export type RestoreAction =
  | ({ readonly kind: "CreateJob" } & Omit<SourceResult & { readonly ok: true }, "ok">)
  | { readonly kind: "InspectVolume"; readonly volume: UnreachableVolume }
  | { readonly kind: "DeleteJob"; readonly name: string; readonly uid: string };

export interface RestoreDecision {
  /** The new status. It is written before the action, if it differs. */
  readonly status: RestoreStatus;
  readonly action: RestoreAction | undefined;
  readonly requeueAfterMs: number | undefined;
}

/** The restore is polled at this interval, because changes to the cluster do not enqueue it. */
const waitMs = 5_000;
const firstBackupTimeoutSeconds = 300;

export function decideRestore(observation: RestoreObservation): RestoreDecision {
  const decision = decideProgress(observation);
  const files = damagedFilesOf(observation);
  // The finding is recorded even if the restore has ended for another reason meanwhile.
  if (files === undefined || decision.status.damagedSnapshots !== undefined) return decision;
  const damagedSnapshots = { files, foundAt: secondTime(observation.nowMs) };
  return { ...decision, status: { ...decision.status, damagedSnapshots } };
}

/** Returns the files that the trial restore has found damaged. The agent names none without a manifest, or before 0.6.0. */
function damagedFilesOf({ restore, jobs, snapshots }: RestoreObservation): readonly string[] | undefined {
  const { metadata, spec } = restore;
  const { result } =
    jobs.find((job) => job.name === restoreJobNameOf(metadata.name) && job.ownerUid === metadata.uid) ?? {};
  if (result?.damaged !== undefined || result?.verification?.isSound !== false) return result?.damaged;
  const snapshot = snapshots.find((one) => one.metadata.name === spec.snapshotRef?.name);
  const file = snapshot === undefined ? result.chosen?.name.split("/").at(-1) : fileNameOf(snapshot);
  return file === undefined ? undefined : [file];
}

function decideProgress(observation: RestoreObservation): RestoreDecision {
  const { restore, cluster } = observation;
  if (restore.metadata.deletionTimestamp !== undefined) return withoutAction(observation);
  if (hasEnded(restore.status)) return cleanUp(observation) ?? withoutAction(observation);
  const { clusterRef } = restore.spec;
  if (cluster === undefined) {
    return pending(observation, "ClusterNotFound", `EtcdLikeCluster ${clusterRef.name} does not exist`);
  }
  const isDone = cluster.status?.restored?.includes(restoreIdOf(restore)) === true;
  if (isCopiedRestore(restore)) return decideRecreated(observation, { isDone });
  if (isOlder(restore, cluster)) {
    return failed(
      observation,
      "ClusterIsNewer",
      "the cluster is newer than this restore, so the restore was meant for a previous cluster with this name",
    );
  }
  if (cluster.status?.lastRestore?.uid === restore.metadata.uid) {
    const { completedAt, warning, refusal } = cluster.status.lastRestore;
    if (refusal !== undefined) return failed(observation, "SurvivorRefused", refusal);
    return decideCompletion(observation, cluster, { completedAt, warning });
  }
  const { operation } = cluster.status ?? {};
  if (operation?.type === "Restore" && operation.runUid === restore.metadata.uid) {
    const progressing = conditionOf(cluster, "Progressing");
    const problem =
      progressing?.status === "False" && progressing.reason !== "Idle" ? progressing.message : undefined;
    const reported = complete("False", "Restoring", operation.message ?? problem ?? operation.reason);
    return polling(observation, { phase: "Restoring" }, reported);
  }
  if (isDone) {
    const message = "a restore with this name and source has already run; to restore again, use another name";
    return failed(observation, "AlreadyRestored", message);
  }
  if (cluster.spec.bootstrap !== undefined && cluster.status?.clusterId === undefined) {
    const message =
      "the restore was created before spec.bootstrap had initialized the cluster, so it was meant " +
      "for a previous cluster with this name";
    return failed(observation, "ClusterIsNewer", message);
  }
  if (isSuperseded(restore, cluster)) {
    return failed(
      observation,
      "Overtaken",
      "a newer restore has already run, and this one would discard everything written since",
    );
  }
  const outage = causeOf(cluster, "Available");
  if (outage?.code === "LoginRefused" && needsCurrentLogin(cluster, restore)) {
    return failed(observation, "LoginRefused", `no member was stopped, because ${outage.message}`);
  }
  if (conditionOf(restore, "Verified")?.status === "True")
    return cleanUp(observation) ?? polling(observation);
  return decideTrialRestore(observation);
}

/** The cluster serves by now. The restore is complete once the loss of that cluster would not bring back the discarded data. */
function decideCompletion(
  observation: RestoreObservation,
  cluster: Cluster,
  { completedAt, warning }: { readonly completedAt: string; readonly warning: string | undefined },
): RestoreDecision {
  const { restore, nowMs, snapshots, schedules = [], hasSuccessor } = observation;
  const { missingRecord: _, ...data } = cluster.status?.restoredData ?? {};
  const restored = `the cluster was restored to ${restoredDataText({ ...restore.status, ...data })}`;
  const awaited = awaitedLocationsOf({ cluster, schedules, snapshots }, sourceOfRestore(observation)?.source);
  const uris = awaited.map(({ uri }) => uri).join(" and ");
  const timeoutMs = 1000 * scaledTimeoutOf(firstBackupTimeoutSeconds, maxDbBytesOf(cluster));
  if (
    awaited.some(({ hasFailed }) => !hasFailed) &&
    !hasSuccessor &&
    isWithin(timeoutMs, completedAt, nowMs)
  ) {
    const waiting = complete(
      "False",
      "Restoring",
      `${restored}, and serves. Waiting for its first backup in ${uris}`,
    );
    return polling(observation, { phase: "Restoring", ...data }, waiting);
  }
  const unrecorded =
    uris && `It has no backup in ${uris} yet, so a recovery from there would get the discarded data`;
  const done = complete("True", "Restored", [restored, warning, unrecorded].filter(Boolean).join(". "));
  return withoutAction(observation, { phase: "Succeeded", completedAt, ...data }, done);
}

/** An object that was recreated from a backup never runs. It only reports the outcome of the original. */
function decideRecreated(
  observation: RestoreObservation,
  { isDone }: { readonly isDone: boolean },
): RestoreDecision {
  if (isDone) {
    const done = complete(
      "True",
      "AlreadyRestored",
      "this object was recreated from a backup; the restore has already run and is not repeated",
    );
    return withoutAction(
      observation,
      { phase: "Succeeded", completedAt: secondTime(observation.nowMs) },
      done,
    );
  }
  // Wait until the cluster is formed: only then has status.restored been recovered from the PVC annotations.
  if (observation.cluster?.status?.clusterId === undefined) {
    return pending(
      observation,
      "ClusterNotReady",
      "this object was recreated from a backup, so the restore will not run",
    );
  }
  const message =
    "this object was recreated from a backup, so the restore does not run; to restore, create one " +
    "with another name";
  return failed(observation, "CameBack", message);
}

function cleanUp(observation: RestoreObservation): RestoreDecision | undefined {
  const job = observation.jobs.find((one) => isDisposable(one, observation.restore));
  return job && deletingJob(observation, job);
}

function deletingJob(observation: RestoreObservation, { name, uid }: JobFact): RestoreDecision {
  return { ...polling(observation), action: { kind: "DeleteJob", name, uid } };
}

function decideTrialRestore(observation: RestoreObservation): RestoreDecision {
  const { restore, jobs, snapshots } = observation;
  if (restore.spec.survivor !== undefined) return decideSurvivor(observation, restore.spec.survivor);
  const found = findSourceOfRestore(restore, observation);
  if (!found.ok) {
    const report = found.isFinal ? failed : pending;
    return report(observation, "SnapshotNotUsable", found.message);
  }
  const snapshot = snapshots.find(({ metadata }) => metadata.name === restore.spec.snapshotRef?.name);
  if (snapshot !== undefined && !precedesDeletion(restore, snapshot))
    return failed(
      observation,
      "SnapshotNotUsable",
      `EtcdLikeSnapshot ${snapshot.metadata.name} is being deleted`,
    );
  const job = jobs.find(({ name }) => name === restoreJobNameOf(restore.metadata.name));
  if (job !== undefined && job.ownerUid !== restore.metadata.uid) {
    return pending(observation, "NameInUse", "a Job of a previous restore still exists");
  }
  const { obstacle } = observation;
  if (job === undefined && obstacle?.mayAppear === false) {
    return pending(observation, obstacle.reason, obstacle.message);
  }
  if (job === undefined) {
    // Keep reporting the Job's last rejection, so that the status does not flap with each attempt.
    const verifying = verifyingCondition(rejectionIn(restore) ?? obstacle);
    const decision = polling(observation, { phase: "Verifying" }, verifying);
    const { ok: _, ...source } = found;
    return { ...decision, action: { kind: "CreateJob", ...source } };
  }
  // Another attempt would find the same timelines, so the Job's retries are not awaited.
  if (job.result?.error !== undefined && job.result.timelines !== undefined)
    return failed(observation, "SeveralHistories", job.result.error);
  if (job.outcome === "Active") {
    return polling(observation, { phase: "Verifying" }, verifyingCondition(obstacle ?? job.problem));
  }
  return decideAfterTrial(observation, found, job);
}

function decideAfterTrial(
  observation: RestoreObservation,
  found: SourceResult & { readonly ok: true },
  job: JobFact,
): RestoreDecision {
  const verification = job.result?.verification;
  const error = errorOf(job);
  if (error !== undefined) return failed(observation, "JobFailed", error);
  if (verification === undefined) return deletingJob(observation, job);
  if (!verification.isSound) {
    const reason = found.archive === undefined ? "SnapshotDamaged" : "SnapshotNotUsable";
    return failed(
      observation,
      reason,
      verification.message,
      verified("False", "NotSound", verification.message),
    );
  }
  if (verification.loginProblem !== undefined) {
    const message =
      `no member was stopped, because the backup would reject the operator's login: ${verification.loginProblem}. ` +
      "Set spec.auth.enabled of the cluster, so that the restore resets root's password, or name a login " +
      "of the backup in spec.auth.credentialsSecretRef";
    return failed(observation, "LoginRefused", message);
  }
  const { revision, totalKeys, sha256, position, highestRevision } = verification;
  const data = { ...job.result?.backup, revision, totalKeys };
  if (found.archive !== undefined) {
    if (position === undefined)
      return failed(observation, "JobFailed", "the agent did not report which point it restored");
    const message = `the trial restore from the archive succeeded, at revision ${revision}`;
    const point = { source: found.source, position };
    const change = { ...data, point, ...(highestRevision && { highestRevision }) };
    return polling(observation, change, verified("True", "Restored", message));
  }
  const file = job.result?.chosen;
  const chosen = file === undefined || sha256 === undefined ? undefined : { name: file.name, sha256 };
  if (found.latest !== undefined && chosen === undefined) {
    return failed(observation, "JobFailed", "the agent did not report which snapshot it chose");
  }
  const message = `the trial restore${file === undefined ? "" : ` of ${file.uri}`} succeeded, at revision ${revision}`;
  const { damaged, unverified } = job.result ?? {};
  const skipped = [
    ...(damaged === undefined ? [] : [`Newer snapshots are damaged or missing: ${damaged.join(", ")}`]),
    ...(unverified === undefined
      ? []
      : [`These files were skipped, because they have no verified manifest: ${unverified.join(", ")}`]),
  ];
  const reason = skipped.length === 0 ? "Restored" : "RestoredOlder";
  const condition = verified("True", reason, [message, ...skipped].join(". "));
  return polling(observation, { ...data, ...(chosen && { chosen }) }, condition);
}

/** Returns the source that the trial restore verifies, if it is known. */
export function sourceOfRestore(
  observation: RestoreObservation,
): (SourceResult & { readonly ok: true }) | undefined {
  const { restore } = observation;
  if (restore.spec.survivor !== undefined) return undefined;
  const found = findSourceOfRestore(restore, observation);
  return found.ok ? found : undefined;
}

function verifyingCondition(problem: Problem | undefined): ConditionUpdate {
  const { reason, message } = problem ?? {
    reason: "Verifying",
    message: "verifying the snapshot with a trial restore before any member is stopped",
  };
  return complete("False", reason, message);
}

/** Returns the status after the creation of one of the restore's Jobs was rejected. */
export function statusOfRejectedTrial(observation: RestoreObservation, problem: Problem): RestoreStatus {
  return withoutAction(observation, { phase: "Verifying" }, verifyingCondition(problem)).status;
}

/** Finds the members' last Raft log positions before anything is stopped. For unreachable members, their volumes are read. */
function decideSurvivor(
  observation: RestoreObservation,
  { member }: NonNullable<RestoreSpec["survivor"]>,
): RestoreDecision {
  const { cluster, unreachableVolumes = [] } = observation;
  const present = cluster?.status?.members ?? [];
  const exists = member === undefined || present.some(({ name }) => name === member);
  if (!exists) return failed(observation, "MemberNotFound", `the cluster has no member ${member}`);
  // This restore has no trial run to test the image, so a healthy cluster must finish its rolling update first.
  const { stage, replicas = 0, updatedReplicas = 0 } = cluster?.status ?? {};
  const isServing =
    cluster !== undefined &&
    (stage === "Running" || stage === "Restarting") &&
    causeOf(cluster, "Available") === undefined;
  if (isServing && updatedReplicas < replicas) {
    const message = `waiting for all members to run the current spec, which the new member will use: ${updatedReplicas} of ${replicas} members are up to date`;
    return pending(observation, "ClusterNotReady", message);
  }
  const { members, awaited } = logPositionsOf({ ...observation, unreachableVolumes });
  if (awaited.length > 0) {
    const names = awaited.map(({ volume }) => volume.member).join(", ");
    const message = `reading the last Raft log position from the volumes of members that do not respond: ${names}`;
    const volume = awaited.find(({ job }) => job === undefined)?.volume;
    const action = volume === undefined ? undefined : ({ kind: "InspectVolume", volume } as const);
    const [waiting] = awaited.flatMap(({ job }) => job?.problem ?? []);
    const problem = action ? rejectionIn(observation.restore) : waiting;
    const reported = verifyingCondition(problem ?? { reason: "Verifying", message });
    const inspecting = polling(observation, { phase: "Verifying", members }, reported);
    return { ...inspecting, action };
  }
  const message = "the data of the surviving member will be read after all members have stopped";
  const accepted = verified("Unknown", "Survivor", message);
  return polling(observation, { phase: "Verifying", members }, accepted);
}

/** Whether the restore was created before the cluster. Creation timestamps have a resolution of 1 s. */
function isOlder(restore: Restore, cluster: Cluster): boolean {
  return (
    Date.parse(restore.metadata.creationTimestamp ?? "") <
    Date.parse(cluster.metadata.creationTimestamp ?? "")
  );
}

function pending(observation: RestoreObservation, reason: SnapshotReason, message: string): RestoreDecision {
  return polling(observation, { phase: "Pending" }, complete("False", reason, message));
}

function failed(
  observation: RestoreObservation,
  reason: SnapshotReason,
  message: string,
  ...more: readonly ConditionUpdate[]
): RestoreDecision {
  const completedAt = secondTime(observation.nowMs);
  return withoutAction(
    observation,
    { phase: "Failed", completedAt },
    complete("False", reason, message),
    ...more,
  );
}

/** Like `withoutAction`, for a restore that has to be reconciled again without an event. */
function polling(...given: Parameters<typeof withoutAction>): RestoreDecision {
  return { ...withoutAction(...given), requeueAfterMs: waitMs };
}

function withoutAction(
  { restore, nowMs }: RestoreObservation,
  change: Partial<RestoreStatus> = {},
  ...updates: readonly ConditionUpdate[]
): RestoreDecision {
  return {
    status: { ...restore.status, ...change, ...withConditions(restore, updates, nowMs) },
    action: undefined,
    requeueAfterMs: undefined,
  };
}
