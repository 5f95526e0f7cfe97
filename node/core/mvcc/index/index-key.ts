// Encodes the keys of the index: user keys in a form that keeps their order, cut into chunks where they are long.
//
// The index is a tree of tables. The root table is the bucket `index`. The others share the bucket `index_chunks`,
// where each has a prefix of 8 bytes, its id. A table holds two kinds of entries. For each key whose remaining bytes
// are at most `chunkBytesMax` long:
//   escaped(rest) 00 01     the key's newest version (its head)
// For all longer keys with the same next `chunkBytesMax` bytes together:
//   escaped(chunk) 00 02    the link to the table that holds the remaining bytes
// Escaping replaces 00 by 00 FF. Because 00 01 < 00 02 < 00 FF < 01, a table is in exact byte order, and a link sorts
// where all of its keys belong. So a walk that follows the links visits keys of any length in order.
//
// Older versions are in the bucket `index_history`, so that a walk at the current revision visits only heads. Their
// keys are one byte for the root table (0) or another one (1), the head's key, and the inverted revision, so that newer
// versions come first.

import { assert } from "../../../lib/assert.ts";
import type { Bucket } from "../../../lib/backend.ts";
import { keySlab, Scratch } from "../../../lib/collections/slab.ts";
import { writeUint32, writeUint64 } from "../revision.ts";

/**
 * The maximum length of one chunk of a user key. Fully escaped, with table ID and revision, a chunk stays below LMDB's
 * key limit of 4,026 bytes for pages of 8 KiB.
 */
export const chunkBytesMax = 1900;

export type Table = number;
export const rootTable: Table = 0;
const tableIdBytes = 8;
const two32 = 0x1_0000_0000;

/** The second byte of the two-byte terminator after an escaped key. `afterLink` is only used in range bounds. */
export const endings = { none: 0, head: 1, link: 2, afterLink: 3 } as const;
export type Ending = (typeof endings)[keyof typeof endings];

/** The size of the inverted main and sub revisions at the end of a history key. */
const historySuffixBytes = 12;
const endingBytes = 2;

export function bucketOf(table: Table): Bucket {
  return table === rootTable ? "index" : "index_chunks";
}

/** Returns the lowest possible key of a table. */
export function tableStart(table: Table): Uint8Array {
  const key = new Uint8Array(table === rootTable ? 0 : tableIdBytes);
  if (table !== rootTable) writeUint64(key, 0, table);
  return key;
}

/** Returns the exclusive end key of an index table, or undefined for the root table, which has its own bucket. */
export function tableEnd(table: Table): Uint8Array | undefined {
  return table === rootTable ? undefined : tableStart(table + 1);
}

/** Returns the index key, within `table`, for the part of `bytes` that `span` selects. */
export function indexKey(
  table: Table,
  bytes: Uint8Array,
  span: { readonly start: number; readonly end: number },
  ending: Ending,
): Uint8Array {
  return indexKeyOf(table, bytes.subarray(span.start, span.end), ending);
}

/** Returns the index key, within `table`, for all of `bytes`. Hot path: a key without zero bytes is copied in bulk. */
export function indexKeyOf(table: Table, bytes: Uint8Array, ending: Ending): Uint8Array {
  const offset = table === rootTable ? 0 : tableIdBytes;
  let zeros = 0;
  for (let i = 0; i < bytes.length; i++) if (bytes[i] === 0) zeros++;
  const userKeyEnd = offset + bytes.length + zeros;
  const key = keySlab.take(userKeyEnd + (ending === endings.none ? 0 : endingBytes));
  if (offset > 0) writeUint64(key, 0, table);
  if (zeros === 0) key.set(bytes, offset);
  else escapeInto(key, offset, bytes);
  if (ending !== endings.none) key[userKeyEnd + 1] = ending;
  return key;
}

function escapeInto(target: Uint8Array, offset: number, bytes: Uint8Array): void {
  let at = offset;
  for (const byte of bytes) {
    target[at++] = byte;
    if (byte === 0) target[at++] = 0xff;
  }
}

/** The location of a user key's newest version (its head) in the index. */
export interface KeyLocation {
  readonly bucket: Bucket;
  readonly headKey: Uint8Array;
}

/** Returns a version's key in `index_history`. Seeking to it finds the newest version at or below (main, sub). */
export function historyKey(location: KeyLocation, main: number, sub: number): Uint8Array {
  return writeHistoryKey(keySlab.take(historyKeyBytes(location)), location, main, sub);
}

/** Like `historyKey`, but returns a buffer that the next call overwrites. */
export function scratchHistoryKey(location: KeyLocation, main: number, sub: number): Uint8Array {
  return writeHistoryKey(scratch.take(historyKeyBytes(location)), location, main, sub);
}

const scratch = new Scratch();

function historyKeyBytes({ headKey }: KeyLocation): number {
  return 1 + headKey.length + historySuffixBytes;
}

function writeHistoryKey(
  key: Uint8Array,
  { bucket, headKey }: KeyLocation,
  main: number,
  sub: number,
): Uint8Array {
  assert(sub < two32, "the sub revision does not fit into 32 bits", { sub });
  key[0] = bucket === "index" ? 0 : 1;
  key.set(headKey, 1);
  const at = 1 + headKey.length;
  writeUint32(key, at, ~Math.floor(main / two32));
  writeUint32(key, at + 4, ~(main >>> 0));
  writeUint32(key, at + 8, ~(sub >>> 0));
  return key;
}

/** Extracts a key's `headKey` (the index key of its newest version) from an `index_history` key, without copying. */
export function headKeyOf(historyKey: Uint8Array): Uint8Array {
  return historyKey.subarray(1, historyKey.length - historySuffixBytes);
}

export function locationOf(historyKey: Uint8Array): KeyLocation {
  return { bucket: historyKey[0] === 0 ? "index" : "index_chunks", headKey: headKeyOf(historyKey) };
}

/** Says whether a history key belongs to this user key. Adjacent keys share prefixes, so it compares from the end. */
export function isHistoryOf(location: KeyLocation, key: Uint8Array): boolean {
  const { bucket, headKey } = location;
  if (key.length !== historyKeyBytes(location) || key[0] !== (bucket === "index" ? 0 : 1)) return false;
  for (let i = headKey.length; i > 0; i--) if (key[i] !== headKey[i - 1]) return false;
  return true;
}

/** Returns the exclusive end of a user key's range in `index_history`. */
export function historyEnd({ bucket, headKey }: KeyLocation): Uint8Array {
  const key = new Uint8Array(1 + headKey.length);
  key[0] = bucket === "index" ? 0 : 1;
  key.set(headKey, 1);
  key[key.length - 1] = endings.link;
  return key;
}

/** Returns the offset in an index key at which the escaped user key ends and the two-byte terminator starts. */
export function userKeyEnd(table: Table, key: Uint8Array): number {
  let at = key.indexOf(0, table === rootTable ? 0 : tableIdBytes);
  while (at >= 0 && key[at + 1] === 0xff) at = key.indexOf(0, at + 2);
  assert(at >= 0, "a key of the key index has no ending", { table, length: key.length });
  return at;
}

/** Returns the unescaped bytes of the user key that an index key contains. */
export function textOf(table: Table, key: Uint8Array, end: number): Uint8Array {
  const start = table === rootTable ? 0 : tableIdBytes;
  const text = key.slice(start, end);
  let at = text.indexOf(0);
  if (at < 0) return text;
  let length = at;
  while (at < text.length) {
    const byte = text[at] as number;
    text[length++] = byte;
    at += byte === 0 ? 2 : 1;
  }
  return text.slice(0, length);
}
