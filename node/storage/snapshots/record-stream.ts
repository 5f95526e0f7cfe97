// The record stream: the form in which one etcdlike member sends its store to another. It is a sequence of the records of
// etcd's buckets, first all of the bucket `key` in ascending order, and then those of the small buckets:
//
//   bucket, 1 byte | key length, 2 bytes | value length, 4 bytes | key | value
//
// Lengths are big-endian. The stream may be cut into pieces anywhere; the transport adds their checksums. Members of
// different releases exchange this format, so a change needs a new version in the transport's path.

import { type Bucket, etcdBuckets } from "../../lib/backend.ts";
import { concatBytes, emptyBytes } from "../../lib/bytes.ts";
import { isNamedBucket, nameBytesMax } from "../../lib/named-records.ts";

const headBytes = 7;
/** LMDB's limit for keys. Only the names of users and roles can be longer. */
const keyBytesMax = 4026;
/** A value arrives in one Raft entry, and no entry is larger than this. */
const valueBytesMax = 512 * 1024 * 1024;

/** A position in a sequence of records. It is before the first record until `next` is called. */
export interface RecordCursor {
  /** Moves to the next record, or returns false after the last one. */
  next(): boolean;
  readonly bucket: Bucket;
  /** Nothing changes the key or the value later. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** Returns the size of a record in the stream. */
export function streamBytesOf(key: Uint8Array, value: Uint8Array): number {
  return headBytes + key.length + value.length;
}

/** Writes a record of one of etcd's buckets at the offset `at`, and returns the offset after it. */
export function writeRecord(
  target: Buffer,
  at: number,
  { bucket, key, value }: Omit<RecordCursor, "next">,
): number {
  target[at] = (etcdBuckets as readonly Bucket[]).indexOf(bucket);
  target.writeUInt16BE(key.length, at + 1);
  target.writeUInt32BE(value.length, at + 3);
  target.set(key, at + headBytes);
  target.set(value, at + headBytes + key.length);
  return at + streamBytesOf(key, value);
}

/** Reads the stream piece by piece. `next` returns false when it needs another piece, and throws an Error for bad bytes. */
export class RecordStreamReader implements RecordCursor {
  bucket: Bucket = "key";
  key = emptyBytes;
  value = emptyBytes;
  #bytes = emptyBytes;
  #at = 0;
  /** The pieces that have arrived since the last complete record, and how many more bytes the next record needs. */
  #waiting: Uint8Array[] = [];
  #missingBytes = 0;

  /** Adds the next piece, after `next` has returned false. The reader keeps the bytes. */
  push(piece: Uint8Array): void {
    this.#waiting.push(piece);
    this.#missingBytes -= piece.length;
  }

  /** Throws an Error unless the stream has ended after a complete record. */
  end(): void {
    if (this.#waiting.some(({ length }) => length > 0)) throw new Error("the store ends within a record");
  }

  next(): boolean {
    if (this.#at === this.#bytes.length && !this.#takeWaiting()) return false;
    const bytes = this.#bytes;
    const start = this.#at;
    if (start + headBytes > bytes.length) return this.#waitFor(start + headBytes);
    const bucket = etcdBuckets[bytes[start] as number];
    const keyBytes = numberAt(bytes, start + 1, 2);
    const valueBytes = numberAt(bytes, start + 3, 4);
    if (bucket === undefined) throw new Error(`a record has the unknown bucket number ${bytes[start]}`);
    checkLengths(bucket, keyBytes, valueBytes);
    const valueStart = start + headBytes + keyBytes;
    const end = valueStart + valueBytes;
    if (end > bytes.length) return this.#waitFor(end);
    this.bucket = bucket;
    this.key = bytes.subarray(start + headBytes, valueStart);
    this.value = bytes.subarray(valueStart, end);
    this.#at = end;
    return true;
  }

  /** Keeps the beginning of a record that ends at the offset `end`, after the current bytes. */
  #waitFor(end: number): false {
    this.#waiting = [this.#bytes.subarray(this.#at)];
    this.#missingBytes = end - this.#bytes.length;
    this.#bytes = emptyBytes;
    this.#at = 0;
    return false;
  }

  #takeWaiting(): boolean {
    const waiting = this.#waiting;
    if (this.#missingBytes > 0 || waiting.length === 0) return false;
    this.#bytes = waiting.length === 1 ? (waiting[0] as Uint8Array) : concatBytes(waiting);
    this.#at = 0;
    this.#waiting = [];
    this.#missingBytes = 0;
    return this.#bytes.length > 0;
  }
}

function checkLengths(bucket: Bucket, keyBytes: number, valueBytes: number): void {
  const limit = isNamedBucket(bucket) ? nameBytesMax : keyBytesMax;
  if (keyBytes === 0 || keyBytes > limit)
    throw new Error(
      `a record of the bucket ${bucket} has a key of ${keyBytes} bytes, expected 1 to ${limit}`,
    );
  if (valueBytes > valueBytesMax)
    throw new Error(`a record has a value of ${valueBytes} bytes, expected at most ${valueBytesMax}`);
}

function numberAt(bytes: Uint8Array, at: number, length: number): number {
  let number = 0;
  for (let i = 0; i < length; i++) number = number * 256 + (bytes[at + i] as number);
  return number;
}
