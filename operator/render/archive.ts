// The Jobs of a continuous archive: the archiver, which runs until it is deleted, and the rehearsals.

import type { ArtifactSource, Destination } from "../api/artifact.ts";
import type { ContinuousSpec } from "../api/backup-spec.ts";
import type { Json } from "../api/schema.ts";
import { canonical } from "../lib/canonical.ts";
import { fnv1a } from "../lib/fnv1a.ts";
import { clientPort, clientServiceName, metricsPort, schemeOf } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { Settings } from "../model/observation.ts";
import { secondsForStore, storeBytesOf } from "../model/time-limits.ts";
import { clientSecretNameOf, hasTls } from "../model/tls-names.ts";
import { agentPodOf, jobAround, scratchArg } from "./agent-job.ts";
import { accessTo, packingArgsOf, sourceIn } from "./artifact.ts";
import { withShortPatience } from "./tolerations.ts";

type JsonObject = { readonly [key: string]: Json };

export interface ArchiveJob {
  readonly name: string;
  readonly body: JsonObject;
}

export interface Archived {
  readonly cluster: Cluster;
  readonly spec: ContinuousSpec;
  readonly settings: Settings;
}

const labelSuffix = ".archive";
const rehearsalSeconds = 2 * 3_600;

/** The folder has the namespace in its name, so that one cluster's retention never deletes another's files. */
export function archiveIn(
  destination: Destination,
  { namespace, name }: { readonly namespace: string; readonly name: string },
): ArtifactSource {
  return sourceIn(destination, `${namespace}.${name}.archive`);
}

/** The value of the label etcdlike.io/snapshot on the Jobs of a cluster's archive. */
export function archiveLabelOf(cluster: string): string {
  return cluster + labelSuffix;
}

export function clusterOfArchiveLabel(label: string): string | undefined {
  return label.endsWith(labelSuffix) ? label.slice(0, -labelSuffix.length) : undefined;
}

/** The name changes with the Pod's spec, because a Job cannot be updated. */
export function archiverJobOf(archived: Archived): ArchiveJob {
  const { cluster, spec } = archived;
  const args = [`--window=${spec.window}`, `--base-interval=${spec.baseInterval}`, ...packingArgsOf(spec)];
  const pod = podOf(archived, "run", [...args, `--listen=:${metricsPort}`]);
  const tolerations = withShortPatience((pod["tolerations"] ?? []) as readonly JsonObject[]);
  // A restart gives the container the current content of its Secrets.
  const podSpec = { ...pod, restartPolicy: "OnFailure", tolerations };
  const job = (name: string) => jobAround({ ...ownerOf(cluster), name, retries: 2 ** 31 - 1 }, podSpec);
  const name = `${cluster.metadata.name}-archive-${fnv1a(canonical(job(""))).toString(36)}`;
  return { name, body: job(name) };
}

export function rehearsalJobOf(archived: Archived, dueMs: number): ArchiveJob {
  const { cluster } = archived;
  const name = `${rehearsalPrefixOf(cluster)}${Math.floor(dueMs / 60_000)}`;
  const activeDeadlineSeconds = secondsForStore(rehearsalSeconds, storeBytesOf(cluster));
  const pod = podOf(archived, "rehearse", [scratchArg]);
  return { name, body: jobAround({ ...ownerOf(cluster), name, activeDeadlineSeconds }, pod) };
}

/** Returns when the rehearsal of a Job was due, in Unix time; undefined for an archiver. */
export function dueMsOfJob(cluster: Cluster, name: string): number | undefined {
  const prefix = rehearsalPrefixOf(cluster);
  return name.startsWith(prefix) ? Number(name.slice(prefix.length)) * 60_000 : undefined;
}

function rehearsalPrefixOf({ metadata }: Cluster): string {
  return `${metadata.name}-rehearse-`;
}

function ownerOf(cluster: Cluster) {
  const { metadata } = cluster;
  return { owner: { kind: "EtcdLikeCluster", metadata }, label: archiveLabelOf(metadata.name), cluster };
}

/** The Pods connect through the client Service, so that they need no change when members come and go. */
function podOf(
  { cluster, spec, settings }: Archived,
  command: "run" | "rehearse",
  args: readonly string[],
): JsonObject {
  const isRehearsal = command === "rehearse";
  const access = accessTo(archiveIn(spec.destination, cluster.metadata), { isReadOnly: isRehearsal });
  const host = `${clientServiceName(cluster)}.${cluster.metadata.namespace}.svc`;
  return agentPodOf({
    ...{ cluster, settings, access },
    args: ["archive", command, ...access.args, ...args],
    // The archiver gets only the public keys.
    identitySecretRef: isRehearsal ? spec.encryption?.identitySecretRef : undefined,
    members: {
      endpoints: [`${schemeOf(cluster, "client")}://${host}:${clientPort}`],
      tlsSecret: hasTls(cluster, "client") ? clientSecretNameOf(cluster) : undefined,
    },
  });
}
