// Chooses the member to take a snapshot from. To keep load off the leader, it prefers an up-to-date follower.

import type { MemberStatus } from "../../common/etcd-client/member-client.ts";

/** A member that is more than this many Raft entries behind is not chosen, because its snapshot would be too old. */
const lagMax = 10_000;

/** Returns the chosen member, or undefined if no voter that has a leader is up to date. */
export function chooseMember(statuses: readonly MemberStatus[]): MemberStatus | undefined {
  const newest = Math.max(0, ...statuses.map((one) => one.raftIndex));
  const fit = statuses.filter((one) => one.hasLeader && !one.isLearner && newest - one.raftIndex <= lagMax);
  return fit.toSorted(
    (a, b) =>
      Number(a.isLeader) - Number(b.isLeader) ||
      b.raftIndex - a.raftIndex ||
      (a.endpoint < b.endpoint ? -1 : 1),
  )[0];
}
