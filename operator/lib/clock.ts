// The clock interface. `nowMs` is monotonic and measures durations. `wallMs` is for timestamps that others read.

export interface Clock {
  nowMs(): number;
  wallMs(): number;
  /** Calls back once after the delay. Returns a function that cancels the timer. */
  after(delayMs: number, callback: () => void): () => void;
}

/** Resolves after the delay, or as soon as the signal is aborted. */
export function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const cancel = clock.after(delayMs, finish);
    signal.addEventListener("abort", finish, { once: true });
    function finish() {
      cancel();
      signal.removeEventListener("abort", finish);
      resolve();
    }
  });
}

/** Returns a number in [0, 1). */
export type Random = () => number;
