// Authorizes requests. This is the only place that maps a request to the keys it touches and the permissions it needs,
// both for applied entries and for reads that bypass the Raft log. It looks only at the request itself, in the form in
// which it will be executed. api/auth/access-rules.ts has the rules for RPCs that are not entries. One test covers both
// files by calling every RPC as every kind of client.

import { type LeaseId, noLease } from "../../lib/ids.ts";
import type {
  DeleteRangeRequest,
  InternalRaftRequest,
  PutRequest,
  RequestOp,
  TxnRequest,
} from "../../wire/rpc.ts";
import type { Action, AuthRejection, AuthStore } from "../auth/auth-store.ts";
import type { Requester } from "../auth/requester.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { Members } from "../membership/members.ts";

type Operation = Exclude<keyof InternalRaftRequest, "ID" | "header">;
type Request = Partial<Pick<InternalRaftRequest, Operation>>;

/** The operations that change users, roles or the enabled flag. */
export const authChanges: readonly Operation[] = [
  "authEnable",
  "authDisable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
];

/** Operations that require root: changing users or roles could grant root, and user and role names are private. */
const rootOperations: readonly Operation[] = [...authChanges, "authStatus", "authUserList", "authRoleList"];

/** The maximum number of a lease's keys whose permissions are checked in one batch. */
export const keysPerCheckMax = 1000;
/** The minimum number of keys that a lease must have for its permission check to be cached. */
const cachedLeaseKeysMin = 10;
const cacheSizeMax = 10_000;

export class Access {
  readonly #auth: AuthStore;
  readonly #lessor: Lessor;
  readonly #members: Pick<Members, "isAt37">;
  /**
   * Caches how far a lease's key list has been checked for permission, by user, action, lease and auth revision. New
   * keys are attached at the end of the list, so each key of a large lease is checked only once.
   */
  readonly #leaseCheckCache = new Map<string, Uint8Array>();

  constructor(auth: AuthStore, lessor: Lessor, members: Pick<Members, "isAt37">) {
    this.#members = members;
    this.#auth = auth;
    this.#lessor = lessor;
  }

