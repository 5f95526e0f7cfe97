// Cancels calls whose deadline has passed. Most calls finish long before their deadline, so they share one timer, which
// is set for the earliest deadline and stays set when that call finishes. kube-apiserver gives every request 30
// seconds, so the timer is set once per thousands of requests.

export interface Expirable {
  readonly deadlineMs: number;
  onDeadline(): void;
}

/** The minimum timer delay. Each expiry scans all pending calls, so deadlines within this interval share one scan. */
const delayMsMin = 5;
/** The maximum timer delay. A deadline may be years away, but `setTimeout` supports only 24 days. */
const delayMsMax = 60_000;

export class Deadlines {
  readonly #calls = new Set<Expirable>();
  #timer: NodeJS.Timeout | undefined;
  /** When the timer fires; infinite if no timer is set. */
  #firesAtMs = Number.POSITIVE_INFINITY;

  add(call: Expirable): void {
    this.#calls.add(call);
    if (call.deadlineMs + delayMsMin < this.#firesAtMs) this.#schedule(call.deadlineMs);
  }

  delete(call: Expirable): void {
    this.#calls.delete(call);
  }

  #schedule(timeMs: number): void {
    const nowMs = performance.now();
    const delayMs = Math.min(delayMsMax, Math.max(delayMsMin, Math.ceil(timeMs - nowMs)));
    if (nowMs + delayMs >= this.#firesAtMs) return;
    clearTimeout(this.#timer);
    this.#firesAtMs = nowMs + delayMs;
    this.#timer = setTimeout(() => this.#expire(), delayMs).unref();
  }

  #expire(): void {
    this.#firesAtMs = Number.POSITIVE_INFINITY;
    const nowMs = performance.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#calls) {
      if (call.deadlineMs > nowMs) {
        nextMs = Math.min(nextMs, call.deadlineMs);
        continue;
      }
      this.#calls.delete(call);
      call.onDeadline();
    }
    if (this.#calls.size > 0) this.#schedule(nextMs);
  }
}
