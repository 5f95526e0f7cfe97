// Keeps simple tokens: random strings that identify a user and expire when idle. Every member learns the tokens from
// the Raft log and tracks their expiry on its own clock. The tokens are lost when the member stops.

interface Session {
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
   * The users by token, in order of last use. Each new token removes the expired tokens from the front, so the map
   * stays bounded without a full scan.
   */
  readonly #sessions = new Map<string, Session>();
  /** The most recently used session. Using it again skips the move to the end of the map, which slows a read by 10%. */
  #newest: Session | undefined;

  constructor(options: SimpleTokensOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#sessions.size;
  }

  assign(token: string, username: string): void {
    const { ttlMs, nowMs } = this.#options;
    const now = nowMs();
    this.#dropExpired(now);
    this.#touch(token, { username, deadlineMs: now + ttlMs });
  }

  /**
   * Returns the user of a token, and resets the token's TTL. Returns undefined if the token is unknown or has expired.
   * This runs for every request.
   */
  use(token: string): string | undefined {
    const session = this.#sessions.get(token);
    if (session === undefined) return undefined;
    const now = this.#options.nowMs();
    if (session.deadlineMs < now) {
      this.#sessions.delete(token);
      return undefined;
    }
    session.deadlineMs = now + this.#options.ttlMs;
    if (session !== this.#newest) this.#touch(token, session);
    return session.username;
  }

  /** Removes all tokens of a user. */
  revoke(username: string): void {
    for (const [token, session] of this.#sessions)
      if (session.username === username) this.#sessions.delete(token);
  }

  clear(): void {
    this.#sessions.clear();
  }

  #touch(token: string, session: Session): void {
    this.#sessions.delete(token);
    this.#sessions.set(token, session);
    this.#newest = session;
  }

  #dropExpired(now: number): void {
    for (const [token, { deadlineMs }] of this.#sessions) {
      if (deadlineMs >= now) return;
      this.#sessions.delete(token);
    }
  }
}
