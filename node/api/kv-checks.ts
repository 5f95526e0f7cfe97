// Validates KV requests. The checks run in etcd's order, so a request with two mistakes gets the same error as from
// etcd.

import { KeyRangeSet } from "../lib/collections/key-range-set.ts";
import { type SortKey, sortKeyOf } from "../lib/collections/sort-key.ts";
import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "../wire/rpc.ts";
import { apiError } from "./errors.ts";

const sortOrders: ReadonlySet<number> = new Set(Object.values(SortOrder));
const sortTargets: ReadonlySet<number> = new Set(Object.values(SortTarget));

/** Throws ApiError if the range is invalid. */
export function checkRange(request: RangeRequest): void {
  if (request.key.length === 0) throw apiError("emptyKey");
  if (!sortOrders.has(request.sortOrder) || !sortTargets.has(request.sortTarget)) {
    throw apiError("invalidSortOption");
  }
}

/** Throws ApiError if the put is invalid. */
export function checkPut(request: PutRequest): void {
  if (request.key.length === 0) throw apiError("emptyKey");
  if (request.ignoreValue && request.value.length > 0) throw apiError("valueProvided");
  if (request.ignoreLease && request.lease !== 0n) throw apiError("leaseProvided");
}

/** Throws ApiError if the deletion is invalid. */
export function checkDeleteRange(request: DeleteRangeRequest): void {
  if (request.key.length === 0) throw apiError("emptyKey");
}

/**
 * Throws ApiError if the transaction is invalid. `opsMax` limits the compares and each branch. The limit of a nested
 * transaction is `opsMax` minus the longest list of its parent.
 */
export function checkTxn(request: TxnRequest, opsMax: number): void {
  checkTxnOps(request, opsMax);
  checkDuplicateKeys(request.success);
  checkDuplicateKeys(request.failure);
}

function checkTxnOps(request: TxnRequest, opsMax: number): void {
  const count = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (count > opsMax) throw apiError("tooManyOps");
  for (const compare of request.compare) if (compare.key.length === 0) throw apiError("emptyKey");
  for (const op of request.success) checkOp(op, opsMax - count);
  for (const op of request.failure) checkOp(op, opsMax - count);
}

function checkOp({ request }: RequestOp, opsMax: number): void {
  switch (request?.case) {
    case "requestRange":
      checkRange(request.value);
      break;
    case "requestPut":
      checkPut(request.value);
      break;
    case "requestDeleteRange":
      checkDeleteRange(request.value);
      break;
    case "requestTxn":
      checkTxnOps(request.value, opsMax);
      break;
    case undefined:
      throw apiError("keyNotFound");
  }
}

/** The keys that a list of operations may put and delete. */
interface Changes {
  readonly puts: Set<SortKey>;
  readonly deletes: KeyRangeSet;
}

/** Rejects operations that change the same key. The check is skipped in the common case of at most one write. */
function checkDuplicateKeys(ops: readonly RequestOp[]): void {
  let count = 0;
  for (const { request } of ops) {
    if (request?.case === "requestTxn") count = 2;
    else if (request?.case !== "requestRange") count++;
  }
  if (count > 1) changesOf(ops);
}

/**
 * Collects the changes of a list of operations. Rejects a key that two operations would put, or that one would put and
 * another delete, if both operations can run. Only one branch of a nested transaction can run. Deletes may overlap.
 */
function changesOf(ops: readonly RequestOp[]): Changes {
  let puts = new Set<SortKey>();
  const deletes = new KeyRangeSet();
  for (const { request } of ops) {
    if (request?.case !== "requestDeleteRange") continue;
    const { key, rangeEnd } = request.value;
    const start = sortKeyOf(key);
    // The range end is compared literally, so "\0" does not mean "up to the last key" here.
    if (rangeEnd.length > 0) deletes.add(start, sortKeyOf(rangeEnd));
    else deletes.addKey(start);
  }
  for (const { request } of ops) {
    if (request?.case !== "requestTxn") continue;
    const success = changesOf(request.value.success);
    const failure = changesOf(request.value.failure);
    const nested = mergeSets(success.puts, failure.puts);
    if (puts.size === 0 && deletes.isEmpty) puts = nested;
    else for (const key of nested) addPut(key, { puts, deletes });
    deletes.absorb(success.deletes);
    deletes.absorb(failure.deletes);
  }
  for (const { request } of ops) {
    if (request?.case === "requestPut") addPut(sortKeyOf(request.value.key), { puts, deletes });
  }
  return { puts, deletes };
}

function addPut(key: SortKey, { puts, deletes }: Changes): void {
  if (puts.has(key) || deletes.has(key)) throw apiError("duplicateKey");
  puts.add(key);
}

/** Adds the smaller set to the larger one. */
function mergeSets(a: Set<SortKey>, b: Set<SortKey>): Set<SortKey> {
  const [large, small] = a.size < b.size ? [b, a] : [a, b];
  for (const key of small) large.add(key);
  return large;
}
