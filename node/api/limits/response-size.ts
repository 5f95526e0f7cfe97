// Estimates the memory that a write needs for its response: the previous values of keys, and the ranges of a
// transaction with the keys that they sort. It runs the same range jobs as the write will, and discards the results.
// Other writes may change the result before the entry is applied, so the apply loop enforces a separate limit.

import type { FixedView } from "../../core/mvcc/range/fixed-view.ts";
import { endOf, type RangeJob, recordOverheadBytes, type SliceLimits } from "../../core/mvcc/range/range.ts";
import { compareBytes } from "../../lib/bytes.ts";
import { codecs } from "../../wire/codecs.ts";
import type { DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest } from "../../wire/rpc.ts";

/** A read whose records the response holds, or a put that later reads of the same transaction may find. */
export type SizedOp = { readonly range: RangeRequest } | { readonly put: PutRequest };

export function opsOfDelete({ key, rangeEnd, prevKv }: DeleteRangeRequest): readonly SizedOp[] {
  return prevKv ? [{ range: codecs.RangeRequest.create({ key, rangeEnd }) }] : [];
}

/** Returns the operations of both branches, because it is not known yet which one runs. */
export function opsOfTxn({ success, failure }: TxnRequest): readonly SizedOp[] {
  return [...success, ...failure].flatMap(opsOf);
}

function opsOf({ request }: RequestOp): readonly SizedOp[] {
  switch (request?.case) {
    case "requestTxn":
      return opsOfTxn(request.value);
    case "requestDeleteRange":
      return opsOfDelete(request.value);
    case "requestPut": {
      const put = request.value;
      return put.prevKv ? [{ range: codecs.RangeRequest.create({ key: put.key }) }, { put }] : [{ put }];
    }
    case "requestRange":
      return request.value.countOnly ? [] : [{ range: request.value }];
    case undefined:
      return [];
  }
}

export class ResponseSize {
  readonly #view: FixedView;
  readonly #ops: readonly SizedOp[];
  #next = 0;
  /** The transaction's puts that precede the next operation. */
  readonly #puts: PutRequest[] = [];
  #job: RangeJob | undefined;
  #bytes = 0;
  #peakBytes = 0;

  constructor(view: FixedView, ops: readonly SizedOp[]) {
    this.#view = view;
    this.#ops = ops;
  }

  /** The memory of the records that were found so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The peak memory so far, including the keys and values that a range sorts. */
  get peakBytes(): number {
    return this.#peakBytes;
  }

  /** Runs one slice: many short ranges, or a part of a long range. Returns true after the last slice. */
  step(limits: SliceLimits): boolean {
    const bytesEnd = this.#bytes + limits.bytesMax;
    for (let records = 0; records < limits.recordsMax && this.#bytes < bytesEnd; ) {
      const job = this.#job;
      if (job === undefined) {
        const op = this.#ops[this.#next++];
        if (op === undefined) return true;
        records += this.#begin(op);
        continue;
      }
      const isDone = job.step(limits);
      this.#bytes += job.heldBytes;
      this.#peakBytes = Math.max(this.#peakBytes, this.#bytes + job.sortedBytes);
      job.takeKvs();
      if (!isDone) return false;
      records += Math.max(1, job.result().count);
      this.#job = undefined;
    }
    return this.#job === undefined && this.#next >= this.#ops.length;
  }

  /** Starts an operation. Returns its cost, measured in records. */
  #begin(op: SizedOp): number {
    if ("put" in op) {
      this.#puts.push(op.put);
      return 0;
    }
    const { revision } = op.range;
    const { currentRevision, compactRevision } = this.#view;
    // The transaction will be rejected if this range runs.
    if (revision > currentRevision || (revision > 0 && revision < compactRevision)) return 0;
    this.#job = this.#view.startRange(op.range);
    if (revision > 0) return 0;
    this.#bytes += ownPutsBytes(op.range, this.#puts);
    return Math.floor(this.#puts.length / comparisonsPerRecord);
  }
}

/** The number of key comparisons that take as long as reading one record. */
const comparisonsPerRecord = 20;

/** Returns an upper bound on the memory that the transaction's own puts add to one of its ranges. */
function ownPutsBytes({ key, rangeEnd, keysOnly, limit }: RangeRequest, puts: readonly PutRequest[]): number {
  const end = endOf(key, rangeEnd);
  let sumBytes = 0;
  let largestBytes = 0;
  for (const put of puts) {
    if (compareBytes(put.key, key) < 0 || (end !== undefined && compareBytes(put.key, end) >= 0)) continue;
    const bytes = recordOverheadBytes + put.key.length + (keysOnly ? 0 : put.value.length);
    sumBytes += bytes;
    largestBytes = Math.max(largestBytes, bytes);
  }
  return limit > 0 ? Math.min(sumBytes, limit * largestBytes) : sumBytes;
}
