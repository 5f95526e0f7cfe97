// Computes majorities. A majority config is a sorted list of voters without duplicates. An empty config commits every
// index and wins every vote. So a joint config's commit index is the minimum over its two halves, and a config that is
// not joint needs no special case.

import { hexId, type NodeId } from "../../lib/ids.ts";

export type VoteResult = "VotePending" | "VoteLost" | "VoteWon";

/** Looks up the log index that each voter has acknowledged. */
export interface AckedIndexer {
  /** Returns the highest index the voter has acknowledged, or undefined if it never acknowledged any. */
  ackedIndex(voter: NodeId): number | undefined;
}

/** The commit index of an empty majority. It is higher than every real index. */
export const maxIndex = Number.MAX_SAFE_INTEGER;

/** Returns the highest index that more than half of the voters have acknowledged. */
export function majorityCommitted(voters: readonly NodeId[], acked: AckedIndexer): number {
  const count = voters.length;
  if (count === 0) return maxIndex;
  // This runs for every acknowledgement and clusters have few voters, so it uses an insertion sort, in descending
  // order.
  const indexes = new Array<number>(count);
  for (let i = 0; i < count; i++) {
    const index = acked.ackedIndex(voters[i] as NodeId) ?? 0;
    let at = i;
    for (; at > 0 && (indexes[at - 1] as number) < index; at--) indexes[at] = indexes[at - 1] as number;
    indexes[at] = index;
  }
  return indexes[Math.floor(count / 2)] as number;
}

export function jointCommitted(
  incoming: readonly NodeId[],
  outgoing: readonly NodeId[],
  acked: AckedIndexer,
): number {
  return Math.min(majorityCommitted(incoming, acked), majorityCommitted(outgoing, acked));
}

export function majorityVote(voters: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): VoteResult {
  if (voters.length === 0) return "VoteWon";
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const vote = votes.get(voter);
    if (vote === undefined) missing++;
    else if (vote) granted++;
  }
  const needed = Math.floor(voters.length / 2) + 1;
  if (granted >= needed) return "VoteWon";
  return granted + missing >= needed ? "VotePending" : "VoteLost";
}

export function jointVote(
  incoming: readonly NodeId[],
  outgoing: readonly NodeId[],
  votes: ReadonlyMap<NodeId, boolean>,
): VoteResult {
  const one = majorityVote(incoming, votes);
  const other = majorityVote(outgoing, votes);
  if (one === other) return one;
  return one === "VoteLost" || other === "VoteLost" ? "VoteLost" : "VotePending";
}

/** Returns the ids sorted and without duplicates. */
export function sortedIds(ids: Iterable<NodeId>): NodeId[] {
  return [...new Set(ids)].sort(compareIds);
}

export function compareIds(a: NodeId, b: NodeId): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Returns a text such as "(1 2 3)", with the ids in hexadecimal. */
export function describeMajority(voters: readonly NodeId[]): string {
  return `(${voters.map(hexId).join(" ")})`;
}
