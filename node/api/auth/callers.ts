// Identifies the user of a request by its token or certificate, and enforces the permissions of core/apply/access.ts.
// Everything is allowed while authentication is disabled.
//
// A Raft entry carries its user and the auth revision, and every member checks both when it applies the entry. A read
// is checked in the event loop iteration that serves it. member/access.test.ts calls every method as every kind of
// client.

import { authChanges } from "../../core/apply/access.ts";
import { isReadOnly } from "../../core/apply/txn.ts";
import type { AuthStore } from "../../core/auth/auth-store.ts";
import type { KeyRanges } from "../../core/auth/key-ranges.ts";
import { anonymous, type Requester } from "../../core/auth/requester.ts";
import type { Replica } from "../../core/replica/replica.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { InternalRaftRequest } from "../../wire/rpc.ts";
import { type Identity, noteIdentity } from "../audit/notes.ts";
import type { Call } from "../call.ts";
import { apiError, throwIf } from "../errors.ts";
import type { RejectionLog } from "./rejection-log.ts";
import type { Tokens } from "./tokens.ts";

export type Caller = Pick<Call, "metadata" | "commonName" | "address" | "auditNotes">;

export interface CallersOptions {
  readonly replica: Pick<Replica, "applier" | "appliedIndex">;
  readonly tokens: Tokens;
  /** The value of `--client-cert-auth`. If true, the common name of a client's certificate is its user name. */
  readonly usesCertificates: boolean;
}

export class Callers {
  readonly #options: CallersOptions;
  readonly #rejections: RejectionLog;

  constructor(options: CallersOptions, rejections: RejectionLog) {
    this.#options = options;
    this.#rejections = rejections;
  }

  get isAuthEnabled(): boolean {
    return this.#auth.isEnabled;
  }

  /**
   * Returns the user of a request. The user is anonymous if the client presents neither token nor certificate, or if
   * authentication is disabled. Throws ApiError for an invalid token.
   */
  userOf(caller: Caller): Requester {
    const identity = this.identify(caller);
    if (caller.auditNotes !== undefined) noteIdentity(caller.auditNotes, identity);
    if (identity !== "invalidToken") return identity;
    this.#rejections.token(tokenOf(caller) ?? "", caller);
    throw apiError("invalidAuthToken");
  }

  /** Returns the name of the caller's user. It is empty if there is none, also for an invalid token. */
  nameOf(caller: Caller): string {
    const identity = this.identify(caller);
    return identity === "invalidToken" ? "" : identity.username;
  }

