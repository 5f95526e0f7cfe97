// Runs transactions in three steps. First, the compares choose the branches, based on the state before the transaction.
// Then every operation of these branches is validated. If all are valid, they run in order. So a transaction runs
// completely or not at all.

import { must, never } from "../../lib/assert.ts";
import { compareBytes, emptyBytes } from "../../lib/bytes.ts";
import { KeyRangeSet } from "../../lib/collections/key-range-set.ts";
import { sortKeyOf } from "../../lib/collections/sort-key.ts";
import { type LeaseId, noLease, noNode } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  type KeyValue,
  type OutgoingDeleteRangeResponse,
  type OutgoingPutResponse,
  type OutgoingRangeResponse,
  type OutgoingResponseOp,
  type OutgoingTxnResponse,
  type PutRequest,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
} from "../../wire/rpc.ts";
import type { Version } from "../mvcc/index/version.ts";
import { endOf, type RangeOutcome, type RangeRequest, type RangeResult } from "../mvcc/range/range.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";

/** The read-only view of the store against which a transaction's compares and validation run. */
export interface TxnView {
  readonly currentRevision: number;
  readonly compactRevision: number;
  range(request: RangeRequest): RangeOutcome;
  /** Returns a key's current version from the key index, or undefined if the key does not exist. */
  versionOf(key: Uint8Array): Version | undefined;
  hasLease(id: LeaseId): boolean;
  /** Precomputed compare results. Large transactions evaluate their compares in advance, in batches. */
  readonly compared?: ReadonlyMap<Compare, boolean>;
}

/** The chosen branches (true for success): first of the transaction, then of each nested one that runs, depth first. */
export type TxnPath = readonly boolean[];

export type TxnRejection = "compacted" | "futureRevision" | "keyNotFound" | "leaseNotFound";

/** Says whether both branches contain only ranges. Such a transaction bypasses the Raft log. */
export function isReadOnly(request: TxnRequest): boolean {
  return isEveryOp(request, ({ request: op }) => op?.case === "requestRange");
}

/** Says whether the transaction contains only serializable ranges. */
export function isSerializable(request: TxnRequest): boolean {
  return isEveryOp(request, ({ request: op }) => op?.case === "requestRange" && op.value.serializable);
}

function isEveryOp({ success, failure }: TxnRequest, test: (op: RequestOp) => boolean): boolean {
  return success.every(test) && failure.every(test);
}

export function pathOf(request: TxnRequest, view: TxnView): TxnPath {
  const path: boolean[] = [];
  const walk = (txn: TxnRequest): void => {
    const isSuccess = txn.compare.every((compare) => evaluateCompare(compare, view));
    path.push(isSuccess);
    for (const { request: op } of isSuccess ? txn.success : txn.failure) {
      if (op?.case === "requestTxn") walk(op.value);
    }
  };
  walk(request);
  return path;
}

/** Returns why the chosen branches cannot run, or undefined if none of their operations will fail. */
export function validateTxn(request: TxnRequest, path: TxnPath, view: TxnView): TxnRejection | undefined {
  const check = checkOps(opsTaken(request, path), view);
  for (;;) {
    const { done, value } = check.next();
    if (done === true) return value;
  }
}

/** Validates the operations incrementally, for `validateTxn`. Yields after each operation that needs a read. */
export function* checkOps(
  ops: readonly RequestOp[],
  view: TxnView,
): Generator<undefined, TxnRejection | undefined, undefined> {
  const deletes: DeleteRangeRequest[] = [];
  /** The keys that earlier deletes of this transaction remove. The set is filled only when a put needs it. */
  const deleted = new KeyRangeSet();
  let deletesAdded = 0;
  for (const { request: op } of ops) {
    let rejection: TxnRejection | undefined;
    if (op?.case === "requestRange") rejection = validateRange(op.value, view);
    else if (op?.case === "requestDeleteRange") deletes.push(op.value);
    else if (op?.case === "requestPut") {
      const needsExisting = op.value.ignoreValue || op.value.ignoreLease;
      if (needsExisting) {
        while (deletesAdded < deletes.length) addDeletedRange(deleted, deletes[deletesAdded++]);
      }
      rejection = validatePut(op.value, view, needsExisting && deleted.has(sortKeyOf(op.value.key)));
      if (needsExisting) yield;
    }
    if (rejection !== undefined) return rejection;
  }
  return undefined;
}

