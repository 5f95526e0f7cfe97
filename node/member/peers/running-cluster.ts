// Fetches the cluster ID and the member list from other members, for a member that is starting.

import { decodeMembers, type Member } from "../../core/membership/member.ts";
import { FatalError } from "../../lib/fatal.ts";
import { hexId, noNode } from "../../lib/ids.ts";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { type Connect, Dialer } from "../../network/peer/dialer.ts";
import { PeerCalls } from "../../network/peer/peer-calls.ts";
import { silentPeerMetrics, silentRaft } from "../../network/peer/port.ts";
import { defaultLimits } from "../../network/peer/settings.ts";
import { realClock } from "../../observe/real-clock.ts";

export interface RunningCluster {
  /** The URL that responded. */
  readonly url: string;
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** The timeout for a member's response. It is the same as etcd's. */
const fetchTimeoutMs = 5000;
/** A member with data does not depend on the response, so an unreachable peer should not delay its start much. */
const checkTimeoutMs = 1000;

/** Returns a peer client for a member that has no ID yet. The requests that it sends need no member ID. */
export function anonymousCalls(dialer: Dialer, logger: Logger, timeoutMs = fetchTimeoutMs): PeerCalls {
  const { dialTimeoutMs } = defaultLimits;
  return new PeerCalls({
    local: { nodeId: noNode, clusterId: 0n, peerUrls: () => [] },
    raft: silentRaft,
    snapshots: undefined,
    clock: realClock,
    logger,
    metrics: silentPeerMetrics,
    limits: {
      ...defaultLimits,
      dialTimeoutMs: Math.min(dialTimeoutMs, timeoutMs),
      responseTimeoutMs: timeoutMs,
    },
    dialer,
  });
}

/** Returns the cluster as reported by the first member that responds, or undefined if none responds. */
export async function clusterAt(
  urls: readonly string[],
  calls: PeerCalls,
  log: Logger,
): Promise<RunningCluster | undefined> {
  for (const url of [...urls].sort()) {
    try {
      return await fetchCluster(url, calls);
    } catch (error) {
      log.warn("failed to get cluster response", { address: `${url}/members`, error });
    }
  }
  return undefined;
}

export interface OwnCluster {
  readonly clusterId: bigint;
  /** The peer URLs that this member advertises. */
  readonly peerUrls: readonly string[];
  readonly dataDir: string;
}

/**
 * Checks that this member's data belongs to the cluster of the members at `urls`. The check fails if one of them
 * belongs to another cluster that has a member at this member's URLs: the data is then another member's, or predates a
 * recreation of the cluster. Rejects with a FatalError CLUSTER_MISMATCH. Members that do not respond quickly are
 * skipped.
 */
export async function checkOwnCluster(
  { clusterId, peerUrls, dataDir }: OwnCluster,
  urls: readonly string[],
  connect: Connect,
): Promise<void> {
  const dialer = new Dialer({ connect });
  try {
    const calls = anonymousCalls(dialer, silentLogger, checkTimeoutMs);
    const results = await Promise.allSettled(urls.map((url) => fetchCluster(url, calls)));
    for (const result of results) {
      if (result.status === "rejected" || result.value.clusterId === clusterId) continue;
      const { url, members } = result.value;
      const match = members.find((member) => member.peerUrls.some((one) => peerUrls.includes(one)));
      if (match === undefined) continue;
      throw new FatalError(
        "CLUSTER_MISMATCH",
        `the data in ${dataDir} belongs to the cluster ${hexId(clusterId)}, but according to ${url} the member at ` +
          `${match.peerUrls.join(",")} is ${hexId(match.id)} of the cluster ${hexId(result.value.clusterId)}`,
        { file: dataDir },
      );
    }
  } finally {
    dialer.close();
  }
}

export function describe({ clusterId, members }: RunningCluster): string {
  const texts = members.map(({ id, peerUrls }) => `${hexId(id)}=[${peerUrls.join(" ")}]`);
  return `{ClusterID:${hexId(clusterId)} Members:[${texts.join(" ")}]}`;
}

async function fetchCluster(url: string, calls: PeerCalls): Promise<RunningCluster> {
  const { clusterId, membersJson } = await calls.members(new URL(url));
  return { url, clusterId, members: decodeMembers(membersJson) };
}
