// Authenticates with a member, and reuses the token as long as the member accepts it.

import type { Headers } from "./channel.ts";
import { RequestError } from "./request-error.ts";

export const notEnabled = "etcdserver: authentication is not enabled";
export const authFailed = "etcdserver: authentication failed, invalid user ID or password";
/** The errors for a missing or stale token. The rejected request has had no effect, so it is safe to retry. */
const staleTokenErrors = [
  "etcdserver: user name is empty",
  "etcdserver: invalid auth token",
  "etcdserver: revision of auth store is old",
];
/** The errors that a request without a token gets when the member rejects the user in the client certificate. */
const certificateUserErrors = ["etcdserver: user name not found", "etcdserver: permission denied"];

export interface Login {
  readonly name: string;
  readonly password: string;
}

/** Sends the Authenticate request. Rejects with a RequestError. */
export type Authenticate = (login: Login) => Promise<{ readonly token: string }>;

export class Session {
  readonly #logins: readonly Login[];
  readonly #fallsBack: boolean;
  /** The auth headers: undefined before the first Authenticate response, and empty if authentication is disabled. */
  #headers: Headers | undefined;
  #user: string | undefined;

  /**
   * Uses the first of `logins` that the member accepts. With `fallsBack`, a request is sent without a token if the
   * login fails: Authenticate needs a quorum, but a client certificate may be enough for the request.
   */
  constructor(logins: readonly Login[], { fallsBack = false } = {}) {
    this.#logins = logins;
    this.#fallsBack = fallsBack;
  }

  /** The user that the cached token belongs to; undefined while no token is needed. */
  get user(): string | undefined {
    return this.#user;
  }

  get token(): string | undefined {
    return this.#headers?.["token"];
  }

  /** Drops the cached token, so that the next request authenticates again. */
  reset(): void {
    this.#headers = undefined;
    this.#user = undefined;
  }

  /** Calls `send` with the token. If the member rejects the token, authenticates again and retries once. */
  async call<T>(send: (headers: Headers) => Promise<T>, authenticate: Authenticate): Promise<T> {
    if (this.#logins.length === 0) return send({});
    let headers: Headers;
    try {
      headers = await this.headers(authenticate);
    } catch (failure) {
      return this.#withoutToken(send, failure);
    }
    try {
      return await send(headers);
    } catch (error) {
      const text = detailsOf(error);
      if (!("token" in headers ? staleTokenErrors.includes(text) : needsToken(text))) throw error;
    }
    this.reset();
    return this.headers(authenticate).then(send, (failure) => this.#withoutToken(send, failure));
  }

  /** Authenticates unless already authenticated. If the member rejects all credentials, rejects with the last error. */
  async headers(authenticate: Authenticate): Promise<Headers> {
    for (const login of this.#logins) {
      if (this.#headers !== undefined) break;
      try {
        this.#headers = { token: (await authenticate(login)).token };
        this.#user = login.name;
      } catch (error) {
        if (detailsOf(error) === notEnabled) this.#headers = {};
        else if (detailsOf(error) !== authFailed || login === this.#logins.at(-1)) throw error;
      }
    }
    return this.#headers ?? {};
  }

  async #withoutToken<T>(send: (headers: Headers) => Promise<T>, failure: unknown): Promise<T> {
    if (!this.#fallsBack) throw failure;
    return send({}).catch((error: unknown) => {
      throw needsToken(detailsOf(error)) ? failure : error;
    });
  }
}

/** Says whether a request that was sent without a token, and failed with this error, may succeed with a token. */
export function needsToken(details: string): boolean {
  return staleTokenErrors.includes(details) || certificateUserErrors.includes(details);
}

function detailsOf(error: unknown): string {
  return error instanceof RequestError ? error.details : "";
}
