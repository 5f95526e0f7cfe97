// Transfers leadership when the leader's disk hangs. Heartbeats do not wait for the disk, so no election would replace
// it. The others keep committing and this member keeps applying, but only until its write buffer is full, because it
// cannot flush. etcd's leader goes silent in this case and is voted out (etcd issue 15247). Tested by the simulator.

import { hexId, type NodeId } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";
import type { RawNode } from "../../raft/raw-node.ts";

export interface DiskStallMonitorOptions {
  readonly nodeId: NodeId;
  readonly rawNode: RawNode;
  readonly electionTicks: number;
  readonly logger: Logger;
}

/** While `committed` is above `synced`, the followers have committed entries that this leader's WAL has not synced. */
export interface LogIndexes {
  readonly committed: number;
  readonly synced: number;
}

/** The election timeouts for which the WAL may lag before a leader transfer. Followers would campaign after 1 to 2. */
const stallElectionTimeouts = 2;

export class DiskStallMonitor {
  readonly #options: DiskStallMonitorOptions;
  /** The commit index of `#stalledTicks` ticks ago, which the WAL has yet to sync. */
  #awaitedIndex = 0;
  #stalledTicks = 0;

  constructor(options: DiskStallMonitorOptions) {
    this.#options = options;
  }

  onTick(isLeader: boolean, { committed, synced }: LogIndexes): void {
    if (!isLeader || synced >= this.#awaitedIndex) {
      this.#awaitedIndex = committed;
      this.#stalledTicks = 0;
      return;
    }
    this.#stalledTicks++;
    // Raft aborts a transfer after one election timeout, so the transfer is retried.
    if (this.#stalledTicks % (stallElectionTimeouts * this.#options.electionTicks) === 0)
      this.#transferLeadership(synced);
  }

  #transferLeadership(synced: number): void {
    const { nodeId, rawNode, logger } = this.#options;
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
