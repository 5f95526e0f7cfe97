// Writes protobuf data back to front, so that the length of a sub-message is known when its prefix is written and one
// pass suffices. Fields are prepended in descending number order and come out in ascending order.

import { assert } from "../lib/assert.ts";
import { bytesOfString } from "../lib/text/go-string.ts";
import { newMessage } from "./fields.ts";
import { highHalf, lowHalf, varintSize, writeVarint } from "./int64.ts";

/** The initial buffer size, which is enough for most messages. */
const initialBytes = 4096;
/** The largest buffer that is reused. A larger one is dropped, so that one large response does not pin memory. */
const reusedBufferBytesMax = 1 << 20;

export class Writer {
  #buffer = new Uint8Array(initialBytes);
  /** The offset of the first written byte. */
  #start = initialBytes;

  /** The number of bytes written so far. Callers subtract an earlier value to get the length of a sub-message. */
  get size(): number {
    return this.#buffer.length - this.#start;
  }

  /** Returns a copy of the written bytes and empties the writer. */
  finish(): Uint8Array {
    const written = newMessage(this.size);
    written.set(this.#buffer.subarray(this.#start));
    this.reset();
    return written;
  }

  /** Discards everything written so far. Callers do this before each message, since an error may leave a partial one. */
  reset(): void {
    if (this.#buffer.length > reusedBufferBytesMax) this.#buffer = new Uint8Array(initialBytes);
    this.#start = this.#buffer.length;
  }

  number(value: number): void {
    if ((value & 0x7f) === value) {
      this.#reserve(1);
      this.#buffer[this.#start] = value;
      return;
    }
    assert(Number.isSafeInteger(value), "a wire integer is a safe integer", { value });
    this.#varint(lowHalf(value), highHalf(value));
  }

  bigint(value: bigint): void {
    const bits = BigInt.asUintN(64, value);
    this.#varint(Number(bits & 0xffff_ffffn), Number(bits >> 32n));
  }

  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#start);
  }

  bytes(bytes: Uint8Array): void {
    this.raw(bytes);
    this.number(bytes.length);
  }

  text(text: string): void {
    this.bytes(bytesOfString(text));
  }

  #varint(low: number, high: number): void {
    this.#reserve(varintSize(low, high));
    writeVarint(this.#buffer, this.#start, low, high);
  }

  #reserve(length: number): void {
    if (length > this.#start) this.#grow(length);
    this.#start -= length;
  }

  #grow(length: number): void {
    const size = this.size;
    const larger = new Uint8Array(Math.max(this.#buffer.length * 2, size + length));
    larger.set(this.#buffer.subarray(this.#start), larger.length - size);
    this.#start = larger.length - size;
    this.#buffer = larger;
  }
}
