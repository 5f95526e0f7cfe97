// Copies all records of one state of a store into an empty one, in key order. Each record is checked once and keeps its
// trailer. All pass through one buffer, so a copy of any size leaves no buffers behind. It is tested with the
// defragmentation.

import { assert } from "../../lib/assert.ts";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { faultOfRecord, seedOf } from "./envelope.ts";
import type { DatabaseIterator, Environment, ReadTransaction } from "./environment.ts";
import { fatalOfRecord, fatalOfStoreError } from "./errors.ts";
import { pageBytes } from "./page-size.ts";

const { copy } = Buffer.prototype;
const append = { append: true };
/** With more, a transaction of short records would take long. */
const batchRecordsMax = 50_000;

export class RecordCopy {
  readonly #source: Environment;
  readonly #target: Environment;
  readonly #file: string;
  readonly #transaction: ReadTransaction;
  /** The buckets that are not copied to their end, and the walk through the first of them. */
  readonly #buckets: Bucket[] = [...buckets];
  #records: DatabaseIterator | undefined;
  #buffer = new Uint8Array(64 * 1024);
  #bytesLeft: number;

  /** Begins a read transaction on `source`, which `close` ends. `file` is its path, for error messages. */
  constructor(source: Environment, target: Environment, file: string) {
    this.#source = source;
    this.#target = target;
    this.#file = file;
    this.#transaction = source.beginRead();
    this.#bytesLeft = source.pageUse().pages * pageBytes;
  }

  get isDone(): boolean {
    return this.#buckets.length === 0;
  }

  /** The records that are still to be copied take at most this much. */
  get bytesLeft(): number {
    return this.#bytesLeft;
  }

  /**
   * Copies about `bytesMax` bytes in one durable transaction. Throws a FatalError when the source is damaged or cannot be
   * read, and the package's error when the target cannot be written.
   */
  copyBatch(bytesMax: number): void {
    const bytesLeftAtEnd = this.#bytesLeft - bytesMax;
    this.#target.write(() => {
      for (let count = 0; count < batchRecordsMax && this.#bytesLeft > bytesLeftAtEnd; count++) {
        const bucket = this.#buckets[0];
        if (bucket === undefined) return;
        this.#copyNext(bucket);
      }
    });
  }

  close(): void {
    this.#records?.return();
    this.#transaction.done();
  }

  #copyNext(bucket: Bucket): void {
    const step = this.#read(bucket);
    if (step.done === true) {
      this.#records = undefined;
      this.#buckets.shift();
      return;
    }
    const { key, value } = step.value;
    const place = { keyStart: 0, valueStart: key.length, valueEnd: key.length + value.length };
    if (place.valueEnd > this.#buffer.length) this.#buffer = new Uint8Array(place.valueEnd);
    const buffer = this.#buffer;
    buffer.set(key);
    copy.call(value.bytes, buffer, place.valueStart, 0, value.length);
    const fault = faultOfRecord(buffer, place, seedOf(bucket));
    if (fault !== undefined) throw fatalOfRecord(this.#file, bucket, key, fault);
    const stored = buffer.subarray(place.valueStart, place.valueEnd);
    assert(this.#target.database(bucket).putSync(key, stored, append), "LMDB refused to store a record", {
      bucket,
    });
    this.#bytesLeft -= place.valueEnd;
  }

  #read(bucket: Bucket): ReturnType<DatabaseIterator["next"]> {
    try {
      this.#records ??= this.#source
        .database(bucket)
        .getRange({ transaction: this.#transaction, start: emptyBytes })
        [Symbol.iterator]();
      return this.#records.next();
    } catch (error) {
      throw fatalOfStoreError(error, this.#file);
    }
  }
}
