// Splits the body of a stream into gRPC messages. Each has a 1-byte compressed flag, a 4-byte length, and then its
// content. The bytes are collected in one growing buffer, so a message that arrived in many pieces is contiguous
// without another copy.

import type { ApiError } from "../../api/errors.ts";
import { grpcPrefixBytes } from "../../wire/fields.ts";
import { uint32At } from "./http2/protocol.ts";
import { messageTooLarge } from "./status.ts";

/** The minimum buffer size, so that small pieces share a buffer. */
const bufferBytesMin = 1024;
/**
 * The growth factor of the buffer for an incomplete message: its size is at most this multiple of the bytes received,
 * because the announced length cannot be trusted.
 */
const growthFactor = 4;

export interface Message {
  /** 0 for a plain message and 1 for a compressed one. Any other value is an error. */
  readonly format: number;
  readonly bytes: Uint8Array;
}

/** Returns true if bytes [start, end) are exactly one message. */
export function isWholeMessage(bytes: Uint8Array, start: number, end: number): boolean {
  return end - start >= grpcPrefixBytes && uint32At(bytes, start + 1) === end - start - grpcPrefixBytes;
}

/** Returns the message in bytes [start, end), which must hold exactly one message. */
export function messageIn(bytes: Uint8Array, start: number, end: number): Message {
  return { format: bytes[start] as number, bytes: bytes.subarray(start + grpcPrefixBytes, end) };
}

export class MessageQueue {
  readonly #bytesMax: number;
  /** Bytes [start, end) are unread. Earlier bytes belong to messages that were already returned. */
  #buffer: Buffer = noBuffer;
  #start = 0;
  #end = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The number of unread bytes. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** True when `shift` can return something: a whole message, or the error for one that is too long. */
  get hasNext(): boolean {
    if (!this.hasPrefix) return false;
    const length = this.#nextLength();
    return length > this.#bytesMax || this.length >= grpcPrefixBytes + length;
  }

  /** True when the length prefix of the next message has arrived. */
  get hasPrefix(): boolean {
    return this.length >= grpcPrefixBytes;
  }

  /**
   * How many bytes are missing from the next message, or from its length prefix. Zero when the queue is empty or the
   * message is complete.
   */
  get missingBytes(): number {
    if (this.length === 0) return 0;
    const wholeBytes = grpcPrefixBytes + (this.hasPrefix ? this.#nextLength() : 0);
    return Math.max(0, wholeBytes - this.length);
  }

  /** True when the length prefix of the next message exceeds the size limit. */
  get isOversized(): boolean {
    return this.hasPrefix && this.#nextLength() > this.#bytesMax;
  }

  /** Appends a copy of `bytes[start, end)`. */
  push(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    if (this.#buffer.length - this.#end < length) this.#grow(bytes, start, length);
    this.#buffer.set(bytes.subarray(start, end), this.#end);
    this.#end += length;
  }

  /** Removes and returns the next message, or an error if it is too long. Requires `hasNext` to be true. */
  shift(): Message | ApiError {
    const length = this.#nextLength();
    if (length > this.#bytesMax) return messageTooLarge(length, this.#bytesMax);
    const format = this.#buffer[this.#start] as number;
    const from = this.#start + grpcPrefixBytes;
    this.#start = from + length;
    const bytes = this.#buffer.subarray(from, this.#start);
    if (this.length === 0) this.clear();
    return { format, bytes };
  }

  clear(): void {
    this.#buffer = noBuffer;
    this.#start = this.#end = 0;
  }

  #nextLength(): number {
    return uint32At(this.#buffer, this.#start + 1);
  }

  /** Grows the buffer to fit `length` new bytes from `bytes` at `start`, and part of the rest of their message. */
  #grow(bytes: Uint8Array, start: number, length: number): void {
    const neededBytes = this.length + length;
    let capacity = this.length === 0 ? neededBytes : 2 * neededBytes;
    const wholeBytes = this.#firstMessageBytes(bytes, start, length);
    if (wholeBytes > neededBytes) capacity = Math.min(wholeBytes, growthFactor * neededBytes);
    const buffer = Buffer.allocUnsafeSlow(Math.max(bufferBytesMin, capacity));
    this.#buffer.copy(buffer, 0, this.#start, this.#end);
    this.#end -= this.#start;
    this.#start = 0;
    this.#buffer = buffer;
  }

  /**
   * Returns the length of the first message including its prefix, or zero while the prefix is incomplete. If the queue
   * is empty, the prefix is read from the incoming `bytes`.
   */
  #firstMessageBytes(bytes: Uint8Array, start: number, length: number): number {
    if (this.hasPrefix) return grpcPrefixBytes + this.#nextLength();
    return this.length === 0 && length >= grpcPrefixBytes ? grpcPrefixBytes + uint32At(bytes, start + 1) : 0;
  }
}

const noBuffer = Buffer.alloc(0);
