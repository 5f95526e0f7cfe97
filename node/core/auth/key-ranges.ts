// The keys that a user may read, or write: the union of all granted ranges. Adjacent and overlapping ranges are merged,
// so that a request may span several of them. The tests compare it with a key-by-key check.

import { compareBytes, emptyBytes, successor } from "../../lib/bytes.ts";

/** The exclusive end of a range. Undefined means that the range has no upper bound. */
type End = Uint8Array | undefined;

interface Interval {
  readonly start: Uint8Array;
  readonly end: End;
}

/**
 * A key range in the format of requests and permissions. An empty `rangeEnd` means `key` alone, and a single zero byte
 * means all keys from `key` on.
 */
export interface RequestRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export class KeyRanges {
  /** The granted ranges in ascending order. No two of them overlap or are adjacent. */
  readonly #intervals: readonly Interval[];

  constructor(granted: readonly RequestRange[]) {
    const intervals: Interval[] = [];
    const ascending = granted
      .map(({ key, rangeEnd }) => ({ start: key, end: endOf(key, rangeEnd) }))
      .sort((a, b) => compareBytes(a.start, b.start));
    for (const next of ascending) {
      const last = intervals.at(-1);
      if (last === undefined || isBefore(last.end, next.start)) intervals.push(next);
      else if (last.end !== undefined && (next.end === undefined || isBefore(last.end, next.end))) {
        intervals[intervals.length - 1] = { start: last.start, end: next.end };
      }
    }
    this.#intervals = intervals;
  }

  /**
   * Says whether every key of the range was granted. As in etcd, a range that ends before it starts needs only its first
   * key. This runs for every key and range of a request.
   */
  covers(key: Uint8Array, rangeEnd: Uint8Array = emptyBytes): boolean {
    const interval = this.#floorInterval(key);
    if (interval === undefined) return false;
    const { end } = interval;
    if (end === undefined) return true;
    if (compareBytes(key, end) >= 0) return false;
    if (rangeEnd.length === 0) return true;
    const wanted = endOf(key, rangeEnd);
    return wanted !== undefined && compareBytes(wanted, end) <= 0;
  }

  /** Returns the granted parts of [start, end) in ascending order. Without `end`, the range goes up to the last key. */
  within(start: Uint8Array, end: End): readonly Interval[] {
    return this.#intervals
      .map((granted) => ({
        start: compareBytes(granted.start, start) > 0 ? granted.start : start,
        end: end === undefined || isBefore(granted.end, end) ? granted.end : end,
      }))
      .filter((part) => part.end === undefined || compareBytes(part.start, part.end) < 0);
  }

  /** Returns the last interval that starts at or before the key. */
  #floorInterval(key: Uint8Array): Interval | undefined {
    const intervals = this.#intervals;
    let low = 0;
    let high = intervals.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes((intervals[middle] as Interval).start, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return intervals[low - 1];
  }
}

export const allKeys = new KeyRanges([{ key: emptyBytes, rangeEnd: Uint8Array.of(0) }]);

function isBefore(end: End, start: Uint8Array): boolean {
  return end !== undefined && compareBytes(end, start) < 0;
}

function isFromKey(rangeEnd: Uint8Array): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

function endOf(key: Uint8Array, rangeEnd: Uint8Array): End {
  if (rangeEnd.length > 0) return isFromKey(rangeEnd) ? undefined : rangeEnd;
  return successor(key);
}
