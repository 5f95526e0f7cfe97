// Keeps an OAuth access token until shortly before it expires.

export interface Token {
  readonly value: string;
  /** In Unix time. */
  readonly expiresMs: number;
}

/** Returns a valid access token. */
export type TokenSource = () => Promise<string>;

/** Covers a slow request and clock skew. Google's metadata server renews its own copy somewhat earlier. */
const marginMs = 3 * 60_000;

/** Concurrent callers share one call of `fetchToken`. A failure is not cached. */
export function cached(fetchToken: () => Promise<Token>): TokenSource {
  let token: Token | undefined;
  let pending: Promise<Token> | undefined;
  return async () => {
    if (token !== undefined && Date.now() < token.expiresMs - marginMs) return token.value;
    pending ??= fetchToken().finally(() => {
      pending = undefined;
    });
    token = await pending;
    return token.value;
  };
}
