// The output buffer of one connection. Frames are appended to buffers, and the output of one event loop turn is sent in
// one write.

import { writeFrameHead } from "./protocol.ts";

const bufferBytesMin = 512;
const bufferBytesMax = 64 * 1024;
/** The size range in which the unused tail of a buffer is reused in the next event loop turn. */
const reusedTailBytes = { min: 256, max: 4096 } as const;
/** Messages of at least this size are sent without a copy; smaller ones are copied into the buffer. */
const zeroCopyBytesMin = 4096;

export class Output {
  /** Full buffers and uncopied messages, in send order. */
  #parts: Buffer[] = [];
  #buffer: Buffer = emptyBuffer;
  /** Bytes [start, at) of `#buffer` are written but not yet in `#parts`. */
  #start = 0;
  #offset = 0;
  #partBytes = 0;
  /** The size of the next buffer, estimated from the output size of the previous turn. */
  #nextBufferBytes = bufferBytesMin;

  /** How many bytes wait to be sent. */
  get size(): number {
    return this.#partBytes + this.#offset - this.#start;
  }

  /** Removes and returns all buffered output. */
  take(): readonly Buffer[] {
    const bytes = this.size;
    this.#nextBufferBytes = Math.min(bufferBytesMax, Math.max(bufferBytesMin, bytes + (bytes >>> 2)));
    this.#sealPart();
    const restBytes = this.#buffer.length - this.#offset;
    if (restBytes < reusedTailBytes.min || restBytes > reusedTailBytes.max) {
      this.#buffer = emptyBuffer;
      this.#start = this.#offset = 0;
    }
    const parts = this.#parts;
    this.#parts = [];
    this.#partBytes = 0;
    return parts;
  }

  /** Appends a frame whose payload is small. */
  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const at = this.reserve(9 + payload.length);
    const target = this.#buffer;
    const body = writeFrameHead(target, at, payload.length, type, flags, streamId);
    // This runs for every frame, and for a few bytes a loop is faster than `set`.
    if (payload.length < 16) for (let i = 0; i < payload.length; i++) target[body + i] = payload[i] as number;
    else target.set(payload, body);
  }

  /** Returns the offset of `length` free bytes in `target`, which the caller must fill. They count as written. */
  reserve(length: number): number {
    if (this.#buffer.length - this.#offset < length) this.#allocateBuffer(length);
    const at = this.#offset;
    this.#offset = at + length;
    return at;
  }

  /** The buffer that the offset returned by `reserve` refers to. */
  get target(): Buffer {
    return this.#buffer;
  }

  /** Appends bytes. A large array is not copied, so the caller must not modify it until it was sent. */
  bytes(bytes: Uint8Array): void {
    if (bytes.length < zeroCopyBytesMin) {
      const at = this.reserve(bytes.length);
      this.#buffer.set(bytes, at);
      return;
    }
    this.#sealPart();
    this.#parts.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#partBytes += bytes.length;
  }

  #sealPart(): void {
    if (this.#offset === this.#start) return;
    this.#parts.push(this.#buffer.subarray(this.#start, this.#offset));
    this.#partBytes += this.#offset - this.#start;
    this.#start = this.#offset;
  }

  #allocateBuffer(length: number): void {
    this.#sealPart();
    this.#buffer = Buffer.allocUnsafe(Math.max(length, this.#nextBufferBytes));
    this.#start = this.#offset = 0;
  }
}

const emptyBuffer = Buffer.alloc(0);
