// The format of a stored value: its bytes unchanged, followed by a trailer. LMDB does not detect corruption, so every
// read checks the trailer before the value is used.
//
//   value ... | checksum, 4 bytes little-endian | flags, 1 byte | format, 1 byte
//
// The checksum is the CRC-32 of key and value, seeded with the bucket, flags and format. So a record that appears under
// another key or in another bucket is also rejected. The format is last, so that the trailer of a later format can have
// another length. The flags are reserved for compression and encryption; 0 is the only value so far.

import { crc32 } from "node:zlib";
import { type Bucket, buckets } from "../../lib/backend.ts";
import { utf8 } from "../../lib/bytes.ts";
import { paddingBytes } from "../../lib/collections/arena.ts";
import { updateCrc32 } from "../../lib/native-crc.ts";
import type { Page } from "./pages/page.ts";
import { shortCrc32, shortCrcBytesMax } from "./short-crc.ts";

/** The write buffer reserves this many bytes after each value, so the trailer can be written in place. */
export const trailerBytes = paddingBytes;
const format = 1;
const flags = 0;

const seeds: ReadonlyMap<Bucket, number> = new Map(
  buckets.map((bucket) => [bucket, crc32(Uint8Array.of(flags, format), crc32(utf8(bucket)))]),
);

/** Returns the CRC seed for a bucket's records. */
export function seedOf(bucket: Bucket): number {
  return seeds.get(bucket) as number;
}

/**
 * Writes the trailer of a record in `bytes`, which consists of the key, the value and space for the trailer. The key
 * starts at `start`, and the value ends at `end`.
 */
export function writeTrailer(bytes: Uint8Array, start: number, end: number, seed: number): void {
  const checksum =
    end - start <= shortCrcBytesMax
      ? shortCrc32(bytes, start, end, seed)
      : updateCrc32(seed, bytes.subarray(start, end));
  bytes[end] = checksum & 0xff;
  bytes[end + 1] = (checksum >>> 8) & 0xff;
  bytes[end + 2] = (checksum >>> 16) & 0xff;
  bytes[end + 3] = checksum >>> 24;
  bytes[end + 4] = flags;
  bytes[end + 5] = format;
}

/** Verifies the stored value in the first `length` of `bytes`. Returns what is corrupt, or undefined if it is intact. */
export function checkRecord(
  key: Uint8Array,
  bytes: Uint8Array,
  length: number,
  seed: number,
): string | undefined {
  const problem = checkTrailer(bytes, 0, length);
  if (problem !== undefined) return problem;
  const end = length - trailerBytes;
  const crc = key.length <= shortCrcBytesMax ? shortCrc32(key, 0, key.length, seed) : crc32(key, seed);
  if (end <= shortCrcBytesMax) return checkChecksum(shortCrc32(bytes, 0, end, crc), bytes, end);
  // `bytes.subarray` would fail here, because the `lmdb` package overrides `length` on its buffer.
  return checkChecksum(updateCrc32(crc, new Uint8Array(bytes.buffer, bytes.byteOffset, end)), bytes, end);
}

/** Like `checkRecord`, for a value that is stored inline in a leaf page. Hot path: runs for every record of a range. */
export function checkNode(page: Page, node: number, seed: number): string | undefined {
  const { bytes } = page;
  const start = page.keyStart(node);
  const valueEnd = page.valueEnd(node);
  const problem = checkTrailer(bytes, page.keyEnd(node), valueEnd);
  if (problem !== undefined) return problem;
  const end = valueEnd - trailerBytes;
  const checksum =
    end - start <= shortCrcBytesMax
      ? shortCrc32(bytes, start, end, seed)
      : updateCrc32(seed, page.view(start, end));
  return checkChecksum(checksum, bytes, end);
}

function checkTrailer(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end - start < trailerBytes) return `a record of ${end - start} bytes is too short for its envelope`;
  if (bytes[end - 1] !== format) return `the envelope has format ${bytes[end - 1]}, expected ${format}`;
  if (bytes[end - 2] !== flags) return `the envelope has the unknown flags ${bytes[end - 2]}`;
  return undefined;
}

function checkChecksum(computed: number, bytes: Uint8Array, at: number): string | undefined {
  const stored =
    ((bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)) >>>
    0;
  if (computed === stored) return undefined;
  return `the checksum is ${computed.toString(16)}, but ${stored.toString(16)} was stored`;
}
