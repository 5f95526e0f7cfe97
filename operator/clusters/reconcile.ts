// One reconcile of one cluster: observe, decide, write the status, act. An operation is recorded in the status before its first
// step, with the resourceVersion that was read, so two operators never both start one.
//
// - A cluster that is too old (too-old.ts) only gets conditions that say so. It can still be deleted.
// - Only objects that the cluster owns are changed. A name is reserved by creating the object, and every change carries the
//   observed UID.
// - Defaults that a cluster gets at creation (its quota, which clients may connect) are recorded in its status, so that a newer
//   operator changes nothing for existing clusters. PVCs carry a copy, because backups of objects drop the status.
// - Volume expansion stops no member, so it runs alongside the one operation.
// - Users and roles are compared with the members' in every reconcile that has nothing else to do. A name is recorded in the
//   status before it is created, and no user or role without a record is changed.
// - The operator authenticates as its own user, so that it can change root's password, and as root if that fails.

import { must } from "../../node/common/lib.ts";
import { archiveFinalizer, memberFinalizer } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { isApplied, mergePatch, writeStatus } from "../kube/requests.ts";
import { describeError } from "../lib/log.ts";
import { isWithin } from "../lib/time.ts";
import { releaseIn } from "../member/release.ts";
import { conditionOf } from "../model/conditions.ts";
import { definedOf } from "../model/defined.ts";
import { blocksDeletion } from "../model/migration.ts";
import { hostPort, metricsPort } from "../model/names.ts";
import type { Cluster, Defrag, Member } from "../model/objects.ts";
import type { Observation } from "../model/observation.ts";
import { isOwnedBy } from "../model/owner.ts";
import { deleteCopies } from "./accounts/copies.ts";
import { reportsWithoutCluster, writeAccountStatuses } from "./accounts/status.ts";
import { type ActPorts, attempt } from "./act.ts";
import type { Action } from "./base/action.ts";
import { isDestructive } from "./base/action-table.ts";
import { actionsOf, type ClusterEvent, type Decision } from "./base/decision.ts";
import { decide } from "./decide/decide.ts";
import { hasOwnFinalizer, updateFinalizers } from "./finalizers.ts";
import { isMemberPod } from "./members/observe.ts";
import { compareMembers } from "./migration/observe.ts";
import { type ObservePorts, observe } from "./observe.ts";
import type { RemainingObjects } from "./readers.ts";
import { patchStatus } from "./requests.ts";
import { stopMembers, warnUnarchived } from "./restore/last-writes.ts";
import type { ClusterState } from "./state.ts";
import { nearQuotaEventsOf } from "./status/decide/events.ts";
import { statusWithoutCluster } from "./storage/decide/defragment.ts";
import { statusWhileTooOld, type TooOld, tooOldOf, type VersionRecords } from "./too-old.ts";

export interface ReconcilePorts extends ObservePorts, ActPorts {
  /** The Kubernetes client. It rejects writes while this operator is not the leader. */
  readonly client: KubeClient;
  readonly readCached: (namespace: string, name: string) => ClusterState;
  readonly readFresh: (namespace: string, name: string) => Promise<ClusterState>;
  /** Reads the remaining objects of a cluster that is gone according to the caches. */
  readonly readRemainingObjects: (namespace: string, name: string) => Promise<RemainingObjects>;
}

const notYetRetryMs = 1_000;
const rejectedRetryMs = 10_000;
const otherOperatorRetryMs = 30_000;
const tooOldPollMs = 10_000;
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
    await deleteCopies(ports.client, cached.deliveries ?? [], remaining.members);
    await releaseMembers(ports, remaining.members);
    await reportMissingCluster(ports, remaining.defrags);
    await writeAccountStatuses(ports, reportsWithoutCluster(name, remaining));
    return undefined;
  }
  const other = otherOperatorOf(ports, cached.cluster);
  if (other !== undefined) return otherOperatorRetryMs;
  await releaseMembers(ports, membersOfPreviousCluster(cached));
  const cluster = must(cached.cluster, "a cluster that is not gone exists");
  const records = await readVersionRecords(ports, cached);
  const tooOld = tooOldOf(records);
  if (tooOld !== undefined) return leaveAlone(ports, cluster, tooOld);
  if (await updateFinalizers(ports, cluster)) return 0;
  return takeStep(ports, { ...cached, cluster }, records);
}

