// Puts gRPC's length prefix in front of an encoded message. A large message is not copied, because its encoder reserved
// space for the prefix.

import type { Encoding } from "../../wire/codec.ts";
import { frameBufferOf, grpcPrefixBytes } from "../../wire/fields.ts";

/** Returns the message with gRPC's length prefix: the compressed flag (zero) and the 4-byte length. */
export function framed(message: Uint8Array): Buffer {
  const reserved = frameBufferOf(message);
  const frame =
    reserved === undefined
      ? Buffer.allocUnsafe(grpcPrefixBytes + message.length)
      : Buffer.from(reserved.buffer, 0, reserved.length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(message.length, 1);
  if (reserved === undefined) frame.set(message, grpcPrefixBytes);
  return frame;
}

/** Encodes a message of `length` encoded bytes into a new buffer, after gRPC's length prefix. */
export function encodeFramed<T>(encoding: Encoding<T>, message: T, length: number): Buffer {
  const frame = Buffer.allocUnsafe(grpcPrefixBytes + length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(length, 1);
  encoding.writeTo(frame, grpcPrefixBytes, message);
  return frame;
}

/** Returns only the length prefix of an uncompressed message. */
export function lengthPrefix(length: number): Buffer {
  const head = Buffer.alloc(grpcPrefixBytes);
  head.writeUInt32BE(length, 1);
  return head;
}
