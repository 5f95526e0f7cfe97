// Declares the Kubernetes objects of one cluster, and converts them to the facts of an observation.

import { annotations, instanceLabel, labels, resources } from "../api/group.ts";
import type { KubeObject } from "../kube/objects.ts";
import type * as k8s from "../lib/manifests.ts";
import { amountOf } from "../lib/quantity.ts";
import { definedOf } from "../model/defined.ts";
import { exitReasonOf } from "../model/exits.ts";
import type { Cluster, Defrag, Member, Role, User } from "../model/objects.ts";
import type { ObjectFact, PodExit, PodFact, ResizeRejection, VolumeFact } from "../model/observation.ts";
import { isOwnedBy } from "../model/owner.ts";
import {
  type ContainerStatus,
  containerOf,
  type Pod,
  problemOfPod,
  unschedulableText,
} from "../model/pod-problems.ts";
import { parsePreviousPod, parseRejectedUpdate } from "../model/previous-pod.ts";
import { agentResultOf, type Restore, type Snapshot } from "../model/snapshot-objects.ts";
import { planes } from "../model/tls-names.ts";
import { trustAnnotations } from "../model/trust.ts";
import { parseVolumeRecord } from "../model/volume-record.ts";
import { casOf } from "../pki/read.ts";
import { jwtVolume } from "../render/jwt.ts";
import { liveAnnotations, settingsVolume } from "../render/live-settings.ts";
import { learnersVariable } from "../render/member-env.ts";
import { memberContainer, restoreContainer } from "../render/pod.ts";
import { caVolumeOf } from "../render/tls.ts";
import type { Secret } from "./tls/secrets.ts";

export interface ClusterState {
  readonly cluster: Cluster | undefined;
  readonly members: readonly Member[];
  readonly defrags: readonly Defrag[];
  /** The EtcdLikeUsers and EtcdLikeRoles whose clusterRef names this cluster. */
  readonly users: readonly User[];
  readonly roles: readonly Role[];
  /** Why users and roles cannot be listed. Both lists are then empty, and the cluster's users and roles must not be changed. */
  readonly accountsObstacle?: string;
  /** All snapshots in the namespace. */
  readonly snapshots: readonly Snapshot[];
  /** The EtcdLikeRestores whose clusterRef names this cluster. */
  readonly restores: readonly Restore[];
  readonly pods: readonly Pod[];
  readonly volumes: readonly Pvc[];
  /** The Secrets with the cluster's label. */
  readonly secrets: readonly Secret[];
  /** Copies of the cluster's binding Secrets in other namespaces. Only a cached read finds them. */
  readonly deliveries?: readonly Secret[];
  /** Services, PodDisruptionBudgets and NetworkPolicies. */
  readonly others: readonly KubeObject[];
}

export type Pvc = k8s.StoredPvc;

export function podFactOf(pod: Pod): PodFact {
  const { metadata, status } = pod;
  const annotationSet = metadata.annotations ?? {};
  const container = containerOf(status?.containerStatuses, memberContainer);
  const restore = containerOf(status?.initContainerStatuses, restoreContainer);
  const exit = exitOf(container);
  const ready = status?.conditions?.find(({ type }) => type === "Ready");
  const since = metadata.deletionTimestamp;
  const unschedulable = unschedulableText(status?.conditions);
  const {
    args = [],
    env = [],
    image,
  } = pod.spec?.containers?.find(({ name }) => name === memberContainer) ?? {};
  const learnersMax = Number(env.find(({ name }) => name === learnersVariable)?.value);
  const live = Object.entries(annotationSet).filter(([name]) => liveAnnotations.some((one) => one === name));
  // A Pod that an operator before 0.3.0 created cannot read its settings. Once it has any, it counts as outdated.
  const lacksSettings = live.length > 0 && !pod.spec?.volumes?.some(({ name }) => name === settingsVolume);
  const restoreExit = restore?.state?.terminated ?? restore?.lastState?.terminated;
  const role = metadata.labels?.[labels.role];
  return {
    name: metadata.name,
    uid: metadata.uid ?? "",
    phase: status?.phase ?? "Pending",
    isTerminating: since !== undefined,
    ...(since === undefined ? {} : { graceEndsAtMs: Date.parse(since) }),
    // A sidecar or a readiness gate may keep the Pod from being Ready although the member is.
    isReady:
      ready?.status === "True" ||
      (container?.ready === true && /^(Containers|ReadinessGates)NotReady$/.test(ready?.reason ?? "")),
    ...(restore?.state?.running !== undefined && { isRestoring: true }),
    ...(pod.spec?.nodeName === undefined ? {} : { nodeName: pod.spec.nodeName }),
    ...(status?.podIP === undefined ? {} : { address: status.podIP }),
    ...(live.length > 0 && { liveSettings: Object.fromEntries(live) }),
    isIdle: container?.state?.running === undefined && restore?.state?.running === undefined,
    ...(exit === undefined ? {} : { exit }),
    restarts: container?.restartCount ?? 0,
    ...(args.some((arg) => arg.startsWith("--advertise-client-urls=http://")) ? { isPlaintext: true } : {}),
    ...(annotationSet[annotations.firstPod] === "true" && { isFirst: true }),
    ...(role === "standby" && { isStandby: true }),
    ...(learnersMax >= 2 ? { allowsTwoLearners: true } : {}),
    ...definedOf({
      createdMs: Date.parse(metadata.creationTimestamp ?? "") || undefined,
      startedMs: Date.parse(status?.startTime ?? "") || undefined,
      spec: pod.spec,
      image,
      resourceVersion: metadata.resourceVersion,
      rejectedUpdate: parseRejectedUpdate(annotationSet[annotations.rejectedUpdate]),
      unschedulable,
      clusterUid: metadata.labels?.[labels.clusterUid],
      templateHash: lacksSettings ? undefined : annotationSet[annotations.templateHash],
      role: role === "standby" ? "voter" : role,
      caBundles: caBundlesOf(pod),
      caBundlesWrittenAtMs: Date.parse(annotationSet[annotations.writtenAt] ?? "") || undefined,
      initialCluster: annotationSet[annotations.initialCluster],
      initialClusterState: annotationSet[annotations.initialClusterState],
      problem: problemOfPod(pod, memberContainer, restoreContainer),
      restoreError: restoreErrorOf(restore),
      restoreResult: agentResultOf(restoreExit?.message ?? ""),
      jwtSecret: pod.spec?.volumes?.find(({ name }) => name === jwtVolume)?.secret?.secretName,
    }),
  };
}

