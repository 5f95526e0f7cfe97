// The packed byte format in which store changes are buffered until a flush, and passed to the writer thread.
//
//   per change: bucket number, 1 byte | kind, 1 byte | key length, 2 bytes | value length, 4 bytes | key | value | padding
//
// Integers are little-endian. A delete has neither value nor padding. The padding is for the trailer that a storage
// adapter appends to a value, so that the stored value is also a slice of these bytes.

import { assert } from "../assert.ts";
import { type Bucket, buckets, type EngineOperation } from "../backend.ts";
import { emptyBytes } from "../bytes.ts";

/** The space reserved after every value for the storage adapter's checksum trailer. */
export const paddingBytes = 6;
const headerBytes = 8;
const kindDelete = 0;
const kindPut = 1;
const keyBytesMax = 0xffff;

/** The size of one allocation: large enough to be cheap, and small enough that a retained value keeps little alive. */
const chunkBytes = 64 * 1024;
/** The first chunk is small, because most buckets get at most a few records between flushes. */
const firstChunkBytes = 1024;
/** The length up to which a loop copies bytes faster than `Uint8Array.set`. */
const copyLoopBytesMax = 64;

const bucketNumbers: ReadonlyMap<Bucket, number> = new Map(buckets.map((bucket, i) => [bucket, i]));

/**
 * Holds one bucket's changes in insertion order, and identifies each change by its position. Changes are never removed,
 * and returned views stay valid. Every write to the store goes through this class.
 */
export class Arena {
  readonly #bucketNumber: number;
  readonly #chunks: Uint8Array[] = [];
  /** The chunks' buffers, cached because reading `array.buffer` exits JIT code and is slower than creating a view. */
  readonly #buffers: ArrayBuffer[] = [];
  /** The number of used bytes in each chunk except the last. */
  readonly #usedBytes: number[] = [];
  #chunk: Uint8Array = emptyBytes;
  /** How many bytes of the last chunk are used. */
  #used = 0;
  #bytes = 0;

  constructor(bucket: Bucket) {
    this.#bucketNumber = bucketNumbers.get(bucket) as number;
  }

  /** The size of all changes in bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  put(key: Uint8Array, value: Uint8Array): number {
    const position = this.#add(kindPut, key, value.length);
    copyBytes(this.#chunk, this.#used - paddingBytes - value.length, value);
    return position;
  }

  /** Adds a put whose value the caller writes afterwards, into the bytes that `valueAt` returns. */
  reserve(key: Uint8Array, valueBytes: number): number {
    return this.#add(kindPut, key, valueBytes);
  }

  delete(key: Uint8Array): number {
    return this.#add(kindDelete, key, 0);
  }

  isDelete(position: number): boolean {
    return this.#chunkOf(position)[offsetOf(position) + 1] === kindDelete;
  }

