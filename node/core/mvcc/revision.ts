// Encodes revisions, and the keys of records in the bucket `key`, in etcd's format: 8 bytes main, big-endian, '_', 8
// bytes sub, big-endian, and a trailing 't' for a tombstone.

import { assert } from "../../lib/assert.ts";
import { keySlab, Scratch } from "../../lib/collections/slab.ts";

/** The main revision. Each transaction that changes something gets a new one. A new store is at revision 1. */
export type Revision = number;

const two32 = 0x1_0000_0000;
const separator = 0x5f;
const tombstoneMark = 0x74;
export const recordKeyBytes = 17;
/** The highest sub revision, which the key index stores in 32 bits. */
export const subMax = 0xffff_ffff;

/**
 * The highest revision. It is below MAX_SAFE_INTEGER, so a client's value that was clamped to MAX_SAFE_INTEGER is
 * always above every revision.
 */
export const revisionMax: Revision = Number.MAX_SAFE_INTEGER - 1;

/**
 * Returns the key of a record. The keys sort by main, then by sub. This runs for every change, so it takes plain
 * numbers.
 */
export function recordKey(main: Revision, sub: number, isTombstone: boolean): Uint8Array {
  return writeRecordKey(
    keySlab.take(isTombstone ? recordKeyBytes + 1 : recordKeyBytes),
    main,
    sub,
    isTombstone,
  );
}

/** Like `recordKey`, but returns a buffer that the next call overwrites. */
export function scratchRecordKey(main: Revision, sub: number, isTombstone: boolean): Uint8Array {
  return writeRecordKey(
    scratch.take(isTombstone ? recordKeyBytes + 1 : recordKeyBytes),
    main,
    sub,
    isTombstone,
  );
}

const scratch = new Scratch();

function writeRecordKey(key: Uint8Array, main: Revision, sub: number, isTombstone: boolean): Uint8Array {
  writeUint64(key, 0, main);
  key[8] = separator;
  writeUint64(key, 9, sub);
  if (isTombstone) key[recordKeyBytes] = tombstoneMark;
  return key;
}

/** Encodes a revision as the bucket `meta` stores compact revisions. */
export function revisionValue(main: Revision): Uint8Array {
  return recordKey(main, 0, false);
}

export function mainOf(key: Uint8Array): Revision {
  return readUint64(key, 0);
}

export function subOf(key: Uint8Array): number {
  return readUint64(key, 9);
}

export function isTombstoneKey(key: Uint8Array): boolean {
  return key.length === recordKeyBytes + 1 && key[recordKeyBytes] === tombstoneMark;
}

/** Asserts that a record key from disk has the format that etcd writes. */
export function assertRecordKey(key: Uint8Array): void {
  const isValid =
    key.length === recordKeyBytes ||
    (key.length === recordKeyBytes + 1 && key[recordKeyBytes] === tombstoneMark);
  assert(isValid && key[8] === separator, "the key of a record is not a revision", { length: key.length });
}

export function writeUint64(target: Uint8Array, offset: number, value: number): void {
  writeUint32(target, offset, Math.floor(value / two32));
  writeUint32(target, offset + 4, value >>> 0);
}

export function readUint64(source: Uint8Array, offset: number): number {
  return readUint32(source, offset) * two32 + readUint32(source, offset + 4);
}

export function writeUint32(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value >>> 24;
  target[offset + 1] = value >>> 16;
  target[offset + 2] = value >>> 8;
  target[offset + 3] = value;
}

function readUint32(source: Uint8Array, offset: number): number {
  return (
    (((source[offset] as number) << 24) |
      ((source[offset + 1] as number) << 16) |
      ((source[offset + 2] as number) << 8) |
      (source[offset + 3] as number)) >>>
    0
  );
}
