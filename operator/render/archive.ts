// The workloads of a continuous archive: the archiver's Deployment and the Jobs of the rehearsals.

import type { ArtifactSource, Destination } from "../api/artifact.ts";
import type { ContinuousSpec } from "../api/backup-spec.ts";
import { annotations, labels } from "../api/group.ts";
import { canonical } from "../lib/canonical.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import type * as k8s from "../lib/manifests.ts";
import { clientPort, clientServiceName, metricsPort, schemeOf } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import { maxDbBytesOf, scaledTimeoutOf } from "../model/time-limits.ts";
import { clientSecretNameOf, hasTls } from "../model/tls-names.ts";
import { agentMetadataOf, agentPodOf, jobWithPodSpec, resultEnvOf, scratchArg } from "./agent-job.ts";
import { accessTo, identityLabelsOf, packingArgsOf, sourceIn } from "./artifact.ts";
import { withFastEviction } from "./pod-parts.ts";

export interface ArchiveJob {
  readonly name: string;
  readonly body: k8s.Job;
}

export interface ArchiveConfig {
  readonly cluster: Cluster;
  readonly spec: ContinuousSpec;
  readonly settings: Settings;
}

/** The variable that lets the archiver switch to a new cluster ID. */
export const adoptClusterVariable = "ETCDLIKE_ADOPT_CLUSTER";

const labelSuffix = ".archive";
const rehearsalDeadlineSeconds = 2 * 3_600;

/** Returns the archive's location. It includes the namespace, so that no cluster's retention deletes another's files. */
export function archiveIn(
  destination: Destination,
  { namespace, name }: { readonly namespace: string; readonly name: string },
): ArtifactSource {
  return sourceIn(destination, `${namespace}.${name}.archive`);
}

/** The value of the label etcdlike.io/snapshot on the workloads of a cluster's archive. */
export function archiveLabelOf(cluster: string): string {
  return cluster + labelSuffix;
}

export function clusterOfArchiveLabel(label: string): string | undefined {
  return label.endsWith(labelSuffix) ? label.slice(0, -labelSuffix.length) : undefined;
}

export function archiverNameOf({ metadata }: Cluster): string {
  return `${metadata.name}-archiver`;
}

/** Renders the archiver's Deployment. `adoptableClusterId`, a cluster ID that it may switch to, is not hashed. */
export function archiverOf(config: ArchiveConfig, adoptableClusterId?: string) {
  const hash = fnv1a(canonical(deploymentOf(config, "", []))).toString(36);
  const body = deploymentOf(
    config,
    hash,
    adoptableClusterId ? [{ name: adoptClusterVariable, value: adoptableClusterId }] : [],
  );
  return { name: archiverNameOf(config.cluster), hash, body };
}

function deploymentOf(config: ArchiveConfig, hash: string, env: readonly k8s.EnvVar[]): k8s.Deployment {
  const { cluster, spec } = config;
  const args = [`--window=${spec.window}`, `--base-interval=${spec.baseInterval}`, ...packingArgsOf(spec)];
  const pod = podOf(config, "run", [...args, `--listen=:${metricsPort}`], env);
  const tolerations = withFastEviction(pod.tolerations);
  const owned = { ...ownerOf(config, "archive"), name: archiverNameOf(cluster) };
  const { metadata, podMetadata } = agentMetadataOf(owned, { isSafeToEvict: true });
  const hashAnnotation = { [annotations.templateHash]: hash };
  // `Recreate` covers only updates: a deleted or evicted Pod is replaced while it still runs. All nodes have the same
  // OS, so this anti-affinity keeps the new Pod pending until the old Pod is gone.
  const labelSelector: k8s.LabelSelector = {
    matchLabels: { [labels.snapshot]: archiveLabelOf(cluster.metadata.name) },
    matchExpressions: [{ key: labels.task, operator: "NotIn", values: ["rehearse"] }],
  };
  const antiAffinityTerms = [{ labelSelector, topologyKey: "kubernetes.io/os" }];
  const affinity: k8s.Affinity = {
    podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: antiAffinityTerms },
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { ...metadata, annotations: hashAnnotation },
    spec: {
      replicas: 1,
      revisionHistoryLimit: 0,
      strategy: { type: "Recreate" },
      selector: { matchLabels: owned.labels },
      template: {
        metadata: { ...podMetadata, annotations: { ...podMetadata.annotations, ...hashAnnotation } },
        // A restart gives the container the current content of its Secrets.
        spec: { ...pod, restartPolicy: "Always", tolerations, affinity },
      },
    },
  };
}

export function rehearsalJobOf(config: ArchiveConfig, dueMs: number): ArchiveJob {
  const { cluster } = config;
  const name = `${rehearsalPrefixOf(cluster)}${Math.floor(dueMs / 60_000)}`;
  const activeDeadlineSeconds = scaledTimeoutOf(rehearsalDeadlineSeconds, maxDbBytesOf(cluster));
  const pod = podOf(config, "rehearse", [scratchArg], resultEnvOf("Verify"));
  return {
    name,
    body: jobWithPodSpec({ ...ownerOf(config, "rehearse"), name, activeDeadlineSeconds }, pod),
  };
}

/** Parses a rehearsal Job's scheduled time from its name. */
export function dueMsOfJob(cluster: Cluster, name: string): number {
  return Number(name.slice(rehearsalPrefixOf(cluster).length)) * 60_000;
}

function rehearsalPrefixOf({ metadata }: Cluster): string {
  return `${metadata.name}-rehearse-`;
}

function ownerOf({ cluster, spec }: ArchiveConfig, task: "archive" | "rehearse") {
  const { metadata } = cluster;
  const own = { [labels.snapshot]: archiveLabelOf(metadata.name), [labels.task]: task };
  return {
    owner: { kind: "EtcdLikeCluster", metadata },
    labels: own,
    podLabels: identityLabelsOf(spec.destination),
    cluster,
  };
}

/** Renders an archiver or rehearsal Pod. It connects through the client Service, so it survives membership changes. */
function podOf(
  { cluster, spec, settings }: ArchiveConfig,
  command: "run" | "rehearse",
  args: readonly string[],
  env: readonly k8s.EnvVar[] = [],
): k8s.PodSpec {
  const isRehearsal = command === "rehearse";
  const access = accessTo(archiveIn(spec.destination, cluster.metadata), { isReadOnly: isRehearsal });
  const host = `${clientServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
  return agentPodOf({
    cluster,
    settings,
    access,
    env,
    ...(isRehearsal && { dbBytes: 0 }),
    args: ["archive", command, ...access.args, ...args],
    // The archiver gets only the public keys.
    identitySecretRef: isRehearsal ? spec.encryption?.identitySecretRef : undefined,
    members: {
      endpoints: [`${schemeOf(cluster, "client")}://${host}:${clientPort}`],
      tlsSecret: hasTls(cluster, "client") ? clientSecretNameOf(cluster) : undefined,
    },
  });
}