function caBundlesOf({ metadata, spec }: Pod): PodFact["caBundles"] {
  const bundles = planes.flatMap((plane) => {
    const pem = metadata.annotations?.[trustAnnotations[plane]];
    const isMounted = spec?.volumes?.some(({ name }) => name === caVolumeOf(plane)) === true;
    return pem === undefined && !isMounted ? [] : [[plane, { cas: casOf(pem), isMounted }] as const];
  });
  return bundles.length === 0 ? undefined : Object.fromEntries(bundles);
}

/** Returns the error of the restore init container, if it failed. Between restarts, the failure is in lastState. */
function restoreErrorOf(container: ContainerStatus | undefined): string | undefined {
  const ended = container?.state?.terminated ?? container?.lastState?.terminated;
  if (ended === undefined || ended.exitCode === 0) return undefined;
  return agentResultOf(ended.message ?? "")?.error ?? `it exited with code ${ended.exitCode}`;
}

/** Returns the exit of a container that is not running. Between restarts, it is in lastState. */
function exitOf(container: ContainerStatus | undefined): PodExit | undefined {
  if (container === undefined || container.state?.running !== undefined) return undefined;
  const ended = container.state?.terminated ?? container.lastState?.terminated;
  if (ended === undefined) return undefined;
  const message = ended.message ?? "";
  return { code: ended.exitCode, message, ...definedOf({ reason: exitReasonOf(message) }) };
}

export function volumeFactOf({ metadata, spec, status }: Pvc): VolumeFact {
  const { labels: labelSet = {}, annotations: annotationSet = {} } = metadata;
  const slot = labelSet[labels.slot];
  const conditions = status?.conditions?.filter((one) => one.status === "True") ?? [];
  const isFileSystemPending = conditions.some(({ type }) => type === "FileSystemResizePending");
  const failed = conditions.find(
    ({ type }) => type === "ControllerResizeError" || type === "NodeResizeError",
  );
  const requestedBytes = amountOf(spec?.resources?.requests?.["storage"] ?? 0);
  const bound =
    status?.phase === "Bound"
      ? {
          requestedBytes,
          capacityBytes: amountOf(status.capacity?.["storage"] ?? 0),
          isFileSystemPending,
          ...(failed && { resizeError: failed.message ?? failed.type }),
        }
      : undefined;
  return {
    name: metadata.name,
    isTerminating: metadata.deletionTimestamp !== undefined,
    isQuarantined: labelSet[labels.quarantined] === "true",
    isLost: status?.phase === "Lost",
    hasInstanceLabel: labelSet[instanceLabel] !== undefined,
    ...(slot === undefined ? {} : { slot: Number(slot) }),
    requestedBytes: Number(annotationSet[annotations.requestedBytes] ?? requestedBytes),
    ...definedOf({
      clusterId: annotationSet[annotations.clusterId],
      clusterToken: annotationSet[annotations.clusterToken],
      clusterUid: annotationSet[annotations.clusterUid],
      ownerUid: metadata.ownerReferences?.find(({ kind }) => kind === resources.cluster.kind)?.uid,
      member: labelSet[labels.member],
      bound,
      resourceVersion: metadata.resourceVersion,
      previousPod: parsePreviousPod(annotationSet[annotations.previousPod]),
      storageClassName: spec?.storageClassName,
      record: parseVolumeRecord(annotationSet[annotations.record]),
      resizeRejection: resizeRejectionOf(annotationSet[annotations.resizeRejection]),
    }),
  };
}

/** Parses the operator's annotation, and ignores a malformed value. */
function resizeRejectionOf(annotation: string | undefined): ResizeRejection | undefined {
  if (annotation === undefined) return undefined;
  try {
    const { size, atMs, message } = JSON.parse(annotation) as Partial<Record<keyof ResizeRejection, unknown>>;
    if (typeof size !== "string" || typeof atMs !== "number" || typeof message !== "string") return undefined;
    return { size, atMs, message };
  } catch {
    return undefined;
  }
}

export function objectFactOf(object: KubeObject, { metadata: cluster }: Cluster): ObjectFact {
  const { uid = "", ownerReferences: owners = [], annotations: annotationSet = {} } = object.metadata;
  const isEarlier = owners.some(({ kind, name }) => kind === resources.cluster.kind && name === cluster.name);
  const writtenAtMs = Date.parse(annotationSet[annotations.writtenAt] ?? "");
  return {
    uid,
    owner: isOwnedBy(object, cluster.uid) ? "Ours" : isEarlier ? "Earlier" : "Other",
    hash: annotationSet[annotations.templateHash],
    writtenAtMs: Number.isNaN(writtenAtMs) ? undefined : writtenAtMs,
    content: object,
  };
}
