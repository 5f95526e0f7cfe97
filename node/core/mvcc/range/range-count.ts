// Counts the keys of a long range in slices, given the count of a span inside it. It visits only the keys before and
// after the span. For an earlier revision than the span's, it also undoes the changes since then: kube-apiserver reads
// all pages of a list at one revision, each from a different member. It is tested in key-counts.test.ts.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, successor } from "../../../lib/bytes.ts";
import type { Job, SliceLimits } from "../../../lib/job.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import type { CountedSpan } from "../index/key-counts.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";
import { isTombstoneKey, recordKey } from "../revision.ts";

/** The cost of reading one change record, in visited index keys. Each `bytesPerCostUnit` of the record adds 1. */
const changeCostInKeys = 2;
const bytesPerCostUnit = 512;

export class RangeCount implements Job {
  readonly #reader: BackendReader;
  readonly #range: WalkRange;
  readonly #span: CountedSpan;
  /** The parts of the range whose keys are still to be visited. */
  readonly #walks: VersionWalk[] = [];
  /** The next record whose change must be undone in the count; undefined when there are no more. */
  #nextChange: Uint8Array | undefined;
  /** The cost of undoing changes so far, in visited index keys. */
  #changesCost = 0;
  #spanCount: number;
  #visitedCount = 0;

  /** `range.revision` must be at most `span.revision`, and must not be compacted before the count is finished. */
  constructor(reader: BackendReader, range: WalkRange, span: CountedSpan) {
    this.#reader = reader;
    this.#range = range;
    this.#span = span;
    this.#spanCount = span.count;
    this.#visit(range.start, span.start);
    if (span.end !== undefined) this.#visit(span.end, range.end);
    if ((span.revision - range.revision) * changeCostInKeys > span.count) this.#visitSpan();
    else if (range.revision < span.revision) this.#nextChange = recordKey(range.revision + 1, 0, false);
  }

  /** The number of keys, once the job is finished. */
  get count(): number {
    return this.#spanCount + this.#visitedCount;
  }

  step({ recordsMax: keysMax }: SliceLimits): boolean {
    let keysLeft = keysMax;
    if (this.#nextChange !== undefined) keysLeft -= this.#undoChanges(this.#nextChange, keysMax);
    if (this.#nextChange !== undefined) return false;
    for (let walk = this.#walks[0]; walk !== undefined; walk = this.#walks[0]) {
      walk.allow(keysLeft);
      while (walk.next()) this.#visitedCount++;
      if (!walk.isDone) return false;
      keysLeft = walk.entriesLeft;
      this.#walks.shift();
    }
    return true;
  }

  /** Reverts the effect of one batch of creations and deletions on the count, and returns the cost. */
  #undoChanges(start: Uint8Array, costMax: number): number {
    const cursor = this.#reader.cursor("key", { start, end: recordKey(this.#span.revision + 1, 0, false) });
    let cost = 0;
    this.#nextChange = undefined;
    while (this.#nextChange === undefined && cursor.next()) {
      const { key, version } = new KeyValueScan(cursor.value);
      if (this.#isInSpan(key)) {
        if (isTombstoneKey(cursor.key)) this.#spanCount++;
        else if (version === 1) this.#spanCount--;
      }
      cost += changeCostInKeys + Math.floor(cursor.value.length / bytesPerCostUnit);
      if (cost >= Math.min(costMax, this.#span.count)) this.#nextChange = successor(cursor.key);
    }
    cursor.close();
    this.#changesCost += cost;
    if (this.#nextChange !== undefined && this.#changesCost >= this.#span.count) this.#visitSpan();
    return cost;
  }

  #isInSpan(key: Uint8Array): boolean {
    const { start, end } = this.#span;
    return compareBytes(key, start) >= 0 && (end === undefined || compareBytes(key, end) < 0);
  }

  /** Falls back to counting the span key by key, because undoing this many changes would cost more. */
  #visitSpan(): void {
    this.#nextChange = undefined;
    this.#spanCount = 0;
    this.#visit(this.#span.start, this.#span.end);
  }

  #visit(start: Uint8Array, end: Uint8Array | undefined): void {
    this.#walks.push(new VersionWalk(this.#reader, { start, end, revision: this.#range.revision }));
  }
}
