// Collects what the reconcile of a snapshot or a schedule needs from the reflectors' caches.
import { annotations, labels } from "../api/group.ts";
import type { KubeObject, OwnerReference } from "../kube/objects.ts";
import type * as k8s from "../lib/manifests.ts";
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

/**
 * Returns the snapshots of a schedule, and the names of all other snapshots in its namespace. The cluster must match
 * too, because an earlier schedule with the same name may have backed up another cluster.
 */
export function snapshotsOf(
  caches: Caches,
  { metadata, spec }: Schedule,
): Pick<ScheduleObservation, "snapshots" | "otherNames"> {
  const inNamespace = snapshotsIn(caches, metadata.namespace);
  const isOwn = (one: Snapshot) =>
    one.metadata.labels?.[labels.schedule] === metadata.name &&
    one.spec.clusterRef.name === spec.clusterRef.name;
  return {
    snapshots: inNamespace.filter(isOwn),
    otherNames: inNamespace.filter((one) => !isOwn(one)).map((one) => one.metadata.name),
  };
}

function labeled<T extends KubeObject>(objects: Iterable<T>, { namespace, name }: ObjectKey): readonly T[] {
  return [...objects].filter(
    ({ metadata }) => metadata.namespace === namespace && metadata.labels?.[labels.snapshot] === name,
  );
}

export function jobsOf(caches: Caches, { metadata }: { readonly metadata: ObjectKey }): readonly JobFact[] {
  const pods = labeled(caches.pods(), metadata);
  return labeled(caches.jobs(), metadata).map((job) => jobFactOf(job, pods));
}

export function archiverFactOf({ metadata, spec, status }: k8s.StoredDeployment): ArchiverFact {
  const { name, uid = "", resourceVersion = "" } = metadata;
  return {
    ...{ name, uid, resourceVersion, hash: metadata.annotations?.[annotations.templateHash] },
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
        ...{ name, uid, graceEndsAt, ownerUid: controllerOf(pod)?.uid, address: pod.status?.podIP },
        hash: pod.metadata.annotations?.[annotations.templateHash],
        args: agentOf(pod.spec)?.args ?? [],
        problem: agentResultOf(lastState?.terminated?.message ?? "")?.error ?? problemOf(pod)?.message,
      };
    });
}

function agentOf(spec: Pod["spec"]) {
  return spec?.containers?.find(({ name }) => name === agentContainer);
}

export function jobFactOf({ metadata, status }: k8s.StoredJob, pods: readonly Pod[]): JobFact {
  const uid = metadata.uid ?? "";
  const own = pods.filter((pod) => controllerOf(pod)?.uid === uid);
  const ended = (type: string) =>
    status?.conditions?.find((one) => one.type === type && one.status === "True");
  const failed = ended("Failed");
  const isOver = failed !== undefined || ended("Complete") !== undefined;
  const sidecarBlockedExit = isOver
    ? undefined
    : own.map(exitBeforeSidecarsOf).find((end) => end !== undefined);
  const problem = isOver ? undefined : own.filter(isRunning).map(problemOf).find(Boolean);
  return {
    name: metadata.name,
    uid,
    ownerUid: controllerOf({ metadata })?.uid ?? "",
    isTerminating: metadata.deletionTimestamp !== undefined,
    outcome:
      ended("Complete") !== undefined || sidecarBlockedExit?.exitCode === 0
        ? "Complete"
        : failed !== undefined || sidecarBlockedExit !== undefined
          ? "Failed"
          : "Active",
    message: failed?.message ?? "",
    ...(sidecarBlockedExit === undefined ? {} : { isBlockedBySidecar: true }),
    isRunning: own.some(isRunning),
    ...(problem === undefined ? {} : { problem }),
    result: resultOf(own),
  };
}

function problemOf(pod: Pod): JobFact["problem"] {
  const text = unschedulableText(pod.status?.conditions);
  if (text !== undefined) return { reason: "Unschedulable", message: `its Pod cannot be scheduled: ${text}` };
  return problemOfPod(pod, agentContainer);
}

function isRunning({ status }: Pod): boolean {
  return status?.phase !== "Succeeded" && status?.phase !== "Failed";
}

function agentExitOf({ status }: Pod) {
  return containerOf(status?.containerStatuses, agentContainer)?.state?.terminated;
}

/** Returns the agent's termination state in a Pod whose other containers keep running. */
function exitBeforeSidecarsOf(pod: Pod) {
  const hasNoSidecar = (pod.status?.containerStatuses?.length ?? 0) < 2;
  return hasNoSidecar || !isRunning(pod) ? undefined : agentExitOf(pod);
}

/** Returns the result of the Pod that succeeded, or else of the last one that failed. */
function resultOf(pods: readonly Pod[]): JobFact["result"] {
  const results = pods
    .toSorted((a, b) =>
      (a.metadata.creationTimestamp ?? "").localeCompare(b.metadata.creationTimestamp ?? ""),
    )
    .flatMap((pod) => {
      const end = agentExitOf(pod);
      const result = end?.message === undefined ? undefined : agentResultOf(end.message);
      return result === undefined ? [] : [{ result, isSuccess: end?.exitCode === 0 }];
    });
  return (results.find(({ isSuccess }) => isSuccess) ?? results.at(-1))?.result;
}

function controllerOf({ metadata }: KubeObject): OwnerReference | undefined {
  return metadata.ownerReferences?.find(({ controller }) => controller === true);
}
