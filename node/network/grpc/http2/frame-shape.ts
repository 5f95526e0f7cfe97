// Helpers that inspect a raw frame: they read its padding length, and detect a request body in a single DATA frame.

import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  frameBytesMax,
  frameHeadBytes,
  streamIdMax,
  uint32At,
} from "./protocol.ts";

/** Returns the number of padding bytes in a frame, excluding the Pad Length byte. Throws ConnectionError. */
export function paddingOf(bytes: Uint8Array, start: number, end: number): number {
  const padding = end > start ? (bytes[start] as number) : 0;
  if (end === start || padding >= end - start) {
    throw new ConnectionError(ErrorCode.protocolError, `padding of ${padding} bytes in a shorter frame`);
  }
  return padding;
}

/** Returns the end offset of the frame at `at` if it is a DATA frame with the stream's whole body, or else zero. */
export function singleFrameBodyEnd(bytes: Uint8Array, at: number, streamId: number): number {
  const start = at + frameHeadBytes;
  if (bytes.length < start || bytes[at + 3] !== FrameType.data || bytes[at + 4] !== Flag.endStream) return 0;
  if ((uint32At(bytes, at + 5) & streamIdMax) !== streamId) return 0;
  const length = ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
  if (length > frameBytesMax || bytes.length - start < length) return 0;
  return start + length;
}
