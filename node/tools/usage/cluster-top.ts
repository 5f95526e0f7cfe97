// Gets the traffic statistics of all members of a cluster, and merges them. It is tested against real members.

import { type MemberClient, RequestError } from "../../common/etcd-client/member-client.ts";
import type { TopResponse } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import { mergeTop, type TopLists, topLimits } from "../../wire/top-lists.ts";

export interface ClusterTop extends TopLists {
  /** The longest time window that any member's statistics cover. */
  readonly windowMs: number;
  /** The members that did not respond. Their traffic is missing from the lists. */
  readonly failures: readonly { readonly endpoint: string; readonly error: RequestError }[];
}

/**
 * Returns the `limit` largest entries of each list (10 if 0, and at most 100). Traffic is summed over the members.
 * Every member applies all writes, so a key's statistics are the maximum over the members. A member behind several
 * endpoints counts once. Rejects with the first RequestError if no member responds.
 */
export async function clusterTop(
  clients: readonly MemberClient[],
  limit: number,
  timeoutMs?: number,
): Promise<ClusterTop> {
  const byMember = new Map<bigint | undefined, TopResponse>();
  const failures: ClusterTop["failures"][number][] = [];
  // Request the maximum: an entry outside every member's top `limit` can still be in the top `limit` of the sum.
  const calls = clients.map((client) => client.call(services.usage.top, { limit: topLimits.max }, timeoutMs));
  for (const [i, outcome] of (await Promise.allSettled(calls)).entries()) {
    if (outcome.status === "fulfilled") byMember.set(outcome.value.header?.memberId, outcome.value);
    else if (!(outcome.reason instanceof RequestError)) throw outcome.reason;
    else failures.push({ endpoint: (clients[i] as MemberClient).endpoint, error: outcome.reason });
  }
  if (byMember.size === 0) throw failures[0]?.error ?? new Error("no endpoints were given");
  const tops = [...byMember.values()];
  return {
    windowMs: Math.max(...tops.map(({ windowMs }) => windowMs)),
    ...mergeTop(tops, limit === 0 ? topLimits.usual : Math.min(limit, topLimits.max)),
    failures,
  };
}