  /**
   * Returns the reason to deny the request, or undefined if it is permitted or authentication is disabled. This runs
   * for every request.
   */
  authorize(request: Request, requester: Requester): AuthRejection | undefined {
    if (!this.#auth.isEnabled) return undefined;
    if (request.put !== undefined) return this.#authorizePut(request.put, requester);
    if (request.txn !== undefined) return this.#authorizeTxn(request.txn, requester);
    if (request.deleteRange !== undefined) return this.#authorizeDelete(request.deleteRange, requester);
    if (request.range !== undefined) {
      return this.#auth.authorize(requester, "read", request.range.key, request.range.rangeEnd);
    }
    if (request.leaseRevoke !== undefined) {
      return this.authorizeLease(request.leaseRevoke.ID as LeaseId, "write", requester);
    }
    if (request.authUserGet !== undefined) {
      return request.authUserGet.name === requester.username
        ? undefined
        : this.#auth.authorizeRoot(requester);
    }
    if (request.authRoleGet !== undefined) {
      const { role } = request.authRoleGet;
      return this.#auth.hasRole(requester.username, role) ? undefined : this.#auth.authorizeRoot(requester);
    }
    if (request.authStatus !== undefined && this.#members.isAt37) return undefined;
    // The remaining operations need root, were authorized before they were proposed, or come from a member.
    return rootOperations.some((name) => request[name] !== undefined)
      ? this.#auth.authorizeRoot(requester)
      : undefined;
  }

  /** Returns the reason to deny reading or revoking a lease. Both need permission on every attached key. */
  authorizeLease(id: LeaseId, action: Action, requester: Requester): AuthRejection | undefined {
    for (;;) {
      const rejection = this.#checkLease(id, action, requester);
      if (rejection !== "unfinished") return rejection;
    }
  }

  /**
   * Does one slice of the work of `authorizeLease`, which is slow the first time that a user accesses a lease with many
   * keys. Returns true when the remaining check is cheap.
   */
  prepareLease(id: LeaseId, action: Action, requester: Requester): boolean {
    return !this.#auth.isEnabled || this.#checkLease(id, action, requester) !== "unfinished";
  }

  /** Like `prepareLease`, for all leases that `authorize` will check for this request. */
  prepare({ put, txn, leaseRevoke }: Request, requester: Requester): boolean {
    if (put !== undefined) return put.lease === noLease || this.prepareLease(put.lease, "write", requester);
    if (leaseRevoke !== undefined) return this.prepareLease(leaseRevoke.ID as LeaseId, "write", requester);
    if (txn === undefined) return true;
    const leases = new Set<LeaseId>();
    collectLeases(txn, leases);
    for (const id of leases) if (!this.prepareLease(id, "write", requester)) return false;
    return true;
  }

  #checkLease(id: LeaseId, action: Action, requester: Requester): AuthRejection | "unfinished" | undefined {
    if (id === noLease || this.#auth.authorizeRoot(requester) === undefined) return undefined;
    const name = `${this.#auth.revision} ${action} ${id} ${requester.username}`;
    const checked = this.#leaseCheckCache.get(name);
    if (checked !== undefined) {
      // Checking the first key again verifies that the user's credentials are still current.
      const [first] = this.#lessor.keysFrom(id, undefined, 1).keys;
      const rejection = first === undefined ? undefined : this.#auth.authorize(requester, action, first);
      if (first === undefined || rejection !== undefined) return rejection;
    }
    const { keys, next, isLast } = this.#lessor.keysFrom(id, checked, keysPerCheckMax);
    for (const key of keys) {
      const rejection = this.#auth.authorize(requester, action, key);
      if (rejection !== undefined) return rejection;
    }
    if (checked !== undefined || keys.length >= cachedLeaseKeysMin) this.#cache(name, next);
    return isLast ? undefined : "unfinished";
  }

  #cache(name: string, next: Uint8Array): void {
    this.#leaseCheckCache.delete(name);
    this.#leaseCheckCache.set(name, next);
    if (this.#leaseCheckCache.size <= cacheSizeMax) return;
    for (const oldest of this.#leaseCheckCache.keys()) {
      this.#leaseCheckCache.delete(oldest);
      return;
    }
  }

  #authorizePut({ key, lease, prevKv }: PutRequest, requester: Requester): AuthRejection | undefined {
    return (
      this.#auth.authorize(requester, "write", key) ??
      // Attaching a key to a lease needs the same permissions as revoking that lease.
      (lease === noLease ? undefined : this.authorizeLease(lease, "write", requester)) ??
      (prevKv ? this.#auth.authorize(requester, "read", key) : undefined)
    );
  }

  #authorizeDelete(
    { key, rangeEnd, prevKv }: DeleteRangeRequest,
    requester: Requester,
  ): AuthRejection | undefined {
    return (
      this.#auth.authorize(requester, "write", key, rangeEnd) ??
      (prevKv ? this.#auth.authorize(requester, "read", key, rangeEnd) : undefined)
    );
  }

  /** Checks both branches. If only the chosen branch were checked, a denial would leak the result of the compares. */
  #authorizeTxn({ compare, success, failure }: TxnRequest, requester: Requester): AuthRejection | undefined {
    for (const { key, rangeEnd } of compare) {
      const rejection = this.#auth.authorize(requester, "read", key, rangeEnd);
      if (rejection !== undefined) return rejection;
    }
    return this.#authorizeOps(success, requester) ?? this.#authorizeOps(failure, requester);
  }

  #authorizeOps(ops: readonly RequestOp[], requester: Requester): AuthRejection | undefined {
    for (const { request: op } of ops) {
      const rejection = this.#authorizeOp(op, requester);
      if (rejection !== undefined) return rejection;
    }
    return undefined;
  }

  #authorizeOp(op: RequestOp["request"], requester: Requester): AuthRejection | undefined {
    switch (op?.case) {
      case "requestRange":
        return this.#auth.authorize(requester, "read", op.value.key, op.value.rangeEnd);
      case "requestPut":
        return this.#authorizePut(op.value, requester);
      case "requestDeleteRange":
        return this.#authorizeDelete(op.value, requester);
      case "requestTxn":
        return this.#authorizeTxn(op.value, requester);
      case undefined:
        return undefined;
    }
  }
}

/** Collects the leases that a transaction's puts refer to, in both branches. */
function collectLeases({ success, failure }: TxnRequest, leases: Set<LeaseId>): void {
  for (const ops of [success, failure]) {
    for (const { request: op } of ops) {
      if (op?.case === "requestPut" && op.value.lease !== noLease) leases.add(op.value.lease);
      else if (op?.case === "requestTxn") collectLeases(op.value, leases);
    }
  }
}
