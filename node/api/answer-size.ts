// Estimates the size of the response to a write: the previous values of keys, and ranges within a transaction. These are
// read while the entry is applied, when nothing may fail. So a request whose response would be too large is refused
// before it is proposed. Other writes may still make the response a little larger.

import type { FixedView } from "../core/mvcc/fixed-view.ts";
import type { SliceLimits } from "../core/mvcc/range.ts";
import type { RangeCheck } from "../core/mvcc/range-check.ts";
import { emptyBytes } from "../lib/bytes.ts";
import { decodeKeyValue } from "../wire/hot-kv.ts";
import type { DeleteRangeRequest, RequestOp, TxnRequest } from "../wire/rpc.ts";

export interface AnsweredRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  /** The most keys that the response can hold. */
  readonly countMax: number;
  /** True when the response holds the keys without their values. */
  readonly isOfKeys: boolean;
}

/** The memory that a record takes besides its bytes. */
const recordOverheadBytes = 128;

/** Returns the range of a deletion if the response holds its records. */
export function rangesOfDelete({ key, rangeEnd, prevKv }: DeleteRangeRequest): readonly AnsweredRange[] {
  if (!prevKv) return [];
  return [{ key, rangeEnd, countMax: rangeEnd.length > 0 ? Number.POSITIVE_INFINITY : 1, isOfKeys: false }];
}

/**
 * Says whether the response to a transaction holds at most `countMax` records. Both branches count, because it is not
 * known yet which one runs. This runs for every transaction, and most of them read a few single keys.
 */
export function answersFewKeys(request: TxnRequest, countMax: number): boolean {
  return answersLeft(request, countMax) >= 0;
}

/** Returns how many further records the response may hold, or a number below zero when it may hold more. */
function answersLeft({ success, failure }: TxnRequest, countMax: number): number {
  let left = countMax;
  for (const ops of [success, failure]) {
    for (const { request: op } of ops) {
      if (op?.case === "requestTxn") left = answersLeft(op.value, left);
      else if (op !== undefined && (op.case === "requestRange" ? !op.value.countOnly : op.value.prevKv)) {
        left -= op.case === "requestPut" || op.value.rangeEnd.length === 0 ? 1 : Number.POSITIVE_INFINITY;
      }
      if (left < 0) return left;
    }
  }
  return left;
}

/** Returns the ranges of a transaction whose records the response may hold, those of both branches. */
export function rangesOfTxn({ success, failure }: TxnRequest): readonly AnsweredRange[] {
  return [...success, ...failure].flatMap(rangesOfOp);
}

function rangesOfOp({ request }: RequestOp): readonly AnsweredRange[] {
  switch (request?.case) {
    case "requestTxn":
      return rangesOfTxn(request.value);
    case "requestDeleteRange":
      return rangesOfDelete(request.value);
    case "requestPut":
      return rangesOfDelete({ key: request.value.key, rangeEnd: emptyBytes, prevKv: request.value.prevKv });
    case "requestRange": {
      const { key, rangeEnd, limit, countOnly, keysOnly } = request.value;
      if (countOnly) return [];
      const countMax = rangeEnd.length === 0 ? 1 : limit > 0 ? limit : Number.POSITIVE_INFINITY;
      return [{ key, rangeEnd, countMax, isOfKeys: keysOnly }];
    }
    case undefined:
      return [];
  }
}

export class AnswerSize {
  readonly #view: FixedView;
  readonly #ranges: readonly AnsweredRange[];
  readonly #bytesMax: number;
  /** The number of ranges that were begun. */
  #begun = 0;
  #check: RangeCheck | undefined;
  #records = 0;
  #bytes = 0;

  constructor(view: FixedView, ranges: readonly AnsweredRange[], bytesMax: number) {
    this.#view = view;
    this.#ranges = ranges;
    this.#bytesMax = bytesMax;
  }

  /** The size of the records that were found so far. */
  get bytes(): number {
    return this.#bytes;
  }

  get isTooLarge(): boolean {
    return this.#bytes > this.#bytesMax;
  }

  /**
   * Does one slice, of many short ranges or a part of a long one. Returns true when it is known whether the response is too
   * large.
   */
  step(limits: SliceLimits): boolean {
    const [recordsBefore, bytesBefore] = [this.#records, this.#bytes];
    for (let ranges = 1; ; ranges++) {
      this.#check ??= this.#next();
      if (this.#check === undefined) return true;
      const isRead = this.#check.step(limits);
      if (isRead) this.#check = undefined;
      if (this.isTooLarge || (isRead && this.#begun === this.#ranges.length)) return true;
      const records = ranges + this.#records - recordsBefore;
      if (!isRead || records >= limits.recordsMax || this.#bytes - bytesBefore >= limits.bytesMax)
        return false;
    }
  }

  #next(): RangeCheck | undefined {
    const range = this.#ranges[this.#begun];
    if (range === undefined) return undefined;
    this.#begun++;
    let countLeft = range.countMax;
    return this.#view.startCheck(range, (record) => {
      const valueBytes = range.isOfKeys ? decodeKeyValue(record).value.length : 0;
      this.#records++;
      this.#bytes += record.length - valueBytes + recordOverheadBytes;
      return --countLeft > 0 && !this.isTooLarge;
    });
  }
}
