// Builds a complete store from etcd's buckets, which come from a bbolt file or from another member. The source is read
// once, and memory use does not depend on its size.
//
// The revisions and the key index are nearly all of a store, and are bulk loaded (revision-load.ts). The rest goes through
// the store's usual write path: the small buckets, the index entries of very long keys, and the keys attached to leases.

import { Lessor } from "../../core/lease/lessor.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { RecordImport } from "../../core/mvcc/record-import.ts";
import { must } from "../../lib/assert.ts";
import type { Backend, Bucket, Engine } from "../../lib/backend.ts";
import { textOf } from "../../lib/bytes.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import { isNamedBucket, setNamed } from "../../lib/named-records.ts";
import { withGeneration } from "../../storage/lmdb/build-generation.ts";
import type { RecordCursor } from "../../storage/snapshots/record-stream.ts";
import { RevisionLoad } from "./revision-load.ts";

/** The overlay is flushed to disk when it has this size. */
const flushBytes = fitToMemory(16 * mebibyte);

/**
 * The records of etcd's buckets, in batches. All records of the bucket `key` come first, in ascending order. A batch is
 * read to its end before the next one is requested.
 */
export type StoreSource = Iterable<RecordCursor> | AsyncIterable<RecordCursor>;

export interface LoadOptions {
  /** Says which records of the small buckets are copied; the default is all. */
  readonly isCopied?: (bucket: Bucket, name: string) => boolean;
  /** Called after every few MiB. The load fails when it rejects. */
  readonly onProgress?: () => Promise<void>;
  /** Adds the records that belong to the new store alone, after everything else was copied. */
  readonly complete: (backend: Backend, records: RecordImport) => void;
}

/**
 * Writes the store into the empty folder `generation`, and resolves when it is synced and closed. Rejects with the error of
 * the source, with an Error that names a record that cannot be decoded, or with a FatalError when the disk fails.
 */
export async function loadStore(
  generation: string,
  source: StoreSource,
  options: LoadOptions,
): Promise<void> {
  const records = new SourceReader(source);
  const revisions = await RevisionLoad.begin(generation, options.onProgress);
  try {
    while ((records.next() || (await records.nextBatch())) && records.cursor.bucket === "key") {
      revisions.add(records.cursor.key, records.cursor.value);
      if (revisions.needsPause) await revisions.pause();
    }
    await revisions.finish();
    await withGeneration(generation, (engine) => writeRest(engine, records, revisions, options));
  } finally {
    await revisions.close();
  }
}

async function writeRest(
  engine: Engine,
  source: SourceReader,
  revisions: RevisionLoad,
  { isCopied = () => true, onProgress, complete }: LoadOptions,
): Promise<void> {
  const overlay = new Overlay(engine);
  const garbage = new GarbageLimit();
  const flush = (): Promise<void> => new Promise((done) => overlay.flush(done));
  const flushIfLarge = async (): Promise<void> => {
    if (overlay.activeBytes < flushBytes) return;
    await flush();
    garbage.check();
    await onProgress?.();
  };
  for (let hasRecord = !source.hasEnded; hasRecord; hasRecord = source.next() || (await source.nextBatch())) {
    const { bucket, key, value } = source.cursor;
    if (bucket === "key") throw new Error('a record of the bucket "key" came after those of other buckets');
    if (!isCopied(bucket, textOf(key))) continue;
    if (isNamedBucket(bucket)) setNamed(overlay, bucket, key, value);
    else overlay.put(bucket, key, value);
    await flushIfLarge();
  }
  const leases = new Lessor(overlay);
  const records = new RecordImport(overlay, leases, revisions.revision);
  for (const { recordKey, attachment } of revisions.remaining()) {
    if (attachment === undefined)
      records.index(recordKey, must(overlay.get("key", recordKey), "a record that was loaded is missing"));
    else if (leases.has(attachment.lease)) leases.attach(attachment.lease, attachment.key, recordKey);
    await flushIfLarge();
  }
  complete(overlay, records);
  await flush();
}

/** Reads a source record by record, with a promise only for each batch. */
class SourceReader {
  readonly #batches: Iterator<RecordCursor> | AsyncIterator<RecordCursor>;
  #cursor: RecordCursor | undefined;
  hasEnded = false;

  constructor(source: StoreSource) {
    this.#batches =
      Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
  }

  get cursor(): RecordCursor {
    return this.#cursor as RecordCursor;
  }

  /** Moves to the next record of the batch, or returns false at its end. */
  next(): boolean {
    return this.#cursor?.next() ?? false;
  }

  /** Moves to the first record of a later batch, or resolves with false when there is none. */
  async nextBatch(): Promise<boolean> {
    do {
      const { done, value } = await this.#batches.next();
      this.hasEnded = done === true;
      this.#cursor = value;
    } while (!this.hasEnded && !this.next());
    return !this.hasEnded;
  }
}
