// Visits all records of etcd's buckets other than `key` in bounded batches, as they were when the walk began. There may
// be many leases and users, and applied entries keep changing them between batches.

import { type Backend, type Bucket, type FrozenReader, smallBucketsByName } from "../../lib/backend.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import type { SliceLimits } from "../../lib/job.ts";
import { etcdRecordsOf } from "../../lib/named-records.ts";

/** The visitor may retain `key` and `value`, but must not change them. */
export type RecordVisitor = (bucket: Bucket, key: Uint8Array, value: Uint8Array) => void;

export class SmallBucketScan {
  readonly #reader: FrozenReader;
  readonly #visit: RecordVisitor;
  /** The current bucket, as a position in `smallBucketsByName`, and the key at which to resume. */
  #position = 0;
  #next: Uint8Array = emptyBytes;

  constructor(backend: Backend, visit: RecordVisitor) {
    this.#reader = backend.freeze();
    this.#visit = visit;
  }

  get isDone(): boolean {
    return this.#position === smallBucketsByName.length;
  }

  /** Visits one bounded batch of records. Returns true when the walk is finished. */
  step({ recordsMax, bytesMax }: SliceLimits): boolean {
    let [recordsLeft, bytesLeft] = [recordsMax, bytesMax];
    for (const bucket of smallBucketsByName.slice(this.#position)) {
      const cursor = this.#reader.cursor(bucket, { start: this.#next });
      let last: Uint8Array | undefined;
      while (recordsLeft > 0 && bytesLeft > 0 && cursor.next()) {
        const { key, value } = cursor;
        for (const record of etcdRecordsOf(bucket, key, value)) this.#visit(bucket, ...record);
        recordsLeft--;
        bytesLeft -= key.length + value.length;
        last = key;
      }
      cursor.close();
      if (recordsLeft <= 0 || bytesLeft <= 0) {
        if (last !== undefined) this.#next = successor(last);
        return false;
      }
      this.#position++;
      this.#next = emptyBytes;
    }
    this.close();
    return true;
  }

  /** Releases the point-in-time view. The caller must call this if it abandons the walk. */
  close(): void {
    this.#reader.close();
  }
}
