// A rate limiter that allows a burst of `burst` events, and `perSecond` events per second after that.

export class TokenBucket {
  readonly #burst: number;
  readonly #perSecond: number;
  #tokens: number;
  #lastRefillMs: number;

  constructor({ burst, perSecond }: { readonly burst: number; readonly perSecond: number }, nowMs: number) {
    this.#burst = burst;
    this.#perSecond = perSecond;
    this.#tokens = burst;
    this.#lastRefillMs = nowMs;
  }

  /** Takes a token. Returns false when the rate is exceeded. */
  take(nowMs: number): boolean {
    if (this.#tokens < 1) {
      const earned = ((nowMs - this.#lastRefillMs) / 1000) * this.#perSecond;
      this.#tokens = Math.min(this.#burst, this.#tokens + earned);
      this.#lastRefillMs = nowMs;
      if (this.#tokens < 1) return false;
    }
    this.#tokens -= 1;
    return true;
  }
}
