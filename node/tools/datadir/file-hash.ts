// `etcdlike hashkv` computes the KV hash of a snapshot file, which equals the hash that a member returns for HashKV.

import type { HashKv } from "../../core/mvcc/hash-kv.ts";
import { keyOfRecord } from "../../core/mvcc/records.ts";
import { isTombstoneKey, mainOf, type Revision, recordKeyBytes } from "../../core/mvcc/revision.ts";
import { utf8 } from "../../lib/bytes.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
import { metaKeys } from "../../lib/store-keys.ts";
import { BoltReader, type ByteSource } from "../../storage/bbolt/reader.ts";
import { formatRecord, type OutputFormat } from "./snapshot-status.ts";

/** A `revision` of 0 means the latest. Throws an Error if the file lacks that revision, or cannot be read. */
export function hashOfFile(file: ByteSource, revision: Revision): HashKv {
  const reader = new BoltReader(file);
  const lastKey = reader.lastRecord("key")?.key;
  const current = lastKey === undefined ? 1 : mainOf(lastKey);
  const compactRevision = compactRevisionOf(reader);
  if (revision > current) {
    throw new Error(`mvcc: required revision is a future revision (${revision}, the last is ${current})`);
  }
  if (revision !== 0 && revision < compactRevision) {
    throw new Error(`mvcc: required revision has been compacted (${revision}, compacted ${compactRevision})`);
  }
  return hashAt(reader, revision === 0 ? current : revision, compactRevision);
}

export function formatHash(file: HashKv, format: OutputFormat): string {
  return formatRecord(format, file, [
    ["Hash", file.hash, "HASH"],
    ["Hash revision", file.hashRevision, "HASH REVISION"],
    ["Compact revision", file.compactRevision, "COMPACT REVISION"],
  ]);
}

/** Computes the KV hash. Without a member's key index, an extra pass must find the records that compaction keeps. */
function hashAt(reader: BoltReader, hashRevision: Revision, compactRevision: Revision): HashKv {
  const live = liveRecordsAt(reader, hashRevision);
  const kept = live.size > 0 ? live : liveRecordsAt(reader, compactRevision);
  let hash = updateCrc32c(0, utf8("key"));
  for (const { key, value } of reader.records("key")) {
    const main = mainOf(key);
    if (main > hashRevision) break;
    if (main <= compactRevision && (isTombstoneKey(key) || !kept.has(latin1(key)))) continue;
    hash = updateCrc32c(updateCrc32c(hash, key), value);
  }
  return { hash, hashRevision, compactRevision };
}

/** Returns the record key of the latest version, as of `revision`, of each key that exists at that revision. */
function liveRecordsAt(reader: BoltReader, revision: Revision): ReadonlySet<string> {
  const newest = new Map<string, string>();
  for (const { key, value } of reader.records("key")) {
    if (key.length < recordKeyBytes) throw new Error(`cannot parse revision key: [${key.join(" ")}]`);
    if (mainOf(key) > revision) break;
    const userKey = latin1(keyOfRecord(value));
    if (isTombstoneKey(key)) newest.delete(userKey);
    else newest.set(userKey, latin1(key));
  }
  return new Set(newest.values());
}

/** Returns the compact revision, including that of a compaction that is scheduled but not finished. */
function compactRevisionOf(reader: BoltReader): Revision {
  let compacted = -1;
  for (const { key, value } of reader.records("meta")) {
    const name = latin1(key);
    if (name === metaKeys.scheduledCompaction || name === metaKeys.finishedCompaction) {
      compacted = Math.max(compacted, mainOf(value));
    }
  }
  return compacted;
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}