function addDeletedRange(deleted: KeyRangeSet, request: DeleteRangeRequest | undefined): void {
  if (request === undefined) return;
  const { key, rangeEnd } = request;
  const end = endOf(key, rangeEnd);
  if (rangeEnd.length === 0) deleted.addKey(sortKeyOf(key));
  else deleted.add(sortKeyOf(key), end === undefined ? undefined : sortKeyOf(end));
}

/** Runs the chosen branches. `validateTxn` must have returned undefined before. */
export function runTxn(request: TxnRequest, path: TxnPath, target: WriteTxn): OutgoingTxnResponse {
  return run(request, { path, position: 0 }, (op) => runSingleOp(op, target));
}

/** Builds the response of a transaction whose operations ran one by one, from their responses in the same order. */
export function txnResponse(
  request: TxnRequest,
  path: TxnPath,
  responses: readonly OutgoingResponseOp[],
): OutgoingTxnResponse {
  let next = 0;
  return run(request, { path, position: 0 }, () =>
    must(responses[next++], "an operation of a transaction has no response"),
  );
}

/** Runs a read-only transaction. `validateTxn` must have returned undefined before. */
export function runReadOnlyTxn(request: TxnRequest, path: TxnPath, view: TxnView): OutgoingTxnResponse {
  return run(request, { path, position: 0 }, (op) => {
    if (op.request?.case !== "requestRange")
      throw new Error("a read-only transaction contains an operation that is not a range");
    return rangeOp(view.range(op.request.value));
  });
}

/** Returns the header of a response inside a transaction, which holds only the revision. */
function innerHeader(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: noNode, revision, raftTerm: 0 };
}

export function rangeResponse(header: ResponseHeader, result: RangeResult): OutgoingRangeResponse {
  return { header, kvs: result.kvs, more: result.more, count: result.count };
}

interface PathWalk {
  readonly path: TxnPath;
  position: number;
}

function run(
  request: TxnRequest,
  walk: PathWalk,
  runOp: (op: RequestOp) => OutgoingResponseOp,
): OutgoingTxnResponse {
  const succeeded = must(
    walk.path[walk.position++],
    "the chosen branches do not cover every nested transaction",
  );
  const responses = (succeeded ? request.success : request.failure).map((op): OutgoingResponseOp => {
    if (op.request?.case !== "requestTxn") return runOp(op);
    return { response: { case: "responseTxn", value: run(op.request.value, walk, runOp) } };
  });
  return { header: innerHeader(0), succeeded, responses };
}

export function runSingleOp({ request: op }: RequestOp, target: WriteTxn): OutgoingResponseOp {
  switch (op?.case) {
    case "requestRange":
      return rangeOp(target.range(op.value));
    case "requestPut":
      return { response: { case: "responsePut", value: put(op.value, target) } };
    case "requestDeleteRange":
      return { response: { case: "responseDeleteRange", value: deleteRange(op.value, target) } };
    case "requestTxn":
      throw new Error("a nested transaction was run as a single operation");
    case undefined:
      return { response: undefined };
    default:
      return never(op);
  }
}

/** Puts a key. `validatePut` must have returned undefined before. */
export function put(request: PutRequest, target: WriteTxn): OutgoingPutResponse {
  const outcome = target.put(request);
  if (!outcome.ok) throw new Error("a put was rejected in a transaction although its check had passed");
  return { header: innerHeader(target.revision), prevKv: outcome.previous };
}

export function deleteRange(request: DeleteRangeRequest, target: WriteTxn): OutgoingDeleteRangeResponse {
  const { deleted, previous } = target.deleteRange(request);
  return deleteRangeResponse(target.revision, deleted, previous);
}

export function deleteRangeResponse(
  revision: number,
  deleted: number,
  previous: readonly Uint8Array[],
): OutgoingDeleteRangeResponse {
  return { header: innerHeader(revision), deleted, prevKvs: previous };
}

export function rangeOp(outcome: RangeOutcome): OutgoingResponseOp {
  if (!outcome.ok)
    throw new Error(`a range failed in a transaction although its check had passed: ${outcome.reason}`);
  return {
    response: { case: "responseRange", value: rangeResponse(innerHeader(outcome.revision), outcome) },
  };
}

