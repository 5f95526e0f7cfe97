// On the leader, periodically proposes the revocation of expired leases and, if enabled, checkpoints of their remaining
// TTL. Both take effect through the Raft log. On a follower it does nothing.

import type { Clock } from "../../../lib/clock.ts";
import type { LeaseId } from "../../../lib/ids.ts";
import type { Lessor } from "../../lease/lessor.ts";
import type { ProposalDone } from "../proposals/proposals.ts";

/** etcd's limits: a scan every 500 ms, at most 1,000 revocations per second, and 16 in flight. */
const scanIntervalMs = 500;
const revokesPerScanMax = 500;
const revokesInFlightMax = 16;

export interface LeaseKeeperOptions {
  readonly lessor: Lessor;
  readonly clock: Clock;
  readonly isLeader: () => boolean;
  readonly revoke: (id: LeaseId, done: ProposalDone) => void;
  readonly checkpoint: (
    due: readonly { readonly id: LeaseId; readonly remainingTtlSeconds: number }[],
  ) => void;
  readonly hasCheckpoints: boolean;
  readonly onExpired: () => void;
}

export class LeaseKeeper {
  readonly #options: LeaseKeeperOptions;
  readonly #inFlight = new Set<LeaseId>();
  #revokeQueue: LeaseId[] = [];
  #isStopped = false;

  constructor(options: LeaseKeeperOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#options.clock.after(scanIntervalMs, () => {
      this.#scan();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #scan(): void {
    const { lessor, clock } = this.#options;
    if (this.#isStopped || !this.#options.isLeader()) {
      this.#revokeQueue = [];
      return;
    }
    // The lessor reports an expired lease only once per retry interval, so the leases still queued are kept.
    const capacity = revokesPerScanMax - this.#revokeQueue.length;
    for (const id of lessor.expired(clock.nowMs(), capacity))
      if (!this.#inFlight.has(id)) this.#revokeQueue.push(id);
    this.#revokeNext();
    if (this.#options.hasCheckpoints) {
      const due = lessor.checkpointsDue(clock.nowMs());
      if (due.length > 0) this.#options.checkpoint(due);
    }
  }

  #revokeNext(): void {
    const { lessor, clock } = this.#options;
    while (this.#inFlight.size < revokesInFlightMax) {
      const id = this.#revokeQueue.shift();
      if (id === undefined) return;
      // A keepalive may have arrived while the lease was queued.
      if (!this.#options.isLeader() || !lessor.isExpired(id, clock.nowMs())) continue;
      this.#inFlight.add(id);
      this.#options.onExpired();
      this.#options.revoke(id, () => {
        // The outcome is ignored: if the revocation failed, a later scan reports the expired lease again.
        this.#inFlight.delete(id);
        this.#revokeNext();
      });
    }
  }
}
