// Buffers frames for the next write, and computes the running crc as they are added.

import { updateCrc32c } from "../../lib/crc32c.ts";
import { numberSize } from "../../wire/int64.ts";
import type { SizedCodec } from "../../wire/raft-codec.ts";
import { frameBytes, recordBytes, recordTypes, syncMarkData, writeFrameHead } from "./frame.ts";

const initialBytes = 1 << 16;
/** A buffer that grew past this size is dropped after use, so that one large batch does not retain memory. */
const reusedBufferBytesMax = 8 << 20;
/**
 * A placeholder CRC for computing where a frame's data starts, before the real CRC is known. Most CRCs encode to a
 * 5-byte varint, as this value does, so the data rarely has to be moved.
 */
const placeholderCrc = 0xffff_ffff;

export class FrameBuffer {
  /** The running CRC-32C after the last frame. */
  crc: number;
  #buffer = new Uint8Array(initialBytes);
  #length = 0;

  constructor(crc: number) {
    this.crc = crc;
  }

  get length(): number {
    return this.#length;
  }

  /** A view of all frames, valid until the next change. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  clear(): void {
    if (this.#buffer.length > reusedBufferBytesMax) this.#buffer = new Uint8Array(initialBytes);
    this.#length = 0;
  }

  add(type: number, data: Uint8Array): void {
    const start = this.#reserve(type, data.length);
    this.#buffer.set(data, start);
    this.#checksumAndFrame(type, start, data.length);
  }

  addEncoded<T>(type: number, codec: SizedCodec<T>, value: T): void {
    const dataBytes = codec.size(value);
    const start = this.#reserve(type, dataBytes);
    codec.writeTo(this.#buffer, start, value);
    this.#checksumAndFrame(type, start, dataBytes);
  }

  /** Adds the crc record with which a segment begins. */
  addCrc(): void {
    this.#addCrcRecord(new Uint8Array(0));
  }

  /** Adds a sync mark, a record which asserts that all earlier bytes are durable. `offset` is its offset in the segment. */
  addSyncMark(sequence: number, offset: number): void {
    this.#addCrcRecord(syncMarkData(sequence, offset));
  }

  /** Adds a record with the running crc. Such a record does not change the running crc, whatever data it has. */
  #addCrcRecord(data: Uint8Array): void {
    const type = recordTypes.crc;
    this.#grow(frameBytes(recordBytes(type, this.crc, data.length)));
    const start = writeFrameHead(this.#buffer, this.#length, type, this.crc, data.length);
    this.#buffer.set(data, start);
    this.#length += frameBytes(recordBytes(type, this.crc, data.length));
  }

  /**
   * Reserves space for a frame and returns the likely position of its data. The position depends on the length of the
   * crc, which is known only after the data is copied.
   */
  #reserve(type: number, dataBytes: number): number {
    this.#grow(frameBytes(recordBytes(type, placeholderCrc, dataBytes)));
    return this.#length + 8 + recordBytes(type, placeholderCrc, dataBytes) - dataBytes;
  }

  #checksumAndFrame(type: number, dataStart: number, dataBytes: number): void {
    this.crc = updateCrc32c(this.crc, this.#buffer, dataStart, dataStart + dataBytes);
    const shift = numberSize(placeholderCrc) - numberSize(this.crc);
    if (shift > 0) this.#buffer.copyWithin(dataStart - shift, dataStart, dataStart + dataBytes);
    writeFrameHead(this.#buffer, this.#length, type, this.crc, dataBytes);
    this.#length += frameBytes(recordBytes(type, this.crc, dataBytes));
  }

  #grow(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = new Uint8Array(Math.max(needed, this.#buffer.length * 2));
    larger.set(this.bytes);
    this.#buffer = larger;
  }
}
