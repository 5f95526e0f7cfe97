// The interface for time. main.ts provides the real clock, and the simulator a virtual clock.

export interface Timer {
  /** Stops the timer, so that its function does not run any more. Harmless when it already ran. */
  cancel(): void;
}

export interface Clock {
  /** Monotonic time in milliseconds from an arbitrary start, maybe with a fraction. Never write it to disk. */
  nowMs(): number;
  /** Runs `fn` once, `delayMs` from now at the earliest. */
  after(delayMs: number, fn: () => void): Timer;
  /** Runs `fn` once, after the callbacks that are already due. A long task calls this to yield to the event loop. */
  defer(fn: () => void): void;
}
