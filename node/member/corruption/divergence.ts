// Decides whether this member's data differs from the data that a majority shares. Anybody may report a suspicion, so
// the member collects the evidence itself. Tested with seeds in divergence.test.ts, and in test/e2e/mixed.

import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import type { NodeId } from "../../lib/ids.ts";
import type { HashKvOptions, HashKvResult } from "../../network/peer/port.ts";

export type LocalHash = Extract<HashKvResult, { readonly ok: true }>;

export interface MemberHash {
  readonly isLearner: boolean;
  /** The member's response to the hash request; undefined when none of its URLs responded. */
  readonly result: HashKvResult | { readonly ok: false; readonly reason: "clusterMismatch" } | undefined;
}

export interface PeerHash extends MemberHash {
  readonly id: NodeId;
  readonly peerUrls: readonly string[];
}

export interface DivergencePorts {
  isLearner(): boolean;
  revisions(): Pick<LocalHash, "currentRevision" | "compactRevision">;
  /** Returns the hash of everything up to a revision, by default the current one. */
  localHash(revision?: number): Promise<LocalHash>;
  hasLiveKey(revision: number): Promise<boolean>;
  /** Returns the hashes of all other members at a revision. */
  peerHashes(revision: number, options?: HashKvOptions): Promise<readonly PeerHash[]>;
  readBarrier(): Promise<void>;
  pause(durationMs: number): Promise<void>;
}

/** A compaction between the members' hashes, or a slow member, makes them incomparable for a moment. */
const attemptsMax = 3;
const retryPauseMs = 1000;

/**
 * Returns how this member differs from the majority, or undefined if that is not proven. It compares whole stores, at
 * the `suspected` revision unless that is compacted. Rejects if it cannot run now, for example without a leader.
 */
export async function findDivergence(ports: DivergencePorts, suspected: number): Promise<string | undefined> {
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    if (attempt > 1) await ports.pause(retryPauseMs);
    // Only a member that is up to date knows who the voters are.
    await ports.readBarrier();
    const lead = await findLead(ports, suspected);
    if (lead !== undefined) return lead;
    const { currentRevision, compactRevision } = ports.revisions();
    const revision =
      suspected >= compactRevision ? suspected : Math.min(compactRevision + 1, currentRevision);
    const [own, hasLiveKey, peers] = await Promise.all([
      revision <= currentRevision ? ports.localHash(revision) : undefined,
      revision <= currentRevision && ports.hasLiveKey(revision),
      ports.peerHashes(revision),
    ]);
    const majority = majorityOf([{ isLearner: ports.isLearner(), result: own }, ...peers]);
    const [shared] = majority;
    if (shared === undefined) {
      if (peers.every(({ result }) => result === undefined || isComparable(result, own))) return undefined;
      continue;
    }
    if (own?.compactRevision === shared.compactRevision) {
      // Without a live key, equal histories can have different hashes, depending on the progress of a compaction.
      if (own.hash === shared.hash || !hasLiveKey) return undefined;
      return `its KV hash at revision ${revision} is ${own.hash}, and theirs is ${shared.hash}`;
    }
    // A member that lacks revisions also rejects compactions, so its hash may never be comparable. After the barrier, it
    // has applied everything that the others had applied when they responded.
    await ports.readBarrier();
    const reached = ports.revisions().currentRevision;
    const expected = Math.min(...majority.map((hash) => hash.currentRevision));
    if (reached < expected) return `its revision is ${reached}, and theirs is at least ${expected}`;
  }
  return undefined;
}

/**
 * Finds that this member has compacted revisions that the majority has not even written, as after a restore with
 * `--bump-revision` on this member alone. It then shares no revision with them. They may just be slow, so only those
 * count that have passed a read barrier since.
 */
async function findLead(ports: DivergencePorts, suspected: number): Promise<string | undefined> {
  const { compactRevision } = ports.revisions();
  if (suspected >= compactRevision) return undefined;
  const peers = (await ports.peerHashes(suspected, { barrier: true })).map(({ isLearner, result }) => {
    const isBehind = result?.ok === true && result.isUpToDate && result.currentRevision < compactRevision;
    return { isLearner, result: isBehind ? result : undefined };
  });
  const [shared] = majorityOf([{ isLearner: ports.isLearner(), result: undefined }, ...peers]);
  return (
    shared && `it is compacted at revision ${compactRevision}, and theirs is only ${shared.currentRevision}`
  );
}

/**
 * Returns the responses of a majority of the voters that are all equal, or none. A learner may have its data from a
 * damaged leader, so it does not count. One voter is no majority against its learner.
 */
export function majorityOf(members: readonly MemberHash[]): readonly LocalHash[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const quorum = Math.max(Math.floor(voters.length / 2) + 1, 2);
  const hashes = voters.flatMap(({ result }) => (result?.ok === true ? [result] : []));
  const groups = Map.groupBy(hashes, ({ compactRevision, hash }) => `${compactRevision} ${hash}`);
  return groups.values().find((group) => group.length >= quorum) ?? [];
}

/** Hashes at one revision cover the same records only if they have the same compact revision. */
export function isComparable(result: MemberHash["result"], other: HashKv | undefined): result is LocalHash {
  return result?.ok === true && result.compactRevision === other?.compactRevision;
}
