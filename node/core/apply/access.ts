// Decides what a user may do. This is the one place that says which keys a request touches and which rights it needs,
// both for entries as they are applied and for reads that do not go through the log. It only looks at the request
// itself, in the form in which it will be carried out. api/auth/access-rules.ts has the rules for calls that are not
// entries. The matrix of all calls there tests both.

import { type LeaseId, noLease } from "../../lib/ids.ts";
import type {
  DeleteRangeRequest,
  InternalRaftRequest,
  PutRequest,
  RequestOp,
  TxnRequest,
} from "../../wire/rpc.ts";
import type { Action, AuthRefusal, AuthStore } from "../auth/auth-store.ts";
import type { Requester } from "../auth/requester.ts";
import type { Lessor } from "../lease/lessor.ts";
import type { Members } from "../membership/members.ts";

type Operation = Exclude<keyof InternalRaftRequest, "ID" | "header">;
type Request = Partial<Pick<InternalRaftRequest, Operation>>;

/** Only root may do these. Anybody who can change users and roles could become root, and their names are not public. */
const rootOperations: readonly Operation[] = [
  "authEnable",
  "authDisable",
  "authStatus",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authUserList",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
  "authRoleList",
];

/** The most keys of a lease that are checked in one slice. */
export const sliceKeysMax = 1000;
/** A lease with fewer keys is checked anew each time. */
const rememberedKeysMin = 10;
const rememberedMax = 10_000;

export class Access {
  readonly #auth: AuthStore;
  readonly #lessor: Lessor;
  readonly #members: Pick<Members, "isAt37">;
  /**
   * Up to where a user was found to have the right for the keys of a lease, by user, right, lease and the revision of
   * users and roles. Later keys are attached behind that, so each key of a large lease is checked once.
   */
  readonly #checked = new Map<string, Uint8Array>();

  constructor(auth: AuthStore, lessor: Lessor, members: Pick<Members, "isAt37">) {
    this.#members = members;
    this.#auth = auth;
    this.#lessor = lessor;
  }

