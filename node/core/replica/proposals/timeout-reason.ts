// Determines why a request timed out. Clients read the reason from the error text, so the rules are etcd's: whether an
// election happened while the request waited, and whether the member was connected the whole time.

import { assert } from "../../../lib/assert.ts";
import { type NodeId, noNode } from "../../../lib/ids.ts";

export type TimeoutReason = "timeout" | "timeoutConnectionLost" | "timeoutLeaderFailure";

export interface TimeoutView {
  readonly nodeId: NodeId;
  readonly leader: NodeId;
  /** When the leader was first seen, or negative infinity if there never was a leader. */
  readonly leaderElectedMs: number;
  readonly electionTimeoutMs: number;
  /** The IDs of all members, including this one. It may be empty on a new member, but never on a leader. */
  readonly memberIds: readonly NodeId[];
  /** Returns the time since which a member is connected, or undefined while it is unreachable. */
  readonly activeSinceMs: (id: NodeId) => number | undefined;
}

export function timeoutReason(startedMs: number, view: TimeoutView): TimeoutReason {
  const { nodeId, leader, leaderElectedMs, electionTimeoutMs, memberIds, activeSinceMs } = view;
  const previousLostMs = leaderElectedMs - 2 * electionTimeoutMs;
  if (startedMs > previousLostMs && startedMs < leaderElectedMs) return "timeoutLeaderFailure";
  const isConnected = (id: NodeId): boolean => {
    const sinceMs = activeSinceMs(id);
    return id === nodeId || (sinceMs !== undefined && sinceMs < startedMs);
  };
  if (leader === noNode) return "timeout";
  if (leader !== nodeId) return isConnected(leader) ? "timeout" : "timeoutConnectionLost";
  assert(memberIds.length > 0, "a leader knows the members");
  const quorum = Math.floor(memberIds.length / 2) + 1;
  return memberIds.filter(isConnected).length >= quorum ? "timeout" : "timeoutConnectionLost";
}
