// One reconcile of one cluster: observe, decide, write the status, act. An operation is recorded in the status before its first
// step, with the resourceVersion that was read, so two operators never both start one.
//
// - Only objects that the cluster owns are changed. A name is reserved by creating the object, and every change carries the
//   observed UID.
// - Defaults that a cluster gets at creation (its quota, which clients may connect) are recorded in its status, so that a newer
//   operator changes nothing for existing clusters. PVCs carry a copy, because backups of objects drop the status.
// - Volume expansion stops no member, so it runs alongside the one operation.
// - Users and roles are compared with the members' in every reconcile that has nothing else to do. A name is recorded in the
//   status before it is created, and no user or role without a record is changed.
// - The operator authenticates as its own user, so that it can change root's password, and as root if that fails.

import type { ClusterStatus } from "../api/cluster-status.ts";
import { archiveFinalizer, memberFinalizer } from "../api/group.ts";
import { isGoneOrReplaced, isStatus, type KubeClient, patchTypes } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { type Rejection, rejectionOf } from "../kube/rejection.ts";
import { must } from "../lib/assert.ts";
import { canonical } from "../lib/canonical.ts";
import { describeError } from "../lib/log.ts";
import { isWithin } from "../lib/time.ts";
import { MemberError } from "../member/port.ts";
import { conditionOf } from "../model/conditions.ts";
import { blocksDeletion } from "../model/migration.ts";
import type { Cluster, Defrag, Member } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { isOwnedBy } from "../model/owner.ts";
import { deleteBinding } from "./accounts/bindings.ts";
import { reportsWithoutCluster, writeAccountStatuses } from "./accounts/status.ts";
import { type ActPorts, perform } from "./act.ts";
import { type Action, actionKeyOf, isCertificateAction, isDestructive, memberOf } from "./decide/action.ts";
import { decide } from "./decide/decide.ts";
import type { Decision, Step } from "./decide/decision.ts";
import { hasOwnFinalizer, updateFinalizers } from "./finalizers.ts";
import { compareMembers, type ObservePorts, observe } from "./observe.ts";
import type { RemainingObjects } from "./readers.ts";
import { patchStatus } from "./requests.ts";
import { stopMembers, warnUnarchived } from "./restore/last-writes.ts";
import type { ClusterState } from "./state.ts";
import { memberStatusesOf } from "./status/decide/member-status.ts";
import { statusWithoutCluster } from "./storage/decide/defragment.ts";

export interface ReconcilePorts extends ObservePorts, ActPorts {
  /** The Kubernetes client. It rejects writes while this operator is not the leader. */
  readonly client: KubeClient;
  readonly readCached: (namespace: string, name: string) => ClusterState;
  readonly readFresh: (namespace: string, name: string) => Promise<ClusterState>;
  /** Reads the remaining objects of a cluster that is gone according to the caches. */
  readonly readRemainingObjects: (namespace: string, name: string) => Promise<RemainingObjects>;
  readonly onAction: (cluster: Cluster, action: ActionSummary, result: "success" | "error") => void;
}

type ActionSummary = Pick<Action, "kind" | "why"> & { readonly member: string | undefined };

const notYetRetryMs = 1_000;
/** Members count a peer as connected only after 5 s, and may reject a membership change until then. */
const connectionsSettleMs = 10_000;
const rejectedRetryMs = 10_000;
const otherOperatorRetryMs = 30_000;
/** How long failed requests are retried during a cluster's deletion, before its finalizers are removed anyway. */
const finalizeTimeoutMs = 60_000;

