// Renders the Job that takes, verifies or deletes a snapshot file. Its Pod meets the restricted Pod Security Standard and has no
// RBAC permissions. The operator itself never transfers snapshot data.

import type { Lineage } from "../../node/common/lineage.ts";
import type { ArtifactSource, Packing, RestoreOrigin, SecretRef } from "../api/artifact.ts";
import { annotations, apiVersion, labels } from "../api/group.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import type { Snapshot, StoredMeta, Task } from "../model/snapshot-objects.ts";
import {
  type Access,
  accessTo,
  damagedEnvOf,
  identityEnvOf,
  identityLabelsOf,
  latestArgsOf,
  packingArgsOf,
  pointArgsOf,
} from "./artifact.ts";
import { imageOf } from "./image.ts";
import { loginEnvOf } from "./login.ts";
import {
  agentResourcesOf,
  commonPodFieldsOf,
  resourcesWithScratchOf,
  restrictedContainer,
  tmpMount,
  tmpVolume,
} from "./pod-parts.ts";
import { tlsItems } from "./tls.ts";

export interface AgentJob {
  readonly name: string;
  readonly task: Task;
  /** The snapshot or restore that owns the Job. */
  readonly owner: { readonly kind: string; readonly metadata: StoredMeta };
  readonly source: ArtifactSource;
  /** If set, the source is a directory, and the agent selects the newest verified snapshot in it. */
  readonly latest?: RestoreOrigin["latest"];
  /** If set, the source is the directory of a continuous archive. */
  readonly archive?: RestoreOrigin["archive"];
  readonly packing?: Packing;
  readonly identitySecretRef?: SecretRef | undefined;
  /** Whether the verification also checks that the cluster's credentials are valid in the backup. */
  readonly checksLogin?: boolean;
  /** NAMESPACE/NAME of the cluster, for the snapshot's manifest. If set, a verification records its result in the manifest. */
  readonly recordsAs?: string;
  /** The cluster's lineage, for the manifest of a new snapshot. */
  readonly lineage?: Lineage;
  /** The names of the files that `latest` skips, because they are known to be damaged. */
  readonly damagedFiles?: readonly string[];
  /** If a file for this snapshot was stored before this time, the agent reuses it instead of taking a new snapshot. */
  readonly reuseBefore?: string | undefined;
  /** The revision and KV hash that were recorded when the snapshot was written. */
  readonly known: { readonly revision?: number; readonly hash?: number };
  /** A lower bound for the size of the data in the file, in bytes. */
  readonly dbBytes: number;
  readonly activeDeadlineSeconds: number;
  /** Whether the Job stays after it has failed, until someone deletes it. */
  readonly isKept?: boolean;
  /** The EtcdLikeCluster, or undefined if it was deleted. The Take task requires it. */
  readonly cluster: Cluster | undefined;
  /** The client URLs of the members that the agent may connect to. */
  readonly endpoints: readonly string[];
  /** The Secret with tls.crt, tls.key and ca.crt for connecting to the members; undefined without TLS. */
  readonly tlsSecret: string | undefined;
  /** Whether `tlsSecret` has only ca.crt, so that the Job presents no client certificate. */
  readonly isCaOnly?: boolean;
  readonly settings: Settings;
}

/** The operator finds the agent's termination message by this container name. */
export const agentContainer = "agent";

const scratchDir = "/scratch";
export const scratchArg = `--scratch-dir=${scratchDir}`;
const tlsDir = "/etc/etcdlike/client-tls";
const retriesMax = 3;
/** How long a failed Job is kept for its logs. The operator deletes a successful Job once it has read the result. */
const failedJobTtlSeconds = 3_600;

/** Returns a deterministic Job name, so that retrying a create request cannot create a second Job. */
export function jobNameOf(snapshot: Snapshot, task: Task): string {
  const { name } = snapshot.metadata;
  if (task === "Take") return `${name}-take`;
  if (task === "Delete") return `${name}-delete`;
  return `${name}-v${fnv1a(verifyRequestOf(snapshot) ?? "").toString(36)}`;
}

export function restoreJobNameOf(restore: string): string {
  return `${restore}-verify`;
}

/** Returns the value of the annotation with which a user requests another verification of the snapshot. */
export function verifyRequestOf({ metadata }: Snapshot): string | undefined {
  return metadata.annotations?.[annotations.verify]?.slice(0, 253);
}

