// Building blocks of the hand-written encoders: they compute the sizes of single fields and write them. Tags take one
// byte, so field numbers go up to 15.

import { Slab } from "../lib/collections/slab.ts";
import { numberSize, writeBigint, writeNumber } from "./int64.ts";

/** The length of the prefix that gRPC puts in front of every message. */
export const grpcPrefixBytes = 5;

/** The message size from which space is reserved for the gRPC prefix. Smaller messages are cheaper to copy. */
const reservePrefixBytesMin = 16 * 1024;

const slab = new Slab();

/**
 * Returns a buffer for one encoded message; the caller must write every byte of it. Small messages share a slab. A
 * large message has space reserved for the gRPC prefix, so that the transport can send it without a copy.
 */
export function newMessage(size: number): Uint8Array {
  if (size < reservePrefixBytesMin) return slab.take(size);
  return new Uint8Array(new ArrayBuffer(grpcPrefixBytes + size), grpcPrefixBytes);
}

/** Returns the encoding half of a hand-written codec. */
export function encoderOf<T>(
  size: (message: T) => number,
  writeTo: (target: Uint8Array, offset: number, message: T) => number,
) {
  const encode = (message: T): Uint8Array => {
    const target = newMessage(size(message));
    writeTo(target, 0, message);
    return target;
  };
  return { encode, encoding: { size, writeTo } };
}

/** Returns the buffer of a message from `newMessage`, including the prefix space, or undefined if it has none. */
export function frameBufferOf(message: Uint8Array): Uint8Array | undefined {
  const { buffer, byteOffset, length } = message;
  const hasPrefix = byteOffset === grpcPrefixBytes && buffer.byteLength === grpcPrefixBytes + length;
  return hasPrefix && length >= reservePrefixBytesMin ? new Uint8Array(buffer) : undefined;
}

/** The tag byte of an integer, bool or enum field. */
export function varintTag(field: number): number {
  return field << 3;
}

/** The tag byte of a bytes, string or message field. */
export function bytesTag(field: number): number {
  return (field << 3) | 2;
}

/** Returns the size of a length-delimited field, tag included, whose body has `length` bytes. */
export function sizedFieldSize(length: number): number {
  return 1 + numberSize(length) + length;
}

/** Writes tag and length of a length-delimited field; the body follows at the returned offset. */
export function writeFieldStart(target: Uint8Array, offset: number, field: number, length: number): number {
  target[offset] = bytesTag(field);
  return writeNumber(target, offset + 1, length);
}

export function writeBytesField(
  target: Uint8Array,
  offset: number,
  field: number,
  bytes: Uint8Array,
): number {
  const start = writeFieldStart(target, offset, field, bytes.length);
  target.set(bytes, start);
  return start + bytes.length;
}

export function writeNumberField(target: Uint8Array, offset: number, field: number, value: number): number {
  target[offset] = varintTag(field);
  return writeNumber(target, offset + 1, value);
}

/** Returns the size of a bytes field; it is zero when the bytes are empty, because the field is left out then. */
export function bytesFieldSizeUnlessEmpty(bytes: Uint8Array): number {
  return bytes.length === 0 ? 0 : sizedFieldSize(bytes.length);
}

export function writeBytesFieldUnlessEmpty(
  target: Uint8Array,
  offset: number,
  field: number,
  bytes: Uint8Array,
): number {
  return bytes.length === 0 ? offset : writeBytesField(target, offset, field, bytes);
}

/** Returns the size of an integer field; it is zero when the value is zero, because the field is left out then. */
export function numberFieldSizeUnlessZero(value: number): number {
  return value === 0 ? 0 : 1 + numberSize(value);
}

export function writeNumberFieldUnlessZero(
  target: Uint8Array,
  offset: number,
  field: number,
  value: number,
): number {
  return value === 0 ? offset : writeNumberField(target, offset, field, value);
}

/** Writes a 64-bit ID, also if it is zero. */
export function writeIdField(target: Uint8Array, offset: number, field: number, id: bigint): number {
  target[offset] = varintTag(field);
  return writeBigint(target, offset + 1, id);
}
