// One version of a key as the index stores it. It holds the fields that puts and filters need, so that they need not
// read the record. The record itself is not in the index: storing 256-byte values there doubled LMDB's time for a put,
// and saved only a third for a range. Format: flags, main revision, and then the fields that the flags select: sub
// revision, create revision and version as varints, lease as 8 bytes.

import { Scratch } from "../../../lib/collections/slab.ts";
import { type LeaseId, leaseId, noLease } from "../../../lib/ids.ts";
import { numberSize, writeNumber } from "../../../wire/int64.ts";
import type { Revision } from "../revision.ts";

/** Identifies a record in the bucket `key`. */
export interface RecordId {
  readonly main: Revision;
  readonly sub: number;
  readonly isTombstone: boolean;
}

export interface Version extends RecordId {
  /** The key's create revision. For a tombstone, this field, `version` and `lease` are zero. */
  readonly createRevision: Revision;
  readonly version: number;
  readonly lease: LeaseId;
}

const flags = {
  tombstone: 1,
  /** Set when a sub revision is stored. Otherwise the sub revision is zero. */
  sub: 2,
  /** Set when create revision and version are stored. Otherwise they are the main revision and 1, or 0 if deleted. */
  generation: 4,
  lease: 8,
} as const;

const leaseBytes = 8;

const scratch = new Scratch();

/** Returns the encoded version in a buffer that the next call overwrites. This runs for every change. */
export function scratchVersion({
  main,
  sub,
  isTombstone,
  createRevision,
  version,
  lease,
}: Version): Uint8Array {
  const hasGeneration = !isTombstone && !(createRevision === main && version === 1);
  let flag = isTombstone ? flags.tombstone : 0;
  let size = 1 + numberSize(main);
  if (sub !== 0) {
    flag |= flags.sub;
    size += numberSize(sub);
  }
  if (hasGeneration) {
    flag |= flags.generation;
    size += numberSize(createRevision) + numberSize(version);
  }
  if (lease !== noLease) {
    flag |= flags.lease;
    size += leaseBytes;
  }
  const bytes = scratch.take(size);
  bytes[0] = flag;
  let at = writeNumber(bytes, 1, main);
  if (sub !== 0) at = writeNumber(bytes, at, sub);
  if (hasGeneration) at = writeNumber(bytes, writeNumber(bytes, at, createRevision), version);
  if (lease !== noLease) new DataView(bytes.buffer).setBigInt64(at, lease);
  return bytes;
}

export function decodeVersion(bytes: Uint8Array): Version {
  const flag = bytes[0] as number;
  const main = readNumber(bytes, 1);
  const sub = flag & flags.sub ? readNumber(bytes, position) : 0;
  const isTombstone = (flag & flags.tombstone) !== 0;
  let createRevision = isTombstone ? 0 : main;
  let version = isTombstone ? 0 : 1;
  if (flag & flags.generation) {
    createRevision = readNumber(bytes, position);
    version = readNumber(bytes, position);
  }
  const lease =
    flag & flags.lease
      ? leaseId(new DataView(bytes.buffer, bytes.byteOffset + position, leaseBytes).getBigInt64(0))
      : noLease;
  return { main, sub, isTombstone, createRevision, version, lease };
}

/** Decodes only the main revision, for walks that skip most versions. */
export function mainOfVersion(bytes: Uint8Array): Revision {
  return readNumber(bytes, 1);
}

export function isTombstoneVersion(bytes: Uint8Array): boolean {
  return ((bytes[0] as number) & flags.tombstone) !== 0;
}

/** The offset at which the last readNumber stopped. */
let position = 0;

/** Reads a varint of at most 53 bits. It adds and multiplies, because shifts only work on 32 bits. */
function readNumber(bytes: Uint8Array, offset: number): number {
  let at = offset;
  let byte = bytes[at++] as number;
  let value = byte & 0x7f;
  let factor = 0x80;
  while (byte >= 0x80) {
    byte = bytes[at++] as number;
    value += (byte & 0x7f) * factor;
    factor *= 0x80;
  }
  position = at;
  return value;
}
