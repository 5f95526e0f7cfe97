// Collects what the reconcile of a snapshot or a schedule needs from the reflectors' caches.

import type { DamagedSnapshots } from "../api/backup-records.ts";
import { annotations, labels } from "../api/group.ts";
import type { KubeObject, OwnerReference } from "../kube/objects.ts";
import type * as k8s from "../lib/manifests.ts";
import { damageReportsOf } from "../model/damaged-snapshots.ts";
import type { Cluster } from "../model/objects.ts";
import { containerOf, type Pod, problemOfPod, unschedulableText } from "../model/pod-problems.ts";
import {
  type ArchiverFact,
  type ArchiverPod,
  agentResultOf,
  type JobFact,
  type Restore,
  type Schedule,
  type Snapshot,
} from "../model/snapshot-objects.ts";
import { agentContainer } from "../render/agent-job.ts";
import { adoptClusterVariable } from "../render/archive.ts";
import type { ScheduleObservation } from "./decide/decide-schedule.ts";

/** Functions that return the cached objects, in no particular order. */
export interface Caches {
  readonly snapshots: () => Iterable<Snapshot>;
  readonly schedules: () => Iterable<Schedule>;
  readonly restores: () => Iterable<Restore>;
  readonly clusters: () => Iterable<Cluster>;
  readonly jobs: () => Iterable<k8s.StoredJob>;
  /** The Pods of the Jobs and of the archivers. */
  readonly pods: () => Iterable<Pod>;
}

export interface ObjectKey {
  readonly namespace: string;
  readonly name: string;
}

export function findIn<T extends KubeObject>(
  objects: Iterable<T>,
  { namespace, name }: ObjectKey,
): T | undefined {
  for (const object of objects) {
    const { metadata } = object;
    if (metadata.name === name && metadata.namespace === namespace) return object;
  }
  return undefined;
}

export function clusterOf(
  caches: Caches,
  { metadata, spec }: Snapshot | Schedule | Restore,
): Cluster | undefined {
  return findIn(caches.clusters(), { namespace: metadata.namespace, name: spec.clusterRef.name });
}

export function snapshotsIn(caches: Caches, namespace: string): readonly Snapshot[] {
  return [...caches.snapshots()].filter((one) => one.metadata.namespace === namespace);
}

/** Returns the clusters and restores of a namespace. Like snapshots, they record the damaged files that they find. */
export function restorersIn(caches: Caches, namespace: string): readonly (Cluster | Restore)[] {
  return [...caches.clusters(), ...caches.restores()].filter((one) => one.metadata.namespace === namespace);
}

export function damageReportsIn(caches: Caches, namespace: string): readonly DamagedSnapshots[] {
  return damageReportsOf([...restorersIn(caches, namespace), ...snapshotsIn(caches, namespace)]);
}

/**
 * Returns the snapshots of a schedule, and all other snapshots in its namespace. The cluster must match
 * too, because an earlier schedule with the same name may have backed up another cluster.
 */
export function snapshotsOf(
  caches: Caches,
  { metadata, spec }: Schedule,
): Pick<ScheduleObservation, "snapshots" | "others"> {
  const inNamespace = snapshotsIn(caches, metadata.namespace);
  const isOwn = (one: Snapshot) =>
    one.metadata.labels?.[labels.schedule] === metadata.name &&
    one.spec.clusterRef.name === spec.clusterRef.name;
  return {
    snapshots: inNamespace.filter(isOwn),
    others: inNamespace.filter((one) => !isOwn(one)),
  };
}

function labeled<T extends KubeObject>(objects: Iterable<T>, { namespace, name }: ObjectKey): readonly T[] {
  return [...objects].filter(
    ({ metadata }) => metadata.namespace === namespace && metadata.labels?.[labels.snapshot] === name,
  );
}

export function jobsOf(
  caches: Pick<Caches, "jobs" | "pods">,
  { metadata }: { readonly metadata: ObjectKey },
): readonly JobFact[] {
  const pods = labeled(caches.pods(), metadata);
  return labeled(caches.jobs(), metadata).map((job) => jobFactOf(job, pods));
}

/** A Pod is taken to have stopped this long after its grace period, even if its node does not say so. */
const lostPodMs = 60_000;

/** Whether one of these Pods has an agent that is running or may still start. A Pod can outlive its Job. */
export function hasLiveAgent(pods: readonly Pod[], nowMs: number): boolean {
  const isLost = ({ metadata }: Pod) => Date.parse(metadata.deletionTimestamp ?? "") + lostPodMs < nowMs;
  return pods.some((pod) => isRunning(pod) && agentExitOf(pod) === undefined && !isLost(pod));
}

export function archiverFactOf({ metadata, spec, status }: k8s.StoredDeployment): ArchiverFact {
  const { name, uid = "", resourceVersion = "" } = metadata;
  return {
    name,
    uid,
    resourceVersion,
    hash: metadata.annotations?.[annotations.templateHash],
    image: agentOf(spec?.template?.spec)?.image ?? "",
    hasOneReplica: spec?.replicas === 1,
    adoptableClusterId: agentOf(spec?.template?.spec)?.env?.find((one) => one.name === adoptClusterVariable)
      ?.value,
    problem: status?.conditions?.find(({ type }) => type === "ReplicaFailure")?.message,
  };
}