/** Returns the operations of the chosen branches in order, with nested transactions flattened. */
export function opsTaken(
  request: TxnRequest,
  path: TxnPath,
  walk: PathWalk = { path, position: 0 },
): readonly RequestOp[] {
  const isSuccess = must(path[walk.position++], "the chosen branches do not cover every nested transaction");
  const ops = isSuccess ? request.success : request.failure;
  // This runs for every transaction, and most of them have no nested one.
  if (!ops.some(isNested)) return ops;
  return ops.flatMap((op) =>
    op.request?.case === "requestTxn" ? opsTaken(op.request.value, path, walk) : [op],
  );
}

function isNested({ request }: RequestOp): boolean {
  return request?.case === "requestTxn";
}

export function validateRange(
  { revision }: RangeRequest,
  view: Pick<TxnView, "currentRevision" | "compactRevision">,
): TxnRejection | undefined {
  if (revision === 0) return undefined;
  if (revision > view.currentRevision) return "futureRevision";
  return revision < view.compactRevision ? "compacted" : undefined;
}

/**
 * Returns why a put cannot run. A put with ignoreValue or ignoreLease is also rejected if an earlier delete in the same
 * transaction removes its key, which the caller indicates with `isDeleted`.
 */
export function validatePut(
  { key, lease, ignoreValue, ignoreLease }: PutRequest,
  view: TxnView,
  isDeleted = false,
): TxnRejection | undefined {
  if ((ignoreValue || ignoreLease) && (isDeleted || view.versionOf(key) === undefined)) return "keyNotFound";
  return lease !== noLease && !view.hasLease(lease) ? "leaseNotFound" : undefined;
}

const missingKeyValue: KeyValue = {
  key: emptyBytes,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: emptyBytes,
  lease: noLease,
};

/**
 * Evaluates a compare. A key that does not exist compares like one whose fields are zero. It has no value, so a compare
 * by value is false.
 */
export function evaluateCompare(compare: Compare, view: TxnView): boolean {
  const known = view.compared?.get(compare);
  if (known !== undefined) return known;
  const { key, rangeEnd, target } = compare;
  // kube-apiserver compares a revision in every write. The key index has the revisions, so the value is not read.
  if (rangeEnd.length === 0 && target !== CompareTarget.VALUE) {
    const found = view.versionOf(key);
    if (found === undefined) return evaluateForMissingKey(compare);
    const { createRevision, main: modRevision, version, lease } = found;
    return matches(compare, { key, createRevision, modRevision, version, value: emptyBytes, lease });
  }
  const result = view.range({ ...defaultRange, key, rangeEnd });
  if (!result.ok) return false;
  if (result.kvs.length === 0) return evaluateForMissingKey(compare);
  return result.kvs.every((kv) => matches(compare, decodeKeyValue(kv)));
}

export function evaluateForMissingKey(compare: Compare): boolean {
  return compare.target !== CompareTarget.VALUE && matches(compare, missingKeyValue);
}

/** Says whether one key passes the compare. */
export function matches({ result, target, targetUnion }: Compare, kv: KeyValue): boolean {
  const order = orderOf(target, targetUnion, kv);
  switch (result) {
    case CompareResult.EQUAL:
      return order === 0;
    case CompareResult.NOT_EQUAL:
      return order !== 0;
    case CompareResult.GREATER:
      return order > 0;
    case CompareResult.LESS:
      return order < 0;
    default:
      return true;
  }
}

/** Orders a key's field against the operand. As in etcd, an operand that does not match the target counts as zero. */
function orderOf(target: number, operand: Compare["targetUnion"], kv: KeyValue): number {
  switch (target) {
    case CompareTarget.VALUE:
      return compareBytes(kv.value, operand?.case === "value" ? operand.value : emptyBytes);
    case CompareTarget.CREATE:
      return kv.createRevision - (operand?.case === "createRevision" ? operand.value : 0);
    case CompareTarget.MOD:
      return kv.modRevision - (operand?.case === "modRevision" ? operand.value : 0);
    case CompareTarget.VERSION:
      return kv.version - (operand?.case === "version" ? operand.value : 0);
    case CompareTarget.LEASE: {
      const lease = operand?.case === "lease" ? operand.value : noLease;
      return kv.lease < lease ? -1 : kv.lease > lease ? 1 : 0;
    }
    default:
      return 0;
  }
}

const defaultRange: RangeRequest = codecs.RangeRequest.create();
