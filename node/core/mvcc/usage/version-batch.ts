// A batch of versions in key order, whose sizes are then looked up in revision order.
//
// The index does not hold sizes, and the records are ordered by revision. Looking them up in key order would read a
// page for each version. In revision order, each page is read once for the whole batch. The batch is a set of typed
// arrays, because a million objects would cost more in garbage collection than the scan itself.

import type { BackendReader } from "../../../lib/backend.ts";
import type { RecordId } from "../index/version.ts";
import { recordAt } from "../records.ts";
import { scratchRecordKey } from "../revision.ts";
import { bytesPerEntry, type Scan } from "./scan.ts";

export const marks = {
  /** Flags the first version of a key. */
  newKey: 1,
  /** Flags the first version under a new child of the scanned prefix. */
  newChild: 2,
  /** Flags the current version of a key that is not deleted. */
  live: 4,
  tombstone: 8,
} as const;

/** The memory that a batch needs per version while `measure` runs. */
export const bytesPerVersion = 25;

const initialCapacity = 256;
const radix = 2048;
/** The number of versions whose sorting or summing costs about as much as visiting one index entry. */
export const sortStepsPerEntry = 16;

export class VersionBatch {
  count = 0;
  marks = new Uint8Array(initialCapacity);
  /** The length of each record, after `measure`. */
  sizes = new Uint32Array(0);
  #mains = new Float64Array(initialCapacity);
  #subs = new Uint32Array(initialCapacity);
  #mainMin = Number.POSITIVE_INFINITY;
  #mainMax = 0;
  #subMax = 0;

  /** Appends a version with its flags. This runs for every version. */
  add({ main, sub, isTombstone }: RecordId, mark: number): void {
    if (this.count === this.marks.length) this.#grow();
    const i = this.count++;
    this.#mains[i] = main;
    this.#subs[i] = sub;
    this.marks[i] = isTombstone ? mark | marks.tombstone : mark;
    if (main < this.#mainMin) this.#mainMin = main;
    if (main > this.#mainMax) this.#mainMax = main;
    if (sub > this.#subMax) this.#subMax = sub;
  }

  recordId(i: number): RecordId {
    const isTombstone = ((this.marks[i] as number) & marks.tombstone) !== 0;
    return { main: this.#mains[i] as number, sub: this.#subs[i] as number, isTombstone };
  }

  clear(): void {
    this.count = 0;
    this.#mainMin = Number.POSITIVE_INFINITY;
    this.#mainMax = 0;
    this.#subMax = 0;
  }

  /** Looks up the record size of every version, and stores it in `sizes`. */
  *measure(reader: BackendReader, sliceEntries: number): Scan<void> {
    const order = yield* this.#revisionOrder(sliceEntries * sortStepsPerEntry);
    if (this.sizes.length < this.count) this.sizes = new Uint32Array(this.count);
    for (let at = 0; at < this.count; yield) at = this.#measureFrom(reader, order, { at, sliceEntries });
  }

  /** Looks up a bounded number of record sizes, and returns the position in `order` at which to continue. */
  #measureFrom(
    reader: BackendReader,
    order: Uint32Array,
    slice: { readonly at: number; readonly sliceEntries: number },
  ): number {
    let { at } = slice;
    for (let entriesLeft = slice.sliceEntries; entriesLeft > 0 && at < this.count; entriesLeft--) {
      const i = order[at++] as number;
      const id = this.recordId(i);
      let size = reader.recordBytes?.(scratchRecordKey(id.main, id.sub, id.isTombstone));
      if (size === undefined) {
        size = recordAt(reader, id).length;
        entriesLeft -= 1 + Math.floor(size / bytesPerEntry);
      }
      this.sizes[i] = size;
    }
    return at;
  }

  /** Returns the positions sorted by main and sub revision. It uses a radix sort, which can pause anywhere. */
  *#revisionOrder(sliceSteps: number): Scan<Uint32Array> {
    const { count } = this;
    let order = new Uint32Array(count);
    let sorted = new Uint32Array(count);
    for (let i = 0; i < count; i++) order[i] = i;
    const columns = [
      { values: this.#subs, min: 0, max: this.#subMax },
      { values: this.#mains, min: this.#mainMin, max: this.#mainMax },
    ];
    for (const { values, min, max } of columns) {
      for (let unit = 1; unit <= max - min; unit *= radix) {
        const pass = { values, min, scale: 1 / unit, starts: new Uint32Array(radix + 1), order, sorted };
        for (let at = 0; at < count; at += sliceSteps, yield)
          countDigits(pass, at, Math.min(count, at + sliceSteps));
        for (let digit = 1; digit < radix; digit++) {
          pass.starts[digit] = (pass.starts[digit] as number) + (pass.starts[digit - 1] as number);
        }
        for (let at = 0; at < count; at += sliceSteps, yield)
          moveByDigit(pass, at, Math.min(count, at + sliceSteps));
        [order, sorted] = [sorted, order];
      }
    }
    return order;
  }

  #grow(): void {
    const capacity = 2 * this.count;
    const [mains, subs, kept] = [
      new Float64Array(capacity),
      new Uint32Array(capacity),
      new Uint8Array(capacity),
    ];
    mains.set(this.#mains);
    subs.set(this.#subs);
    kept.set(this.marks);
    [this.#mains, this.#subs, this.marks] = [mains, subs, kept];
  }
}

/** One pass of the radix sort, which orders the versions by one digit of their main or sub revision. */
interface SortPass {
  readonly values: Float64Array | Uint32Array;
  readonly min: number;
  /** The reciprocal of the digit's place value. It is a power of two, so products are exact. */
  readonly scale: number;
  /** For each digit, the next free position in `sorted`. */
  readonly starts: Uint32Array;
  readonly order: Uint32Array;
  readonly sorted: Uint32Array;
}

function countDigits({ values, min, scale, starts }: SortPass, start: number, end: number): void {
  for (let i = start; i < end; i++) {
    const next = ((((values[i] as number) - min) * scale) & (radix - 1)) + 1;
    starts[next] = (starts[next] as number) + 1;
  }
}

function moveByDigit(
  { values, min, scale, starts, order, sorted }: SortPass,
  start: number,
  end: number,
): void {
  for (let at = start; at < end; at++) {
    const i = order[at] as number;
    const digit = (((values[i] as number) - min) * scale) & (radix - 1);
    const to = starts[digit] as number;
    sorted[to] = i;
    starts[digit] = to + 1;
  }
}
