// Builds a complete store from etcd's buckets in a bbolt file. The file is read once, and
// memory use does not depend on its size.
//
// The revisions and the key index are nearly all of a store, and are bulk loaded (revision-load.ts). The rest goes through
// the store's usual write path: the small buckets, the index entries of very long keys, and the keys attached to leases.

import { Lessor } from "../../core/lease/lessor.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { RecordImport } from "../../core/mvcc/record-import.ts";
import { must } from "../../lib/assert.ts";
import { type Backend, type Bucket, type Engine, smallBucketsByName } from "../../lib/backend.ts";
import { textOf } from "../../lib/bytes.ts";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import { isNamedBucket, setByName } from "../../lib/named-records.ts";
import type { BoltRecord } from "../../storage/bbolt/reader.ts";
import { withGeneration } from "../../storage/lmdb/build-generation.ts";
import { RevisionLoad } from "./revision-load.ts";

/** The size at which the write buffer (overlay) is flushed to disk. */
const flushThresholdBytes = fitToMemory(16 * mebibyte);

export interface StoreSource {
  /** Returns the records of one of etcd's buckets, in ascending order. */
  records(bucket: Bucket): Iterable<BoltRecord>;
}

export interface LoadOptions {
  /** Selects which records of the small buckets are copied; the default is all. */
  readonly isCopied?: (bucket: Bucket, name: string) => boolean;
  /** Called after every few MiB. If this callback rejects, the load fails. */
  readonly onProgress?: () => Promise<void>;
  /** Called after the copy, to add the records that are specific to the new store. */
  readonly complete: (backend: Backend, records: RecordImport) => void;
}

/**
 * Writes the store into the empty directory `generation`, and resolves when it is synced and closed. Rejects with the error of
 * the source, with an Error that names a record that cannot be decoded, or with a FatalError when the disk fails.
 */
export async function loadStore(
  generation: string,
  source: StoreSource,
  options: LoadOptions,
): Promise<void> {
  const revisions = await RevisionLoad.begin(generation, options.onProgress);
  try {
    for (const { key, value } of source.records("key")) {
      revisions.add(key, value);
      if (revisions.needsPause) await revisions.pause();
    }
    await revisions.finish();
    await withGeneration(generation, (engine) => writeRemainingData(engine, source, revisions, options));
  } finally {
    await revisions.close();
  }
}

async function writeRemainingData(
  engine: Engine,
  source: StoreSource,
  revisions: RevisionLoad,
  { isCopied = () => true, onProgress, complete }: LoadOptions,
): Promise<void> {
  const overlay = new Overlay(engine);
  const garbage = new GarbageLimit();
  const flush = (): Promise<void> => new Promise((done) => overlay.flush(done));
  const flushIfLarge = async (): Promise<void> => {
    if (overlay.activeBytes < flushThresholdBytes) return;
    await flush();
    garbage.check();
    await onProgress?.();
  };
  for (const bucket of smallBucketsByName) {
    for (const { key, value } of source.records(bucket)) {
      if (!isCopied(bucket, textOf(key))) continue;
      if (isNamedBucket(bucket)) setByName(overlay, bucket, key, value);
      else overlay.put(bucket, key, value);
      await flushIfLarge();
    }
  }
  const leases = new Lessor(overlay);
  const records = new RecordImport(overlay, leases, revisions.revision, revisions.keyCount);
  for (const { recordKey, attachment } of revisions.remaining()) {
    if (attachment === undefined)
      records.index(recordKey, must(overlay.get("key", recordKey), "a record that was loaded is missing"));
    else if (leases.has(attachment.lease)) leases.attach(attachment.lease, attachment.key, recordKey);
    await flushIfLarge();
  }
  complete(overlay, records);
  await flush();
}
