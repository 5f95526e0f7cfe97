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

/** Every request waits for the token, so a library or a helper program that hangs must not keep it pending. */
const deadlineMs = 120_000;

/** Concurrent callers share one call of `fetchToken`. A failure is not cached. */
export function cached(fetchToken: () => Promise<Token>): TokenSource {
  let token: Token | undefined;
  let pending: Promise<Token> | undefined;
  return async () => {
    if (token !== undefined && Date.now() < token.expiresMs - marginMs) return token.value;
    pending ??= withDeadline(fetchToken(), "access token").finally(() => {
      pending = undefined;
    });
    token = await pending;
    return token.value;
  };
}

/** Settles like a request for credentials, or calls `onLate` and rejects. `what` names them in the error. */
export function withDeadline<T>(request: Promise<T>, what: string, onLate?: () => void): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    onLate?.();
    reject(new Error(`got no ${what} within ${deadlineMs / 1000} s`));
  }, deadlineMs);
  return Promise.race([request, late]).finally(() => clearTimeout(timer));
}
