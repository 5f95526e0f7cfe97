// Computes the checksum for the Hash RPC: CRC-32C over all of etcd's buckets in name order, each as its name followed
// by its keys and values. Three keys of `meta` are left out, because they differ between members with equal data.
//
// All buckets are read in slices. The buckets other than `key` come first, because their point-in-time view uses memory
// for each concurrent change. Each bucket therefore has a separate checksum, and these are combined at the end.

import { assert, must } from "../../lib/assert.ts";
import { type Backend, type Bucket, etcdBucketsByName } from "../../lib/backend.ts";
import { emptyBytes, equalBytes, utf8 } from "../../lib/bytes.ts";
import { joinCrc32c, updateCrc32c } from "../../lib/crc32c.ts";
import type { Job, SliceLimits } from "../../lib/job.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { mainOf, type Revision, recordKey, subOf } from "./revision.ts";
import { SmallBucketScan } from "./small-buckets.ts";

const skippedMetaKeys = [metaKeys.appliedIndex, metaKeys.appliedTerm, metaKeys.storageVersion].map(utf8);

/** The checksum of one bucket, and the number of bytes that it covers. */
class BucketChecksum {
  crc = 0;
  bytes = 0;

  constructor(bucket: Bucket) {
    this.#add(utf8(bucket));
  }

  addRecord(key: Uint8Array, value: Uint8Array): void {
    this.#add(key);
    this.#add(value);
  }

  #add(more: Uint8Array): void {
    this.crc = updateCrc32c(this.crc, more);
    this.bytes += more.length;
  }
}

export class HashAllJob implements Job {
  /** Otherwise the job could see a put without the deletion that follows it. */
  readonly oldestRevision = -Infinity;
  readonly #backend: Backend;
  readonly #end: Uint8Array;
  readonly #sums: ReadonlyMap<Bucket, BucketChecksum> = new Map(
    etcdBucketsByName.map((bucket) => [bucket, new BucketChecksum(bucket)]),
  );
  readonly #smallBuckets: SmallBucketScan;
  #next: Uint8Array = emptyBytes;
  #isDone = false;

  /** `revision` is the current revision; later records are not hashed. */
  constructor(backend: Backend, revision: Revision) {
    this.#backend = backend;
    this.#end = recordKey(revision + 1, 0, false);
    this.#smallBuckets = new SmallBucketScan(backend, (bucket, key, value) => {
      if (bucket === "meta" && skippedMetaKeys.some((skipped) => equalBytes(skipped, key))) return;
      this.#sumOf(bucket).addRecord(key, value);
    });
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  result(): number {
    assert(this.#isDone, "the hash was requested before its last slice");
    let crc = 0;
    for (const sum of this.#sums.values()) crc = joinCrc32c(crc, sum.crc, sum.bytes);
    return crc;
  }

  step(limits: SliceLimits): boolean {
    assert(!this.#isDone, "a slice ran after the hash was finished");
    if (!this.#smallBuckets.isDone) this.#smallBuckets.step(limits);
    else this.#isDone = this.#stepKeys(limits);
    if (this.#isDone) this.close();
    return this.#isDone;
  }

  close(): void {
    this.#smallBuckets.close();
  }

  #stepKeys({ recordsMax, bytesMax }: SliceLimits): boolean {
    const sum = this.#sumOf("key");
    const bytesEnd = sum.bytes + bytesMax;
    const cursor = this.#backend.cursor("key", { start: this.#next, end: this.#end, isTransient: true });
    let recordsLeft = recordsMax;
    while (recordsLeft > 0 && sum.bytes < bytesEnd && cursor.next()) {
      const { key } = cursor;
      sum.addRecord(key, cursor.value);
      this.#next = recordKey(mainOf(key), subOf(key) + 1, false);
      recordsLeft--;
    }
    cursor.close();
    return recordsLeft > 0 && sum.bytes < bytesEnd;
  }

  #sumOf(bucket: Bucket): BucketChecksum {
    return must(this.#sums.get(bucket), "every bucket has a checksum");
  }
}
