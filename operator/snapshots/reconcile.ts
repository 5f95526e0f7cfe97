// Reconciles one snapshot, schedule or restore: read the caches, decide, write the status, act. Every created object has a
// deterministic name, so repeating a reconcile after a crash has no further effect.

import { annotations, labels, snapshotFinalizer } from "../api/group.ts";
import type { RestoreStatus } from "../api/restore.ts";
import type { SnapshotStatus } from "../api/snapshot.ts";
import { kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { rejectionOf } from "../kube/rejection.ts";
import { createIfAbsent, deleteObject, ignoreStatuses, mergePatch, writeStatus } from "../kube/requests.ts";
import { conditionOf } from "../model/conditions.ts";
import { damagedFilesOf } from "../model/damaged-snapshots.ts";
import { definedOf } from "../model/defined.ts";
import { isInPhase } from "../model/migration.ts";
import type { Cluster } from "../model/objects.ts";
import { restoreOriginToWrite, snapshotOriginToWrite } from "../model/origin.ts";
import { needsLoginCheck } from "../model/restore-login.ts";
import { hasEnded, type Restore, type Schedule, type Snapshot } from "../model/snapshot-objects.ts";
import { dbBytesBoundOf, maxDbBytesOf, scaledTimeoutOf } from "../model/time-limits.ts";
import { lineageOf } from "../model/timelines.ts";
import { clientSecretNameOf, hasTls } from "../model/tls-names.ts";
import { type AgentJob, agentJobOf, jobNameOf, restoreJobNameOf } from "../render/agent-job.ts";
import { sourceOf, uriOf } from "../render/artifact.ts";
import { imageError } from "../render/image.ts";
import { inspectJobOf } from "../render/inspect-job.ts";
import {
  decideRestore,
  type RestoreAction,
  type RestoreObservation,
  sourceOfRestore,
  statusOfRejectedTrial,
} from "./decide/decide-restore.ts";
import { decideSchedule, type ScheduleAction, type ScheduleObservation } from "./decide/decide-schedule.ts";
import {
  decideSnapshot,
  deleteJobLimitsOf,
  reuseCutoffOf,
  type SnapshotAction,
  type SnapshotObservation,
  statusOfRejectedJob,
} from "./decide/decide-snapshot.ts";
import { findObstacle, isManagedByOtherOperator, jobsFor, type SnapshotPorts, usersOfFile } from "./ports.ts";
import { clusterOf, damageReportsIn, findIn, restorersIn, snapshotsIn, snapshotsOf } from "./read.ts";
import { createJob, withOrigin } from "./requests.ts";
import { findUnreachableVolumes } from "./unreachable-volumes.ts";

/** Returns the delay in milliseconds until the next reconcile, or undefined to wait for a change. */
export async function reconcileSnapshot(
  ports: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const found = findIn<Snapshot>(ports.caches.snapshots(), { namespace, name });
  if (found === undefined) return undefined;
  const cluster = clusterOf(ports.caches, found);
  if (isManagedByOtherOperator(ports, cluster)) return otherOperatorPollMs;
  const snapshot = await withOrigin(ports.client, kinds.snapshot, found, snapshotOriginToWrite(found));
  const observation: SnapshotObservation = {
    nowMs: ports.clock.wallMs(),
    snapshot,
    cluster,
    jobs: await jobsFor(ports, snapshot),
    damageReports: damageReportsIn(ports.caches, namespace),
  };
  let decision = decideSnapshot(observation);
  const { action: first } = decision;
  const needsRecheck = hasMissingRef(snapshot) && snapshot.metadata.deletionTimestamp === undefined;
  // The prerequisites of a Delete Job are not checked. If the namespace is being deleted, the Secret may already be
  // gone, and the deletion must still be attempted.
  if (first?.kind === "CreateJob" && first.task === "Delete") {
    decision = decideSnapshot({ ...observation, ...(await usersOfFile(ports, snapshot)) });
  } else if (needsRecheck || first?.kind === "CreateJob") {
    const obstacle = await findObstacle(ports, cluster, { namespace, source: sourceOf(snapshot) });
    if (obstacle !== undefined) decision = decideSnapshot({ ...observation, obstacle });
  }
  const written = await writeStatus(ports.client, kinds.snapshot, snapshot, decision.status);
  if (written === undefined) return undefined;
  emitEvents(ports, kinds.snapshot, snapshot, decision.status);
  const { action } = decision;
  if (action === undefined) return decision.requeueAfterMs;
  try {
    await actOnSnapshot(ports, observation, action);
  } catch (error) {
    const rejection = rejectionOf(error);
    if (rejection === undefined || action.kind !== "CreateJob") throw error;
    if (rejection.reason === "NamespaceTerminating" && snapshot.metadata.deletionTimestamp !== undefined) {
      await releaseWithoutDeletingFile(ports, { ...observation, snapshot: written });
      return decision.requeueAfterMs;
    }
    const status = statusOfRejectedJob({ ...observation, snapshot: written }, action.task, rejection);
    await writeStatus(ports.client, kinds.snapshot, written, status);
    emitEvents(ports, kinds.snapshot, written, status);
    return rejectedRetryMs;
  }
  return decision.requeueAfterMs;
}

/** The retry delay after the API server has rejected a Job, which usually needs a manual fix. */
const rejectedRetryMs = 10_000;

const otherOperatorPollMs = 60_000;
/** Whether a condition reports a missing Secret or PVC, which must be rechecked so that the condition can clear. */
function hasMissingRef({ status }: Snapshot | Restore): boolean {
  return (
    (status?.phase === "Running" || status?.phase === "Verifying") &&
    status.conditions?.some(({ reason }) => reason === "SecretMissing" || reason === "ClaimMissing") === true
  );
}

/**
 * Removes the finalizer and leaves the stored file. No Job can be created in a namespace that is being deleted, and the
 * namespace stays until this finalizer is gone.
 */
async function releaseWithoutDeletingFile(
  ports: SnapshotPorts,
  observation: SnapshotObservation,
): Promise<void> {
  const { snapshot } = observation;
  const { name, namespace } = snapshot.metadata;
  // An Event in this namespace would be rejected too, so it is written for the Namespace object.
  ports.recordEvent(
    kinds.namespace,
    { metadata: { name: namespace } },
    {
      type: "Warning",
      reason: "SnapshotLeftBehind",
      message: `the file of EtcdLikeSnapshot ${name} is kept because its namespace is being deleted: ${uriOf(snapshot)}`,
    },
  );
  await actOnSnapshot(ports, observation, { kind: "RemoveFinalizer" });
}

/** Returns the Job's TLS settings: those of the source etcd cluster for a pre-migration snapshot, else the cluster's. */
function tlsOf(cluster: Cluster | undefined): Pick<AgentJob, "tlsSecret" | "isCaOnly"> {
  if (cluster === undefined) return { tlsSecret: undefined };
  if (!isInPhase(cluster, "Snapshotting")) {
    return { tlsSecret: hasTls(cluster, "client") ? clientSecretNameOf(cluster) : undefined };
  }
  const tls = cluster.spec.bootstrap?.migrateFrom?.tls;
  return { tlsSecret: tls?.secretName, isCaOnly: tls?.mode === "Server" };
}

async function actOnSnapshot(
  ports: SnapshotPorts,
  observation: SnapshotObservation,
  action: SnapshotAction,
): Promise<void> {
  const { client, settings } = ports;
  const { snapshot, cluster } = observation;
  const { namespace, name, resourceVersion, finalizers = [] } = snapshot.metadata;
  switch (action.kind) {
    case "AddFinalizer":
    case "RemoveFinalizer": {
      const others = finalizers.filter((one) => one !== snapshotFinalizer);
      const wanted = action.kind === "AddFinalizer" ? [...others, snapshotFinalizer] : others;
      const path = resourcePath(kinds.snapshot, { namespace, name });
      // The resourceVersion makes this patch fail if another writer has changed the finalizers meanwhile.
      const patched = mergePatch(client, path, { metadata: { resourceVersion, finalizers: wanted } });
      await ignoreStatuses([404, 409], patched);
      return;
    }
    case "LeaveFile": {
      const message = `the snapshot recorded no file, but one may be left at ${uriOf(snapshot)}: ${action.why}`;
      ports.recordEvent(kinds.snapshot, snapshot, { type: "Warning", reason: "SnapshotLeftBehind", message });
      return actOnSnapshot(ports, observation, { kind: "RemoveFinalizer" });
    }
    case "CreateJob": {
      const { task, endpoints } = action;
      const { revision, hash } = snapshot.status ?? {};
      const body = agentJobOf({
        name: jobNameOf(snapshot, task),
        task,
        owner: { kind: kinds.snapshot.kind, metadata: snapshot.metadata },
        source: sourceOf(snapshot),
        recordsAs: `${namespace}/${snapshot.spec.clusterRef.name}`,
        lineage: lineageOf(cluster?.status),
        reuseBefore: reuseCutoffOf(observation),
        packing: snapshot.spec,
        identitySecretRef: task === "Delete" ? undefined : snapshot.spec.encryption?.identitySecretRef,
        known: definedOf({ revision, hash }),
        dbBytes: dbBytesOf(snapshot),
        activeDeadlineSeconds: scaledTimeoutOf(
          snapshot.spec.activeDeadlineSeconds,
          snapshot.status?.artifact?.sizeBytes ?? (maxDbBytesOf(cluster) || dbBytesBoundOf(cluster)),
        ),
        cluster,
        endpoints,
        ...tlsOf(cluster),
        settings,
        ...(task === "Delete" && deleteJobLimitsOf(observation)),
      });
      await createJob(client, body, snapshot);
      return;
    }
    case "DeleteJob":
      await deleteObject(client, resourcePath(kinds.job, { namespace, name: action.name }), action.uid);
      return;
  }
}

export async function reconcileSchedule(
  ports: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const schedule = findIn<Schedule>(ports.caches.schedules(), { namespace, name });
  if (schedule === undefined) return undefined;
  const cluster = clusterOf(ports.caches, schedule);
  if (isManagedByOtherOperator(ports, cluster)) return otherOperatorPollMs;
  const observation: ScheduleObservation = {
    nowMs: ports.clock.wallMs(),
    schedule,
    cluster,
    damageReports: damageReportsIn(ports.caches, namespace),
    ...snapshotsOf(ports.caches, schedule),
  };
  const { status, action, requeueAfterMs } = decideSchedule(observation);
  if (action !== undefined) await actOnSchedule(ports, schedule, action);
  await writeStatus(ports.client, kinds.schedule, schedule, status);
  return requeueAfterMs;
}

async function actOnSchedule(
  ports: SnapshotPorts,
  schedule: Schedule,
  action: ScheduleAction,
): Promise<void> {
  const { client } = ports;
  const { namespace, name } = schedule.metadata;
  switch (action.kind) {
    case "CreateSnapshot": {
      const { clusterRef, template } = schedule.spec;
      // The snapshot has no owner, so that it stays when the schedule is deleted.
      const isCreated = await createIfAbsent(client, kinds.snapshot, namespace, {
        apiVersion: kinds.snapshot.apiVersion,
        kind: kinds.snapshot.kind,
        metadata: { name: action.name, namespace, labels: { [labels.schedule]: name } },
        spec: { clusterRef, ...template },
      });
      if (!isCreated) return;
      ports.recordEvent(kinds.schedule, schedule, {
        type: "Normal",
        reason: "SnapshotStarted",
        message: action.name,
      });
      return;
    }
    case "DeleteSnapshot":
      await deleteObject(client, resourcePath(kinds.snapshot, { namespace, name: action.name }), action.uid);
      ports.recordEvent(kinds.schedule, schedule, {
        type: "Normal",
        reason: "SnapshotDeleted",
        message: `${action.name}: ${action.why}`,
      });
      return;
  }
}

/** Returns what the snapshot itself tells about the size of its data, or 0. */
function dbBytesOf(snapshot: Snapshot | undefined): number {
  const declared = Number(/^\d{1,15}$/.exec(snapshot?.metadata.annotations?.[annotations.dbBytes] ?? ""));
  return Math.max(declared, snapshot?.status?.artifact?.sizeBytes ?? 0);
}

export async function reconcileRestore(
  ports: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const { caches, client, settings } = ports;
  const found = findIn<Restore>(caches.restores(), { namespace, name });
  if (found === undefined) return undefined;
  const cluster = clusterOf(caches, found);
  if (isManagedByOtherOperator(ports, cluster)) return otherOperatorPollMs;
  const restore = await withOrigin(client, kinds.restore, found, restoreOriginToWrite(found));
  const observation: RestoreObservation = {
    nowMs: ports.clock.wallMs(),
    restore,
    cluster,
    snapshots: snapshotsIn(caches, namespace),
    schedules: [...caches.schedules()].filter(({ metadata }) => metadata.namespace === namespace),
    hasSuccessor: [...caches.restores()].some(
      ({ metadata, spec, status }) =>
        metadata.namespace === namespace &&
        metadata.name !== name &&
        spec.clusterRef.name === restore.spec.clusterRef.name &&
        !hasEnded(status),
    ),
    jobs: await jobsFor(ports, restore),
    ...(await unreachableVolumesFor(ports, restore, cluster)),
  };
  let decision = decideRestore(observation);
  const source = sourceOfRestore(observation);
  if (source !== undefined && (decision.action?.kind === "CreateJob" || hasMissingRef(restore))) {
    const obstacle = await findObstacle(ports, cluster, { namespace, ...source });
    if (obstacle !== undefined) decision = decideRestore({ ...observation, obstacle });
  }
  const written = await writeStatus(ports.client, kinds.restore, restore, decision.status);
  if (written === undefined) return undefined;
  emitEvents(ports, kinds.restore, restore, decision.status);
  const { action } = decision;
  if (action?.kind === "DeleteJob") {
    await deleteObject(client, resourcePath(kinds.job, { namespace, name: action.name }), action.uid);
  } else if (action !== undefined && cluster !== undefined) {
    const body =
      action.kind === "InspectVolume"
        ? inspectJobOf({ restore, kind: kinds.restore.kind, cluster, ...action.volume, settings })
        : trialJobOf(ports, { ...observation, cluster }, action);
    try {
      await createJob(client, body, restore);
    } catch (error) {
      const rejection = rejectionOf(error);
      if (rejection === undefined) throw error;
      const status = statusOfRejectedTrial({ ...observation, restore: written }, rejection);
      await writeStatus(ports.client, kinds.restore, written, status);
      emitEvents(ports, kinds.restore, written, status);
      return rejectedRetryMs;
    }
  }
  return decision.requeueAfterMs;
}

/** Renders the Job that verifies a restore's source. */
function trialJobOf(
  { caches, settings }: SnapshotPorts,
  { restore, cluster, snapshots }: RestoreObservation & { readonly cluster: Cluster },
  { source, latest, archive, identitySecretRef }: RestoreAction & { readonly kind: "CreateJob" },
) {
  const { metadata, spec } = restore;
  return agentJobOf({
    name: restoreJobNameOf(metadata.name),
    task: "Verify",
    owner: { kind: kinds.restore.kind, metadata },
    source,
    latest,
    damagedFiles:
      latest === undefined ? [] : damagedFilesOf(snapshots, restorersIn(caches, metadata.namespace)),
    archive,
    identitySecretRef,
    checksLogin: needsLoginCheck(cluster),
    known: {},
    dbBytes: dbBytesOf(snapshots.find((one) => one.metadata.name === spec.snapshotRef?.name)),
    activeDeadlineSeconds: scaledTimeoutOf(spec.activeDeadlineSeconds, dbBytesBoundOf(cluster)),
    cluster,
    endpoints: [],
    tlsSecret: undefined,
    settings,
  });
}

/** Finds the volumes of unreachable members. They are not needed while a quorum has all data, or if the user accepts data loss. */
async function unreachableVolumesFor(
  { client, settings }: SnapshotPorts,
  restore: Restore,
  cluster: Cluster | undefined,
): Promise<Pick<RestoreObservation, "unreachableVolumes">> {
  const { survivor } = restore.spec;
  const hasEnded = restore.status?.completedAt !== undefined;
  if (cluster === undefined || survivor === undefined || hasEnded) return {};
  const hasQuorum = cluster.status?.members?.some(
    ({ health, role }) => health === "Healthy" && (role === "Leader" || role === "Follower"),
  );
  if (hasQuorum === true || survivor.acceptBehind !== undefined) return {};
  if (imageError(cluster, settings) !== undefined) return {};
  return { unreachableVolumes: await findUnreachableVolumes(client, cluster) };
}

/** Writes events for conditions that have changed. */
function emitEvents(
  ports: SnapshotPorts,
  resource: Resource,
  object: Snapshot | Restore,
  status: SnapshotStatus | RestoreStatus,
): void {
  for (const { type, status: now, reason, message } of status.conditions ?? []) {
    const before = conditionOf(object, type);
    if (before?.status === now && before.reason === reason) continue;
    if (now !== "True" && (reason === "Running" || reason === "Restoring" || reason === "Verifying"))
      continue;
    // A cluster that is not ready may only be starting, and has its own Warning otherwise.
    const isExpected =
      now === "True"
        ? reason !== "DeletionFailed" && reason !== "RestoredOlder"
        : reason === "Survivor" || reason === "ClusterNotReady";
    const eventType = isExpected ? "Normal" : "Warning";
    ports.recordEvent(resource, object, { type: eventType, reason: `${type}${reason}`, message });
  }
}
