// Reconciles the continuous archive of one cluster. Only the cluster's reconcile writes the cluster's status, so the result is
// kept in memory for it to copy. After a restart, the cluster's status is the starting point.

import type { ArchiveStatus } from "../api/backup-spec.ts";
import { labels } from "../api/group.ts";
import { fieldManager } from "../kube/client.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { readSecret } from "../kube/references.ts";
import { nameTaken, rejectionOf } from "../kube/rejection.ts";
import { createIfAbsent, deleteObject, ignoreStatuses } from "../kube/requests.ts";
import { publicKeysOf } from "../lib/age.ts";
import type * as k8s from "../lib/manifests.ts";
import { type ArchiverReport, archiverReportOf } from "../model/archiver-report.ts";
import { hostPort, metricsPort } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { ArchiverPod } from "../model/snapshot-objects.ts";
import { archiveIn, archiveLabelOf, archiverNameOf, archiverOf } from "../render/archive.ts";
import { identityKey } from "../render/artifact.ts";
import { type ArchiveObservation, decideArchive, withMessage } from "./decide/decide-archive.ts";
import { type ArchiveAction, withWorkingImage } from "./decide/decide-archiver.ts";
import {
  type ArchiveStatusCache,
  findObstacle,
  isManagedByOtherOperator,
  jobsFor,
  type SnapshotPorts,
} from "./ports.ts";
import { archiverFactOf, archiverPodsOf, findIn } from "./read.ts";
import { createJob } from "./requests.ts";

/** The archiver's poll interval. It is long because each new report causes an update of the cluster's status. */
const pollMs = 15_000;

export function cachedArchiveStatus(
  memory: ArchiveStatusCache,
  { metadata }: Pick<Cluster, "metadata">,
): ArchiveStatus | undefined {
  const known = memory.get(`${metadata.namespace}/${metadata.name}`);
  return known?.uid === metadata.uid ? known.status : undefined;
}

/** Returns the delay in milliseconds until the next reconcile, or undefined to wait for a change. */
export async function reconcileArchive(
  ports: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const { caches, archives } = ports;
  const key = `${namespace}/${name}`;
  const cluster = findIn(caches.clusters(), { namespace, name });
  if (cluster === undefined || isManagedByOtherOperator(ports, cluster)) {
    archives.delete(key);
    return cluster?.spec.backup === undefined ? undefined : pollMs;
  }
  const earlierDenial = archives.get(key)?.affinityDenial;
  const observation = { ...(await observe(ports, cluster)), isAffinityDenied: earlierDenial !== undefined };
  const { action, adoptableClusterId, ...decision } = decideArchive(observation);
  const obstacle = action && (await act(ports, observation.cluster, action));
  if (decision.status === undefined) {
    archives.delete(key);
    return observation.jobs.length === 0 && observation.deployment === undefined ? undefined : pollMs;
  }
  const isPut = action?.kind === "PutDeployment";
  const affinityDenial =
    isPut && earlierDenial === undefined && obstacle?.isDenied ? obstacle.message : undefined;
  // The next decision follows at once, and may succeed without the anti-affinity.
  const status =
    obstacle === undefined || affinityDenial !== undefined
      ? decision.status
      : withMessage(decision.status, { cause: "ArchiveBlocked", message: obstacle.message });
  archives.set(key, { uid: cluster.metadata.uid, status, affinityDenial });
  emitEvents(ports, cluster, observation.before, status);
  if (affinityDenial !== undefined) return 0;
  if (isPut && obstacle === undefined && earlierDenial !== undefined) {
    const message = `the archiver runs without its anti-affinity: ${earlierDenial}`;
    ports.recordEvent(kinds.cluster, cluster, {
      type: "Warning",
      reason: "ArchiverAffinityRejected",
      message,
    });
  }
  if (isPut && obstacle === undefined && adoptableClusterId !== undefined) {
    const message = `the archiver continues at ${status.uri} with cluster ID ${adoptableClusterId}, on a new timeline`;
    ports.recordEvent(kinds.cluster, cluster, { type: "Normal", reason: "ArchiveAdopted", message });
  }
  return pollMs;
}

async function observe(ports: SnapshotPorts, declared: Cluster): Promise<ArchiveObservation> {
  const { caches, archives, settings, clock } = ports;
  const deployment = await deploymentOf(ports, declared);
  const cluster = withWorkingImage(declared, settings, deployment);
  const at = { namespace: cluster.metadata.namespace, name: archiveLabelOf(cluster.metadata.name) };
  const pods = archiverPodsOf(caches, at);
  const [jobs, publicKeys, report] = await Promise.all([
    jobsFor(ports, { metadata: at }),
    publicKeysIn(ports, cluster),
    reportOf(ports, cluster, pods),
  ]);
  return {
    nowMs: clock.wallMs(),
    cluster,
    settings,
    pods,
    deployment,
    publicKeys,
    report,
    jobs: jobs.filter(({ isTerminating }) => !isTerminating),
    before: cachedArchiveStatus(archives, cluster) ?? cluster.status?.archive,
  };
}

