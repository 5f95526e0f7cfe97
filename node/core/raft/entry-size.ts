// Computes the sizes that byte limits are compared with. They equal the size of an entry in the protobuf encoding of
// the etcd-io/raft 3.7 module: term and index are always present, type only when it is not EntryNormal, data only when
// it is not empty. So this member splits its entries into messages exactly as etcd members do.

import type { Entry } from "../../wire/raft.ts";

/** The value that means "unlimited" in every byte limit. No sum of entry sizes ever reaches it. */
export const noLimit = Number.MAX_SAFE_INTEGER;

/** Returns the size of an encoded entry in bytes, without the tag and length that a containing message adds. */
export function encodedBytes(entry: Entry): number {
  const dataLength = entry.data.length;
  return (
    (entry.type === "EntryNormal" ? 0 : 2) +
    (1 + varintBytes(entry.term)) +
    (1 + varintBytes(entry.index)) +
    (dataLength === 0 ? 0 : 1 + varintBytes(dataLength) + dataLength)
  );
}

/** Returns the sum of `encodedBytes`. This runs for every batch of applied entries. */
export function encodedBytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) bytes += encodedBytes(entries[i] as Entry);
  return bytes;
}

/** Returns the sum of the data lengths alone, which the inflight and uncommitted limits count. */
export function payloadBytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (let i = 0; i < entries.length; i++) bytes += (entries[i] as Entry).data.length;
  return bytes;
}

/**
 * Returns how many of `entries[start, end)` fit into `bytesMax`, at least one when the range is not empty. So a limit
 * smaller than an entry slows a member down to one entry at a time, but never stops it.
 */
export function countWithin(entries: readonly Entry[], start: number, end: number, bytesMax: number): number {
  if (start >= end) return 0;
  if (bytesMax >= noLimit) return end - start;
  let bytes = encodedBytes(entries[start] as Entry);
  for (let i = start + 1; i < end; i++) {
    bytes += encodedBytes(entries[i] as Entry);
    if (bytes > bytesMax) return i - start;
  }
  return end - start;
}

/** Returns the length of a non-negative safe integer as an unsigned LEB128 varint. */
export function varintBytes(value: number): number {
  // The length is (bits + 6) / 7, rounded down. Below 2^28, multiplying by 37 / 256 equals that division.
  if (value < 0x1000_0000) return ((38 - Math.clz32(value | 1)) * 37) >>> 8;
  return 4 + varintBytes(Math.floor(value / 0x1000_0000));
}
