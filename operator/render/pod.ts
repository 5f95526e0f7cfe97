// Renders a member's Pod. The hashed part depends only on the spec and the member's identity, never on the operator's version, so
// upgrading the operator restarts no member. A changed template hash triggers a rolling update.

import { must } from "../../node/common/lib.ts";
import { startRevisionVariable } from "../../node/common/start-revision.ts";
import { annotations, apiVersion, clusterLabels, labels, resources } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import { isJoined, migrationUrlOf } from "../model/migration.ts";
import {
  clientPort,
  clientUrlOf,
  initialClusterOf,
  metricsPort,
  peerPort,
  peerServiceName,
  peerUrlOf,
  schemeOf,
} from "../model/names.ts";
import type { Cluster, Member } from "../model/objects.ts";
import type { Observation, Settings } from "../model/observation.ts";
import { revisionBumpOf, startRevisionOf } from "../model/revisions.ts";
import { maxDbBytesOf, scaledTimeoutOf } from "../model/time-limits.ts";
import { identityLabelsOf } from "./artifact.ts";
import { hashOf } from "./hash.ts";
import { imageOf } from "./image.ts";
import { jwtPartsOf, jwtVolume, withJwtCopy } from "./jwt.ts";
import { liveSettingsOf, withLiveSettings } from "./live-settings.ts";
import { rootPasswordEnvOf } from "./login.ts";
import { declaredVariablesOf, defaultVariablesOf, withVariables } from "./member-env.ts";
import { migrationListenerOf, sourcePeerUrlsOf } from "./migration.ts";
import {
  agentResourcesOf,
  commonPodFieldsOf,
  restrictedContainer,
  tmpMount,
  tmpVolume,
  withFastEviction,
} from "./pod-parts.ts";
import { podTemplateError, withTemplate } from "./pod-template.ts";
import { restoreAccessOf } from "./restore-command.ts";
import { spreadOf, withPlacement } from "./spread.ts";
import { caAnnotationsOf, tlsFlagsOf, tlsItems, tlsMountsOf, tlsVolumesOf, withCaBundles } from "./tls.ts";

/** The startup probe's time limit. A new member responds to probes only after it has received the database. */
const startSecondsMax = 600;
const startProbeSeconds = 2;

/** The operator finds the container statuses by these names. */
export const memberContainer = "etcdlike";
export const restoreContainer = "restore";

const dataMount = "/var/lib/etcdlike";

export function podOf(
  observation: Observation,
  name: string,
  initialClusterState: "new" | "existing",
): k8s.Pod {
  const { cluster } = observation;
  const member = must(
    observation.members.find((one) => one.metadata.name === name),
    "a Pod is made for a member that exists",
    { name },
  );
  const templateMetadata = templateMetadataOf(cluster);
  const startSeconds = scaledTimeoutOf(startSecondsMax, maxDbBytesOf(cluster));
  // None of these additions is part of the template hash.
  let spec = withJwtCopy(podSpecOf(observation, member, startSeconds), cluster);
  spec = withLiveSettings(withPlacement(spec, cluster, name));
  spec = withTlsKeysOnly(withVariables(spec, defaultVariablesOf(cluster)));
  spec = withCaBundles(spec, observation);
  const identity = restoreIdentityOf(member, initialClusterState);
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name,
      namespace: cluster.metadata.namespace,
      labels: { ...labelsOfPod(cluster, member), ...identity.labels },
      annotations: {
        // Without this, the autoscaler never removes a node with a bare Pod. The PodDisruptionBudget protects the quorum.
        "cluster-autoscaler.kubernetes.io/safe-to-evict": "true",
        ...identity.annotations,
        ...templateMetadata.annotations,
        ...liveSettingsOf(observation, name),
        ...caAnnotationsOf(observation),
        [annotations.templateHash]: templateHashOf(observation, name),
        [annotations.initialCluster]: initialClusterFor(observation, member, initialClusterState),
        [annotations.initialClusterState]: initialClusterState,
      },
      ownerReferences: [
        {
          apiVersion,
          kind: resources.member.kind,
          name,
          uid: must(member.metadata.uid, "a stored object has a uid"),
          controller: true,
        },
      ],
    },
    spec: withRestore(spec, observation, member, initialClusterState),
  };
}