export function agentJobOf(job: AgentJob): k8s.Job {
  return jobWithPodSpec({ ...job, podLabels: identityLabelsOf(job.source) }, podSpecOf(job));
}

/** The identity of a Job or Deployment. `labels` override or extend its default labels. */
type Workload = Pick<AgentJob, "name" | "owner" | "cluster"> & {
  readonly labels?: Readonly<Record<string, string>>;
  /** Labels that only the Pods get, so that no selector depends on them. */
  readonly podLabels?: Readonly<Record<string, string>>;
};

export function jobWithPodSpec(
  job: Workload & Pick<AgentJob, "activeDeadlineSeconds" | "isKept"> & { readonly retries?: number },
  podSpec: k8s.PodSpec,
): k8s.Job {
  const { metadata, podMetadata } = agentMetadataOf(job, { isSafeToEvict: false });
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata,
    spec: {
      backoffLimit: job.retries ?? retriesMax,
      activeDeadlineSeconds: job.activeDeadlineSeconds,
      ...(job.isKept === true ? {} : { ttlSecondsAfterFinished: failedJobTtlSeconds }),
      template: { metadata: podMetadata, spec: podSpec },
    },
  };
}

/** Returns the metadata of a Job or Deployment and of its Pods. Autoscalers wait for a Pod that is not safe to evict. */
export function agentMetadataOf(job: Workload, { isSafeToEvict }: { readonly isSafeToEvict: boolean }) {
  const { owner } = job;
  const { name, namespace, uid } = owner.metadata;
  // Agents do not get the members' labels, because users' Services may select Pods by those.
  const { agentLabels = {}, agentAnnotations = {} } = job.cluster?.spec.template ?? {};
  const own = {
    ...agentLabels,
    "app.kubernetes.io/name": "etcdlike",
    "app.kubernetes.io/component": "snapshot",
    "app.kubernetes.io/managed-by": "etcdlike-operator",
    [labels.snapshot]: name,
    ...job.labels,
  };
  const ownerReferences = [{ apiVersion, kind: owner.kind, name, uid, controller: true }];
  const eviction = {
    "cluster-autoscaler.kubernetes.io/safe-to-evict": String(isSafeToEvict),
    ...(!isSafeToEvict && { "karpenter.sh/do-not-disrupt": "true" }),
  };
  return {
    metadata: { name: job.name, namespace, labels: own, ownerReferences },
    podMetadata: { labels: { ...own, ...job.podLabels }, annotations: { ...agentAnnotations, ...eviction } },
  };
}

function podSpecOf(job: AgentJob): k8s.PodSpec {
  const { task, source, cluster, settings, identitySecretRef } = job;
  // A snapshot that turns out to be damaged is marked in its manifest, so only an archive is mounted read-only.
  const access = accessTo(source, { isReadOnly: job.archive !== undefined });
  const login = job.checksLogin
    ? [{ name: "ETCDLIKE_CHECK_LOGIN", value: "true" }, ...loginEnvOf(cluster)]
    : [];
  const args = argsOf(job, access.args);
  const env = [
    ...resultEnvOf(task),
    ...manifestEnvOf(job),
    ...damagedEnvOf(job.damagedFiles ?? []),
    ...login,
  ];
  return agentPodOf({
    cluster,
    settings,
    access,
    args,
    env,
    identitySecretRef,
    ...(task === "Take" && { members: job }),
    ...(task !== "Delete" && { dbBytes: job.dbBytes }),
  });
}

export interface AgentPod extends Pick<AgentJob, "cluster" | "settings" | "identitySecretRef"> {
  readonly access: Access;
  readonly args: readonly string[];
  readonly env?: readonly k8s.EnvVar[];
  /** Set for an agent that restores data into its scratch directory. */
  readonly dbBytes?: number;
  /** Only an agent that connects to the members gets a client certificate and credentials. */
  readonly members?: Pick<AgentJob, "endpoints" | "tlsSecret" | "isCaOnly">;
}

