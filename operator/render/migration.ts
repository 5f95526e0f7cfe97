// Renders what a migration from etcd needs: the members' second peer listener, the Pod that checks the peer connections, and the
// snapshot that precedes the first change.

import { must } from "../../node/common/lib.ts";
import { annotations, apiVersion, clusterLabels, labels, resources } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import {
  checkPodNameOf,
  migrationPort,
  migrationSchemeOf,
  migrationUrlOf,
  sourceEntriesOf,
} from "../model/migration.ts";
import { peerServiceName } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Observation, Settings } from "../model/observation.ts";
import { ownerOf } from "../model/owner.ts";
import { containerBasicsOf, podBasicsOf } from "./agent-job.ts";
import { hashOf } from "./hash.ts";
import { tmpMount, tmpVolume } from "./pod-parts.ts";
import { fileMode, tlsItems } from "./tls.ts";

const volumeName = "source-peer-tls";
const mountDir = "/etc/etcdlike/source-peer";
/** The timeout of the peer check. It exceeds the 30 s for which DNS resolvers may cache a negative response. */
const checkTimeoutSeconds = 45;

/** The parts of a Pod that let it talk to the source's members. */
interface Listener {
  readonly listenUrl: string;
  /** The TLS flags as name-value pairs. Member Pods prefix the names with `secondary-peer-`. */
  readonly tlsFlags: readonly (readonly [string, string])[];
  readonly ports: NonNullable<k8s.Container["ports"]>;
  readonly mounts: readonly k8s.VolumeMount[];
  readonly volumes: readonly k8s.Volume[];
}

export function migrationListenerOf(cluster: Cluster, { isIpv6 }: Settings): Listener {
  const { source, secretName } = cluster.spec.bootstrap?.migrateFrom?.peerTls ?? {};
  const common = {
    listenUrl: `${migrationSchemeOf(cluster)}://${isIpv6 === true ? "[::]" : "0.0.0.0"}:${migrationPort}`,
    ports: [{ name: "migration", containerPort: migrationPort, protocol: "TCP" }],
  };
  if (secretName === undefined) {
    return {
      ...common,
      tlsFlags: source === undefined ? [] : [["auto-tls", "true"]],
      mounts: [],
      volumes: [],
    };
  }
  return {
    ...common,
    tlsFlags: [
      ["cert-file", `${mountDir}/tls.crt`],
      ["key-file", `${mountDir}/tls.key`],
      ["trusted-ca-file", `${mountDir}/ca.crt`],
    ],
    mounts: [{ name: volumeName, mountPath: mountDir, readOnly: true }],
    volumes: [{ name: volumeName, secret: { secretName, defaultMode: fileMode, items: tlsItems } }],
  };
}

/** Returns the recorded peer URLs of the source's members, joined by commas; undefined if there are none. */
export function sourcePeerUrlsOf({ status }: Cluster): string | undefined {
  return status?.migration?.members?.flatMap(({ peerUrls }) => peerUrls).join() || undefined;
}

/** Renders the peer check Pod. Its host name, labels and port make DNS and NetworkPolicies treat it like a member. */
export function checkPodOf({ cluster, settings, source }: Observation): {
  readonly pod: k8s.Pod;
  readonly hash: string;
} {
  const name = checkPodNameOf(cluster);
  const { listenUrl, tlsFlags, ports, mounts, volumes } = migrationListenerOf(cluster, settings);
  const container: k8s.Container = {
    ...containerBasicsOf(cluster, settings),
    args: [
      "check-peers",
      `--listen-url=${listenUrl}`,
      `--advertise-url=${migrationUrlOf(cluster, name)}`,
      `--timeout-seconds=${checkTimeoutSeconds}`,
      ...tlsFlags.map(([flag, value]) => `--${flag}=${value}`),
      "--",
      ...sourceEntriesOf(cluster, source?.memberList)
        .map(({ peerUrl }) => peerUrl)
        .toSorted(),
    ],
    ports,
    terminationMessagePolicy: "FallbackToLogsOnError",
    volumeMounts: [tmpMount, ...mounts],
  };
  const spec: k8s.PodSpec = {
    ...podBasicsOf(cluster, settings),
    hostname: name,
    subdomain: peerServiceName(cluster),
    containers: [container],
    volumes: [tmpVolume, ...volumes],
  };
  const { labels: marks, agentAnnotations } = cluster.spec.template;
  // The hash includes `isDryRun`, so that the real migration reruns the check instead of trusting the dry run.
  const isDryRun = cluster.spec.bootstrap?.migrateFrom?.goal === "Check";
  const hash = hashOf({ spec, marks, isDryRun });
  const metadata: k8s.ObjectMeta = {
    name,
    namespace: cluster.metadata.namespace,
    labels: {
      ...marks,
      ...clusterLabels(cluster.metadata.name),
      [labels.clusterUid]: cluster.metadata.uid,
      [labels.scrape]: "false",
    },
    annotations: { ...agentAnnotations, [annotations.templateHash]: hash },
    ownerReferences: [ownerOf(cluster)],
  };
  return { pod: { apiVersion: "v1", kind: "Pod", metadata, spec }, hash };
}

/** Renders the pre-migration snapshot. It has no owner reference, so that it outlives the cluster. */
export function sourceSnapshotOf({ cluster: { metadata, spec }, probes }: Observation, name: string) {
  const dbBytes = Math.max(
    0,
    ...Object.values(probes).map((one) => (one.hasResponded ? one.dbSizeBytes : 0)),
  );
  const { snapshotTo } = must(
    spec.bootstrap?.migrateFrom,
    "a snapshot of the source is taken for a migration",
  );
  return {
    apiVersion,
    kind: resources.snapshot.kind,
    metadata: {
      name,
      namespace: metadata.namespace,
      labels: { ...spec.objectLabels },
      annotations: { [annotations.dbBytes]: String(dbBytes) },
    },
    spec: { clusterRef: { name: metadata.name }, destination: snapshotTo },
  };
}
