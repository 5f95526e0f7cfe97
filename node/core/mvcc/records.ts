// Reads the records in the bucket `key`, which are ordered by revision.

import type { BackendReader, UpcomingRecords } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { mustBeStored } from "../../lib/fatal.ts";
import { noLease } from "../../lib/ids.ts";
import { encodeKeyValue, KeyValueScan } from "../../wire/hot-kv.ts";
import type { RecordId } from "./index/version.ts";
import type { VersionWalk } from "./index/version-walk.ts";
import { type Revision, recordKey } from "./revision.ts";

const keyTag = 0x0a;

/** Returns the record that an index entry refers to. It exists, because compaction removes both together. */
export function recordAt(reader: BackendReader, { main, sub, isTombstone }: RecordId): Uint8Array {
  const record = reader.get("key", recordKey(main, sub, isTombstone));
  return mustBeStored(record, "a record of the key index is missing from the store", {
    main,
    sub,
    isTombstone,
  });
}

/** Returns the length of a record, if possible without reading it. */
export function recordSize(reader: BackendReader, id: RecordId): number {
  return reader.recordBytes?.(recordKey(id.main, id.sub, id.isTombstone)) ?? recordAt(reader, id).length;
}

/** Returns the next records of a range, without moving its walk. */
export function upcomingOf(walk: VersionWalk, countMax: number): UpcomingRecords {
  const keys: Uint8Array[] = [];
  const ahead = walk.copy();
  ahead.allow(countMax);
  while (ahead.next()) keys.push(recordKey(ahead.version.main, ahead.version.sub, false));
  ahead.finish();
  return { keys };
}

/** Returns the user key in an encoded KeyValue, as a view of its bytes. This runs for every change. */
export function keyOfRecord(record: Uint8Array): Uint8Array {
  // The key is the first field, and its length usually fits into one byte.
  const length = record[1] as number;
  if (record[0] === keyTag && length < 0x80) return record.subarray(2, 2 + length);
  return new KeyValueScan(record).key;
}

/** Returns the KeyValue for a delete event. Unlike the stored tombstone, it includes the mod revision. */
export function deleteEventKv(key: Uint8Array, modRevision: Revision): Uint8Array {
  return encodeKeyValue({
    key,
    createRevision: 0,
    modRevision,
    version: 0,
    value: emptyBytes,
    lease: noLease,
  });
}
