// Transfers leadership when the leader's disk hangs. Heartbeats do not wait for the disk, so no election would replace
// it. The others keep committing and this member keeps applying, but only until its write buffer is full, because it
// cannot flush. etcd's leader goes silent in this case and is voted out (etcd issue 15247). Tested by the simulator.

import { hexId } from "../../../lib/ids.ts";
import type { ReplicaOptions } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";
import { stallElectionTimeouts } from "../stall-monitor.ts";

export class StalledLeader {
  readonly #options: ReplicaOptions;
  readonly #raft: RaftNode;
  /** The commit index of `#stalledTicks` ticks ago, which the WAL has yet to sync. */
  #awaitedIndex = 0;
  #stalledTicks = 0;

  constructor(options: ReplicaOptions, raft: RaftNode) {
    this.#options = options;
    this.#raft = raft;
  }

  onTick(): void {
    const { isLeader, committedIndex, storage } = this.#raft;
    const synced = storage.lastIndex();
    if (!isLeader || synced >= this.#awaitedIndex) {
      this.#awaitedIndex = committedIndex;
      this.#stalledTicks = 0;
      return;
    }
    this.#stalledTicks++;
    // Raft aborts a transfer after one election timeout, so the transfer is retried.
    if (this.#stalledTicks % (stallElectionTimeouts * this.#options.electionTicks) === 0)
      this.#transferLeadership(synced);
  }

  #transferLeadership(synced: number): void {
    const { nodeId, logger } = this.#options;
    const { rawNode } = this.#raft;
    const others = rawNode.status().progress.filter(({ id, isLearner }) => id !== nodeId && !isLearner);
    const [furthest] = others.sort((a, b) => b.match - a.match);
    if (furthest === undefined) return;
    logger.warn("the leader's disk does not keep up with the other members; transferring leadership", {
      "synced-index": synced,
      "committed-index": this.#awaitedIndex,
      "transferee-member-id": hexId(furthest.id),
    });
    rawNode.transferLeader(furthest.id);
  }
}
