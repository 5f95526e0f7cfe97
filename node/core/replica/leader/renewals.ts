// Keeps leases from expiring while the leader cannot serve renewals. A renewal waits for a read barrier, which blocks
// while the leader cannot reach a quorum or cannot apply (a stalled disk, a long entry). Later renewals then wait
// unread in the client's stream, so no lease may expire. Each Raft tick therefore lets the lease clock run a little
// further, unless a renewal has been waiting since before the previous tick. A blocked or paused process has no ticks,
// so its lease clock stops as well. Tested by the simulator (rule `renewedLeases`).

import type { Lessor } from "../../lease/lessor.ts";
import { electionTimeoutMs, type ReplicaPorts, type ReplicaSettings } from "../options.ts";
import type { RaftNode } from "../raft-node.ts";
import type { ReadBarrier, ReadDone } from "../read-barrier.ts";

/** How late a Raft tick may be before the lease clock pauses. With default timeouts, it is 10% of the minimum TTL. */
const tickGraceMs = 200;

interface Parts {
  readonly lessor: Lessor;
  readonly raft: RaftNode;
  readonly reads: ReadBarrier;
}

export class LeaseRenewals {
  readonly #options: ReplicaPorts & ReplicaSettings;
  readonly #parts: Parts;
  /** The waiting renewals by sequence number, oldest first. The read barrier limits how many there are. */
  readonly #waiting = new Map<number, ReadDone>();
  #lastSequence = 0;
  /** The sequence number of the last renewal that must finish before a tick lets the lease clock run further. */
  #awaitedSequence = 0;

  constructor(options: ReplicaPorts & ReplicaSettings, parts: Parts) {
    this.#options = options;
    this.#parts = parts;
  }

  /**
   * Calls back when this member may renew a lease: it still leads, and has applied every acknowledged grant and
   * revocation. The outcome is "leaderChanged" as soon as it does not lead.
   */
  barrier(done: ReadDone): void {
    if (!this.#parts.raft.isLeader) {
      done({ ok: false, reason: "leaderChanged" });
      return;
    }
    const number = ++this.#lastSequence;
    this.#waiting.set(number, done);
    this.#parts.reads.add((outcome) => {
      if (this.#waiting.delete(number)) done(outcome);
    });
  }

  onTick(): void {
    const [oldest = Number.POSITIVE_INFINITY] = this.#waiting.keys();
    if (oldest <= this.#awaitedSequence) return;
    this.#awaitedSequence = this.#lastSequence;
    this.#runClock();
  }

  /**
   * Starts the lease deadlines on a new leader, once the empty entry of its term, and so every earlier entry, is
   * applied. A membership change that Raft drops also leaves an empty entry, which must not restart the deadlines.
   */
  onTermBegins(): void {
    const { lessor, raft } = this.#parts;
    if (!raft.isLeader || lessor.isPrimary) return;
    // Start the lease clock here, because a single-member cluster elects its leader before the first tick.
    this.#runClock();
    lessor.promote(this.#options.clock.nowMs(), electionTimeoutMs(this.#options));
  }

  /** Fails the waiting renewals immediately, so that they can reach the next leader before their leases expire there. */
  onDemoted(): void {
    this.#parts.lessor.demote();
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const done of waiting) done({ ok: false, reason: "leaderChanged" });
  }

  #runClock(): void {
    const { clock, heartbeatIntervalMs } = this.#options;
    this.#parts.lessor.clock.run(clock.nowMs(), heartbeatIntervalMs + tickGraceMs);
  }
}
