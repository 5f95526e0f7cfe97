// Checks that the four index buckets agree with etcd's buckets. Checksums cannot show that: after a lost write, a page
// has intact records of an earlier state. Each step looks up its records in the current state, so the store may change
// between steps, and no revision is pinned.

import type { BackendReader, Bucket } from "../../../lib/backend.ts";
import { emptyBytes, equalBytes, successor } from "../../../lib/bytes.ts";
import { assertStored } from "../../../lib/fatal.ts";
import { noLease } from "../../../lib/ids.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import { attachmentKey, leaseKey, partsOfAttachmentKey } from "../../lease/record.ts";
import { storedCompactRevision } from "../../mvcc/compaction.ts";
import { historyKey, locationOf } from "../../mvcc/index/index-key.ts";
import { findLocation, headOf, liveVersionAt, versionAt } from "../../mvcc/index/key-index.ts";
import { decodeVersion, type RecordId, scratchVersion } from "../../mvcc/index/version.ts";
import { VersionWalk } from "../../mvcc/index/version-walk.ts";
import { versionOfRecord } from "../../mvcc/record-import.ts";
import { recordSize } from "../../mvcc/records.ts";
import { recordKey, revisionMax } from "../../mvcc/revision.ts";

/** Each record may cost a read from the disk. */
const recordsPerStep = 32;

/**
 * Throws STORE_DAMAGED for a disagreement. Returns warnings about those that an intact store can have too. No cursor is
 * open at a yield.
 */
export function* checkIndex(reader: BackendReader): Generator<void, readonly string[]> {
  yield* scan(reader, "key", (key, value) => checkRecord(reader, key, value));
  let compacted = storedCompactRevision(reader);
  for (const _ of scan(reader, "index_history", (key, value) => checkOlder(reader, key, value, compacted))) {
    yield;
    compacted = storedCompactRevision(reader);
  }
  yield* scan(reader, "lease_keys", (key, value) => checkAttachment(reader, key, value));
  const unattached = yield* checkHeads(reader);
  // This is also the state after etcd has lost a lease but not its keys, and a client has granted the same ID again.
  return unattached === 0
    ? []
    : [`${unattached} keys have a lease that does not list them, and will not expire`];
}

function* scan(
  reader: BackendReader,
  bucket: Bucket,
  check: (key: Uint8Array, value: Uint8Array) => void,
): Generator<void> {
  for (let start: Uint8Array | undefined = emptyBytes; start !== undefined;) {
    const cursor = reader.cursor(bucket, { start });
    start = undefined;
    for (let count = 1; start === undefined && cursor.next(); count++) {
      check(cursor.key, cursor.value);
      // A large value takes as long as a few small ones.
      count += cursor.value.length >>> 13;
      if (count >= recordsPerStep) start = successor(cursor.key);
    }
    cursor.close();
    yield;
  }
}

function checkRecord(reader: BackendReader, key: Uint8Array, value: Uint8Array): void {
  const kv = new KeyValueScan(value);
  // The record of a revision bump belongs to no key.
  if (kv.key.length === 0) return;
  const version = versionOfRecord(key, kv);
  const location = findLocation(reader, kv.key);
  assertStored(location !== undefined, "the key of a record is missing from the key index", idOf(version));
  const isEntry = (entry: Uint8Array | undefined) =>
    entry !== undefined && equalBytes(entry, scratchVersion(version));
  const head = reader.get(location.bucket, location.headKey);
  const isIndexed =
    isEntry(head) || isEntry(reader.get("index_history", historyKey(location, version.main, version.sub)));
  assertStored(isIndexed, "a record is missing from the key index", idOf(version));
}

function checkOlder(
  reader: BackendReader,
  key: Uint8Array,
  value: Uint8Array,
  compactRevision: number,
): void {
  const [location, version] = [locationOf(key), decodeVersion(value)];
  const { main, sub } = version;
  const head = headOf(reader, location);
  const isOlder = head !== undefined && (head.main - main || head.sub - sub) > 0;
  assertStored(isOlder, "an older version of a key has no newer one in the key index", idOf(version));
  // A compaction removes the records that no read can reach before it removes their index entries.
  const visible = main > compactRevision ? version : versionAt(reader, location, compactRevision);
  if (visible?.main === main && visible.sub === sub) recordSize(reader, version);
}

function checkAttachment(reader: BackendReader, attachment: Uint8Array, key: Uint8Array): void {
  const { id, revision } = partsOfAttachmentKey(attachment);
  assertStored(reader.get("lease", leaseKey(id)) !== undefined, "a key is attached to a missing lease", {
    id,
  });
  const head = liveVersionAt(reader, key, revisionMax);
  const isCurrent = head?.lease === id && equalBytes(recordKey(head.main, head.sub, false), revision);
  assertStored(isCurrent, "a lease lists a key that does not have this lease", { id });
}

/** Returns the number of keys that are not attached to their lease. */
function* checkHeads(reader: BackendReader): Generator<void, number> {
  const walk = new VersionWalk(reader, { start: emptyBytes, end: undefined, revision: "any" });
  let unattached = 0;
  while (!walk.isDone) {
    walk.allow(recordsPerStep);
    while (walk.next()) {
      const { lease, main, sub } = walk.version;
      recordSize(reader, walk.version);
      if (lease === noLease || reader.get("lease_keys", attachmentKey(lease, recordKey(main, sub, false))))
        continue;
      if (reader.get("lease", leaseKey(lease)) !== undefined) unattached++;
    }
    yield;
  }
  return unattached;
}

function idOf({ main, sub }: RecordId): Record<string, number> {
  return { main, sub };
}
