// Closes streams that require a leader when the cluster has had no leader for too long.

import type { ReplicaStatus } from "../core/replica/replica.ts";
import type { Clock, Timer } from "../lib/clock.ts";
import { noNode } from "../lib/ids.ts";

/** A stream that requires a leader is closed after this many election timeouts without a leader. */
const leaderlessTimeoutsMax = 3;

export class LeaderMonitor {
  readonly #replica: ReplicaStatus;
  readonly #clock: Clock;
  readonly #electionTimeoutMs: number;
  readonly #listeners = new Set<() => void>();
  #leaderlessCount = 0;
  #timer: Timer | undefined;

  constructor(replica: ReplicaStatus, clock: Clock, electionTimeoutMs: number) {
    this.#replica = replica;
    this.#clock = clock;
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  hasLeader(): boolean {
    return this.#replica.leader !== noNode;
  }

  /** Calls `fn` once after 3 election timeouts without a leader. Returns a function that unsubscribes. */
  onLeaderLost(fn: () => void): () => void {
    this.#listeners.add(fn);
    this.#timer ??= this.#watch();
    return () => this.#listeners.delete(fn);
  }

  stop(): void {
    this.#listeners.clear();
    this.#timer?.cancel();
  }

  #watch(): Timer {
    return this.#clock.after(
      this.#electionTimeoutMs,
      () => {
        this.#leaderlessCount = this.hasLeader() ? 0 : this.#leaderlessCount + 1;
        if (this.#leaderlessCount >= leaderlessTimeoutsMax) {
          const lost = [...this.#listeners];
          this.#listeners.clear();
          for (const fn of lost) fn();
        }
        this.#timer = this.#listeners.size > 0 ? this.#watch() : undefined;
      },
      "periodic",
    );
  }
}
