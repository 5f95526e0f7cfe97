// Keeps an OAuth access token for as long as it is valid, and renews it in the background before that.

import { withDeadline } from "../../../lib/deadline.ts";

export interface Token {
  readonly value: string;
  /** In Unix time. */
  readonly expiresMs: number;
}

/** Returns a valid access token. */
export type TokenSource = () => Promise<string>;

/** How long before its expiry a token is renewed. Google's metadata server renews its own copy somewhat earlier. */
const renewalMs = 3 * 60_000;
/** The pause between two renewals of a token that is still valid. */
const renewalPauseMs = 10_000;
/** The time for a request to reach the service. */
const transitMs = 2_000;

/** Requests wait for their credentials, so a library or a helper program that hangs must not keep them pending. */
export const credentialsTimeoutMs = 120_000;

/** Concurrent callers share one call of `fetchToken`. A failure is not cached. */
export function cached(fetchToken: () => Promise<Token>): TokenSource {
  let token: Token | undefined;
  let pending: Promise<Token> | undefined;
  let nextRenewalMs = 0;
  const lateError = () => new Error(`got no access token within ${credentialsTimeoutMs / 1000} s`);
  const renew = () => {
    pending ??= withDeadline(fetchToken(), credentialsTimeoutMs, lateError)
      .then((fetched) => {
        token = fetched;
        return fetched;
      })
      .finally(() => {
        pending = undefined;
      });
    return pending;
  };
  return async () => {
    const nowMs = Date.now();
    if (token === undefined || !(nowMs < token.expiresMs - transitMs)) return (await renew()).value;
    if (nowMs >= Math.max(token.expiresMs - renewalMs, nextRenewalMs)) {
      nextRenewalMs = nowMs + renewalPauseMs;
      // If the renewals keep failing, the first request after the expiry reports why.
      renew().catch(() => {});
    }
    return token.value;
  };
}