/** Reads the archiver's Deployment without a watch, because the archive is polled anyway. */
async function deploymentOf(
  { client }: SnapshotPorts,
  cluster: Cluster,
): Promise<ArchiveObservation["deployment"]> {
  const { namespace, name } = cluster.metadata;
  const path = resourcePath(kinds.deployment, { namespace, name: archiverNameOf(cluster) });
  const deployment = await ignoreStatuses<k8s.StoredDeployment>(
    [404],
    client.request({ method: "GET", path }),
  );
  const isOurs = deployment?.metadata.labels?.[labels.snapshot] === archiveLabelOf(name);
  return isOurs ? archiverFactOf(deployment) : undefined;
}

async function publicKeysIn(
  { client }: SnapshotPorts,
  { metadata, spec }: Cluster,
): Promise<ArchiveObservation["publicKeys"]> {
  const reference = spec.backup?.continuous?.encryption?.identitySecretRef;
  if (reference === undefined) return undefined;
  const encoded = (await readSecret(client, metadata.namespace, reference.name))?.data?.[identityKey];
  if (encoded === undefined) return `is missing: the Secret must exist and have the key ${identityKey}`;
  return (await publicKeysOf(Buffer.from(encoded, "base64").toString())) ?? "is not an age identity file";
}

/** Fetches the archiver's status report. An outdated Pod is skipped, as it may be writing to another destination. */
async function reportOf(
  { settings, fetchPage }: SnapshotPorts,
  cluster: Cluster,
  pods: readonly ArchiverPod[],
): Promise<ArchiverReport | undefined> {
  const spec = cluster.spec.backup?.continuous;
  if (spec === undefined) return undefined;
  const { hash } = archiverOf({ cluster, spec, settings });
  const address = pods.find((pod) => pod.address && !pod.graceEndsAt && pod.hash === hash)?.address;
  if (address === undefined) return undefined;
  const text = await fetchPage(hostPort(address, metricsPort), "/status");
  return text === undefined ? undefined : archiverReportOf(text);
}

/** Performs the action. Returns the reason if a Job or the Deployment cannot be written, and whether a policy has denied it. */
async function act(
  ports: SnapshotPorts,
  cluster: Cluster,
  action: ArchiveAction,
): Promise<{ readonly message: string; readonly isDenied?: boolean } | undefined> {
  const { client } = ports;
  const { namespace } = cluster.metadata;
  if (action.kind === "Delete") {
    const path = resourcePath(kinds[action.of], { namespace, name: action.name });
    await deleteObject(client, path, action.uid, action.of === "pod" ? { gracePeriodSeconds: 0 } : {});
    return undefined;
  }
  const source = archiveIn(cluster.spec.backup?.continuous?.destination ?? {}, cluster.metadata);
  const obstacle = await findObstacle(ports, cluster, { namespace, source });
  if (obstacle !== undefined) return obstacle;
  try {
    const name = archiverNameOf(cluster);
    if (action.kind === "CreateJob") await createJob(client, action.job.body, cluster);
    else if (action.replaces !== undefined) {
      const body = {
        ...action.body,
        metadata: { ...action.body.metadata, resourceVersion: action.replaces },
      };
      const path = resourcePath(kinds.deployment, { namespace, name });
      await ignoreStatuses(
        [404, 409],
        client.request({ method: "PUT", path, query: { fieldManager }, body }),
      );
    } else if (!(await createIfAbsent(client, kinds.deployment, namespace, action.body)))
      throw nameTaken(kinds.deployment.kind, name);
    return undefined;
  } catch (error) {
    const rejection = rejectionOf(error);
    if (rejection === undefined) throw error;
    return { message: rejection.message, isDenied: /denied (the )?request/.test(rejection.message) };
  }
}

function emitEvents(
  { recordEvent }: SnapshotPorts,
  cluster: Cluster,
  before: ArchiveStatus | undefined,
  { uri, lastGapAt, lastDamageAt, damage = [], keyProblem, otherCluster, rehearsal }: ArchiveStatus,
): void {
  const warn = (reason: string, message: string) =>
    recordEvent(kinds.cluster, cluster, { type: "Warning", reason, message });
  if (lastGapAt !== undefined && lastGapAt !== before?.lastGapAt)
    warn("ArchiveGap", `the archive has a gap before ${lastGapAt}`);
  if (lastDamageAt !== undefined && lastDamageAt !== before?.lastDamageAt)
    warn("ArchiveDamaged", `the archive has missing or damaged files: ${damage[0] ?? uri}`);
  if (keyProblem !== undefined && keyProblem !== before?.keyProblem) warn("ArchiveKeyUnfit", keyProblem);
  if (otherCluster?.isLive === true && before?.otherCluster?.isLive !== true)
    warn("ArchiveLocationInUse", `another cluster writes to ${uri}, so this one is not archived`);
  if (rehearsal === undefined || rehearsal.scheduledAt === before?.rehearsal?.scheduledAt) return;
  const { result, message } = rehearsal;
  recordEvent(kinds.cluster, cluster, {
    type: result === "Succeeded" ? "Normal" : "Warning",
    reason: `Rehearsal${result}`,
    message,
  });
}
