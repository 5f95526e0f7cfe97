// Cancels calls whose deadline has passed. Most calls finish long before their deadline, so they share one timer, which
// is set for the earliest deadline and stays set when that call finishes. kube-apiserver gives every request 30
// seconds, so the timer is set once per thousands of requests.

export interface Expirable {
  readonly deadlineMs: number;
  onDeadline(): void;
}

/** Every scan visits all pending calls, so deadlines that are closer together than this share one scan. */
const delayMsMin = 5;
/** A deadline may be years away, but a timer's delay is limited to 24 days. */
const delayMsMax = 60_000;

export class Deadlines {
  readonly #waiting = new Set<Expirable>();
  #timer: NodeJS.Timeout | undefined;
  /** When the timer fires; infinite if no timer is set. */
  #dueMs = Number.POSITIVE_INFINITY;

  add(call: Expirable): void {
    this.#waiting.add(call);
    if (call.deadlineMs + delayMsMin < this.#dueMs) this.#schedule(call.deadlineMs);
  }

  delete(call: Expirable): void {
    this.#waiting.delete(call);
  }

  #schedule(timeMs: number): void {
    const nowMs = performance.now();
    const delayMs = Math.min(delayMsMax, Math.max(delayMsMin, Math.ceil(timeMs - nowMs)));
    if (nowMs + delayMs >= this.#dueMs) return;
    clearTimeout(this.#timer);
    this.#dueMs = nowMs + delayMs;
    this.#timer = setTimeout(() => this.#expire(), delayMs).unref();
  }

  #expire(): void {
    this.#dueMs = Number.POSITIVE_INFINITY;
    const nowMs = performance.now();
    let nextMs = Number.POSITIVE_INFINITY;
    for (const call of this.#waiting) {
      if (call.deadlineMs > nowMs) {
        nextMs = Math.min(nextMs, call.deadlineMs);
        continue;
      }
      this.#waiting.delete(call);
      call.onDeadline();
    }
    if (this.#waiting.size > 0) this.#schedule(nextMs);
  }
}
