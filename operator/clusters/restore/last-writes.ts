// Gets the last acknowledged write into the continuous archive before all members stop, for a restore or a deletion. The
// operator fences client writes on every member, and waits until the archiver reports that it has stored everything up to
// the fence. Nothing is recorded: the fence expires by itself, and an operator that restarts sets it again.

import { labels } from "../../api/group.ts";
import { kinds, resourcePath } from "../../kube/objects.ts";
import { listObjects } from "../../kube/requests.ts";
import { type Clock, pause } from "../../lib/clock.ts";
import { describeError } from "../../lib/log.ts";
import { archiverReportOf } from "../../model/archiver-report.ts";
import { hostPort, metricsPort } from "../../model/names.ts";
import type { Cluster } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import type { Pod } from "../../model/pod-problems.ts";
import { archiveLabelOf } from "../../render/archive.ts";
import type { ClusterEvent } from "../base/decision.ts";
import { endpointOf } from "../endpoint.ts";
import { type MemberPorts, remove } from "../requests.ts";

export interface LastWritePorts extends MemberPorts {
  readonly clock: Clock;
  /** Sends an HTTP GET for the path to ADDRESS:PORT. Resolves to the body, or to undefined on failure. */
  readonly fetchPage: (address: string, path: string) => Promise<string | undefined>;
  readonly recordEvent: (cluster: Cluster, event: ClusterEvent) => void;
}

/** The timeout for the archiver to catch up, which normally takes about 4 s. It is short as it blocks the reconcile. */
const archiveWaitSeconds = 20;
/** How long client writes stay blocked. It includes the time that the kubelets need to stop the members. */
const fenceSeconds = 60;
const pollMs = 250;

/** Deletes member Pods after waiting for the archive to store their last write. If the wait fails, it only warns. */
export async function stopMembers(
  ports: LastWritePorts,
  observation: Observation,
  pods: readonly { readonly name: string; readonly uid: string }[],
  keepsQuorum = false,
): Promise<void> {
  const { cluster } = observation;
  if (cluster.spec.backup?.continuous !== undefined && pods.length > 0 && !keepsQuorum) {
    const problem = await archiveLastWrites(ports, observation).catch(describeError);
    if (problem !== undefined) warnUnarchived(ports, cluster, problem);
  }
  const { namespace } = cluster.metadata;
  await Promise.all(
    pods.map(({ name, uid }) => remove(ports.client, resourcePath(kinds.pod, { namespace, name }), uid)),
  );
}

export function warnUnarchived({ recordEvent }: LastWritePorts, cluster: Cluster, problem: string): void {
  const message = `stopping all members, although the archive may lack their last writes: ${problem}`;
  recordEvent(cluster, { type: "Warning", reason: "LastWritesNotArchived", message });
}

/** Blocks writes and waits for the archiver. Resolves to undefined on success, or to the reason for giving up. */
async function archiveLastWrites(
  ports: LastWritePorts,
  observation: Observation,
): Promise<string | undefined> {
  const { clock, members } = ports;
  const { cluster, probes, memberList } = observation;
  if (memberList === undefined) return "the cluster has no quorum, or rejects the operator's login";
  const voters = Object.entries(probes).filter(([, probe]) => probe.hasResponded && !probe.isLearner);
  const revisions = voters.map(([name]) => members.fenceWrites(endpointOf(observation, name), fenceSeconds));
  const revision = Math.max(...(await Promise.all(revisions)));
  // Changes to leases and users do not advance the revision, so the archive must also reach the time of the fence.
  const fencedAtMs = clock.wallMs();
  const deadlineMs = clock.nowMs() + archiveWaitSeconds * 1_000;
  while (clock.nowMs() < deadlineMs) {
    const { lastRecoverableRevision = 0, archivedUntil = "" } = (await archiveStatusOf(ports, cluster)) ?? {};
    if (lastRecoverableRevision >= revision && Date.parse(archivedUntil) >= fencedAtMs) return undefined;
    await pause(clock, pollMs, new AbortController().signal);
  }
  return `the archiver did not store revision ${revision} within ${archiveWaitSeconds} s`;
}

/** Queries the archiver itself, because the cluster's status is only a copy that is refreshed rarely. */
async function archiveStatusOf({ client, fetchPage }: LastWritePorts, { metadata }: Cluster) {
  const labelSelector = `${labels.snapshot}=${archiveLabelOf(metadata.name)},${labels.task}=archive`;
  const items = await listObjects<Pod>(client, kinds.pod, { namespace: metadata.namespace, labelSelector });
  const address = items.find(({ status }) => status?.phase === "Running")?.status?.podIP;
  const text = address && (await fetchPage(hostPort(address, metricsPort), "/status"));
  return archiverReportOf(text ?? "")?.reported;
}
