// The interface for time. main.ts provides the real clock, and the simulator a virtual clock.

/** The longest delay of a timer, 24 days. Node runs a timer of 2^31 ms or more after 1 ms. */
export const timerMsMax = 24 * 86_400_000;

export interface Timer {
  /** Stops the timer, so that its function does not run any more. Harmless when it already ran. */
  cancel(): void;
}

export interface Clock {
  /** Monotonic time in milliseconds from an arbitrary start, maybe with a fraction. Never write it to disk. */
  nowMs(): number;
  /**
   * Runs `fn` once, `delayMs` from now at the earliest. A delay above `timerMsMax` is lowered to that. A periodic timer
   * runs at `nextTickMs` instead, so that timers which restart themselves wake the process together.
   */
  after(delayMs: number, fn: () => void, kind?: "periodic"): Timer;
  /** Runs `fn` once, after the callbacks that are already due. A long task calls this to yield to the event loop. */
  defer(fn: () => void): void;
}

/** Node may run a timer up to a millisecond early, which must not give it the same tick again. */
const tickGapMsMin = 2;

/** Returns the next multiple of `periodMs`. */
export function nextTickMs(nowMs: number, periodMs: number): number {
  return (Math.floor((nowMs + Math.min(tickGapMsMin, periodMs / 2)) / periodMs) + 1) * periodMs;
}