/** Returns the delay in milliseconds until the next reconcile, or undefined to wait for a change. */
export async function reconcile(
  ports: ReconcilePorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const cached = ports.readCached(namespace, name);
  if (isGone(cached)) {
    const remaining = await ports.readRemainingObjects(namespace, name);
    if (!isGone(remaining)) return 0;
    if (hasOwnFinalizer(remaining.cluster)) return finalize(ports, remaining.cluster);
    await releaseMembers(ports, remaining.members);
    for (const { metadata } of cached.deliveries ?? []) {
      await deleteBinding(
        ports.client,
        { namespace: metadata.namespace ?? "", name: metadata.name },
        metadata.uid ?? "",
      );
    }
    await reportMissingCluster(ports, remaining.defrags);
    await writeAccountStatuses(ports, reportsWithoutCluster(name, remaining));
    return undefined;
  }
  const other = otherOperatorOf(ports, cached.cluster);
  if (other !== undefined) return otherOperatorRetryMs;
  if (cached.cluster !== undefined && (await updateFinalizers(ports, cached.cluster))) return 0;
  await releaseMembers(ports, membersOfPreviousCluster(cached));
  let observation = await observe(ports, cached);
  reportNearQuotaSteps(ports, observation);
  let decision = decide(observation);
  if (decision.step.kind === "Wait" && decision.step.needsComparison === true) {
    observation = { ...observation, comparison: await compareMembers(ports, observation) };
    decision = decide(observation);
  }
  // Status changes are computed against the stored object, because `observe` has already updated its copy's status.
  let stored = must(cached.cluster, "a cluster that is not gone exists");
  if (needsUncachedRead(decision)) {
    const fresh = await ports.readFresh(namespace, name);
    if (isGone(fresh)) return 0;
    const isSame = fresh.cluster?.metadata.resourceVersion === stored.metadata.resourceVersion;
    observation = {
      ...(await observe(ports, { ...fresh, deliveries: cached.deliveries ?? [] })),
      comparison: isSame ? observation.comparison : undefined,
    };
    reportNearQuotaSteps(ports, observation);
    decision = decide(observation);
    stored = fresh.cluster ?? stored;
  }
  const cluster = await writeStatus(ports, stored, decision.status);
  if (cluster === undefined) return 0;
  for (const { member, status } of memberStatusesOf(observation, decision.status)) {
    await patchStatus(ports.client, kinds.member, member, status);
  }
  await writeAccountStatuses(ports, decision.accounts);
  emitEvents(ports, stored, decision);
  if (decision.action === undefined) return decision.requeueAfterMs;
  // A binding is rendered from the original observation, because the new status may no longer record its password.
  const isBinding = decision.action.kind === "WriteBinding";
  return act(ports, isBinding ? observation : { ...observation, cluster }, decision.action);
}

/** Stops the members of a cluster that is being deleted while its archiver still runs, and then removes the finalizers. */
async function finalize(ports: ReconcilePorts, cluster: Cluster): Promise<number> {
  const { namespace, name, uid, finalizers = [], deletionTimestamp = "" } = cluster.metadata;
  // With --cascade=orphan the members keep running. Once the `orphan` finalizer is gone, the cluster owns no member.
  try {
    const isArchived = finalizers.includes(archiveFinalizer) && !finalizers.includes("orphan");
    const state = !isArchived ? undefined : await ports.readFresh(namespace, name);
    if (state?.cluster?.metadata.uid === uid) {
      const observation = await observe(ports, state);
      const isOwned = (pod: string) => observation.members.some(({ metadata }) => metadata.name === pod);
      await stopMembers(
        ports,
        observation,
        observation.pods.filter((pod) => !pod.isTerminating && isOwned(pod.name)),
      );
    }
  } catch (error) {
    if (isWithin(finalizeTimeoutMs, deletionTimestamp, ports.clock.wallMs())) throw error;
    warnUnarchived(ports, cluster, describeError(error));
  }
  await updateFinalizers(ports, cluster);
  return 0;
}

