// Copies etcd's buckets from a bbolt file into an engine, and adds the indexes that this program keeps beside them. The
// records stay as they are. At most one flush is in memory, whatever the size of the file.

import { Lessor } from "../core/lease/lessor.ts";
import { Overlay } from "../core/mvcc/overlay/overlay.ts";
import { RecordImport } from "../core/mvcc/record-import.ts";
import { type Backend, type Bucket, type Engine, etcdBuckets } from "../lib/backend.ts";
import { textOf } from "../lib/bytes.ts";
import { GarbageLimit } from "../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../lib/memory-limit.ts";
import { isNamedBucket, setNamed } from "../lib/named-records.ts";
import type { BoltReader, BoltRecord } from "../storage/bbolt/reader.ts";

/** The overlay is flushed to disk when it has this size. */
const flushBytes = fitToMemory(16 * mebibyte);

export interface FillOptions {
  /** Says which records of the small buckets are copied; the default is all. */
  readonly isCopied?: (bucket: Bucket, name: string) => boolean;
  /** Adds the records that belong to the new store alone, after everything else was copied. */
  readonly complete: (backend: Backend, records: RecordImport) => void;
}

/** Throws BoltError, or an Error that names the record that cannot be decoded. */
export async function fillStore(engine: Engine, reader: BoltReader, options: FillOptions): Promise<void> {
  const { isCopied = () => true, complete } = options;
  const overlay = new Overlay(engine);
  const flush = (): Promise<void> => new Promise((done) => overlay.flush(done));
  const garbage = new GarbageLimit();
  const flushIfLarge = async (): Promise<void> => {
    if (overlay.activeBytes < flushBytes) return;
    await flush();
    garbage.check();
  };
  for (const bucket of etcdBuckets) {
    if (bucket === "key") continue;
    for (const { key, value } of reader.records(bucket)) {
      if (!isCopied(bucket, textOf(key))) continue;
      if (isNamedBucket(bucket)) setNamed(overlay, bucket, key, value);
      else overlay.put(bucket, key, value);
      await flushIfLarge();
    }
  }
  // The leases are copied by now, so that keys can be attached to them.
  const records = new RecordImport(overlay, new Lessor(overlay));
  for (const record of reader.records("key")) {
    addRecord(records, record);
    await flushIfLarge();
  }
  complete(overlay, records);
  await flush();
}

function addRecord(records: RecordImport, { key, value }: BoltRecord): void {
  try {
    records.add(key, value);
  } catch (cause) {
    const what = cause instanceof Error ? cause.message : String(cause);
    throw new Error(
      `cannot read the record after revision ${records.revision} in the bucket "key": ${what}`,
      { cause },
    );
  }
}
