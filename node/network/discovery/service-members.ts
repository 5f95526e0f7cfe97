// Finds the members of a new cluster through etcd's v3 discovery service, which is another cluster that stores the new
// cluster's expected size. Each member registers there under its ID, and waits for the others. The first members to
// register form the cluster; later members are rejected.

import { posix } from "node:path";
import { backoffMs } from "../../lib/backoff.ts";
import type { Logger } from "../../lib/log.ts";

export interface RegistryEntry {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

/** The key-value API of the discovery service. Each method rejects when the service does not respond. */
export interface Registry {
  get(key: string): Promise<string | undefined>;
  list(prefix: string): Promise<readonly RegistryEntry[]>;
  put(key: string, value: string): Promise<void>;
}

export interface Registration {
  readonly token: string;
  /** This member's ID in hex. */
  readonly memberId: string;
  /** Name and peer URLs of this member in the form of --initial-cluster. */
  readonly member: string;
}

/** The discovery service responded, but this member cannot join. Retrying does not help. */
export class DiscoveryError extends Error {
  override readonly name = "DiscoveryError";

  constructor(reason: string) {
    super(`failed to join discovery cluster (discovery: ${reason})`);
  }
}

interface DiscoveryStatus {
  readonly size: number;
  /** The registered members, in registration order. */
  readonly members: readonly RegistryEntry[];
}

/** How often a waiting member checks whether more members have registered. */
const pollIntervalMs = 500;
/** The delays between retries, as in etcd. */
const backoff = { firstMs: 2_000, maxMs: 256_000 };

/** Returns the members in the form of --initial-cluster. Rejects with a DiscoveryError. */
export async function findServiceMembers(
  registry: Registry,
  { token, memberId, member }: Registration,
  log: Logger,
  sleep: (ms: number) => Promise<unknown>,
): Promise<string> {
  const prefix = posix.join("/_etcd/registry", token);
  const memberKey = posix.join(prefix, "members", memberId);
  const withRetries = async <T>(reason: string, attempt: () => Promise<T>): Promise<T> => {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt();
      } catch (error) {
        if (error instanceof DiscoveryError) throw error;
        const delayMs = backoffMs(failures, backoff);
        log.warn("retry connecting to discovery service", { reason, backoff: `${delayMs / 1000}s`, error });
        await sleep(delayMs);
      }
    }
  };
  const seen = new Set<string>();
  const poll = (): Promise<DiscoveryStatus> =>
    withRetries("cluster status check", async () => {
      const size = parseClusterSize(await registry.get(posix.join(prefix, "_config/size")));
      const members = inRegistrationOrder(await registry.list(posix.join(prefix, "members")));
      for (const { key: memberKey, value: memberInfo } of members) {
        if (!seen.has(memberKey)) log.info("found peer from discovery service", { memberKey, memberInfo });
        seen.add(memberKey);
      }
      const isRegistered = members.slice(0, size).some(({ key }) => key === memberKey);
      if (!isRegistered && members.length >= size) throw new DiscoveryError("cluster is full");
      return { size, members };
    });

  await poll();
  await withRetries("register member itself", () => registry.put(memberKey, member));
  log.info("register member itself successfully", { memberKey, memberInfo: member });
  let { size, members } = await poll();
  if (members.length < size) {
    log.info("waiting for peers from discovery service", {
      clusterSize: size,
      "found-peers": members.length,
    });
  }
  while (members.length < size) {
    await sleep(pollIntervalMs);
    ({ size, members } = await poll());
  }
  const cluster = members
    .slice(0, size)
    .map(({ value }) => value)
    .join(",");
  log.info("discovery joined cluster successfully", { cluster });
  return cluster;
}

function parseClusterSize(text: string | undefined): number {
  if (text === undefined) throw new DiscoveryError("size key not found");
  const size = /^\+?\d+$/.test(text) ? Number(text) : 0;
  if (size === 0 || !Number.isSafeInteger(size)) throw new DiscoveryError("size key is bad");
  return size;
}

/** Returns the entries of the form name=URL, in registration order. */
function inRegistrationOrder(registered: readonly RegistryEntry[]): readonly RegistryEntry[] {
  return registered
    .map((one) => ({ ...one, value: one.value.trim() }))
    .filter(({ value }) => value.includes("="))
    .sort((a, b) => a.createRevision - b.createRevision);
}