export function agentPodOf({
  cluster,
  settings,
  access,
  args,
  env = [],
  identitySecretRef,
  members,
  dbBytes,
}: AgentPod): k8s.PodSpec {
  const secretName = members?.tlsSecret;
  const items = tlsItems.filter(({ key }) => members?.isCaOnly !== true || key === "ca.crt");
  return {
    ...podBasicsOf(cluster, settings),
    ...access.identity,
    containers: [
      {
        ...containerBasicsOf(cluster, settings),
        ...(dbBytes !== undefined && { resources: resourcesWithScratchOf(cluster, dbBytes) }),
        args: [
          ...args,
          ...(members === undefined
            ? []
            : [`--endpoints=${members.endpoints.join(",")}`, ...tlsArgs(members)]),
        ],
        env: [
          { name: "AWS_EC2_METADATA_DISABLED", value: "true" },
          ...access.env,
          ...(members === undefined ? [] : loginEnvOf(cluster)),
          ...env,
          ...identityEnvOf(identitySecretRef),
        ],
        volumeMounts: [
          { name: "scratch", mountPath: scratchDir },
          tmpMount,
          ...access.mounts,
          ...(secretName === undefined ? [] : [{ name: "client-tls", mountPath: tlsDir, readOnly: true }]),
        ],
      },
    ],
    volumes: [
      { name: "scratch", emptyDir: {} },
      tmpVolume,
      ...access.volumes,
      ...(secretName === undefined ? [] : [{ name: "client-tls", secret: { secretName, items } }]),
    ],
  };
}

/**
 * Kubernetes repeats an agent that fails, so a verdict must not count as a failure, and an attempt must accept the work of the one
 * before it. These are variables, because a cluster's image may be of the previous release, which would reject a new flag.
 */
export function resultEnvOf(task: Task): readonly k8s.EnvVar[] {
  const names = {
    Take: ["ETCDLIKE_REPORT_ONLY", "ETCDLIKE_REUSE_EXISTING"],
    Verify: ["ETCDLIKE_REPORT_ONLY"],
    Delete: ["ETCDLIKE_IGNORE_MISSING"],
  }[task];
  return names.map((name) => ({ name, value: "true" }));
}

/** Returns the snapshot manifest's settings as environment variables. */
function manifestEnvOf({ task, recordsAs, reuseBefore, lineage = [] }: AgentJob): readonly k8s.EnvVar[] {
  if (recordsAs === undefined || task === "Delete") return [];
  return [
    { name: "ETCDLIKE_CLUSTER", value: recordsAs },
    ...(task === "Verify" ? [{ name: "ETCDLIKE_RECORD", value: "true" }] : []),
    ...(task === "Take" && reuseBefore ? [{ name: "ETCDLIKE_REUSE_BEFORE", value: reuseBefore }] : []),
    ...(task === "Take" && lineage.length > 0
      ? [{ name: "ETCDLIKE_LINEAGE", value: lineage.join(",") }]
      : []),
  ];
}

/** Returns the Pod spec fields that all Jobs share, such as scheduling constraints and the security context. */
export function podBasicsOf(cluster: Cluster | undefined, settings: Settings): Partial<k8s.PodSpec> {
  return {
    restartPolicy: "Never",
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    ...commonPodFieldsOf(cluster, settings),
  };
}

export function containerBasicsOf(cluster: Cluster | undefined, settings: Settings): k8s.Container {
  return {
    name: agentContainer,
    image: imageOf(cluster, settings),
    imagePullPolicy: cluster?.spec.image.pullPolicy ?? "IfNotPresent",
    resources: agentResourcesOf(cluster),
    securityContext: restrictedContainer,
  };
}

function argsOf(job: AgentJob, location: readonly string[]): readonly string[] {
  const { task, source, known, archive, packing = {} } = job;
  if (archive !== undefined) return ["archive", "rehearse", ...location, scratchArg, ...pointArgsOf(archive)];
  switch (task) {
    case "Take":
      return ["snapshot", "upload", ...location, scratchArg, ...packingArgsOf(packing)];
    case "Verify": {
      const flags = [
        ["sha256", source.sha256],
        ["revision", known.revision],
        ["hash", known.hash],
      ].flatMap(([flag, value]) => (value === undefined ? [] : [`--${flag}=${value}`]));
      return ["snapshot", "verify", ...location, scratchArg, ...flags, ...latestArgsOf(job.latest)];
    }
    case "Delete":
      return ["snapshot", "delete", ...location];
  }
}

function tlsArgs({ tlsSecret, isCaOnly }: Pick<AgentJob, "tlsSecret" | "isCaOnly">): readonly string[] {
  if (tlsSecret === undefined) return [];
  const pair = [`--cert-file=${tlsDir}/tls.crt`, `--key-file=${tlsDir}/tls.key`];
  return [`--trusted-ca-file=${tlsDir}/ca.crt`, ...(isCaOnly === true ? [] : pair)];
}
