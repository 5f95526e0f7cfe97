// Lists the keys that a request reads or changes, and matches them against prefixes.

import { isReadOnly } from "../../core/apply/txn.ts";
import { endOf } from "../../core/mvcc/range/range.ts";
import { never } from "../../lib/assert.ts";
import { compareBytes, emptyBytes, prefixEnd } from "../../lib/bytes.ts";
import { type LeaseId, noLease } from "../../lib/ids.ts";
import type { OutgoingTxnResponse, TxnRequest } from "../../wire/rpc.ts";
import type { KeyOperation, Subject } from "./entry.ts";

interface Range {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

const allKeysEnd = Uint8Array.of(0);

/** It covers the compares and both branches of a transaction at the default of `--max-txn-ops`, which is 128. */
const rejectedOperationsMax = 512;

/** Keeps operations up to a limit, and counts the rest. */
class OperationList {
  readonly keys: KeyOperation[] = [];
  omittedKeys = 0;
  readonly #lengthMax: number;

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax;
  }

  push(operation: KeyOperation): void {
    if (this.keys.length < this.#lengthMax) this.keys.push(operation);
    else this.omittedKeys++;
  }
}

export function putOf({ key, lease }: { readonly key: Uint8Array; readonly lease: LeaseId }): KeyOperation {
  return {
    op: "put",
    key,
    rangeEnd: emptyBytes,
    lease: lease === noLease ? undefined : lease,
    deleted: undefined,
  };
}

export function rangeOf(op: KeyOperation["op"], { key, rangeEnd }: Range, deleted?: number): KeyOperation {
  return { op, key, rangeEnd, lease: undefined, deleted };
}

export function deleteOf(key: Uint8Array, deleted?: number): KeyOperation {
  return rangeOf("delete", { key, rangeEnd: emptyBytes }, deleted);
}

export function prefixOf(op: KeyOperation["op"], prefix: Uint8Array): KeyOperation {
  return rangeOf(op, { key: prefix, rangeEnd: prefixEnd(prefix) ?? allKeysEnd });
}

/**
 * Returns the operations of the branches that ran, in order. Without a response, it returns the compares and both
 * branches, because any of them may have caused the rejection, or may have run.
 */
export function operationsOfTxn(request: TxnRequest, response?: OutgoingTxnResponse): KeyOperation[] {
  const operations = new OperationList(Number.POSITIVE_INFINITY);
  // A client can learn a value through compares alone, so they are part of a read.
  if (response !== undefined && isReadOnly(request)) appendCompares(operations, request);
  appendTxn(operations, request, response);
  return operations.keys;
}

/**
 * Lists the first operations of a rejected transaction. Any client can send one with hundreds of thousands, and
 * matching and encoding them all would delay other requests.
 */
export function rejectedTxnSubject(request: TxnRequest): Subject {
  const operations = new OperationList(rejectedOperationsMax);
  appendTxn(operations, request, undefined);
  return { keys: operations.keys, omittedKeys: operations.omittedKeys };
}

function appendTxn(to: OperationList, request: TxnRequest, response: OutgoingTxnResponse | undefined): void {
  if (response === undefined) appendCompares(to, request);
  if (response?.succeeded !== false) appendBranch(to, request.success, response);
  if (response?.succeeded !== true) appendBranch(to, request.failure, response);
}

function appendCompares(to: OperationList, { compare }: TxnRequest): void {
  for (const one of compare) to.push(rangeOf("compare", one));
}

function appendBranch(
  to: OperationList,
  branch: TxnRequest["success"],
  response: OutgoingTxnResponse | undefined,
): void {
  for (let i = 0; i < branch.length; i++) {
    const op = branch[i]?.request;
    const result = decoded(response?.responses[i])?.response;
    switch (op?.case) {
      case "requestPut":
        to.push(putOf(op.value));
        break;
      case "requestRange":
        to.push(rangeOf("get", op.value));
        break;
      case "requestDeleteRange": {
        const deleted = result?.case === "responseDeleteRange" ? decoded(result.value)?.deleted : undefined;
        to.push(rangeOf("delete", op.value, deleted));
        break;
      }
      case "requestTxn":
        appendTxn(to, op.value, result?.case === "responseTxn" ? decoded(result.value) : undefined);
        break;
      case undefined:
        break;
      default:
        never(op);
    }
  }
}

/** Returns a test that is true if an operation's key or range includes any key with one of the prefixes. */
export function prefixMatcher(prefixes: readonly Uint8Array[]): (operation: Range) => boolean {
  const ranges = prefixes.map((start) => ({ start, end: prefixEnd(start) }));
  return ({ key, rangeEnd }) => {
    for (const { start, end } of ranges) {
      if (end !== undefined && compareBytes(key, end) >= 0) continue;
      if (compareBytes(key, start) >= 0) return true;
      if (rangeEnd.length === 0) continue;
      const operationEnd = endOf(key, rangeEnd);
      if (operationEnd === undefined || compareBytes(start, operationEnd) < 0) return true;
    }
    return false;
  };
}

/** The type of a response allows encoded bytes in place of any nested message, although handlers encode only records. */
export function decoded<Message>(message: Message | Uint8Array | undefined): Message | undefined {
  return message instanceof Uint8Array ? undefined : message;
}