  /** Like `userOf`, but it neither throws nor logs. A handler must use `userOf`, which tells the audit log its user. */
  identify(caller: Caller): Identity {
    const { isEnabled, revision } = this.#auth;
    if (!isEnabled) return anonymous;
    const token = tokenOf(caller);
    if (token !== undefined) return this.#options.tokens.read(token, revision) ?? "invalidToken";
    const { commonName } = caller;
    if (commonName === undefined || !this.#options.usesCertificates) return anonymous;
    return { username: commonName, authRevision: revision };
  }

  /** Returns the same user at the current auth revision, for cleaning up after a request whose token may have expired. */
  cleanupUser({ username }: Requester): Requester {
    return username === "" ? anonymous : { username, authRevision: this.#auth.revision };
  }

  /** Returns true if this member has not yet applied the Raft entry that created the caller's token. */
  hasUnappliedToken(caller: Caller): boolean {
    const token = this.#auth.isEnabled ? tokenOf(caller) : undefined;
    if (token === undefined) return false;
    const { tokens, replica } = this.#options;
    return tokens.indexOf(token) > replica.appliedIndex;
  }

  /** Throws ApiError if the caller is not authenticated. */
  requireUser(caller: Caller): Requester {
    const who = this.userOf(caller);
    if (this.#auth.isEnabled && who.authRevision === 0) throw apiError("userEmpty");
    return who;
  }

  /** Throws ApiError unless the caller is root. */
  requireRoot(caller: Caller): Requester {
    const who = this.userOf(caller);
    throwIf(this.#auth.authorizeRoot(who));
    return who;
  }

  /** Returns the caller, and the keys that it may read. Throws ApiError if the caller is not authenticated. */
  requireReader(caller: Caller): { readonly who: Requester; readonly readable: KeyRanges } {
    const who = this.userOf(caller);
    const readable = this.#auth.readableBy(who);
    if (typeof readable === "string") throw apiError(readable);
    return { who, readable };
  }

  /** Throws ApiError if the caller lacks permission for a request that is served directly from this member's state. */
  require(request: Partial<InternalRaftRequest>, caller: Caller): Requester {
    const who = this.requirePermission(request, caller);
    // A token issued before a restore can have a higher auth revision than the store. It must not stay valid.
    if (request.range !== undefined || request.txn !== undefined) this.requireSameAuthRevision(who);
    return who;
  }

  /**
   * Like `require`, but accepts a token whose auth revision is above this member's, as etcd does for watches and
   * writes: this member may simply lag behind the member that issued the token.
   */
  requirePermission(request: Partial<InternalRaftRequest>, caller: Caller): Requester {
    const who = this.userOf(caller);
    if (!this.#auth.isEnabled) return who;
    const rejection = this.#options.replica.applier.access.authorize(request, who);
    if (rejection === undefined) return who;
    const denial = { request, who, rejection };
    if (isWrite(request)) this.#rejections.unproposed(denial, caller);
    else if (isLookup(request)) this.#rejections.lookup(denial, caller);
    else this.#rejections.read(denial, caller);
    throw apiError(rejection);
  }

  /** Throws ApiError if the caller lacks permission for any key that is attached to the lease. */
  requireLease(id: LeaseId, action: "read" | "write", caller: Caller): Requester {
    const who = this.requireUser(caller);
    if (this.#auth.isEnabled) throwIf(this.#options.replica.applier.access.authorizeLease(id, action, who));
    return who;
  }

  /**
   * Checks one batch of the lease's keys ahead of `requireLease`, because a lease may have very many keys. Returns true
   * after the last batch. Throws ApiError for an invalid token.
   */
  prepareLease(id: LeaseId, action: "read" | "write", caller: Caller): boolean {
    return (
      !this.#auth.isEnabled ||
      this.#options.replica.applier.access.prepareLease(id, action, this.userOf(caller))
    );
  }

  /** Throws ApiError if the caller lacks permission for any of these keys. */
  requireKeys(keys: readonly Uint8Array[], action: "read" | "write", who: Requester): void {
    if (this.#auth.authorizeRoot(who) === undefined) return;
    for (const key of keys) throwIf(this.#auth.authorize(who, action, key));
  }

  /**
   * Throws ApiError if users or roles have changed since the user was identified, because the user may have lost the
   * permission to see the response.
   */
  requireSameAuthRevision({ authRevision }: Requester): void {
    if (authRevision !== 0 && authRevision !== this.#auth.revision) throw apiError("authOldRevision");
  }

  get #auth(): AuthStore {
    return this.#options.replica.applier.auth;
  }
}

function isWrite(request: Partial<InternalRaftRequest>): boolean {
  if (request.txn !== undefined) return !isReadOnly(request.txn);
  return (
    (request.put ?? request.deleteRange) !== undefined ||
    authChanges.some((name) => request[name] !== undefined)
  );
}

function isLookup({ authUserGet, authRoleGet }: Partial<InternalRaftRequest>): boolean {
  return authUserGet !== undefined || authRoleGet !== undefined;
}

/** Returns the token of a call. gRPC clients send it as `token`, clients of the JSON gateway as `authorization`. */
function tokenOf({ metadata }: Caller): string | undefined {
  const text = metadata.get("token") ?? metadata.get("authorization");
  return text?.startsWith("Bearer ") === true ? text.slice("Bearer ".length) : text;
}
