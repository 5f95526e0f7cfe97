// Asks other members which cluster they belong to and who is in it, for a member that begins.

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
  /** The URL that answered. */
  readonly url: string;
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** How long to wait for the answer of a member. etcd waits as long. */
const askTimeoutMs = 5000;
/** A member with data does not depend on the answer, so a peer that cannot be reached should not delay it much. */
const checkTimeoutMs = 1000;

/** Returns the calls for a member that has no id yet. These requests need none. */
export function strangerCalls(dialer: Dialer, logger: Logger, timeoutMs = askTimeoutMs): PeerCalls {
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
      requestAnswerMs: timeoutMs,
    },
    dialer,
  });
}

/** Returns the cluster as the first member that answers knows it. Returns undefined when none answers. */
export async function clusterAt(
  urls: readonly string[],
  calls: PeerCalls,
  log: Logger,
): Promise<RunningCluster | undefined> {
  for (const url of [...urls].sort()) {
    try {
      return await askedOf(url, calls);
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
 * Checks that the data of this member belongs to the cluster of the members at `urls`. The check fails when one of them
 * belongs to another cluster, and that cluster has a member at this member's URLs: then the data is another member's,
 * or from before the cluster was made anew. Rejects with a FatalError CLUSTER_MISMATCH. Members that do not answer at
 * once are skipped.
 */
export async function checkOwnCluster(
  { clusterId, peerUrls, dataDir }: OwnCluster,
  urls: readonly string[],
  connect: Connect,
): Promise<void> {
  const dialer = new Dialer({ connect });
  try {
    const calls = strangerCalls(dialer, silentLogger, checkTimeoutMs);
    const answers = await Promise.allSettled(urls.map((url) => askedOf(url, calls)));
    for (const answer of answers) {
      if (answer.status === "rejected" || answer.value.clusterId === clusterId) continue;
      const { url, members } = answer.value;
      const place = members.find((member) => member.peerUrls.some((one) => peerUrls.includes(one)));
      if (place === undefined) continue;
      throw new FatalError(
        "CLUSTER_MISMATCH",
        `the data in ${dataDir} belongs to the cluster ${hexId(clusterId)}, but according to ${url} the member at ` +
          `${place.peerUrls.join(",")} is ${hexId(place.id)} of the cluster ${hexId(answer.value.clusterId)}`,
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

async function askedOf(url: string, calls: PeerCalls): Promise<RunningCluster> {
  const { clusterId, membersJson } = await calls.members(new URL(url));
  return { url, clusterId, members: decodeMembers(membersJson) };
}
