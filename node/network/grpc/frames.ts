// Puts gRPC's length prefix in front of an encoded message. A large message is not copied, because its encoder reserved
// space for the prefix.

import type { Encoding } from "../../wire/codec.ts";
import { frameBufferOf, frameHeadBytes } from "../../wire/fields.ts";

/** Returns the compressed flag (zero), the 4-byte length, and the message. */
export function framed(message: Uint8Array): Buffer {
  const reserved = frameBufferOf(message);
  const frame =
    reserved === undefined
      ? Buffer.allocUnsafe(frameHeadBytes + message.length)
      : Buffer.from(reserved.buffer, 0, reserved.length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(message.length, 1);
  if (reserved === undefined) frame.set(message, frameHeadBytes);
  return frame;
}

/** Like `framed`, for a message that is not encoded yet. `length` is its encoded size. */
export function encodeFramed<T>(encoding: Encoding<T>, message: T, length: number): Buffer {
  const frame = Buffer.allocUnsafe(frameHeadBytes + length);
  frame.writeUInt8(0, 0);
  frame.writeUInt32BE(length, 1);
  encoding.writeTo(frame, frameHeadBytes, message);
  return frame;
}

/** Returns only the length prefix of an uncompressed message. */
export function messageHead(length: number): Buffer {
  const head = Buffer.alloc(frameHeadBytes);
  head.writeUInt32BE(length, 1);
  return head;
}