async function act(ports: ReconcilePorts, observation: Observation, action: Action): Promise<number> {
  const summary = { kind: action.kind, why: action.why, member: memberOf(action) };
  try {
    const outcome = await perform(ports, observation, action);
    ports.onAction(observation.cluster, summary, "success");
    ports.memory.recordRejection(observation.cluster, actionKeyOf(action), undefined);
    if (action.kind === "ChangeAccounts") {
      const { accounts: _, ...status } = observation.cluster.status ?? {};
      const accounts = action.record === undefined ? {} : { accounts: action.record };
      await writeStatus(ports, observation.cluster, { ...status, ...accounts });
    }
    if (outcome.kind === "Done") {
      if (outcome.warning !== undefined)
        ports.recordEvent(observation.cluster, { type: "Warning", ...outcome.warning });
      return 0;
    }
    const operation = observation.cluster.status?.operation;
    const old = observation.cluster.status?.members?.find(({ name }) => name === operation?.member);
    const isReplacing = operation?.order === "LearnerFirst" && old?.health !== "Healthy";
    if (
      outcome.kind === "Unhealthy" &&
      isReplacing &&
      haveConnectionsSettled(observation, operation.startedAt)
    ) {
      // Strict reconfiguration checks reject a learner while a voter is down, so that voter is removed first.
      const status = {
        ...observation.cluster.status,
        operation: { ...operation, order: "RemoveFirst" as const },
      };
      await writeStatus(ports, observation.cluster, status);
    }
    return notYetRetryMs;
  } catch (error) {
    ports.onAction(observation.cluster, summary, "error");
    const rejection = reportRejection(ports, observation, action, error);
    if (isCertificateAction(action) && rejection !== "Known") {
      const message = `${action.why}: ${describeError(error)}`;
      ports.recordEvent(observation.cluster, { type: "Warning", reason: "CertificateFailed", message });
    }
    // A rejection is retried at a fixed interval, because exponential backoff would delay the repair of members.
    if (rejection !== "None") return rejectedRetryMs;
    throw error;
  }
}

/** Whether enough time has passed since the operation started, and since a member became healthy, for a rejection to be final. */
function haveConnectionsSettled({ cluster, nowMs }: Observation, startedAt: string): boolean {
  const healthy = cluster.status?.members?.filter(({ health }) => health === "Healthy") ?? [];
  const times = [startedAt, ...healthy.map(({ since }) => since)];
  return !times.some((time) => isWithin(connectionsSettleMs, time, nowMs));
}

/**
 * Records a rejection, which the status reports from the next reconcile until the action succeeds. Returns `None` for an error
 * that may be transient, and `Known` if the same rejection occurred before.
 */
function reportRejection(
  ports: ReconcilePorts,
  { cluster, rejections = [] }: Observation,
  action: Action,
  error: unknown,
): "None" | "Known" | "New" {
  const rejection = rejectionOf(error) ?? rejectionOfAuthChange(action, error);
  const actionKey = actionKeyOf(action);
  ports.memory.recordRejection(cluster, actionKey, rejection);
  if (rejection === undefined) return "None";
  if (rejections.some((one) => one.action === actionKey && one.reason === rejection.reason)) return "Known";
  const message = `${action.why}: ${rejection.message}`;
  ports.recordEvent(cluster, { type: "Warning", reason: rejection.reason, message });
  return "New";
}

/** Treats a failed auth change as a rejection, as it would fail again. Other failed member RPCs count as transient. */
function rejectionOfAuthChange(action: Action, error: unknown): Rejection | undefined {
  if (action.kind !== "ChangeAccounts" || !(error instanceof MemberError)) return undefined;
  return { reason: "Refused", message: error.message };
}

