// Counts the records in Txn and DeleteRange responses. The records account for most of a response's memory.

import type { OutgoingResponseOp, OutgoingTxnResponse, TxnRequest } from "../../wire/rpc.ts";
import { recordOverheadBytes } from "../mvcc/range/range.ts";

/**
 * Says whether the response to a transaction holds at most `countMax` records. Both branches count, because it is not
 * known yet which one runs. This runs for every transaction, and most of them read a few single keys.
 */
export function returnsFewRecords(request: TxnRequest, countMax: number): boolean {
  return recordsLeft(request, countMax) >= 0;
}

/** Returns `countMax` minus the most records that the response can hold. A negative result means too many records. */
function recordsLeft({ success, failure }: TxnRequest, countMax: number): number {
  let left = countMax;
  for (const ops of [success, failure]) {
    for (const { request: op } of ops) {
      if (op?.case === "requestTxn") left = recordsLeft(op.value, left);
      else if (op !== undefined && (op.case === "requestRange" ? !op.value.countOnly : op.value.prevKv)) {
        left -= op.case === "requestPut" || op.value.rangeEnd.length === 0 ? 1 : Number.POSITIVE_INFINITY;
      }
      if (left < 0) return left;
    }
  }
  return left;
}

/** Returns the memory that these encoded records take. */
export function recordsBytes(records: readonly unknown[]): number {
  let bytes = 0;
  for (const record of records)
    if (record instanceof Uint8Array) bytes += record.length + recordOverheadBytes;
  return bytes;
}

export function txnRecordsBytes({ responses }: OutgoingTxnResponse): number {
  let bytes = 0;
  for (const op of responses) if (!(op instanceof Uint8Array)) bytes += opRecordsBytes(op);
  return bytes;
}

export function opRecordsBytes({ response }: OutgoingResponseOp): number {
  if (response === undefined || response instanceof Uint8Array) return 0;
  const { value } = response;
  if (value instanceof Uint8Array) return 0;
  if ("responses" in value) return txnRecordsBytes(value);
  return recordsBytes("kvs" in value ? value.kvs : "prevKvs" in value ? value.prevKvs : [value.prevKv]);
}
