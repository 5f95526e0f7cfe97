// Reconciles the continuous archive of one cluster. Only the reconcile of the cluster writes its status, so the result is kept
// in memory for that one to copy. After a restart, the cluster's status is the starting point.

import type { ArchiveStatus } from "../api/backup-spec.ts";
import { kinds, resourcePath } from "../kube/objects.ts";
import { refusalOf } from "../kube/refusal.ts";
import { type ArchiverReport, archiverReportOf } from "../model/archiver-report.ts";
import { hostPort, metricsPort } from "../model/names.ts";
import type { Cluster } from "../model/objects.ts";
import type { JobFact } from "../model/snapshot-objects.ts";
import { archiveIn, archiveLabelOf, archiverJobOf } from "../render/archive.ts";
import { type ArchiveAction, decideArchive, withMessage } from "./decide/decide-archive.ts";
import { type ArchiveMemory, findObstacle, isAnothers, jobsFor, type SnapshotPorts } from "./ports.ts";
import { findIn } from "./read.ts";
import { createJob, remove } from "./requests.ts";

/** Each new report changes the cluster's status. */
const pollMs = 15_000;

export function rememberedArchive(
  memory: ArchiveMemory,
  { metadata }: Pick<Cluster, "metadata">,
): ArchiveStatus | undefined {
  const known = memory.get(`${metadata.namespace}/${metadata.name}`);
  return known?.uid === metadata.uid ? known.status : undefined;
}

/** Returns after how many milliseconds the archive needs another reconcile; undefined waits for a change. */
export async function archivePass(
  ports: SnapshotPorts,
  namespace: string,
  name: string,
): Promise<number | undefined> {
  const { copies, archives, settings, clock } = ports;
  const key = `${namespace}/${name}`;
  const cluster = findIn<Cluster>(copies.clusters(), { namespace, name });
  if (cluster === undefined || isAnothers(ports, cluster)) {
    archives.delete(key);
    return cluster?.spec.backup === undefined ? undefined : pollMs;
  }
  const { uid } = cluster.metadata;
  const labeled = await jobsFor(ports, { metadata: { namespace, name: archiveLabelOf(name) } });
  const jobs = labeled.filter(({ ownerUid }) => ownerUid === uid);
  const before = rememberedArchive(archives, cluster) ?? cluster.status?.archive;
  const report = await reportOf(ports, cluster, jobs);
  const decision = decideArchive({ nowMs: clock.wallMs(), cluster, settings, jobs, before, report });
  const obstacle = decision.action && (await act(ports, cluster, decision.action));
  if (decision.status === undefined) {
    archives.delete(key);
    return jobs.length === 0 ? undefined : pollMs;
  }
  const status = obstacle === undefined ? decision.status : withMessage(decision.status, obstacle);
  archives.set(key, { uid, status });
  announce(ports, cluster, before, status);
  return pollMs;
}

/** An archiver with an older spec may be writing to another destination, so it is not asked. */
async function reportOf(
  { settings, fetchPage }: SnapshotPorts,
  cluster: Cluster,
  jobs: readonly JobFact[],
): Promise<ArchiverReport | undefined> {
  const spec = cluster.spec.backup?.continuous;
  const wanted = spec && archiverJobOf({ cluster, spec, settings }).name;
  const address = jobs.find(({ name }) => name === wanted)?.address;
  if (address === undefined) return undefined;
  const text = await fetchPage(hostPort(address, metricsPort), "/status");
  return text === undefined ? undefined : archiverReportOf(text);
}

/** Returns why a Job cannot be created. */
async function act(
  ports: SnapshotPorts,
  cluster: Cluster,
  action: ArchiveAction,
): Promise<string | undefined> {
  const { namespace } = cluster.metadata;
  if (action.kind === "DeleteJob") {
    await remove(ports.client, resourcePath(kinds.job, { namespace, name: action.name }), action.uid);
    return undefined;
  }
  const source = archiveIn(cluster.spec.backup?.continuous?.destination ?? {}, cluster.metadata);
  const obstacle = await findObstacle(ports, cluster, { namespace, source });
  if (obstacle !== undefined) return obstacle.message;
  try {
    await createJob(ports.client, action.job.body, cluster);
    return undefined;
  } catch (error) {
    const refusal = refusalOf(error);
    if (refusal === undefined) throw error;
    return refusal.message;
  }
}

function announce(
  { tell }: SnapshotPorts,
  cluster: Cluster,
  before: ArchiveStatus | undefined,
  { lastGapAt, rehearsal }: ArchiveStatus,
): void {
  if (lastGapAt !== undefined && lastGapAt !== before?.lastGapAt) {
    const message = `the archive has a gap before ${lastGapAt}, because no member had the next entries any more`;
    tell(kinds.cluster, cluster, { type: "Warning", reason: "ArchiveGap", message });
  }
  if (rehearsal === undefined || rehearsal.scheduledAt === before?.rehearsal?.scheduledAt) return;
  const { result, message } = rehearsal;
  tell(kinds.cluster, cluster, {
    type: result === "Succeeded" ? "Normal" : "Warning",
    reason: `Rehearsal${result}`,
    message,
  });
}
