// The output buffer of one connection. Frames are appended to buffers, and the output of one event loop turn is sent in
// one write.

import { writeFrameHead } from "./protocol.ts";

const bufferBytesMin = 512;
const bufferBytesMax = 64 * 1024;
/** The unused end of a buffer is kept for the next turn if its size is within this range. */
const keptBytes = { min: 256, max: 4096 } as const;
/** Messages of at least this size are sent without a copy; smaller ones are copied into the buffer. */
const sharedBytesMin = 4096;

export class Output {
  /** Full buffers and uncopied messages, in send order. */
  #parts: Buffer[] = [];
  #buffer: Buffer = empty;
  /** Bytes [start, at) of `#buffer` are written but not yet in `#parts`. */
  #start = 0;
  #at = 0;
  #partBytes = 0;
  /** The size of the next buffer, estimated from the output size of the previous turn. */
  #expectedBytes = bufferBytesMin;

  /** How many bytes wait to be sent. */
  get size(): number {
    return this.#partBytes + this.#at - this.#start;
  }

  /** Returns everything that was written since the last call. */
  take(): readonly Buffer[] {
    const bytes = this.size;
    this.#expectedBytes = Math.min(bufferBytesMax, Math.max(bufferBytesMin, bytes + (bytes >>> 2)));
    this.#closePart();
    const restBytes = this.#buffer.length - this.#at;
    if (restBytes < keptBytes.min || restBytes > keptBytes.max) {
      this.#buffer = empty;
      this.#start = this.#at = 0;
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
    if (this.#buffer.length - this.#at < length) this.#renew(length);
    const at = this.#at;
    this.#at = at + length;
    return at;
  }

  /** The buffer in which `reserve` reserved space. */
  get target(): Buffer {
    return this.#buffer;
  }

  /** Appends bytes. Large ones are not copied, so the caller must not change them until they were sent. */
  bytes(bytes: Uint8Array): void {
    if (bytes.length < sharedBytesMin) {
      const at = this.reserve(bytes.length);
      this.#buffer.set(bytes, at);
      return;
    }
    this.#closePart();
    this.#parts.push(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    this.#partBytes += bytes.length;
  }

  #closePart(): void {
    if (this.#at === this.#start) return;
    this.#parts.push(this.#buffer.subarray(this.#start, this.#at));
    this.#partBytes += this.#at - this.#start;
    this.#start = this.#at;
  }

  #renew(length: number): void {
    this.#closePart();
    this.#buffer = Buffer.allocUnsafe(Math.max(length, this.#expectedBytes));
    this.#start = this.#at = 0;
  }
}

const empty = Buffer.alloc(0);
