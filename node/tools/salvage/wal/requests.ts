// Takes the request of a WAL entry apart.

import type { Operations } from "../../../core/apply/applier.ts";
import { equalBytes } from "../../../lib/bytes.ts";
import { FatalError } from "../../../lib/fatal.ts";
import { noLease } from "../../../lib/ids.ts";
import type { Entry } from "../../../wire/raft.ts";
import {
  CompareResult,
  CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type TxnRequest,
} from "../../../wire/rpc.ts";
import { requestOf } from "../../archive/restore/replay.ts";

/** Throws an Error if this version does not understand the entry. */
export function operationsOf(entry: Entry): Operations {
  return requestOf(entry, "the WAL") ?? {};
}

/** Returns undefined for an entry that this version cannot apply, such as a password that etcd 3.4 wrote in clear text. */
export function knownOperationsOf(entry: Entry): Operations | undefined {
  try {
    return operationsOf(entry);
  } catch (error) {
    if (error instanceof Error && error.cause instanceof FatalError) return undefined;
    throw error;
  }
}

/** Returns a transaction and those nested in it. */
export function txnsIn(txn: TxnRequest | undefined): TxnRequest[] {
  if (txn === undefined) return [];
  return [txn, ...opsOf(txn).flatMap((op) => (op?.case === "requestTxn" ? txnsIn(op.value) : []))];
}

/** Returns the puts in all branches of a request. */
export function putsOf({ put, txn }: Operations): PutRequest[] {
  if (put !== undefined) return [put];
  return txnsIn(txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestPut" ? [op.value] : []));
}

/** Returns the deletions in all branches of a request. */
export function deletionsOf({ deleteRange, txn }: Operations): DeleteRangeRequest[] {
  if (deleteRange !== undefined) return [deleteRange];
  return txnsIn(txn)
    .flatMap(opsOf)
    .flatMap((op) => (op?.case === "requestDeleteRange" ? [op.value] : []));
}

/** Says whether the writes of a request succeed whatever the store holds, unless authentication or an alarm rejects it. */
export function isUnconditional(request: Operations): boolean {
  const { compare = [], success = [], failure = [] } = request.txn ?? {};
  return (
    compare.length + failure.length === 0 &&
    success.every(({ request: op }) => op?.case === "requestPut" || op?.case === "requestDeleteRange") &&
    putsOf(request).every(isAlwaysValid)
  );
}

/**
 * Recognizes a transaction as kube-apiserver sends it: one write, which succeeds if and only if its key has a certain
 * mod revision. Returns that revision, which is 0 if the key must not exist.
 */
export function guardOf(request: Operations): number | undefined {
  const { compare = [], success = [] } = request.txn ?? {};
  const [condition] = compare;
  const puts = putsOf(request);
  const writeCount = puts.length + deletionsOf(request).length;
  if (condition === undefined || compare.length > 1 || success.length !== 1 || writeCount !== 1)
    return undefined;
  const op = success[0]?.request;
  const isPut = op?.case === "requestPut" && isAlwaysValid(op.value);
  const isDeletion = op?.case === "requestDeleteRange" && op.value.rangeEnd.length === 0;
  const { key, rangeEnd, target, result, targetUnion } = condition;
  const isOnOwnKey = (isPut || isDeletion) && rangeEnd.length === 0 && equalBytes(key, op.value.key);
  if (!isOnOwnKey || target !== CompareTarget.MOD || result !== CompareResult.EQUAL) return undefined;
  return targetUnion?.case === "modRevision" ? targetUnion.value : 0;
}

function isAlwaysValid({ key, lease, ignoreValue, ignoreLease }: PutRequest): boolean {
  return key.length > 0 && lease === noLease && !ignoreValue && !ignoreLease;
}

function opsOf({ success, failure }: TxnRequest) {
  return [...success, ...failure].map(({ request }) => request);
}
