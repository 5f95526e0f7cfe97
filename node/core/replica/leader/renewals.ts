// Ties lease expiry to the leader's ability to serve renewals. A renewal waits for a read barrier, which blocks while
// the leader cannot reach a quorum or cannot apply (a stalled disk, a long entry). Other renewals then queue unseen
// behind it in the client's stream, so no lease may expire: each Raft tick lets the lease clock run a little further,
// unless a renewal from before an earlier tick is still waiting. A blocked or paused process has no ticks, so its lease
// clock stops as well. Tested by the simulator (rule `renewedLeases`).

import type { Lessor } from "../../lease/lessor.ts";
import { electionTimeoutMs, type ReplicaOptions } from "../options.ts";
import type { ReadDone } from "../read-barrier.ts";

/** A tick may be this late before lease time stops. It is a tenth of the shortest TTL with default timeouts. */
const graceMs = 200;

export interface RenewalsParts {
  readonly lessor: Lessor;
  readonly isLeader: () => boolean;
  readonly readBarrier: (done: ReadDone) => void;
}

export class Renewals {
  readonly #options: ReplicaOptions;
  readonly #parts: RenewalsParts;
  /** The waiting renewals by number, oldest first. The read barrier bounds them. */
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
   * Starts the lease deadlines on a new leader. When the first entry of its term is applied, so are all earlier terms.
   * A membership change that Raft drops also leaves an empty entry, which must not restart the deadlines.
   */
  onTermBegins(): void {
    const { lessor, isLeader } = this.#parts;
    if (!isLeader() || lessor.isPrimary) return;
    // A single-member cluster elects its leader before the first tick.
    this.#runClock();
    lessor.promote(this.#options.clock.nowMs(), electionTimeoutMs(this.#options));
  }

  /** Releases the waiting renewals, which have to reach the next leader before its deadlines pass. */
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
