// Puts the head of a gRPC message in front of an encoded message. A large message is not copied for this, because its
// encoder left room in front of it.

import type { Encoding } from "../../wire/codec.ts";
import { frameBufferOf, frameHeadBytes } from "../../wire/fields.ts";

/** Returns a byte that says "not compressed", four bytes of length, and the message. */
export function framed(message: Uint8Array): Buffer {
  const room = frameBufferOf(message);
  const frame =
    room === undefined
      ? Buffer.allocUnsafe(frameHeadBytes + message.length)
      : Buffer.from(room.buffer, 0, room.length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(message.length, 1);
  if (room === undefined) frame.set(message, frameHeadBytes);
  return frame;
}

/** Does the same for a message that is not encoded yet. `length` is the size of its encoding. */
export function encodeFramed<T>(encoding: Encoding<T>, message: T, length: number): Buffer {
  const frame = Buffer.allocUnsafe(frameHeadBytes + length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(length, 1);
  encoding.writeTo(frame, frameHeadBytes, message);
  return frame;
}

/** Returns only the head of an uncompressed message of this length. */
export function messageHead(length: number): Buffer {
  const head = Buffer.alloc(frameHeadBytes);
  head.writeUInt32BE(length, 1);
  return head;
}