/** Observes a cluster that this operator manages, decides, writes the status, and acts. */
async function takeStep(
  ports: ReconcilePorts,
  cached: ClusterState & { readonly cluster: Cluster },
  records: VersionRecords,
): Promise<number | undefined> {
  const { namespace, name } = cached.cluster.metadata;
  // Status changes are computed against the stored object, because `observe` has already updated its copy's status.
  let stored = cached.cluster;
  const record = (events: Iterable<ClusterEvent>) => {
    for (const event of events) ports.recordEvent(stored, event);
  };
  let observation = await observe(ports, cached);
  record(nearQuotaEventsOf(observation));
  let decision = decide(observation);
  if (decision.step.kind === "Wait" && decision.step.needsComparison === true) {
    observation = { ...observation, comparison: await compareMembers(ports, observation) };
    decision = decide(observation);
  }
  if (needsUncachedRead(decision) || changesTrust(observation)) {
    const fresh = await ports.readFresh(namespace, name);
    if (isGone(fresh)) return 0;
    // The second decision may delete a Pod even if the first did not.
    ports.memory.nodes.forget(observation.pods);
    const isSame = fresh.cluster?.metadata.resourceVersion === stored.metadata.resourceVersion;
    observation = {
      ...(await observe(ports, { ...fresh, deliveries: cached.deliveries ?? [] })),
      comparison: isSame ? observation.comparison : undefined,
    };
    record(nearQuotaEventsOf(observation));
    decision = decide(observation);
    stored = fresh.cluster ?? stored;
  }
  // The probes or the uncached read may have shown what the caches did not. The releases are recorded for the other controllers.
  const probed = { ...stored, status: definedOf({ ...stored.status, members: decision.status.members }) };
  const { oldCrd } = await ports.crds.read({ isFresh: false });
  const tooOld = tooOldOf({ ...records, cluster: probed, oldCrd });
  if (tooOld !== undefined) return leaveAlone(ports, stored, tooOld, probed);
  const cluster = await writeStatus(ports.client, kinds.cluster, stored, decision.status);
  if (cluster === undefined) return 0;
  await Promise.all(
    decision.members.map(({ member, status }) => patchStatus(ports.client, kinds.member, member, status)),
  );
  await writeAccountStatuses(ports, decision.accounts);
  record(decision.events);
  if (decision.action === undefined) return decision.requeueAfterMs;
  // A binding is rendered from the original observation, because the new status may no longer record its password.
  const isBinding = decision.action.kind === "WriteBinding";
  const acting = actionsOf(decision.step).map((one) =>
    act(ports, isBinding ? observation : { ...observation, cluster }, one),
  );
  // No action may outlive its reconcile, even if another one fails.
  await Promise.allSettled(acting);
  return Math.min(...(await Promise.all(acting)));
}

/** Asks the members for their releases if the records say that they are too old, because one may have been updated since. */
async function readVersionRecords(ports: ReconcilePorts, state: ClusterState): Promise<VersionRecords> {
  const { oldCrd } = await ports.crds.read({ isFresh: false });
  const records = { ...state, oldCrd };
  if (tooOldOf(records)?.reason !== "MemberTooOld") return records;
  const reported = new Map<string, string>();
  await Promise.all(
    state.pods.filter(isMemberPod).map(async ({ metadata, status }) => {
      const metrics =
        status?.podIP && (await ports.fetchPage(hostPort(status.podIP, metricsPort), "/metrics"));
      const release = releaseIn(metrics ?? "");
      if (release !== undefined) reported.set(metadata.name, release);
    }),
  );
  return { ...records, reported };
}

/** Writes the conditions of a cluster that is too old. `known` is the cluster with what this reconcile has learned about it. */
async function leaveAlone(
  ports: ReconcilePorts,
  stored: Cluster,
  tooOld: TooOld,
  known = stored,
): Promise<number> {
  const status = statusWhileTooOld(known, tooOld, ports.clock.wallMs());
  const written = await writeStatus(ports.client, kinds.cluster, stored, status);
  if (written === undefined) return 0;
  const { message = "" } = conditionOf(written, "VersionsCompatible") ?? {};
  if (message !== conditionOf(stored, "VersionsCompatible")?.message)
    ports.recordEvent(written, { type: "Warning", reason: tooOld.reason, message });
  return tooOldPollMs;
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
  const outcome = await attempt(ports, observation, action);
  // A rejection is retried at a fixed interval, because exponential backoff would delay the repair of members.
  if (outcome.kind !== "Done") return outcome.kind === "Rejected" ? rejectedRetryMs : notYetRetryMs;
  const { cluster } = observation;
  if (outcome.statusChange !== undefined)
    await writeStatus(
      ports.client,
      kinds.cluster,
      cluster,
      definedOf({ ...cluster.status, ...outcome.statusChange }),
    );
  return 0;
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
    return actionsOf(step).some(isDestructive) || (isRestoring && step.action.kind === "CreatePod");
  }
  return step.kind !== "Wait" && step.kind !== "Idle";
}

/** A stale CA Secret would remove a new CA from the record. */
function changesTrust({ trust = {} }: Observation): boolean {
  return Object.values(trust).some(({ hasChanged }) => hasChanged);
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
    const body = { metadata: { uid, finalizers: finalizers.filter((one) => one !== memberFinalizer) } };
    await isApplied(mergePatch(client, resourcePath(kinds.member, { namespace, name }), body));
  }
}

/** Reports in each EtcdLikeDefrag that its cluster does not exist. The run starts once the cluster is created. */
async function reportMissingCluster({ client }: ReconcilePorts, runs: readonly Defrag[]): Promise<void> {
  for (const run of runs) {
    const status = statusWithoutCluster(run);
    if (status !== undefined) await patchStatus(client, kinds.defrag, run, status);
  }
}
