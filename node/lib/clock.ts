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
  /** Runs `fn` once, `delayMs` from now at the earliest. A delay above `timerMsMax` is lowered to that. */
  after(delayMs: number, fn: () => void): Timer;
  /** Runs `fn` once, after the callbacks that are already due. A long task calls this to yield to the event loop. */
  defer(fn: () => void): void;
}
