// Splits the bytes of a connection into frames, and joins header blocks that span several frames. It rejects malformed
// frames; the connection checks whether a frame is valid for the state of the streams and windows.

import { paddingOf } from "./frame-shape.ts";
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

/** The bytes that every HTTP/2 client sends first (RFC 9113, section 3.4). */
const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");
/** The maximum size of a request's HPACK-encoded header block. */
const headerBlockBytesMax = 64 * 1024;
/** CONTINUATION frames below this size count against the rate limit for no-op frames. */
const continuationBytesMin = 1024;

/** Receives the frames. The sink may use the bytes only during the call, and every method may throw ConnectionError. */
export interface FrameSink {
  /**
   * Receives the payload of a DATA frame, `bytes[start, end)`. `frameBytes` is the size that counts for flow control,
   * which includes the padding. This is a hot path.
   */
  onData(
    streamId: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    isEnd: boolean,
    frameBytes: number,
  ): void;
  /**
   * Receives a whole header block [start, end). The next frame begins at `next`. Returns the offset at which to resume,
   * which is after `next` if the sink has also consumed the following frame. Called for every request.
   */
  onFields(streamId: number, isEnd: boolean, bytes: Buffer, start: number, end: number, next: number): number;
  onReset(streamId: number): void;
  onSettings(bytes: Uint8Array, start: number, end: number): void;
  onSettingsAck(): void;
  /** Receives the 8-byte payload of a PING. */
  onPing(payload: Uint8Array): void;
  onPingAck(payload: Uint8Array): void;
  onGoaway(): void;
  onWindowUpdate(streamId: number, increment: number): void;
  /** Called for a frame that has no effect. */
  onNoopFrame(): void;
  /** Called when only the first part of a frame or header block has arrived. */
  onPartialFrame(): void;
}

interface HeaderBlock {
  readonly streamId: number;
  readonly isEnd: boolean;
  readonly parts: Uint8Array[];
  bytes: number;
}

export class FrameReader {
  readonly #sink: FrameSink;
  #expects: "preface" | "settings" | "any" | "nothing" = "preface";
  /** The bytes received so far of an incomplete frame. */
  #partialFrame: Uint8Array | undefined;
  /** A header block that continues in CONTINUATION frames. */
  #block: HeaderBlock | undefined;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  /** True until the client's first SETTINGS frame has arrived. */
  get isInHandshake(): boolean {
    return this.#expects === "preface" || this.#expects === "settings";
  }

  /** True while a frame or header block is only partially received. */
  get isMidFrame(): boolean {
    return this.#partialFrame !== undefined || this.#block !== undefined;
  }

  /** Passes every complete frame to the sink, and buffers the remaining bytes. Throws ConnectionError. */
  read(chunk: Buffer): void {
    const rest = this.#partialFrame;
    this.#partialFrame = undefined;
    if (rest === undefined) {
      this.#readFrom(chunk, 0, false);
      return;
    }
    const missing = missingBytes(rest);
    if (missing === 0 || missing > chunk.length) {
      this.#readFrom(Buffer.concat([rest, chunk]), 0, true);
      return;
    }
    this.#readFrames(Buffer.concat([rest, chunk.subarray(0, missing)]), 0);
    this.#readFrom(chunk, missing, false);
  }

  #readFrom(bytes: Buffer, start: number, hasBegun: boolean): void {
    const at = this.#readFrames(bytes, start);
    if (at === bytes.length || this.#expects === "nothing") return;
    if (!hasBegun || at > 0) this.#sink.onPartialFrame();
    // The partial frame is copied, because a view of a few bytes would keep the whole chunk in memory.
    this.#partialFrame = Uint8Array.prototype.slice.call(bytes, at);
  }

  /** Stops reading. Frames that have arrived but were not read are ignored. */
  end(): void {
    this.#expects = "nothing";
    this.#partialFrame = undefined;
    this.#block = undefined;
  }