  /**
   * Returns why this user may not make the request. Undefined when the user may, or while authentication is off. This
   * runs for every request.
   */
  refusalOf(request: Request, who: Requester): AuthRefusal | undefined {
    if (!this.#auth.isEnabled) return undefined;
    if (request.put !== undefined) return this.#put(request.put, who);
    if (request.txn !== undefined) return this.#txn(request.txn, who);
    if (request.deleteRange !== undefined) return this.#deleteRange(request.deleteRange, who);
    if (request.range !== undefined) {
      return this.#auth.refusalOf(who, "read", request.range.key, request.range.rangeEnd);
    }
    if (request.leaseRevoke !== undefined) {
      return this.refusalOfLease(request.leaseRevoke.ID as LeaseId, "write", who);
    }
    if (request.authUserGet !== undefined) {
      return request.authUserGet.name === who.username ? undefined : this.#auth.refusalOfRoot(who);
    }
    if (request.authRoleGet !== undefined) {
      const { role } = request.authRoleGet;
      return this.#auth.hasRole(who.username, role) ? undefined : this.#auth.refusalOfRoot(who);
    }
    if (request.authStatus !== undefined && this.#members.isAt37) return undefined;
    // The other operations were checked before they were proposed, or come from a member.
    return rootOperations.some((name) => request[name] !== undefined)
      ? this.#auth.refusalOfRoot(who)
      : undefined;
  }

  /** Returns why this user may not read or revoke a lease. Both need the right for every key that is attached to it. */
  refusalOfLease(id: LeaseId, action: Action, who: Requester): AuthRefusal | undefined {
    for (;;) {
      const refusal = this.#checkLease(id, action, who);
      if (refusal !== "unfinished") return refusal;
    }
  }

  /**
   * Prepares `refusalOfLease`, which takes long the first time that a user needs a lease with very many keys. Returns
   * true when the rest is quick, and otherwise after one slice of the work.
   */
  prepareLease(id: LeaseId, action: Action, who: Requester): boolean {
    return !this.#auth.isEnabled || this.#checkLease(id, action, who) !== "unfinished";
  }

  /** Prepares `refusalOf` in the same way. */
  prepare({ put, txn, leaseRevoke }: Request, who: Requester): boolean {
    if (put !== undefined) return put.lease === noLease || this.prepareLease(put.lease, "write", who);
    if (leaseRevoke !== undefined) return this.prepareLease(leaseRevoke.ID as LeaseId, "write", who);
    if (txn === undefined) return true;
    const leases = new Set<LeaseId>();
    collectLeases(txn, leases);
    for (const id of leases) if (!this.prepareLease(id, "write", who)) return false;
    return true;
  }

  #checkLease(id: LeaseId, action: Action, who: Requester): AuthRefusal | "unfinished" | undefined {
    if (id === noLease || this.#auth.refusalOfRoot(who) === undefined) return undefined;
    const name = `${this.#auth.revision} ${action} ${id} ${who.username}`;
    const checked = this.#checked.get(name);
    if (checked !== undefined) {
      // Whether the user is known as of now is checked with the first key.
      const [first] = this.#lessor.keysFrom(id, undefined, 1).keys;
      const refusal = first === undefined ? undefined : this.#auth.refusalOf(who, action, first);
      if (first === undefined || refusal !== undefined) return refusal;
    }
    const { keys, next, isLast } = this.#lessor.keysFrom(id, checked, sliceKeysMax);
    for (const key of keys) {
      const refusal = this.#auth.refusalOf(who, action, key);
      if (refusal !== undefined) return refusal;
    }
    if (checked !== undefined || keys.length >= rememberedKeysMin) this.#remember(name, next);
    return isLast ? undefined : "unfinished";
  }

  #remember(name: string, next: Uint8Array): void {
    this.#checked.delete(name);
    this.#checked.set(name, next);
    if (this.#checked.size <= rememberedMax) return;
    for (const oldest of this.#checked.keys()) {
      this.#checked.delete(oldest);
      return;
    }
  }

  #put({ key, lease, prevKv }: PutRequest, who: Requester): AuthRefusal | undefined {
    return (
      this.#auth.refusalOf(who, "write", key) ??
      // To attach a key to a lease needs the same rights as to revoke that lease.
      (lease === noLease ? undefined : this.refusalOfLease(lease, "write", who)) ??
      (prevKv ? this.#auth.refusalOf(who, "read", key) : undefined)
    );
  }

  #deleteRange({ key, rangeEnd, prevKv }: DeleteRangeRequest, who: Requester): AuthRefusal | undefined {
    return (
      this.#auth.refusalOf(who, "write", key, rangeEnd) ??
      (prevKv ? this.#auth.refusalOf(who, "read", key, rangeEnd) : undefined)
    );
  }

  /**
   * Checks both branches, whichever will run. If only one were checked, a refusal would tell the result of the
   * compares.
   */
  #txn({ compare, success, failure }: TxnRequest, who: Requester): AuthRefusal | undefined {
    for (const { key, rangeEnd } of compare) {
      const refusal = this.#auth.refusalOf(who, "read", key, rangeEnd);
      if (refusal !== undefined) return refusal;
    }
    return this.#ops(success, who) ?? this.#ops(failure, who);
  }

  #ops(ops: readonly RequestOp[], who: Requester): AuthRefusal | undefined {
    for (const { request: op } of ops) {
      const refusal = this.#op(op, who);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #op(op: RequestOp["request"], who: Requester): AuthRefusal | undefined {
    switch (op?.case) {
      case "requestRange":
        return this.#auth.refusalOf(who, "read", op.value.key, op.value.rangeEnd);
      case "requestPut":
        return this.#put(op.value, who);
      case "requestDeleteRange":
        return this.#deleteRange(op.value, who);
      case "requestTxn":
        return this.#txn(op.value, who);
      case undefined:
        return undefined;
    }
  }
}

/** Collects the leases that the puts of a transaction name, in both branches. */
function collectLeases({ success, failure }: TxnRequest, leases: Set<LeaseId>): void {
  for (const ops of [success, failure]) {
    for (const { request: op } of ops) {
      if (op?.case === "requestPut" && op.value.lease !== noLease) leases.add(op.value.lease);
      else if (op?.case === "requestTxn") collectLeases(op.value, leases);
    }
  }
}
