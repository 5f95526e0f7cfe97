// On the leader, periodically proposes the revocation of expired leases and, if enabled, checkpoints of their remaining
// TTL. Both take effect through the Raft log. On a follower it does nothing.

import type { LeaseId } from "../../../lib/ids.ts";
import type { StateMachines } from "../machines.ts";
import type { ReplicaOptions } from "../options.ts";
import type { ProposalDone } from "../proposals/proposals.ts";
import type { Operation } from "../proposals/proposer.ts";
import type { RaftLoop } from "../raft-loop.ts";

/** etcd's limits: a scan every 500 ms, at most 1,000 revocations per second, and 16 in flight. */
const scanIntervalMs = 500;
const revokesPerScanMax = 500;
const revokesInFlightMax = 16;

export interface LeaseKeeperDependencies {
  readonly machines: StateMachines;
  readonly loop: RaftLoop;
  readonly replica: { proposeAsLeader(operation: Operation, done: ProposalDone): void };
}

export class LeaseKeeper {
  readonly #options: ReplicaOptions;
  readonly #deps: LeaseKeeperDependencies;
  readonly #inFlight = new Set<LeaseId>();
  #revokeQueue: LeaseId[] = [];
  #isStopped = false;

  constructor(options: ReplicaOptions, deps: LeaseKeeperDependencies) {
    this.#options = options;
    this.#deps = deps;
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
    const { clock, hasLeaseCheckpoints } = this.#options;
    const { machines, loop, replica } = this.#deps;
    if (this.#isStopped || !loop.isLeader) {
      this.#revokeQueue = [];
      return;
    }
    // The lessor reports an expired lease only once per retry interval, so the leases still queued are kept.
    const capacity = revokesPerScanMax - this.#revokeQueue.length;
    for (const id of machines.lessor.expired(clock.nowMs(), capacity))
      if (!this.#inFlight.has(id)) this.#revokeQueue.push(id);
    this.#revokeNext();
    if (!hasLeaseCheckpoints) return;
    const due = machines.lessor.checkpointsDue(clock.nowMs());
    const checkpoints = due.map(({ id, remainingTtlSeconds }) => ({
      ID: id,
      remainingTTL: remainingTtlSeconds,
    }));
    // A lost checkpoint is proposed again in the next interval.
    if (due.length > 0) replica.proposeAsLeader({ leaseCheckpoint: { checkpoints } }, () => {});
  }

  #revokeNext(): void {
    const { clock, metrics } = this.#options;
    const { machines, loop, replica } = this.#deps;
    while (this.#inFlight.size < revokesInFlightMax) {
      const id = this.#revokeQueue.shift();
      if (id === undefined) return;
      // A keepalive may have arrived while the lease was queued.
      if (!loop.isLeader || !machines.lessor.isExpired(id, clock.nowMs())) continue;
      this.#inFlight.add(id);
      metrics.leasesExpired.increment();
      replica.proposeAsLeader({ leaseRevoke: { ID: id } }, () => {
        // The outcome is ignored: if the revocation failed, a later scan reports the expired lease again.
        this.#inFlight.delete(id);
        this.#revokeNext();
      });
    }
  }
}
