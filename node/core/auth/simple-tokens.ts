// Keeps simple tokens: random texts that identify a user until they have not been used for a while. Every member learns
// the tokens from the log and tracks their expiry on its own clock. The tokens are lost when the member stops.

interface Holder {
  readonly username: string;
  deadlineMs: number;
}

export interface SimpleTokensOptions {
  /** The time after which an unused token expires. */
  readonly ttlMs: number;
  /** Returns monotonic milliseconds. */
  readonly nowMs: () => number;
}

export class SimpleTokens {
  readonly #options: SimpleTokensOptions;
  /**
   * The users by token. Each new login removes the expired tokens, so the map does not grow without bound. They are in the
   * order of their last use, so a login finds the expired ones without looking at the others.
   */
  readonly #holders = new Map<string, Holder>();
  /** The last one in that order. Calls of one client come in a row, and moving a token costs a tenth of a read. */
  #newest: Holder | undefined;

  constructor(options: SimpleTokensOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#holders.size;
  }

  assign(token: string, username: string): void {
    const { ttlMs, nowMs } = this.#options;
    const now = nowMs();
    this.#dropExpired(now);
    this.#makeNewest(token, { username, deadlineMs: now + ttlMs });
  }

  /**
   * Returns the user of a token, and starts the token's time anew. Undefined if the token is unknown or has expired.
   * This runs for every request.
   */
  use(token: string): string | undefined {
    const holder = this.#holders.get(token);
    if (holder === undefined) return undefined;
    const now = this.#options.nowMs();
    if (holder.deadlineMs < now) {
      this.#holders.delete(token);
      return undefined;
    }
    holder.deadlineMs = now + this.#options.ttlMs;
    if (holder !== this.#newest) this.#makeNewest(token, holder);
    return holder.username;
  }

  /** Removes all tokens of a user. */
  revoke(username: string): void {
    for (const [token, holder] of this.#holders)
      if (holder.username === username) this.#holders.delete(token);
  }

  clear(): void {
    this.#holders.clear();
  }

  #makeNewest(token: string, holder: Holder): void {
    this.#holders.delete(token);
    this.#holders.set(token, holder);
    this.#newest = holder;
  }

  #dropExpired(now: number): void {
    for (const [token, { deadlineMs }] of this.#holders) {
      if (deadlineMs >= now) return;
      this.#holders.delete(token);
    }
  }
}