  keyAt(position: number): Uint8Array {
    const chunk = this.#chunkOf(position);
    const start = offsetOf(position) + headerBytes;
    return new Uint8Array(this.#bufferOf(position), start, keyLengthOf(chunk, offsetOf(position)));
  }

  valueAt(position: number): Uint8Array {
    const chunk = this.#chunkOf(position);
    const offset = offsetOf(position);
    const start = offset + headerBytes + keyLengthOf(chunk, offset);
    return new Uint8Array(this.#bufferOf(position), start, valueLengthOf(chunk, offset));
  }

  /** Compares the key at a position with `key`: the result is negative, zero or positive. */
  compareKey(position: number, key: Uint8Array): number {
    const chunk = this.#chunkOf(position);
    const offset = offsetOf(position);
    const length = keyLengthOf(chunk, offset);
    const common = Math.min(length, key.length);
    const start = offset + headerBytes;
    for (let i = 0; i < common; i++) {
      const difference = (chunk[start + i] as number) - (key[i] as number);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** Compares the keys at two positions: the result is negative, zero or positive. */
  compareKeys(one: number, other: number): number {
    const oneChunk = this.#chunkOf(one);
    const oneOffset = offsetOf(one);
    const oneLength = keyLengthOf(oneChunk, oneOffset);
    const otherChunk = this.#chunkOf(other);
    const otherOffset = offsetOf(other);
    const otherLength = keyLengthOf(otherChunk, otherOffset);
    const common = Math.min(oneLength, otherLength);
    const oneStart = oneOffset + headerBytes;
    const otherStart = otherOffset + headerBytes;
    for (let i = 0; i < common; i++) {
      const difference = (oneChunk[oneStart + i] as number) - (otherChunk[otherStart + i] as number);
      if (difference !== 0) return difference;
    }
    return oneLength - otherLength;
  }

  /** Returns the size of one change in bytes. */
  bytesAt(position: number): number {
    return changeBytes(this.#chunkOf(position), offsetOf(position));
  }

  /** Copies one change to `at` in the target and returns the offset after it. */
  copyTo(target: Uint8Array, at: number, position: number): number {
    const chunk = this.#chunkOf(position);
    const offset = offsetOf(position);
    const length = changeBytes(chunk, offset);
    if (length > 2 * copyLoopBytesMax) target.set(chunk.subarray(offset, offset + length), at);
    else for (let i = 0; i < length; i++) target[at + i] = chunk[offset + i] as number;
    return at + length;
  }

  /** Copies all changes in the order in which they were added, and returns the offset after them. */
  copyAllTo(target: Uint8Array, offset: number): number {
    let at = offset;
    for (let i = 0; i < this.#chunks.length; i++) {
      const used = (i < this.#usedBytes.length ? this.#usedBytes[i] : this.#used) as number;
      target.set((this.#chunks[i] as Uint8Array).subarray(0, used), at);
      at += used;
    }
    return at;
  }

  /** Returns a copy of all changes in the order in which they were added. */
  packed(): Uint8Array<ArrayBuffer> {
    const bytes = new Uint8Array(this.#bytes);
    this.copyAllTo(bytes, 0);
    return bytes;
  }

  #add(kind: number, key: Uint8Array, valueBytes: number): number {
    const keyBytes = key.length;
    assert(keyBytes > 0 && keyBytes <= keyBytesMax, "a key has a length that fits its field", { keyBytes });
    const length = headerBytes + keyBytes + (kind === kindDelete ? 0 : valueBytes + paddingBytes);
    if (this.#used + length > this.#chunk.length || this.#used >= chunkBytes) this.#addChunk(length);
    const chunk = this.#chunk;
    const offset = this.#used;
    chunk[offset] = this.#bucketNumber;
    chunk[offset + 1] = kind;
    chunk[offset + 2] = keyBytes;
    chunk[offset + 3] = keyBytes >>> 8;
    chunk[offset + 4] = valueBytes;
    chunk[offset + 5] = valueBytes >>> 8;
    chunk[offset + 6] = valueBytes >>> 16;
    chunk[offset + 7] = valueBytes >>> 24;
    copyBytes(chunk, offset + headerBytes, key);
    this.#used = offset + length;
    this.#bytes += length;
    return (this.#chunks.length - 1) * chunkBytes + offset;
  }

  /** Starts a new chunk. A change that exceeds the normal chunk size gets a chunk of exactly its size. */
  #addChunk(length: number): void {
    if (this.#chunks.length > 0) this.#usedBytes.push(this.#used);
    const wanted = this.#chunks.length === 0 ? firstChunkBytes : chunkBytes;
    const buffer = new ArrayBuffer(Math.max(wanted, length));
    this.#buffers.push(buffer);
    this.#chunk = new Uint8Array(buffer);
    this.#chunks.push(this.#chunk);
    this.#used = 0;
  }

  #bufferOf(position: number): ArrayBuffer {
    return this.#buffers[Math.floor(position / chunkBytes)] as ArrayBuffer;
  }

  #chunkOf(position: number): Uint8Array {
    return this.#chunks[Math.floor(position / chunkBytes)] as Uint8Array;
  }
}

/** Serializes a list of operations into the byte format that an Arena uses. */
export function packArena(operations: Iterable<EngineOperation>): Uint8Array<ArrayBuffer> {
  const all = [...operations];
  let length = 0;
  for (const { key, value } of all) {
    length += headerBytes + key.length + (value === undefined ? 0 : value.length + paddingBytes);
  }
  const bytes = new Uint8Array(length);
  const view = new DataView(bytes.buffer);
  let offset = 0;
  for (const { bucket, key, value } of all) {
    assert(key.length > 0 && key.length <= keyBytesMax, "a key has a length that fits its field");
    bytes[offset] = bucketNumbers.get(bucket) as number;
    bytes[offset + 1] = value === undefined ? kindDelete : kindPut;
    view.setUint16(offset + 2, key.length, true);
    view.setUint32(offset + 4, value?.length ?? 0, true);
    bytes.set(key, offset + headerBytes);
    offset += headerBytes + key.length;
    if (value === undefined) continue;
    bytes.set(value, offset);
    offset += value.length + paddingBytes;
  }
  return bytes;
}

/** Reads the changes in packed bytes one by one. Positions are offsets into `bytes`. */
export class ArenaReader {
  readonly bytes: Uint8Array;
  readonly #view: DataView;
  #offset = 0;
  bucketNumber = 0;
  isDelete = false;
  keyStart = 0;
  keyEnd = 0;
  /** The end offset of the current value, which starts at `keyEnd` and is followed by padding. */
  valueEnd = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  next(): boolean {
    const offset = this.#offset;
    if (offset === this.bytes.length) return false;
    this.bucketNumber = this.#view.getUint8(offset);
    this.isDelete = this.#view.getUint8(offset + 1) === kindDelete;
    this.keyStart = offset + headerBytes;
    this.keyEnd = this.keyStart + this.#view.getUint16(offset + 2, true);
    this.valueEnd = this.keyEnd + this.#view.getUint32(offset + 4, true);
    this.#offset = this.valueEnd + (this.isDelete ? 0 : paddingBytes);
    assert(this.#offset <= this.bytes.length, "a change lies within its arena", { offset });
    return true;
  }
}

/** Yields views of the keys and values in packed bytes, which must contain no deletes. */
export function* packedRecords(bytes: Uint8Array): Generator<readonly [Uint8Array, Uint8Array]> {
  const reader = new ArenaReader(bytes);
  while (reader.next()) {
    yield [bytes.subarray(reader.keyStart, reader.keyEnd), bytes.subarray(reader.keyEnd, reader.valueEnd)];
  }
}

function offsetOf(position: number): number {
  return position % chunkBytes;
}

function keyLengthOf(chunk: Uint8Array, offset: number): number {
  return (chunk[offset + 2] as number) | ((chunk[offset + 3] as number) << 8);
}

function valueLengthOf(chunk: Uint8Array, offset: number): number {
  return (
    ((chunk[offset + 4] as number) |
      ((chunk[offset + 5] as number) << 8) |
      ((chunk[offset + 6] as number) << 16) |
      ((chunk[offset + 7] as number) << 24)) >>>
    0
  );
}

function changeBytes(chunk: Uint8Array, offset: number): number {
  const padding = chunk[offset + 1] === kindDelete ? 0 : paddingBytes;
  return headerBytes + keyLengthOf(chunk, offset) + valueLengthOf(chunk, offset) + padding;
}

function copyBytes(target: Uint8Array, at: number, bytes: Uint8Array): void {
  const { length } = bytes;
  if (length > copyLoopBytesMax) target.set(bytes, at);
  else for (let i = 0; i < length; i++) target[at + i] = bytes[i] as number;
}
