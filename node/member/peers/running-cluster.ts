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
/** The timeout of the cluster ID check at restart. It is short, so that an unreachable peer barely delays startup. */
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

/**
 * Returns the cluster as reported by the first of the sorted URLs that responds, or undefined if none responds. All are
 * asked at once, so that the timeouts of unreachable members do not add up.
 */
export async function fetchClusterFrom(
  urls: readonly string[],
  calls: PeerCalls,
  log: Logger,
): Promise<RunningCluster | undefined> {
  const ask = (url: string) => ({ url, result: Promise.allSettled([fetchCluster(url, calls)]) });
  for (const { url, result } of urls.toSorted().map(ask)) {
    const [settled] = await result;
    if (settled.status === "fulfilled") return settled.value;
    log.warn("failed to get cluster response", { address: `${url}/members`, error: settled.reason });
  }
  return undefined;
}

export interface LocalMember {
  readonly clusterId: bigint;
  /** The peer URLs that this member advertises. */
  readonly peerUrls: readonly string[];
  readonly dataDir: string;
}

/**
 * Checks that this member's data belongs to the same cluster as the peers at `urls`. Rejects with CLUSTER_MISMATCH if a
 * peer has another cluster ID and lists a member with this member's URLs. The data directory then came from another
 * member, or the cluster was recreated. Peers that do not respond quickly are skipped.
 */
export async function checkClusterId(
  { clusterId, peerUrls, dataDir }: LocalMember,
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
