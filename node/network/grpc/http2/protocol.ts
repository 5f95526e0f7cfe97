// The HTTP/2 server below gRPC (RFC 9113, RFC 7541). This directory parses requests and serializes responses, with
// limits that protect against hostile clients. It knows nothing of gRPC's messages and methods.
// Tested with the RFCs' examples, against other implementations, by h2spec and by the fuzzer in test/h2.
//
// This file defines the protocol's constants, and its connection and stream errors.

export const frameHeadBytes = 9;
/**
 * The maximum frame payload that we accept and send. It is the lowest SETTINGS_MAX_FRAME_SIZE that HTTP/2 allows, so
 * every client accepts it. Larger frames would gain nothing.
 */
export const frameBytesMax = 16_384;
export const windowBytesMax = 0x7fff_ffff;
/** The default size of connection and stream flow-control windows. */
export const initialWindowBytes = 65_535;
export const streamIdMax = 0x7fff_ffff;

export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const Flag = { ack: 0x1, endStream: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

export const Setting = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const ErrorCode = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  settingsTimeout: 4,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  connectError: 10,
  enhanceYourCalm: 11,
} as const;

/** A protocol violation that closes the connection. It is reported to the peer with GOAWAY. */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** A protocol violation that closes only one stream. It is reported to the peer with RST_STREAM. */
export class StreamError extends Error {
  override readonly name = "StreamError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function uint32At(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)) >>>
    0
  );
}

export function writeUint32(target: Uint8Array, at: number, value: number): void {
  target[at] = value >>> 24;
  target[at + 1] = value >>> 16;
  target[at + 2] = value >>> 8;
  target[at + 3] = value;
}

/** Writes a frame header. Returns the offset of the payload. */
export function writeFrameHead(
  target: Uint8Array,
  at: number,
  length: number,
  type: number,
  flags: number,
  streamId: number,
): number {
  target[at] = length >>> 16;
  target[at + 1] = length >>> 8;
  target[at + 2] = length;
  target[at + 3] = type;
  target[at + 4] = flags;
  writeUint32(target, at + 5, streamId);
  return at + frameHeadBytes;
}
