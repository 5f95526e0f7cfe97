// The clock on which leases expire. It follows the member's monotonic clock, but pauses while the member cannot serve
// renewals, so that a stalled member does not expire its clients' leases. Pausing is O(1) in the number of leases.

export class LeaseClock {
  /** The total time for which this clock was paused. */
  #pausedTotalMs = 0;
  /** The monotonic time at which this clock pauses, unless `run` extends it. */
  #pauseAtMs = Number.POSITIVE_INFINITY;

  /** Converts the member's current time to lease time. */
  at(nowMs: number): number {
    return Math.min(nowMs, this.#pauseAtMs) - this.#pausedTotalMs;
  }

  /** Lets the clock run for `durationMs` from now on. It then stops until the next call. */
  run(nowMs: number, durationMs: number): void {
    this.#pausedTotalMs += Math.max(0, nowMs - this.#pauseAtMs);
    this.#pauseAtMs = nowMs + durationMs;
  }
}
