// Visits all records of etcd's small buckets in slices, as they were when the walk began. There may be very many leases
// and users, and entries go on changing them between two slices.

import { type Backend, type Bucket, type FrozenReader, smallBucketsByName } from "../../lib/backend.ts";
import { emptyBytes, successor } from "../../lib/bytes.ts";
import { etcdRecordsOf } from "../../lib/named-records.ts";
import type { SliceLimits } from "./range/range.ts";

/** The visitor may keep both arrays but must not change them. */
export type RecordVisitor = (bucket: Bucket, key: Uint8Array, value: Uint8Array) => void;

export class SmallBuckets {
  readonly #reader: FrozenReader;
  readonly #visit: RecordVisitor;
  /** The bucket that is visited, as a position in `smallBucketsByName`, and the key to go on from. */
  #position = 0;
  #next: Uint8Array = emptyBytes;

  constructor(backend: Backend, visit: RecordVisitor) {
    this.#reader = backend.freeze();
    this.#visit = visit;
  }

  get isDone(): boolean {
    return this.#position === smallBucketsByName.length;
  }

  /** Does one slice. Returns true when it was the last one. */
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

  /** The caller must call this for a walk that it drops before the end. */
  close(): void {
    this.#reader.close();
  }
}