/** Mounts only the required keys of TLS Secrets. This is not part of the Pod template hash, so it restarts no member. */
function withTlsKeysOnly(spec: k8s.PodSpec): k8s.PodSpec {
  const volumes = (spec.volumes ?? []).map((volume) =>
    volume.secret === undefined || volume.name === jwtVolume
      ? volume
      : { ...volume, secret: { ...volume.secret, items: tlsItems } },
  );
  return { ...spec, volumes };
}

/** Returns the metadata with which the restore init container, and not the member, gets Azure's workload identity. */
function restoreIdentityOf({ spec }: Member, initialClusterState: "new" | "existing") {
  const source = initialClusterState === "new" ? spec.restoreFrom?.source : undefined;
  const needed = identityLabelsOf(source ?? {});
  if (Object.keys(needed).length === 0) return {};
  return { labels: needed, annotations: { "azure.workload.identity/skip-containers": memberContainer } };
}

/** Adds the restore init container to the first member. It is not in the template hash, so it triggers no update. */
function withRestore(
  spec: k8s.PodSpec,
  observation: Observation,
  member: Member,
  initialClusterState: "new" | "existing",
): k8s.PodSpec {
  const { restoreFrom, clusterToken } = member.spec;
  if (restoreFrom === undefined || initialClusterState === "existing") return spec;
  const { cluster, settings, passwords } = observation;
  const { name } = member.metadata;
  const { bumpRevision, archive } = restoreFrom;
  const isInPlace = cluster.status?.operation?.type === "Restore";
  // A new cluster has no status.revisionCeiling, so the bump starts from the archive's highest revision.
  const bumpsFromArchive = !isInPlace && archive !== undefined && bumpRevision > 0;
  const startRevision = String(startRevisionOf(observation, member, bumpRevision));
  const stoppedId = isInPlace ? cluster.status?.clusterId : undefined;
  const access = restoreAccessOf(restoreFrom, observation);
  const container: k8s.Container = {
    name: restoreContainer,
    image: imageOf(cluster, settings),
    imagePullPolicy: cluster.spec.image.pullPolicy,
    args: [
      ...[...access.args, `--name=${name}`, `--data-dir=${dataMount}/data`],
      `--initial-advertise-peer-urls=${peerUrlOf(cluster, name)}`,
      `--initial-cluster-token=${clusterToken}`,
      // Once the cluster is formed, this flag keeps a restart from restoring the old backup onto a wiped volume.
      "--initial-cluster-state=$(ETCD_INITIAL_CLUSTER_STATE)",
      `--bump-revision=${isInPlace ? revisionBumpOf(observation, bumpRevision) : bumpRevision}`,
    ],
    env: [
      fromAnnotation("ETCD_INITIAL_CLUSTER_STATE", annotations.initialClusterState),
      { name: "AWS_EC2_METADATA_DISABLED", value: "true" },
      ...access.env,
      { name: "ETCDLIKE_RESTORED_CLUSTER", value: `${cluster.metadata.namespace}/${cluster.metadata.name}` },
      ...(stoppedId === undefined ? [] : [{ name: "ETCDLIKE_REPLACES", value: stoppedId }]),
      ...(bumpRevision > 0 ? [{ name: startRevisionVariable, value: startRevision }] : []),
      ...(bumpsFromArchive ? [{ name: "ETCDLIKE_BUMP_FROM_HIGHEST", value: "true" }] : []),
      ...rootPasswordEnvOf(cluster, passwords),
    ],
    resources: agentResourcesOf(cluster),
    securityContext: restrictedContainer,
    volumeMounts: [{ name: "data", mountPath: dataMount }, tmpMount, ...access.mounts],
  };
  const volumes = [...(spec.volumes ?? []), ...access.volumes];
  const initContainers = [container, ...(spec.initContainers ?? [])];
  const tolerations = withFastEviction(spec.tolerations);
  return { ...spec, ...access.identity, initContainers, volumes, tolerations };
}

/** Returns --initial-cluster. The live member list is preferred, as a wiped member must check with its current peers. */
function initialClusterFor(
  { cluster, memberList }: Observation,
  { spec }: Member,
  initialClusterState: "new" | "existing",
): string {
  if (initialClusterState === "existing" && memberList !== undefined)
    return initialClusterOf(cluster, memberList.members);
  return must(spec.initialCluster, "a Pod waits for initialCluster");
}

