// Says which records of etcd's store are well-formed. bbolt has no checksums, so the form of a record is all that can
// show damage. Most bytes of a key or a value have no form.

import { decodeLease, leaseKey } from "../../../core/lease/record.ts";
import { versionOf } from "../../../core/membership/cluster-version.ts";
import { decodeDowngrade } from "../../../core/membership/downgrade-record.ts";
import { decodeMember } from "../../../core/membership/member.ts";
import { checkRecordKey } from "../../../core/mvcc/record-import.ts";
import { isTombstoneKey, mainOf, recordKeyBytes } from "../../../core/mvcc/revision.ts";
import { counterOf, decodeConfState } from "../../../core/replica/durable-state.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { equalBytes, textOf } from "../../../lib/bytes.ts";
import { hexId } from "../../../lib/ids.ts";
import { authKeys, clusterKeys, metaKeys } from "../../../lib/store-keys.ts";
import type { BoltRecord } from "../../../storage/bbolt/reader.ts";
import { codecs } from "../../../wire/codecs.ts";
import { decodeKeyValue, keyValueSize } from "../../../wire/hot-kv.ts";
import { Reader } from "../../../wire/reader.ts";
import { unlessDamaged } from "../damage.ts";

/** The unit in which disks lose data. */
export const blockBytes = 4096;

/** The separator of a revision, and the upper half of its sub revision. */
const revisionMark = Buffer.from("_\0\0\0\0");
const markOffset = 8;
/** The protobuf tags of a KeyValue's fields, in the order in which etcd writes them. */
const keyValueTags = [0x0a, 0x10, 0x18, 0x20, 0x2a, 0x30];

/** Each check returns false or throws if its record is malformed. */
type Check = (value: Uint8Array, key: Uint8Array) => unknown;
const isVersion: Check = (value) => versionOf(textOf(value));
const checksByKey: Readonly<Record<string, Check>> = {
  [metaKeys.appliedIndex]: counterOf,
  [metaKeys.appliedTerm]: counterOf,
  [metaKeys.confState]: (value) => decodeConfState(textOf(value)),
  [metaKeys.scheduledCompaction]: checkRecordKey,
  [metaKeys.finishedCompaction]: checkRecordKey,
  [metaKeys.storageVersion]: isVersion,
  [clusterKeys.version]: isVersion,
  [clusterKeys.downgrade]: (value) => decodeDowngrade(textOf(value)),
  [authKeys.enabled]: (value) => value.length === 1 && (value[0] as number) <= 1,
  [authKeys.revision]: counterOf,
};
const checkByKey: Check = (value, key) =>
  Object.hasOwn(checksByKey, textOf(key)) ? checksByKey[textOf(key)]?.(value, key) : true;
const checks: Readonly<Partial<Record<Bucket, Check>>> = {
  key: isKeyValue,
  lease: (value, key) => equalBytes(leaseKey(decodeLease(value).id), key),
  alarm: (_value, key) => codecs.AlarmMember.decode(key),
  // With a damaged name, `authEnabled` would count as absent.
  auth: (value, key) => /^auth(Enabled|Revision)$/.test(textOf(key)) && checkByKey(value, key),
  authUsers: (value, key) => equalBytes(codecs.User.decode(value).name, key),
  authRoles: (value, key) => equalBytes(codecs.Role.decode(value).name, key),
  members: (value, key) => hexId(decodeMember(textOf(value)).id) === textOf(key),
  members_removed: (_value, key) => /^[0-9a-f]{1,16}$/.test(textOf(key)),
};

export function isWellFormed(bucket: Bucket, { key, value }: BoltRecord): boolean {
  try {
    return (checks[bucket] ?? checkByKey)(value, key) !== false;
  } catch {
    // The decoders only compute, so any error is about the record.
    return false;
  }
}

/** Says whether this is a key of the bucket `key`, which is a revision. */
export function isRecordId(id: Uint8Array): boolean {
  const hasLength = id.length === recordKeyBytes || isTombstoneKey(id);
  return hasLength && revisionMark.equals(id.subarray(markOffset, markOffset + revisionMark.length));
}

function isKeyValue(value: Uint8Array, id: Uint8Array): boolean {
  checkRecordKey(id);
  // A restore with --bump-revision writes an empty record.
  if (value.length === 0) return !isTombstoneKey(id);
  const kv = decodeKeyValue(value);
  if (kv.key.length === 0 || keyValueSize(kv) !== value.length) return false;
  if (isTombstoneKey(id)) return kv.version === 0;
  return kv.modRevision === mainOf(id) && kv.version > 0 && kv.createRevision <= kv.modRevision;
}

/** Yields the records of the bucket `key` in what is left of a leaf whose header or table of elements is lost. */
export function* carveRecords(bytes: Buffer): Generator<BoltRecord & { readonly hasNext: boolean }> {
  const startOfNext = (from: number) => bytes.indexOf(revisionMark, from + markOffset) - markOffset;
  let start = startOfNext(0);
  while (start >= 0) {
    const record = recordAt(bytes, start);
    if (record === undefined) {
      start = startOfNext(start + 1);
      continue;
    }
    const end = start + record.key.length + record.value.length;
    start = startOfNext(end);
    // A leaf has either the next record or zeros after a record.
    const hasNext = start === end;
    if (hasNext || isZero(bytes.subarray(end, blockEndOf(end - 1)))) yield { ...record, hasNext };
  }
}

/** Returns the record that begins at this offset, if it is well-formed. Its length follows from its fields. */
function recordAt(bytes: Buffer, start: number): BoltRecord | undefined {
  const isTombstone = isTombstoneKey(bytes.subarray(start, start + recordKeyBytes + 1));
  const valueStart = start + recordKeyBytes + Number(isTombstone);
  const end = unlessDamaged(() => {
    const reader = new Reader(bytes);
    reader.position = valueStart;
    for (const tag of keyValueTags) if (bytes[reader.position] === tag) reader.skip(reader.tag());
    return reader.position;
  });
  if (end === undefined || end <= valueStart) return undefined;
  const record = { key: bytes.subarray(start, valueStart), value: bytes.subarray(valueStart, end) };
  return isWellFormed("key", record) ? record : undefined;
}

/**
 * Returns how many bytes of a value are in blocks that also hold the revision of a record, so that their loss would
 * show. `start` is the offset of the record's key in its page.
 */
export function checkedBytesOf({ key, value }: BoltRecord, start: number, hasNext: boolean): number {
  const valueStart = start + key.length;
  const checkedEnd = blockEndOf(start + markOffset);
  const isFollowed = hasNext && valueStart + value.length + markOffset < checkedEnd + blockBytes;
  return isFollowed ? value.length : Math.max(0, Math.min(value.length, checkedEnd - valueStart));
}

export function isZero(bytes: Uint8Array): boolean {
  return (
    bytes.length === 0 || (bytes[0] === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0)
  );
}

function blockEndOf(offset: number): number {
  return (Math.floor(offset / blockBytes) + 1) * blockBytes;
}
