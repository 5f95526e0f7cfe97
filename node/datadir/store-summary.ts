// Summarizes an LMDB or bbolt store with the few facts that show whether it matches a WAL (store-match.ts).

import { isTombstoneKey, mainOf } from "../core/mvcc/revision.ts";
import { completeRecords } from "../core/mvcc/unfinished.ts";
import type { BackendReader, Bucket } from "../lib/backend.ts";
import { emptyBytes, textOf } from "../lib/bytes.ts";
import { updateCrc32c } from "../lib/crc32c.ts";
import type { BoltReader, BoltRecord } from "../storage/bbolt/reader.ts";
import { decodeKeyValue } from "../wire/hot-kv.ts";
import { StoreMetadata } from "./store-metadata.ts";

/** The facts about a store that are compared with the WAL. They are plain JSON, so a child process can return them. */
export interface StoreSummary {
  /** The index of the last applied entry, or 0 when none was applied. */
  readonly index: number;
  /** The last applied entry's term. Undefined when nothing was applied, or when etcd 3.4 or older wrote the store last. */
  readonly term: number | undefined;
  /** The IDs of the stored members, in hexadecimal. */
  readonly memberIds: readonly string[];
  /** The newest key change; "none" if the store never had a key, "unknown" if a compaction may have removed it. */
  readonly lastChange: LastChange | "none" | "unknown";
  /** True when authentication is enabled or an alarm is active, so a put in the WAL may have been rejected. */
  readonly mayRejectPuts: boolean;
  /** Undefined until the cluster has agreed on a version. */
  readonly clusterVersion: string | undefined;
}

export interface LastChange {
  readonly revision: number;
  readonly isDeletion: boolean;
  readonly keyCrc: number;
  readonly valueCrc: number;
}

export interface StoreContents {
  /** Returns the records of a bucket by name. All of them are held in memory, so this is only for small buckets. */
  readonly small: (bucket: Bucket) => ReadonlyMap<string, Uint8Array>;
  readonly metadata: StoreMetadata;
  /** The last record of the `key` bucket. */
  readonly lastRecord: BoltRecord | undefined;
}

/** Reads the contents that a summary needs from a bbolt file. Throws BoltError. */
export function contentsOfBolt(reader: BoltReader): StoreContents {
  const small = (bucket: Bucket): ReadonlyMap<string, Uint8Array> =>
    new Map([...reader.records(bucket)].map(({ key, value }) => [textOf(key), value]));
  return contentsOf(small, reader.lastRecord("key"));
}

export function contentsOfBackend(reader: BackendReader): StoreContents {
  const small = (bucket: Bucket): ReadonlyMap<string, Uint8Array> => {
    const records = new Map<string, Uint8Array>();
    const cursor = reader.cursor(bucket, { start: emptyBytes });
    while (cursor.next()) records.set(textOf(cursor.key), cursor.value);
    cursor.close();
    return records;
  };
  const last = reader.cursor("key", { ...completeRecords(reader), reverse: true });
  const lastRecord = last.next() ? { key: last.key, value: last.value } : undefined;
  last.close();
  return contentsOf(small, lastRecord);
}

function contentsOf(small: StoreContents["small"], lastRecord: BoltRecord | undefined): StoreContents {
  return { small, metadata: new StoreMetadata((bucket, name) => small(bucket).get(name)), lastRecord };
}

/** Throws an Error for a record that cannot be decoded. */
export function summaryOf({ small, metadata, lastRecord }: StoreContents): StoreSummary {
  return {
    index: metadata.appliedIndex ?? 0,
    term: metadata.appliedTerm,
    memberIds: [...small("members").keys()],
    lastChange: lastChangeOf(lastRecord, metadata.compactRevision ?? 0),
    mayRejectPuts: metadata.isAuthEnabled || small("alarm").size > 0,
    clusterVersion: metadata.clusterVersion,
  };
}

/** True for an empty store, as left by an interrupted or failed first start. */
export function isEmptyStore({ index, lastChange }: StoreSummary): boolean {
  return index === 0 && lastChange === "none";
}

function lastChangeOf(record: BoltRecord | undefined, compactRevision: number): StoreSummary["lastChange"] {
  if (record === undefined) return compactRevision > 0 ? "unknown" : "none";
  const revision = mainOf(record.key);
  if (revision <= compactRevision) return "unknown";
  const { key, value } = decodeKeyValue(record.value);
  const isDeletion = isTombstoneKey(record.key);
  return { revision, isDeletion, keyCrc: updateCrc32c(0, key), valueCrc: updateCrc32c(0, value) };
}