/** Returns the running archiver Pods. `at.name` is the value of their etcdlike.io/snapshot label. */
export function archiverPodsOf(caches: Caches, at: ObjectKey): readonly ArchiverPod[] {
  const pods = labeled(caches.pods(), at);
  return pods
    .filter((pod) => isRunning(pod) && pod.metadata.labels?.[labels.task] !== "rehearse")
    .map((pod) => {
      const { name, uid = "", deletionTimestamp: graceEndsAt } = pod.metadata;
      const lastState = containerOf(pod.status?.containerStatuses, agentContainer)?.lastState;
      return {
        name,
        uid,
        graceEndsAt,
        address: pod.status?.podIP,
        hash: pod.metadata.annotations?.[annotations.templateHash],
        problem: agentResultOf(lastState?.terminated?.message ?? "")?.error ?? problemOf(pod)?.message,
      };
    });
}

function agentOf(spec: Pod["spec"]) {
  return spec?.containers?.find(({ name }) => name === agentContainer);
}

function jobFactOf({ metadata, spec, status }: k8s.StoredJob, pods: readonly Pod[]): JobFact {
  const uid = metadata.uid ?? "";
  const own = pods
    .filter((pod) => controllerOf(pod)?.uid === uid)
    .toSorted((a, b) =>
      (a.metadata.creationTimestamp ?? "").localeCompare(b.metadata.creationTimestamp ?? ""),
    );
  const ended = (type: string) =>
    status?.conditions?.find((one) => one.type === type && one.status === "True");
  // Failed is only set when all Pods have stopped, which a Pod on a lost node never does.
  const failed = ended("Failed") ?? ended("FailureTarget");
  const isComplete = ended("Complete") !== undefined || own.some((pod) => agentExitOf(pod)?.exitCode === 0);
  const outcome = isComplete ? "Complete" : failed !== undefined ? "Failed" : "Active";
  const advice = "resume it, or check its queue if Kueue holds it";
  const waiting: JobFact["problem"] = spec?.suspend
    ? { reason: "Suspended", message: `Job ${metadata.name} is suspended and has no deadline: ${advice}` }
    : own.filter(isRunning).map(problemOf).find(Boolean);
  const problem = outcome === "Active" ? waiting : undefined;
  return {
    name: metadata.name,
    uid,
    ownerUid: controllerOf({ metadata })?.uid ?? "",
    isTerminating: metadata.deletionTimestamp !== undefined,
    outcome,
    message:
      failed === undefined
        ? ""
        : [own.map(failureOf).findLast(Boolean), failed.message].filter(Boolean).join("; "),
    isRunning: own.some(isRunning),
    ...(problem === undefined ? {} : { problem }),
    result: resultOf(own, isComplete),
  };
}

/** Returns why a Pod waits. An injected init container can hold up the agent, too. */
function problemOf(pod: Pod): JobFact["problem"] {
  const text = unschedulableText(pod.status?.conditions);
  if (text !== undefined) return { reason: "Unschedulable", message: `its Pod cannot be scheduled: ${text}` };
  return problemOfPod(pod, agentContainer);
}

/** Returns why an attempt has failed or never started. */
function failureOf(pod: Pod): string | undefined {
  const { initContainerStatuses = [], reason, message } = pod.status ?? {};
  const exit = agentExitOf(pod);
  const known = agentResultOf(exit?.message ?? "")?.error ?? problemOf(pod)?.message;
  if (known !== undefined) return known;
  if (reason === "Evicted") return `its Pod was evicted: ${message}`;
  if (exit !== undefined) return `the agent exited with code ${exit.exitCode}`;
  const init = initContainerStatuses.find(({ state }) => state?.terminated?.exitCode);
  return init && `its init container ${init.name} exited with code ${init.state?.terminated?.exitCode}`;
}

export function isRunning({ status }: Pod): boolean {
  return status?.phase !== "Succeeded" && status?.phase !== "Failed";
}

export function agentExitOf({ status }: Pod) {
  return containerOf(status?.containerStatuses, agentContainer)?.state?.terminated;
}

/** Returns the result of the agent that succeeded, or of the last one that failed if the Job is not complete. */
function resultOf(pods: readonly Pod[], isComplete: boolean): JobFact["result"] {
  const exits = pods
    .flatMap((pod) => agentExitOf(pod) ?? [])
    .filter(({ exitCode }) => !isComplete || exitCode === 0);
  const results = exits.flatMap(({ message = "" }) => agentResultOf(message) ?? []);
  if (!isComplete || exits.length === 0) return results.at(-1);
  return results[0] ?? { error: "the agent exited without a readable result" };
}

function controllerOf({ metadata }: KubeObject): OwnerReference | undefined {
  return metadata.ownerReferences?.find(({ controller }) => controller === true);
}
