// Makes a write transaction that fails on etcdlike members also fail on the etcd members of a mixed cluster.
//
// An etcd 3.5 or 3.6 member removes the top-level ranges from a transaction that another member proposed, before it
// checks their revisions and permissions. It then applies the writes of a transaction that fails everywhere else. Older
// patch releases also skip the permissions of nested transactions, and those for a put's lease and previous value.
// Every etcd release panics on a put with ignoreValue or ignoreLease whose key the transaction has deleted. `checkTxn`
// rejects such overlaps, but like etcd it misses them if the delete's range has no upper bound.
//
// This file does not change how entries are applied. test/e2e/mixed/equal-outcomes.test.ts tests each etcd release.

import { validateRange } from "../core/apply/txn.ts";
import type { Requester } from "../core/auth/requester.ts";
import { endOf } from "../core/mvcc/range/range.ts";
import type { Store } from "../core/mvcc/store.ts";
import { noLease } from "../lib/ids.ts";
import { codecs } from "../wire/codecs.ts";
import type { RequestOp, TxnRequest } from "../wire/rpc.ts";
import type { Call } from "./call.ts";
import { apiError } from "./errors.ts";
import type { MemberApi } from "./member-api.ts";

/**
 * Returns true if this member's possibly stale state suggests a failure that etcd members would not detect. A permission
 * granted at the user's auth revision is safe, because all members reject the write after any auth change.
 */
export function needsPrecheck({ replica }: MemberApi, txn: TxnRequest, who: Requester): boolean {
  const { store, applier } = replica;
  if (hasOp(txn, readsAtRevision) && hasOp(txn, (op) => isUnreadable(op, store))) return true;
  if (hasOp(txn, keepsValueOrLease, true) && hasOp(txn, deletesToLastKey, true)) return true;
  const { auth, access } = applier;
  if (!auth.isEnabled || !hasOp(txn, needsUncheckedPermission)) return false;
  if (who.authRevision !== auth.revision || !access.prepare({ txn }, who)) return true;
  return access.authorize({ txn }, who) !== undefined;
}

/** Rejects with an ApiError if the transaction fails on the cluster's current state. */
export async function precheck(api: MemberApi, txn: TxnRequest, who: Requester, call: Call): Promise<void> {
  const { applier } = api.replica;
  if (codecs.TxnRequest.encode(txn).length > api.options.requestBytesMax) throw apiError("requestTooLarge");
  await api.readBarrier();
  await api.run({ step: () => applier.access.prepare({ txn }, who) }, call);
  const rejection = applier.precheckTxn(txn, who);
  if (rejection === undefined) return;
  api.rejections.unproposed({ request: { txn }, who, rejection }, call);
  throw apiError(rejection);
}

/**
 * Returns the transaction to propose. A compaction or another write can commit after the precheck. So a branch that
 * reads at explicit revisions gets a guard: a nested transaction that counts one key at the lowest and the highest of
 * those revisions. etcd skips top-level ranges but runs nested ranges, so the guard fails on etcd members too.
 */
export function withRevisionGuards(txn: TxnRequest): TxnRequest {
  if (!hasOp(txn, readsAtRevision)) return txn;
  return { compare: txn.compare, success: withGuard(txn.success), failure: withGuard(txn.failure) };
}

function withGuard(ops: readonly RequestOp[]): readonly RequestOp[] {
  const ranges = ops
    .flatMap(({ request: op }) => (op?.case === "requestRange" && op.value.revision !== 0 ? [op.value] : []))
    .sort((a, b) => a.revision - b.revision);
  if (ranges.length === 0) return ops;
  const success = ranges
    .filter((_, i) => i === 0 || i === ranges.length - 1)
    .map(({ key, revision }): RequestOp => {
      const value = codecs.RangeRequest.create({ key, revision, countOnly: true });
      return { request: { case: "requestRange", value } };
    });
  return [...ops, { request: { case: "requestTxn", value: { compare: [], success, failure: [] } } }];
}

type OpTest = (op: RequestOp) => boolean;

/** Says whether any operation passes `test`. This runs for every write transaction, so it creates no closure. */
function hasOp({ success, failure }: TxnRequest, test: OpTest, isRecursive = false): boolean {
  return hasOpIn(success, test, isRecursive) || hasOpIn(failure, test, isRecursive);
}

function hasOpIn(ops: readonly RequestOp[], test: OpTest, isRecursive: boolean): boolean {
  for (const op of ops) {
    if (isRecursive && op.request?.case === "requestTxn" ? hasOp(op.request.value, test, true) : test(op))
      return true;
  }
  return false;
}

function keepsValueOrLease({ request: op }: RequestOp): boolean {
  return op?.case === "requestPut" && (op.value.ignoreValue || op.value.ignoreLease);
}

function deletesToLastKey({ request: op }: RequestOp): boolean {
  return op?.case === "requestDeleteRange" && endOf(op.value.key, op.value.rangeEnd) === undefined;
}

function readsAtRevision({ request: op }: RequestOp): boolean {
  return op?.case === "requestRange" && op.value.revision !== 0;
}

function isUnreadable({ request: op }: RequestOp, store: Store): boolean {
  return op?.case === "requestRange" && validateRange(op.value, store) !== undefined;
}

function needsUncheckedPermission({ request: op }: RequestOp): boolean {
  if (op?.case === "requestPut") return op.value.prevKv || op.value.lease !== noLease;
  return op?.case !== "requestDeleteRange";
}