/** Returns the hash of all parts of the Pod whose change triggers a rolling update. */
export function templateHashOf(observation: Observation, name: string): string {
  const member = observation.members.find((one) => one.metadata.name === name);
  if (member === undefined) return "";
  // Every new cluster with this bootstrap has a Pod that can read the backups, and that may hold their PVC. It is replaced
  // once the cluster is formed. The hashes of other restores stay as earlier releases computed them.
  const { restoreFrom, clusterId } = member.spec;
  const bootstrap = restoreFrom?.ifNoBackup !== undefined &&
    clusterId === undefined && { readsBackups: true };
  return hashOf({
    spec: podSpecOf(observation, member),
    ...templateMetadataOf(observation.cluster),
    ...bootstrap,
  });
}

/** Returns the labels and annotations from spec.template, plus those by which Prometheus discovers the Pod. */
function templateMetadataOf({ spec: { template, monitoring, restartedAt } }: Cluster): {
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
} {
  const { labels: own = {} } = template;
  const restart = restartedAt === undefined ? {} : { [annotations.restartedAt]: restartedAt };
  const annotationSet = { ...template.annotations, ...restart };
  if (monitoring.scrape === "PodMonitor") return { labels: own, annotations: annotationSet };
  const scrape = {
    "prometheus.io/scrape": "true",
    "prometheus.io/scheme": "http",
    "prometheus.io/port": String(metricsPort),
    "prometheus.io/path": "/metrics",
  };
  return {
    labels: { ...own, [labels.scrape]: "false" },
    annotations: monitoring.scrape === "Annotations" ? { ...scrape, ...annotationSet } : annotationSet,
  };
}

/** Returns all labels of a new member Pod. */
export function labelsOfPod(cluster: Cluster, { metadata, spec }: Member): Record<string, string> {
  return {
    ...templateMetadataOf(cluster).labels,
    ...podLabels(cluster.metadata.name, metadata.name),
    [labels.clusterUid]: cluster.metadata.uid,
    [labels.slot]: String(spec.slot),
  };
}

export function podLabels(cluster: string, member: string): Record<string, string> {
  return { ...clusterLabels(cluster), [labels.member]: member };
}

/** The startup probe's limit is not part of the template hash, so that a growing database restarts no member. */
function podSpecOf(observation: Observation, member: Member, startSeconds = startSecondsMax): k8s.PodSpec {
  const { cluster } = observation;
  const declared = withVariables(baseSpecOf(observation, member, startSeconds), declaredVariablesOf(cluster));
  return withTemplate(declared, cluster);
}

/** Returns why spec.template.pod cannot be applied to the member's Pod, or undefined if it can. */
export function problemOfPod(observation: Observation, name: string): string | undefined {
  const member = observation.members.find((one) => one.metadata.name === name);
  if (member === undefined) return undefined;
  return podTemplateError(baseSpecOf(observation, member), observation.cluster, observation.settings);
}

function baseSpecOf(
  { cluster, settings }: Observation,
  member: Member,
  startSeconds = startSecondsMax,
): k8s.PodSpec {
  const { spec } = cluster;
  const { template, image } = spec;
  const name = member.metadata.name;
  const [jwt, migration] = [jwtPartsOf(cluster), listenerOf(cluster, member, settings)];
  return {
    hostname: name,
    subdomain: peerServiceName(cluster),
    restartPolicy: "Always",
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: template.terminationGracePeriodSeconds,
    ...commonPodFieldsOf(cluster, settings),
    ...(template.affinity && { affinity: template.affinity }),
    ...(template.priorityClassName === undefined ? {} : { priorityClassName: template.priorityClassName }),
    ...spreadOf(cluster),
    containers: [
      {
        name: memberContainer,
        image: imageOf(cluster, settings),
        imagePullPolicy: image.pullPolicy,
        args: argsOf(cluster, member, settings),
        // These are read at every container start, so a restart sees the operator's latest annotations.
        env: [
          fromAnnotation("ETCD_INITIAL_CLUSTER", annotations.initialCluster),
          fromAnnotation("ETCD_INITIAL_CLUSTER_STATE", annotations.initialClusterState),
          { name: "ETCD_INITIAL_CLUSTER_TOKEN", value: member.spec.clusterToken },
        ],
        ports: [
          { name: "client", containerPort: clientPort, protocol: "TCP" },
          { name: "peer", containerPort: peerPort, protocol: "TCP" },
          { name: "metrics", containerPort: metricsPort, protocol: "TCP" },
          ...(migration?.ports ?? []),
        ],
        ...(template.resources && { resources: template.resources }),
        securityContext: restrictedContainer,
        ...probesOf(startSeconds),
        volumeMounts: [
          { name: "data", mountPath: dataMount },
          tmpMount,
          ...tlsMountsOf(cluster),
          ...jwt.mounts,
          ...(migration?.mounts ?? []),
        ],
      },
    ],
    volumes: [
      { name: "data", persistentVolumeClaim: { claimName: member.spec.volumeName } },
      tmpVolume,
      ...tlsVolumesOf(cluster, name),
      ...jwt.volumes,
      ...(migration?.volumes ?? []),
    ],
  };
}

