// Counts the keys in a range at the current revision without visiting all of them. The key space is divided into
// segments of a few hundred keys, and each segment knows its count. So a query only visits keys in the two segments at
// its ends. The segments take less than a byte per key and are not persisted. They are built in slices once a store has
// many keys.
//
// A transaction's changes are added when its revision is published. While a transaction runs, no segment is built or
// split, so the count of every segment is exact.

import { assert } from "../../../lib/assert.ts";
import type { BackendReader } from "../../../lib/backend.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import type { Revision } from "../revision.ts";
import { VersionWalk, type WalkRange } from "./version-walk.ts";

interface Segment {
  /** The first key of the segment. The segment extends to the start of the next segment. */
  readonly start: SortKey;
  count: number;
  /** The pending change to the count from the revision that is being written. */
  pendingDelta: number;
  isDirty: boolean;
}

/** A part of the key space with the number of its keys at one revision. */
export interface CountedSpan extends WalkRange {
  readonly count: number;
}

const segmentKeysDefault = 256;
/**
 * A segment is split when it exceeds this multiple of the target size. One slice visits at most the same number of
 * index entries.
 */
const splitFactor = 4;

export class KeyCounts {
  readonly #reader: BackendReader;
  readonly #segmentKeys: number;
  /** The segments in key order. The first one starts before every key. */
  #segments: Segment[] = [];
  #dirtySegments: Segment[] = [];
  readonly #oversized = new Set<Segment>();
  /** The key at which counting resumes. Undefined when all keys are in segments, and before counting has started. */
  #next: SortKey | undefined;
  /** The number of segments after sparse segments were last merged. */
  #lengthAfterMerge = 0;

  constructor(reader: BackendReader, segmentKeys = segmentKeysDefault) {
    this.#reader = reader;
    this.#segmentKeys = segmentKeys;
  }

  /** True while segments remain to be built or split by `step`. */
  get hasWork(): boolean {
    return this.#next !== undefined || this.#oversized.size > 0;
  }

  get segmentCount(): number {
    return this.#segments.length;
  }

  /** Starts building the segments, unless they already exist. */
  enable(): void {
    if (this.#segments.length === 0) this.#next = "";
  }

  /** Forgets all segments, because the store was replaced. */
  reset(): void {
    this.#segments = [];
    this.#dirtySegments = [];
    this.#oversized.clear();
    this.#next = undefined;
    this.#lengthAfterMerge = 0;
  }

  /** Records that a key was created or deleted. This runs for every such change. */
  change(key: Uint8Array, difference: 1 | -1): void {
    if (this.#segments.length === 0) return;
    const sortKey = sortKeyOf(key);
    if (this.#next !== undefined && sortKey >= this.#next) return;
    const segment = this.#segments[this.#indexOf(sortKey)] as Segment;
    segment.pendingDelta += difference;
    if (segment.isDirty) return;
    segment.isDirty = true;
    this.#dirtySegments.push(segment);
  }

  /** Adds the pending changes to the counts, because their revision has become the current revision. */
  publish(): void {
    if (this.#dirtySegments.length === 0) return;
    for (const segment of this.#dirtySegments) {
      segment.count += segment.pendingDelta;
      assert(segment.count >= 0, "the count of keys fell below zero", { count: segment.count });
      segment.pendingDelta = 0;
      segment.isDirty = false;
      if (segment.count > splitFactor * this.#segmentKeys) this.#oversized.add(segment);
    }
    this.#dirtySegments = [];
  }

  /**
   * Returns the span of the built segments that lie entirely inside a range, or undefined when there are none. The
   * range must be at the current revision.
   */
  spanWithin({ start, end, revision }: WalkRange): CountedSpan | undefined {
    const segments = this.#segments;
    const first = this.#indexOf(sortKeyOf(start)) + 1;
    const after = end === undefined ? segments.length : this.#indexOf(sortKeyOf(end));
    if (first >= after) return undefined;
    let count = 0;
    for (let i = first; i < after; i++) count += (segments[i] as Segment).count;
    const spanEnd = segments[after]?.start ?? this.#next;
    return {
      start: bytesOfSortKey((segments[first] as Segment).start),
      end: spanEnd === undefined ? undefined : bytesOfSortKey(spanEnd),
      revision,
      count,
    };
  }

  /** Builds or splits one segment. This must not run while a transaction is in progress. */
  countMore(revision: Revision): void {
    assert(this.#dirtySegments.length === 0, "keys were counted during a write transaction");
    if (this.#next !== undefined) {
      const start = this.#next;
      const { count, next } = this.#walk(start, revision);
      this.#segments.push({ start, count, pendingDelta: 0, isDirty: false });
      this.#next = next;
      return;
    }
    for (const segment of this.#oversized) {
      this.#split(segment, revision);
      return;
    }
  }

  /** Splits an oversized segment: it keeps up to the target number of keys, and the rest form a new segment. */
  #split(segment: Segment, revision: Revision): void {
    this.#oversized.delete(segment);
    const at = this.#indexOf(segment.start);
    const { count, next } = this.#walk(segment.start, revision);
    const after = this.#segments[at + 1]?.start;
    if (next === undefined || (after !== undefined && next >= after)) return;
    const rest = { start: next, count: segment.count - count, pendingDelta: 0, isDirty: false };
    segment.count = count;
    this.#segments.splice(at + 1, 0, rest);
    if (rest.count > splitFactor * this.#segmentKeys) this.#oversized.add(rest);
    if (this.#segments.length > 2 * this.#lengthAfterMerge) this.#mergeSparse();
  }

  /** Merges adjacent sparse segments. Otherwise key churn would add segments without bound. */
  #mergeSparse(): void {
    const kept: Segment[] = [];
    for (const segment of this.#segments) {
      const before = kept.at(-1);
      if (before === undefined || before.count + segment.count > this.#segmentKeys) kept.push(segment);
      else {
        before.count += segment.count;
        this.#oversized.delete(segment);
      }
    }
    this.#segments = kept;
    this.#lengthAfterMerge = kept.length;
  }

  /**
   * Counts the keys from `start` on, at most as many as one segment holds. `next` is the key after them, or undefined
   * when there are no more.
   */
  #walk(start: SortKey, revision: Revision): { readonly count: number; readonly next: SortKey | undefined } {
    const walk = new VersionWalk(this.#reader, { start: bytesOfSortKey(start), end: undefined, revision });
    walk.allow(splitFactor * this.#segmentKeys);
    let count = 0;
    while (count < this.#segmentKeys && walk.next()) count++;
    if (walk.isDone) return { count, next: undefined };
    const next = sortKeyOf(walk.pause() ?? emptyBytes);
    walk.finish();
    return { count, next };
  }

  /** Returns the position of the segment that the key belongs to. */
  #indexOf(key: SortKey): number {
    let low = 0;
    let high = this.#segments.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#segments[middle] as Segment).start <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
