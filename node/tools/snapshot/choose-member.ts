// Chooses the member from which a snapshot is taken. To spare the leader, it prefers another one that is up to date.

import type { MemberStatus } from "../../common/etcd-client/member-client.ts";

/** A member whose log is this many entries behind the newest is not chosen, because its snapshot would be too old. */
const lagMax = 10_000;

/** Returns the member to ask, or undefined when no voter with a leader is up to date. */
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
