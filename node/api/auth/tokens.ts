// The interfaces for the tokens and passwords with which clients authenticate.

import type { Requester } from "../../core/auth/requester.ts";
import type { Call } from "../call.ts";

/** An Authenticate request that this member has applied. */
export interface Login {
  readonly username: string;
  readonly authRevision: number;
  /** The simple token that this request created. Every member derives it from the Raft entry. */
  readonly token: string;
}

/** The claims that every JWT must have. */
export type RequiredClaim = "username" | "revision";

export interface Tokens {
  /**
   * Returns the random prefix of a simple token, which is proposed with the Authenticate entry. It is empty for JWTs,
   * which members verify without the Raft log.
   */
  newPrefix(): string;
  /** Returns the token for the client. Throws ApiError if this member can only verify tokens. */
  issue(login: Login): string;
  /**
   * Returns the user of a token, or undefined if the token is not valid. `authRevision` is the current auth revision.
   * This runs for every request.
   */
  read(token: string, authRevision: number): Requester | undefined;
  /** Returns why `read` rejects a token, without any part of the token. Only the provider of JWTs has this method. */
  jwtErrorOf?(token: string): string;
  /** Returns the claim that a JWT lacks, if that is the only reason why `read` has just rejected it. */
  missingClaimOf?(token: string): RequiredClaim | undefined;
  /** Returns the index of the log entry that created the token, or zero if none did. */
  indexOf(token: string): number;
}

/** Hashes and compares passwords outside of the thread that serves requests. Both functions reject with ApiError. */
export interface Passwords {
  /** Returns the hash in bcrypt's text form. */
  hash(password: string): Promise<string>;
  /**
   * Returns true if the password matches. If `hash` is undefined, returns false after the time of a real comparison.
   * Rejects if the client cancels while the comparison is queued.
   */
  matches(
    password: string,
    hash: Uint8Array | undefined,
    client: Pick<Call, "isCancelled" | "onCancel">,
  ): Promise<boolean>;
}