  /** Reads all complete frames from `start` on. Returns the offset after the last one. */
  #readFrames(bytes: Buffer, start: number): number {
    let at = start;
    if (this.#expects === "preface") {
      const length = Math.min(preface.length, bytes.length);
      if (!bytes.subarray(0, length).equals(preface.subarray(0, length))) {
        throw new ConnectionError(ErrorCode.protocolError, "this is not HTTP/2");
      }
      if (length < preface.length) return 0;
      this.#expects = "settings";
      at = length;
    }
    while (bytes.length - at >= frameHeadBytes && this.#expects !== "nothing") {
      const length = frameLength(bytes, at);
      if (length > frameBytesMax) {
        throw new ConnectionError(
          ErrorCode.frameSizeError,
          `a frame of ${length} bytes, where ${frameBytesMax} are allowed`,
        );
      }
      const payload = at + frameHeadBytes;
      if (bytes.length - payload < length) return at;
      const type = bytes[at + 3] as number;
      const flags = bytes[at + 4] as number;
      const streamId = uint32At(bytes, at + 5) & streamIdMax;
      at = this.#onFrame(type, flags, streamId, bytes, payload, payload + length);
    }
    return at;
  }

  /** Handles one frame and returns where the next one begins. */
  #onFrame(type: number, flags: number, streamId: number, bytes: Buffer, start: number, end: number): number {
    if (this.#expects === "settings") {
      if (type !== FrameType.settings || (flags & Flag.ack) !== 0) {
        throw new ConnectionError(ErrorCode.protocolError, `frame type ${type} before SETTINGS`);
      }
      this.#expects = "any";
    }
    if (this.#block !== undefined && (type !== FrameType.continuation || streamId !== this.#block.streamId)) {
      throw new ConnectionError(ErrorCode.protocolError, `frame type ${type} inside a header block`);
    }
    switch (type) {
      case FrameType.data:
        this.#onData(flags, streamId, bytes, start, end);
        break;
      case FrameType.headers:
        return this.#onHeaders(flags, streamId, bytes, start, end);
      case FrameType.priority:
        this.#onPriority(streamId, bytes, start, end);
        break;
      case FrameType.rstStream:
        expectBytes("RST_STREAM", end - start, 4);
        this.#sink.onReset(streamId);
        break;
      case FrameType.settings:
        this.#onSettings(flags, streamId, bytes, start, end);
        break;
      case FrameType.pushPromise:
        throw new ConnectionError(ErrorCode.protocolError, "PUSH_PROMISE from a client");
      case FrameType.ping:
        if (streamId !== 0) throw new ConnectionError(ErrorCode.protocolError, "PING on a stream");
        expectBytes("PING", end - start, 8);
        if ((flags & Flag.ack) === 0) this.#sink.onPing(bytes.subarray(start, end));
        else this.#sink.onPingAck(bytes.subarray(start, end));
        break;
      case FrameType.goaway:
        if (streamId !== 0) throw new ConnectionError(ErrorCode.protocolError, "GOAWAY on a stream");
        this.#sink.onGoaway();
        break;
      case FrameType.windowUpdate:
        expectBytes("WINDOW_UPDATE", end - start, 4);
        this.#sink.onWindowUpdate(streamId, uint32At(bytes, start) & streamIdMax);
        break;
      case FrameType.continuation:
        return this.#onContinuation(flags, bytes, start, end);
      default:
        this.#sink.onNoopFrame();
    }
    return end;
  }

  #onData(flags: number, streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId === 0) throw new ConnectionError(ErrorCode.protocolError, "DATA on stream 0");
    const isPadded = (flags & Flag.padded) !== 0;
    const from = isPadded ? start + 1 : start;
    const to = isPadded ? end - paddingOf(bytes, start, end) : end;
    this.#sink.onData(streamId, bytes, from, to, (flags & Flag.endStream) !== 0, end - start);
  }

  #onHeaders(flags: number, streamId: number, bytes: Buffer, start: number, end: number): number {
    if ((streamId & 1) === 0) {
      throw new ConnectionError(ErrorCode.protocolError, `HEADERS on stream ${streamId}`);
    }
    let from = start;
    let to = end;
    if ((flags & Flag.padded) !== 0) {
      to = end - paddingOf(bytes, start, end);
      from += 1;
    }
    if ((flags & Flag.priority) !== 0) {
      if (to - from < 5) throw new ConnectionError(ErrorCode.frameSizeError, "HEADERS without its priority");
      rejectSelfDependency(streamId, bytes, from);
      from += 5;
    }
    const isEnd = (flags & Flag.endStream) !== 0;
    if ((flags & Flag.endHeaders) !== 0) return this.#sink.onFields(streamId, isEnd, bytes, from, to, end);
    const part: Uint8Array = Uint8Array.prototype.slice.call(bytes, from, to);
    this.#block = { streamId, isEnd, parts: [part], bytes: to - from };
    this.#sink.onPartialFrame();
    return end;
  }

  #onContinuation(flags: number, bytes: Uint8Array, start: number, end: number): number {
    const block = this.#block;
    if (block === undefined) {
      throw new ConnectionError(ErrorCode.protocolError, "CONTINUATION without HEADERS");
    }
    if (end - start < continuationBytesMin) this.#sink.onNoopFrame();
    block.bytes += end - start;
    if (block.bytes > headerBlockBytesMax) {
      throw new ConnectionError(
        ErrorCode.enhanceYourCalm,
        `a header block above ${headerBlockBytesMax} bytes`,
      );
    }
    block.parts.push(Uint8Array.prototype.slice.call(bytes, start, end));
    if ((flags & Flag.endHeaders) === 0) return end;
    this.#block = undefined;
    const whole = Buffer.concat(block.parts);
    this.#sink.onFields(block.streamId, block.isEnd, whole, 0, whole.length, whole.length);
    return end;
  }

  #onPriority(streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId === 0) throw new ConnectionError(ErrorCode.protocolError, "PRIORITY on stream 0");
    expectBytes("PRIORITY", end - start, 5);
    rejectSelfDependency(streamId, bytes, start);
    this.#sink.onNoopFrame();
  }

  #onSettings(flags: number, streamId: number, bytes: Uint8Array, start: number, end: number): void {
    if (streamId !== 0) throw new ConnectionError(ErrorCode.protocolError, "SETTINGS on a stream");
    if ((flags & Flag.ack) === 0) {
      this.#sink.onSettings(bytes, start, end);
      return;
    }
    if (end > start) throw new ConnectionError(ErrorCode.frameSizeError, "SETTINGS with ACK and a payload");
    this.#sink.onSettingsAck();
  }
}

/**
 * Returns how many bytes an incomplete DATA frame lacks, so that only those are copied from the next chunk; large
 * requests consist of many DATA frames. Returns zero for other frame types. They are concatenated with the whole next
 * chunk, because the fast path needs a request's headers and body in one buffer.
 */
function missingBytes(rest: Uint8Array): number {
  if (rest.length < frameHeadBytes || rest[3] !== FrameType.data) return 0;
  return frameHeadBytes + frameLength(rest, 0) - rest.length;
}

function frameLength(bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
}

function expectBytes(name: string, bytes: number, expected: number): void {
  if (bytes !== expected) throw new ConnectionError(ErrorCode.frameSizeError, `${name} of ${bytes} bytes`);
}

function rejectSelfDependency(streamId: number, bytes: Uint8Array, at: number): void {
  if ((uint32At(bytes, at) & streamIdMax) !== streamId) return;
  throw new ConnectionError(ErrorCode.protocolError, `stream ${streamId} depends on itself`);
}
