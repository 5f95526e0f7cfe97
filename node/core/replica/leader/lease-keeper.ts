// On the leader, periodically proposes the revocation of expired leases and, if enabled, checkpoints of their remaining
// TTL. Both take effect through the Raft log. On a follower it does nothing.

import { hexId, type LeaseId } from "../../../lib/ids.ts";
import type { Lessor } from "../../lease/lessor.ts";
import type { Loop, ReplicaPorts, ReplicaSettings } from "../options.ts";
import type { Proposer } from "../proposals/proposer.ts";
import type { RaftNode } from "../raft-node.ts";

/** etcd's limits: a scan every 500 ms, at most 1,000 revocations per second, and 16 in flight. */
const scanIntervalMs = 500;
const revokesPerScanMax = 500;
const revokesInFlightMax = 16;

interface Parts {
  readonly lessor: Lessor;
  readonly raft: RaftNode;
  readonly proposer: Proposer;
  readonly loop: Loop;
}

export class LeaseKeeper {
  readonly #options: ReplicaPorts & ReplicaSettings;
  readonly #parts: Parts;
  readonly #inFlight = new Set<LeaseId>();
  #revokeQueue: LeaseId[] = [];

  constructor(options: ReplicaPorts & ReplicaSettings, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  start(): void {
    if (!this.#parts.loop.isRunning) return;
    this.#options.clock.after(
      scanIntervalMs,
      () => {
        this.#scan();
        this.start();
      },
      "periodic",
    );
  }

  #scan(): void {
    const { clock, hasLeaseCheckpoints } = this.#options;
    const { lessor, raft, proposer, loop } = this.#parts;
    if (!loop.isRunning || !raft.isLeader) {
      this.#revokeQueue = [];
      return;
    }
    // The lessor reports an expired lease only once per retry interval, so the leases still queued are kept.
    const capacity = revokesPerScanMax - this.#revokeQueue.length;
    for (const id of lessor.expired(clock.nowMs(), capacity))
      if (!this.#inFlight.has(id)) this.#revokeQueue.push(id);
    this.#revokeNext();
    if (!hasLeaseCheckpoints) return;
    const due = lessor.checkpointsDue(clock.nowMs());
    const checkpoints = due.map(({ id, remainingTtlSeconds }) => ({
      ID: id,
      remainingTTL: remainingTtlSeconds,
    }));
    // A lost checkpoint is proposed again in the next interval.
    if (due.length > 0) proposer.proposeAsLeader({ leaseCheckpoint: { checkpoints } }, () => {});
  }

  #revokeNext(): void {
    const { clock, metrics, logger } = this.#options;
    const { lessor, raft, proposer } = this.#parts;
    while (this.#inFlight.size < revokesInFlightMax) {
      const id = this.#revokeQueue.shift();
      if (id === undefined) return;
      // A keepalive may have arrived while the lease was queued.
      if (!raft.isLeader || !lessor.isExpired(id, clock.nowMs())) continue;
      this.#inFlight.add(id);
      metrics.leasesExpired.increment();
      proposer.proposeAsLeader({ leaseRevoke: { ID: id } }, (outcome) => {
        this.#options.onLeaseExpired?.(id, outcome);
        // If the revocation failed, a later scan reports the expired lease again.
        if (!outcome.ok && outcome.rejection !== "stopped") {
          logger.warn("failed to revoke lease", {
            "lease-id": hexId(id).padStart(16, "0"),
            error: outcome.rejection,
          });
        }
        this.#inFlight.delete(id);
        this.#revokeNext();
      });
    }
  }
}