function probesOf(startSeconds: number) {
  return {
    // Liveness never requires quorum, because restarting a member does not restore it.
    startupProbe: {
      httpGet: { path: "/livez", port: "metrics" },
      periodSeconds: startProbeSeconds,
      timeoutSeconds: 5,
      failureThreshold: Math.ceil(startSeconds / startProbeSeconds),
    },
    livenessProbe: {
      httpGet: { path: "/livez", port: "metrics" },
      periodSeconds: 10,
      timeoutSeconds: 10,
      failureThreshold: 6,
    },
    // The threshold outlasts a leader election, which would otherwise remove all endpoints of the client Service.
    readinessProbe: {
      httpGet: { path: "/readyz", port: "metrics" },
      periodSeconds: 5,
      timeoutSeconds: 5,
      failureThreshold: 4,
    },
  };
}

/** Returns the extra peer listener that a member needs during a migration. The first member of a restore has none. */
function listenerOf(cluster: Cluster, { spec }: Member, settings: Settings) {
  return isJoined(cluster) && spec.role !== "Seed" ? migrationListenerOf(cluster, settings) : undefined;
}

function fromAnnotation(name: string, annotation: string): k8s.EnvVar {
  return { name, valueFrom: { fieldRef: { fieldPath: `metadata.annotations['${annotation}']` } } };
}

function argsOf(cluster: Cluster, member: Member, settings: Settings): readonly string[] {
  const migration = listenerOf(cluster, member, settings);
  // The wildcard address. With IPv6 as the primary family, [::] accepts both families.
  const any = settings.isIpv6 === true ? "[::]" : "0.0.0.0";
  const name = member.metadata.name;
  const { options } = cluster.spec;
  const quotaBytes = options.quotaBackendBytes ?? cluster.status?.quotaBackendBytes;
  const schemes = new Set([schemeOf(cluster, "client")]);
  if (cluster.spec.tls.client.allowPlaintext === true) schemes.add("http");
  const given: readonly (readonly [string, string | number | undefined])[] = [
    ["name", name],
    // The data is in a subdirectory, because the mount point itself belongs to the storage driver.
    ["data-dir", `${dataMount}/data`],
    ["listen-client-urls", [...schemes].map((scheme) => `${scheme}://${any}:${clientPort}`).join()],
    ["advertise-client-urls", clientUrlOf(cluster, name)],
    ["listen-peer-urls", `${schemeOf(cluster, "peer")}://${any}:${peerPort}`],
    ["initial-advertise-peer-urls", (migration === undefined ? peerUrlOf : migrationUrlOf)(cluster, name)],
    ["listen-metrics-urls", `http://${any}:${metricsPort}`],
    ...tlsFlagsOf(cluster),
    ["quota-backend-bytes", quotaBytes],
    ["max-request-bytes", options.maxRequestBytes],
    ["snapshot-count", options.snapshotCount],
    ["heartbeat-interval", options.heartbeatIntervalMs],
    ["election-timeout", options.electionTimeoutMs],
    ["auto-compaction-mode", options.autoCompaction?.mode],
    ["auto-compaction-retention", options.autoCompaction?.retention],
    ["auth-token-ttl", cluster.spec.auth?.tokenTtlSeconds],
    ["auth-token", jwtPartsOf(cluster).authToken],
    ["secondary-listen-peer-urls", migration?.listenUrl],
    ["secondary-peer-urls", migration && sourcePeerUrlsOf(cluster)],
    ...(migration?.tlsFlags ?? []).map(([flag, value]) => [`secondary-peer-${flag}`, value] as const),
  ];
  return given.flatMap(([flag, value]) => (value === undefined ? [] : [`--${flag}=${value}`]));
}
