// The format of leases and their attachments on disk.
//
// The bucket `lease` is etcd's: 8 bytes id, big-endian -> leasepb.Lease { ID = 1, TTL = 2, RemainingTTL = 3 }.
// The bucket `lease_keys` is our own: the same 8 bytes and the 17-byte revision of the put that attached the key -> the
// key.
// Neither bucket holds a timestamp, because only the leader tracks when a lease expires.

import { assert } from "../../lib/assert.ts";
import type { KeyRange } from "../../lib/backend.ts";
import { type LeaseId, leaseId } from "../../lib/ids.ts";
import { Reader } from "../../wire/reader.ts";
import { Writer } from "../../wire/writer.ts";

export interface LeaseRecord {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** The remaining TTL at the last checkpoint. Zero if there was no checkpoint since the last renewal. */
  readonly remainingTtlSeconds: number;
}

const leaseKeyBytes = 8;
const revisionBytes = 17;

/** Shared, because a writer has a buffer of 4 KiB. */
const writer = new Writer();

const tagId = 0x08;
const tagTtl = 0x10;
const tagRemainingTtl = 0x18;

export function leaseKey(id: LeaseId): Uint8Array {
  const key = new Uint8Array(leaseKeyBytes);
  writeId(key, id);
  return key;
}

export function attachmentKey(id: LeaseId, revision: Uint8Array): Uint8Array {
  assert(revision.length === revisionBytes, "the revision of a put must have 17 bytes", {
    length: revision.length,
  });
  const key = new Uint8Array(leaseKeyBytes + revisionBytes);
  writeId(key, id);
  key.set(revision, leaseKeyBytes);
  return key;
}

/** The inverse of `attachmentKey`. The returned revision shares its memory with `key`. */
export function partsOfAttachmentKey(key: Uint8Array): {
  readonly id: LeaseId;
  readonly revision: Uint8Array;
} {
  const id = leaseId(new DataView(key.buffer, key.byteOffset).getBigInt64(0));
  return { id, revision: key.subarray(leaseKeyBytes) };
}

/** Returns the key range in the bucket `lease_keys` that lists the keys attached to a lease. */
export function attachmentRange(id: LeaseId): KeyRange {
  const isLast = id === -1n;
  return isLast ? { start: leaseKey(id) } : { start: leaseKey(id), end: leaseKey(leaseId(id + 1n)) };
}

export function encodeLease({ id, ttlSeconds, remainingTtlSeconds }: LeaseRecord): Uint8Array {
  if (remainingTtlSeconds !== 0) {
    writer.number(remainingTtlSeconds);
    writer.number(tagRemainingTtl);
  }
  if (ttlSeconds !== 0) {
    writer.number(ttlSeconds);
    writer.number(tagTtl);
  }
  if (id !== 0n) {
    writer.bigint(id);
    writer.number(tagId);
  }
  return writer.finish();
}

/** Throws WireError if the bytes are not a leasepb.Lease. */
export function decodeLease(bytes: Uint8Array): LeaseRecord {
  const reader = new Reader(bytes);
  let id = 0n;
  let ttlSeconds = 0;
  let remainingTtlSeconds = 0;
  while (reader.position < reader.end) {
    const tag = reader.tag();
    if (tag === tagId) id = reader.int64Id();
    else if (tag === tagTtl) ttlSeconds = reader.int64();
    else if (tag === tagRemainingTtl) remainingTtlSeconds = reader.int64();
    else reader.skip(tag);
  }
  return { id: leaseId(id), ttlSeconds, remainingTtlSeconds };
}

function writeId(target: Uint8Array, id: LeaseId): void {
  new DataView(target.buffer).setBigInt64(0, id);
}
