// Keeps leases from expiring while the leader cannot serve renewals. A renewal waits for a read barrier, which blocks
// while the leader cannot reach a quorum or cannot apply (a stalled disk, a long entry). Later renewals then wait
// unread in the client's stream, so no lease may expire. Each Raft tick therefore lets the lease clock run a little
// further, unless a renewal has been waiting since before the previous tick. A blocked or paused process has no ticks,
// so its lease clock stops as well. Tested by the simulator (rule `renewedLeases`).

import type { Lessor } from "../../lease/lessor.ts";
import { electionTimeoutMs, type ReplicaOptions } from "../options.ts";
import type { ReadDone } from "../read-barrier.ts";

/** A tick may be this late before the lease clock stops. It is a tenth of the minimum TTL with default timeouts. */
const graceMs = 200;

export interface RenewalsParts {
  readonly lessor: Lessor;
  readonly isLeader: () => boolean;
  readonly readBarrier: (done: ReadDone) => void;
}

export class Renewals {
  readonly #options: ReplicaOptions;
  readonly #parts: RenewalsParts;
  /** The waiting renewals by sequence number, oldest first. The read barrier limits how many there are. */
  readonly #waiting = new Map<number, ReadDone>();
  #lastNumber = 0;
  /** The lease clock is extended once the renewals up to this number have finished. */
  #awaitedNumber = 0;

  constructor(options: ReplicaOptions, parts: RenewalsParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /**
   * Calls back when this member may renew a lease: it still leads, and has applied every acknowledged grant and
   * revocation. The outcome is "leaderChanged" as soon as it does not lead.
   */
  barrier(done: ReadDone): void {
    if (!this.#parts.isLeader()) {
      done({ ok: false, reason: "leaderChanged" });
      return;
    }
    const number = ++this.#lastNumber;
    this.#waiting.set(number, done);
    this.#parts.readBarrier((outcome) => {
      if (this.#waiting.delete(number)) done(outcome);
    });
  }

  onTick(): void {
    const [oldest = Number.POSITIVE_INFINITY] = this.#waiting.keys();
    if (oldest <= this.#awaitedNumber) return;
    this.#awaitedNumber = this.#lastNumber;
    this.#runClock();
  }

  /**
   * Starts the lease deadlines on a new leader, once its term's empty entry and so all earlier entries are applied. A
   * membership change that Raft drops also leaves an empty entry, which must not restart the deadlines.
   */
  onTermBegins(): void {
    const { lessor, isLeader } = this.#parts;
    if (!isLeader() || lessor.isPrimary) return;
    // A single-member cluster elects its leader before the first tick.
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
    this.#parts.lessor.clock.run(clock.nowMs(), heartbeatIntervalMs + graceMs);
  }
}
