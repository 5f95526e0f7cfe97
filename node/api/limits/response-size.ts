// Estimates the memory that a write needs for its response: the previous values of keys, and a transaction's range
// results and sort buffers. It runs the write's reads in advance, and discards the results. Other writes may change the
// size before the entry is applied, so the apply loop enforces a separate limit.

import { endOf, type RangeJob, recordOverheadBytes } from "../../core/mvcc/range/range.ts";
import type { RevisionView } from "../../core/mvcc/range/revision-view.ts";
import { compareBytes } from "../../lib/bytes.ts";
import type { SliceLimits } from "../../lib/job.ts";
import { codecs } from "../../wire/codecs.ts";
import type { DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest } from "../../wire/rpc.ts";

/** An operation that affects the response size: a range, or a put that a later range in the transaction may return. */
export type ResponseOperation = { readonly range: RangeRequest } | { readonly put: PutRequest };

export function opsOfDelete({ key, rangeEnd, prevKv }: DeleteRangeRequest): readonly ResponseOperation[] {
  return prevKv ? [{ range: codecs.RangeRequest.create({ key, rangeEnd }) }] : [];
}

/** Returns the operations of both branches of a transaction, because its compares have not been evaluated yet. */
export function opsOfTxn({ success, failure }: TxnRequest): readonly ResponseOperation[] {
  return [...success, ...failure].flatMap(opsOf);
}

function opsOf({ request }: RequestOp): readonly ResponseOperation[] {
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

export class ResponseSizeEstimator {
  readonly #view: RevisionView;
  readonly #ops: readonly ResponseOperation[];
  #next = 0;
  /** The transaction's puts that precede the next operation. */
  readonly #puts: PutRequest[] = [];
  #job: RangeJob | undefined;
  #bytes = 0;
  #peakBytes = 0;

  constructor(view: RevisionView, ops: readonly ResponseOperation[]) {
    this.#view = view;
    this.#ops = ops;
  }

  /** The memory of the records that were found so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The peak memory so far, including the temporary buffers of sorted ranges. */
  get peakBytes(): number {
    return this.#peakBytes;
  }

  /** Runs one bounded batch: many short ranges, or a part of a long range. Returns true after the last batch. */
  step(limits: SliceLimits): boolean {
    const bytesEnd = this.#bytes + limits.bytesMax;
    for (let records = 0; records < limits.recordsMax && this.#bytes < bytesEnd;) {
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

  /** Starts an operation. Returns its CPU cost as the equivalent number of record reads. */
  #begin(op: ResponseOperation): number {
    if ("put" in op) {
      this.#puts.push(op.put);
      return 0;
    }
    const { revision } = op.range;
    const { currentRevision, compactRevision } = this.#view;
    // A range at a future or compacted revision fails the transaction, so it adds nothing to the response.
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
