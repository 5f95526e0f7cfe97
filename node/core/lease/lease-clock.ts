// The clock on which leases expire. It follows the member's monotonic clock, but pauses while the member cannot serve
// renewals, so that a stall of the member is not charged to its clients. Pausing is O(1) in the number of leases.

export class LeaseClock {
  /** The total time for which this clock was paused. */
  #stoppedMs = 0;
  /** The member's time at which this clock stops. */
  #untilMs = Number.POSITIVE_INFINITY;

  /** Converts the member's current time to lease time. */
  at(nowMs: number): number {
    return Math.min(nowMs, this.#untilMs) - this.#stoppedMs;
  }

  /** Lets the clock run for `durationMs` from now on. It then stops until the next call. */
  run(nowMs: number, durationMs: number): void {
    this.#stoppedMs += Math.max(0, nowMs - this.#untilMs);
    this.#untilMs = nowMs + durationMs;
  }
}