/** Returns another operator that manages the cluster. Two operators would undo each other's work forever. */
function otherOperatorOf(ports: ReconcilePorts, cluster: Cluster | undefined): string | undefined {
  if (cluster === undefined) return undefined;
  const { memory, settings, clock } = ports;
  const now = { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
  const other = memory.otherOperatorOf(cluster, settings.operator, now);
  if (other === undefined) return undefined;
  const message = `this cluster is managed by ${other}, so ${settings.operator} ignores it`;
  ports.recordEvent(cluster, { type: "Warning", reason: "ManagedByAnother", message });
  return other;
}

/** The caches may be stale, so a step that starts or removes something is decided again from an uncached read. */
function needsUncachedRead({ step, status }: Decision): boolean {
  if (step.kind === "Act") {
    // Members that a restore has stopped must not start again.
    const isRestoring = status.operation?.type === "Restore";
    return isDestructive(step.action) || (isRestoring && step.action.kind === "CreatePod");
  }
  return step.kind !== "Wait" && step.kind !== "Idle";
}

function isGone({ cluster }: Pick<ClusterState, "cluster">): boolean {
  return (
    cluster === undefined || (cluster.metadata.deletionTimestamp !== undefined && !blocksDeletion(cluster))
  );
}

/** Returns the members of a previous cluster that was deleted and recreated before they were gone. Orphans are adopted. */
function membersOfPreviousCluster({ cluster, members }: ClusterState): readonly Member[] {
  const owned = members.filter(({ metadata }) => (metadata.ownerReferences ?? []).length > 0);
  return owned.filter((member) => !isOwnedBy(member, cluster?.metadata.uid));
}

/** Removes the finalizers of deleted members. Their whole cluster is gone, so no MemberRemove is needed. */
async function releaseMembers({ client }: ReconcilePorts, members: readonly Member[]): Promise<void> {
  for (const { metadata } of members) {
    const { namespace, name, uid, finalizers = [] } = metadata;
    if (metadata.deletionTimestamp === undefined || !finalizers.includes(memberFinalizer)) continue;
    try {
      await client.request({
        method: "PATCH",
        path: resourcePath(kinds.member, { namespace, name }),
        contentType: patchTypes.merge,
        body: { metadata: { uid, finalizers: finalizers.filter((one) => one !== memberFinalizer) } },
      });
    } catch (error) {
      if (!isGoneOrReplaced(error)) throw error;
    }
  }
}

/** Reports in each EtcdLikeDefrag that its cluster does not exist. The run starts once the cluster is created. */
async function reportMissingCluster({ client }: ReconcilePorts, runs: readonly Defrag[]): Promise<void> {
  for (const run of runs) {
    const status = statusWithoutCluster(run);
    if (status !== undefined) await patchStatus(client, kinds.defrag, run, status);
  }
}

/** Writes the status if it differs. Returns the current cluster, or undefined after a conflict. */
async function writeStatus(
  { client }: ReconcilePorts,
  cluster: Cluster,
  status: ClusterStatus,
): Promise<Cluster | undefined> {
  if (canonical(cluster.status ?? {}) === canonical(status)) return cluster;
  const { namespace, name } = cluster.metadata;
  try {
    return (await client.request({
      method: "PUT",
      path: resourcePath(kinds.cluster, { namespace, name, subresource: "status" }),
      body: { apiVersion: kinds.cluster.apiVersion, kind: kinds.cluster.kind, ...cluster, status },
    })) as Cluster;
  } catch (error) {
    if (isStatus(error, 404, 409)) return undefined;
    throw error;
  }
}

/** Whether the Wait step describes a problem that the Progressing condition does not report yet. */
function isUnreported(cluster: Cluster, { reason, message }: Step & { readonly kind: "Wait" }): boolean {
  if (reason === "Waiting" || reason === "Paused" || reason === "MigrationPaused") return false;
  // The Available condition has its own Event, which is not repeated whenever another member responds or stops.
  if (reason === "QuorumLost" || reason === "MembersUnreachable") return false;
  return conditionOf(cluster, "Progressing")?.message !== message;
}

const nearQuotaEvents = {
  compaction: ["CompactedNearQuota", "compacted the oldest history"],
  defragmentation: ["DefragmentedNearQuota", "defragmented its database"],
  disarm: ["DisarmedNoSpace", "disarmed a NOSPACE alarm"],
} as const;

function reportNearQuotaSteps(ports: ReconcilePorts, { cluster, probes }: Observation): void {
  for (const [name, probe] of Object.entries(probes)) {
    for (const { step, count } of (probe.hasResponded && probe.nearQuotaSteps) || []) {
      const [reason, what] = nearQuotaEvents[step];
      ports.recordEvent(cluster, {
        type: "Normal",
        reason,
        message: `${name} ${what} (${count} in total since it started)`,
      });
    }
  }
}

/** Emits Events for changes, such as an operation that started or ended, or a condition that changed its status. */
function emitEvents(ports: ReconcilePorts, cluster: Cluster, { status, step }: Decision): void {
  if (step.warning !== undefined) ports.recordEvent(cluster, { type: "Warning", ...step.warning });
  if (step.kind === "Begin") {
    const { type, member, reason } = step.operation;
    ports.recordEvent(cluster, { type: "Normal", reason: `${type}Started`, message: `${member}: ${reason}` });
  } else if (step.kind === "Finish" && cluster.status?.operation !== undefined) {
    const { type, member, isAbandoned } = cluster.status.operation;
    const reason = `${type}${isAbandoned === true || step.isUndone === true ? "Abandoned" : "Finished"}`;
    ports.recordEvent(cluster, { type: "Normal", reason, message: member });
  } else if (step.kind === "Migrate" && step.migration.phase !== cluster.status?.migration?.phase) {
    const { phase } = step.migration;
    ports.recordEvent(cluster, {
      type: "Normal",
      reason: `Migration${phase}`,
      message: `the migration is in phase ${phase}`,
    });
  } else if (step.kind === "Wait" && isUnreported(cluster, step)) {
    ports.recordEvent(cluster, { type: "Warning", reason: step.reason, message: step.message });
  }
  if (step.kind === "Act" && step.action.kind === "RotateAuthority") {
    ports.recordEvent(cluster, { type: "Normal", reason: "RotatingAuthority", message: step.action.why });
  } else if (step.kind === "Act" && step.action.kind === "IssueCertificate") {
    ports.recordEvent(cluster, { type: "Normal", reason: "IssuingCertificate", message: step.action.why });
  }
  for (const { name, missingOriginal } of status.secretCopies ?? []) {
    const before = cluster.status?.secretCopies?.find((one) => one.name === name);
    if (missingOriginal === undefined || missingOriginal === before?.missingOriginal) continue;
    const message = `Secret ${missingOriginal} was deleted. The cluster is not affected, because it uses the copy ${name}`;
    ports.recordEvent(cluster, { type: "Warning", reason: "OriginalSecretDeleted", message });
  }
  for (const { type, status: now, reason, message } of status.conditions ?? []) {
    if (type === "SpecPlausible" && now === "False" && message !== conditionOf(cluster, type)?.message)
      ports.recordEvent(cluster, { type: "Warning", reason, message });
    const before = conditionOf(cluster, type);
    const hasWorsened = type === "Available" && now !== "True" && reason !== before?.reason;
    if (before === undefined || (before.status === now && !hasWorsened)) continue;
    // Available only returns to Bootstrapping after an aborted migration, which has a separate Event.
    if (type === "Available" && reason !== "Bootstrapping") {
      const isFine = now === "True" || reason === "Hibernated" || reason === "Restarting";
      ports.recordEvent(cluster, { type: isFine ? "Normal" : "Warning", reason, message });
    } else if (type === "AuthReady") {
      // Without a quorum the users cannot be listed, which the Available condition reports.
      const isFine =
        now === "True" || reason === "Changing" || (reason === "Unknown" && status.leader === undefined);
      ports.recordEvent(cluster, { type: isFine ? "Normal" : "Warning", reason: `Auth${reason}`, message });
    } else if ((type === "Degraded" && now === "True") || (type === "HistoryCompacted" && now === "False")) {
      ports.recordEvent(cluster, { type: "Warning", reason, message });
    }
  }
}
