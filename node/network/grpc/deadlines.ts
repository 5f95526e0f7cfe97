// Ends calls whose deadline has passed. Most calls end long before theirs, so there is no timer for each: one timer waits
// for the earliest deadline, and stays when that call ends. kube-apiserver gives every call half a minute, so the timer is
// set once for thousands of calls.

export interface Mortal {
  readonly deadlineMs: number;
  onDeadline(): void;
}

/** Every look visits all waiting calls, so deadlines that are closer together than this share one. */
const delayMsMin = 5;
/** A deadline may be years away, and a timer takes no delay beyond 24 days. */
const delayMsMax = 60_000;

export class Deadlines {
  readonly #waiting = new Set<Mortal>();
  #timer: NodeJS.Timeout | undefined;
  /** When the timer runs; infinite without one. */
  #lookMs = Number.POSITIVE_INFINITY;

  add(call: Mortal): void {
    this.#waiting.add(call);
    if (call.deadlineMs + delayMsMin < this.#lookMs) this.#lookAt(call.deadlineMs);
  }

  delete(call: Mortal): void {
    this.#waiting.delete(call);
  }

  #lookAt(timeMs: number): void {
    const nowMs = performance.now();
    const delayMs = Math.min(delayMsMax, Math.max(delayMsMin, Math.ceil(timeMs - nowMs)));
    if (nowMs + delayMs >= this.#lookMs) return;
    clearTimeout(this.#timer);
    this.#lookMs = nowMs + delayMs;
    this.#timer = setTimeout(() => this.#look(), delayMs).unref();
  }

  #look(): void {
    this.#lookMs = Number.POSITIVE_INFINITY;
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
    if (this.#waiting.size > 0) this.#lookAt(nextMs);
  }
}
