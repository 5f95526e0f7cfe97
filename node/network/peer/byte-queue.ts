// A FIFO queue of received bytes that hides the boundaries between network chunks.

import { assert, must } from "../../lib/assert.ts";
import { Slab } from "../../lib/collections/slab.ts";

const twoPow32 = 2 ** 32;
/** An eighth of the largest chunk that Node reads from a socket. */
const viewBytesMin = 8 * 1024;

export class ByteQueue {
  readonly #slab = new Slab();
  #chunks: Uint8Array[] = [];
  /** How many bytes of the first chunk were taken. */
  #offset = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Adds a chunk. The queue references it until its bytes are taken, so the caller must not modify it. */
  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /**
   * Removes and returns bytes. They are copied unless they are a large part of one chunk, so that a retained message keeps
   * little else alive. This runs for all entries that a follower receives.
   */
  take(count: number): Uint8Array {
    assert(count <= this.#length, "bytes are taken after they arrived", { count, length: this.#length });
    const first = this.#chunks[0];
    if (first !== undefined && count >= viewBytesMin && count < first.length - this.#offset) {
      const view = new Uint8Array(first.buffer, first.byteOffset + this.#offset, count);
      this.#offset += count;
      this.#length -= count;
      return view;
    }
    const taken = this.#slab.take(count);
    let at = 0;
    while (at < count) {
      const chunk = must(this.#chunks[0], "the queue holds as many bytes as it counts");
      const part = Math.min(count - at, chunk.length - this.#offset);
      taken.set(chunk.subarray(this.#offset, this.#offset + part), at);
      at += part;
      this.#offset += part;
      if (this.#offset === chunk.length) {
        this.#chunks.shift();
        this.#offset = 0;
      }
    }
    this.#length -= count;
    return taken;
  }

  takeByte(): number {
    assert(this.#length > 0, "bytes are taken after they arrived");
    const chunk = must(this.#chunks[0], "the queue holds as many bytes as it counts");
    const byte = chunk[this.#offset++] as number;
    this.#length--;
    if (this.#offset === chunk.length) {
      this.#chunks.shift();
      this.#offset = 0;
    }
    return byte;
  }

  /** Takes a big-endian uint64. Returns undefined when it is not a safe integer. */
  takeUint64(): number | undefined {
    let high = 0;
    let low = 0;
    for (let i = 0; i < 4; i++) high = high * 256 + this.takeByte();
    for (let i = 0; i < 4; i++) low = low * 256 + this.takeByte();
    const value = high * twoPow32 + low;
    return Number.isSafeInteger(value) ? value : undefined;
  }

  /** Takes all bytes that are left. */
  takeAll(): Uint8Array {
    return this.take(this.#length);
  }
}

/** Writes a big-endian uint64 and returns the offset after it. */
export function writeUint64(target: Uint8Array, offset: number, value: number): number {
  const high = Math.floor(value / twoPow32);
  for (let i = 0; i < 4; i++) {
    target[offset + i] = high >>> (24 - 8 * i);
    target[offset + 4 + i] = value >>> (24 - 8 * i);
  }
  return offset + 8;
}
