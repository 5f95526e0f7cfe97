// A bbolt file as the source of a new store.

import { type Bucket, smallBucketsByName } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import type { BoltReader } from "../../storage/bbolt/reader.ts";
import type { RecordCursor } from "../../storage/snapshots/record-stream.ts";
import type { StoreSource } from "./load-store.ts";

/** Reading the source throws BoltError when the file is damaged. */
export function boltSource(reader: BoltReader): StoreSource {
  return ["key" as const, ...smallBucketsByName].map((bucket) => cursorOf(reader, bucket));
}

function cursorOf(reader: BoltReader, bucket: Bucket): RecordCursor {
  const records = reader.records(bucket);
  const cursor = {
    bucket,
    key: emptyBytes,
    value: emptyBytes,
    next(): boolean {
      const { done, value: record } = records.next();
      if (done === true) return false;
      cursor.key = record.key;
      cursor.value = record.value;
      return true;
    },
  };
  return cursor;
}
