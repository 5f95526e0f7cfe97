// Handles the stream frames that a client sends: headers, data, trailers, resets and window updates. Requests go to the
// connection's host, and bodies to the owner of their stream. A stream error resets the stream; a connection error, or
// too many no-op frames, throws ConnectionError.

import { AbuseLimiter, rapidResetMs } from "./abuse.ts";
import { singleFrameBodyEnd } from "./frame-shape.ts";
import { HeadCache } from "./head-cache.ts";
import { HpackDecoder } from "./hpack-decoder.ts";
import {
  ConnectionError,
  ErrorCode,
  FrameType,
  frameHeadBytes,
  StreamError,
  streamIdMax,
} from "./protocol.ts";
import type { ReceiveWindows } from "./receive-windows.ts";
import { checkTrailers, type RequestHead } from "./request-head.ts";
import type { Sender } from "./sender.ts";
import { tableBytes } from "./settings.ts";
import type { Stream } from "./stream.ts";
import { StreamIds } from "./stream-ids.ts";
import type { StreamTable } from "./stream-table.ts";

/** The maximum size of a request's header list, as HPACK counts it. */
export const headerListBytesMax = 64 * 1024;

export interface StreamReceiverOptions {
  readonly sender: Sender;
  readonly windows: ReceiveWindows;
  /** The open streams of the connection. */
  readonly streams: StreamTable;
  readonly streamsMax: number;
  /** Returns the time at which the current frame arrived. */
  readonly nowMs: () => number;
  /** Handles a request and its whole body; see `ConnectionHost.onFullRequest`. */
  readonly onFullRequest: (
    streamId: number,
    head: RequestHead,
    bytes: Uint8Array,
    start: number,
    end: number,
  ) => void;
  /** Handles a request whose body may follow; see `ConnectionHost.onRequest`. */
  readonly onRequest: (streamId: number, head: RequestHead, isRemoteOpen: boolean) => void;
  /** Called when a client's reset or protocol violation closes a stream before its response is complete. */
  readonly onStreamAborted: () => void;
}

export class StreamReceiver {
  readonly #options: StreamReceiverOptions;
  readonly #sender: Sender;
  readonly #windows: ReceiveWindows;
  readonly #streams: StreamTable;
  readonly #ids = new StreamIds();
  readonly #decoder = new HpackDecoder({ tableBytes, listBytesMax: headerListBytesMax });
  readonly #heads = new HeadCache(this.#decoder);
  readonly #abuseLimiter: AbuseLimiter;
  /** How many resets arrived for streams that were already closed. */
  #lateResets = 0;
  /** The highest stream id that is accepted. */
  #lastStreamId = streamIdMax;

  constructor(options: StreamReceiverOptions) {
    this.#options = options;
    this.#sender = options.sender;
    this.#windows = options.windows;
    this.#streams = options.streams;
    this.#abuseLimiter = new AbuseLimiter(options.nowMs());
  }

  /** The highest stream id that was or will be processed, as reported in GOAWAY. */
  get lastStreamId(): number {
    return Math.min(this.#ids.last, this.#lastStreamId);
  }

  /** Resets all later streams with REFUSED_STREAM. */
  rejectNewStreams(): void {
    this.#lastStreamId = this.#ids.last;
  }

  /** Handles body bytes [start, end) from a DATA frame of size `frameBytes`. */
  onData(
    streamId: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    isEnd: boolean,
    frameBytes: number,
  ): void {
    if (!this.#windows.onConnectionBytes(frameBytes)) {
      throw new ConnectionError(ErrorCode.flowControlError, "more DATA than the connection's window");
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      this.#onLateFrame(streamId, "DATA");
      return;
    }
    if (!stream.isRemoteOpen) {
      this.#failStream(stream, ErrorCode.streamClosed);
      return;
    }
    if (!this.#windows.onStreamBytes(stream, frameBytes)) {
      this.#failStream(stream, ErrorCode.flowControlError);
      return;
    }
    if (start === end && !isEnd) this.countNoopFrame();
    if (!this.#matchesContentLength(stream, end - start, isEnd)) {
      this.#failStream(stream, ErrorCode.protocolError);
      return;
    }
    if (isEnd) stream.isRemoteOpen = false;
    if (end > start) stream.owner.onData(bytes, start, end, isEnd);
    if (isEnd && this.#streams.get(streamId) === stream) stream.owner.onEnd();
  }

  /**
   * Handles a whole header block, bytes [from, to). The following frame begins at `next`; if it holds the request's
   * whole body, it is consumed too. Returns the offset of the next unread frame. This runs for every request.
   */
  onFields(streamId: number, isEnd: boolean, bytes: Buffer, from: number, to: number, next: number): number {
    const stream = this.#streams.get(streamId);
    if (stream !== undefined || streamId <= this.#ids.last) {
      this.#onTrailers(streamId, stream, isEnd, bytes, from, to);
      return next;
    }
    this.#ids.open(streamId);
    let head: RequestHead;
    try {
      head = this.#heads.head(bytes, from, to);
    } catch (error) {
      if (!(error instanceof StreamError)) throw error;
      this.#countReset();
      this.sendReset(streamId, error.code);
      return next;
    }
    if (streamId > this.#lastStreamId || this.#streams.size >= this.#options.streamsMax) {
      this.#countReset();
      this.sendReset(streamId, ErrorCode.refusedStream);
      return next;
    }
    if (isEnd) {
      if ((head.contentLength ?? 0) !== 0) this.#rejectBody(streamId);
      else this.#options.onRequest(streamId, head, false);
      return next;
    }
    const wholeEnd = singleFrameBodyEnd(bytes, next, streamId);
    if (wholeEnd === 0) {
      this.#options.onRequest(streamId, head, true);
      return next;
    }
    const start = next + frameHeadBytes;
    if (!this.#windows.onConnectionBytes(wholeEnd - start)) {
      throw new ConnectionError(ErrorCode.flowControlError, "more DATA than the connection's window");
    }
    if (head.contentLength !== undefined && head.contentLength !== wholeEnd - start) {
      this.#rejectBody(streamId);
    } else this.#options.onFullRequest(streamId, head, bytes, start, wholeEnd);
    return wholeEnd;
  }

  onReset(streamId: number): void {
    if (streamId === 0 || streamId > this.#ids.last) {
      throw new ConnectionError(ErrorCode.protocolError, `RST_STREAM on stream ${streamId}, which is idle`);
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      // The reset raced with the end of the response, which happens at most once for each stream.
      this.#lateResets += 1;
      if (this.#lateResets > this.#ids.count) this.countNoopFrame();
      return;
    }
    // A reset does not count as abuse if the response has started, or if the client has waited for it.
    if (!stream.hasResponse && this.#options.nowMs() - stream.openedMs < rapidResetMs) this.#countReset();
    this.forget(stream);
    stream.owner.onReset();
    this.#options.onStreamAborted();
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === 0) {
      if (increment === 0) throw new ConnectionError(ErrorCode.protocolError, "WINDOW_UPDATE by zero");
      this.#sender.addWindow(increment);
      return;
    }
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      if (streamId > this.#ids.last) {
        throw new ConnectionError(
          ErrorCode.protocolError,
          `WINDOW_UPDATE on stream ${streamId}, which is idle`,
        );
      }
      return;
    }
    if (increment === 0) this.#failStream(stream, ErrorCode.protocolError);
    else if (!this.#sender.addStreamWindow(stream, increment)) {
      this.#failStream(stream, ErrorCode.flowControlError);
    }
  }

  /** Resets a stream. Its frames that are still in flight are ignored. */
  sendReset(streamId: number, code: number): void {
    this.#ids.reset(streamId);
    this.#sender.uint32Frame(FrameType.rstStream, streamId, code);
  }

  /** Removes a stream from the sender, the windows and the stream table. Nothing more is sent on it. */
  forget(stream: Stream): void {
    stream.isLocalOpen = false;
    this.#sender.drop(stream);
    this.#windows.forget(stream);
    this.#streams.delete(stream.id);
  }

  /** Counts a frame that has no effect. Throws ConnectionError when there were too many. */
  countNoopFrame(): void {
    if (!this.#abuseLimiter.onNoopFrame(this.#options.nowMs())) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too many frames that do nothing");
    }
  }

  #matchesContentLength(stream: Stream, bodyBytes: number, isEnd: boolean): boolean {
    if (stream.bodyBytesLeft === undefined) return true;
    stream.bodyBytesLeft -= bodyBytes;
    return isEnd ? stream.bodyBytesLeft === 0 : stream.bodyBytesLeft >= 0;
  }

  /** Resets a stream whose body length differs from its content-length header. */
  #rejectBody(streamId: number): void {
    this.#countReset();
    this.sendReset(streamId, ErrorCode.protocolError);
  }

  #onTrailers(
    streamId: number,
    stream: Stream | undefined,
    isEnd: boolean,
    bytes: Uint8Array,
    from: number,
    to: number,
  ): void {
    const { fields } = this.#decoder.decode(bytes, from, to);
    if (stream === undefined) {
      if (this.#ids.wasSkipped(streamId)) {
        throw new ConnectionError(ErrorCode.protocolError, `stream ${streamId} opens after later ones`);
      }
      if (this.#ids.wasReset(streamId)) return;
      throw new ConnectionError(ErrorCode.streamClosed, `HEADERS on stream ${streamId}, which is closed`);
    }
    if (!stream.isRemoteOpen) {
      this.#failStream(stream, ErrorCode.streamClosed);
      return;
    }
    try {
      checkTrailers(fields);
    } catch (error) {
      if (!(error instanceof StreamError)) throw error;
      this.#failStream(stream, error.code);
      return;
    }
    if (!isEnd || !this.#matchesContentLength(stream, 0, true)) {
      this.#failStream(stream, ErrorCode.protocolError);
      return;
    }
    stream.isRemoteOpen = false;
    stream.owner.onEnd();
  }

  /** Handles a frame for a stream that is not open: it is ignored if we reset the stream, and an error otherwise. */
  #onLateFrame(streamId: number, name: string): void {
    if (streamId > this.#ids.last) {
      throw new ConnectionError(ErrorCode.protocolError, `${name} on stream ${streamId}, which is idle`);
    }
    if (this.#ids.wasReset(streamId)) return;
    this.#countReset();
    this.sendReset(streamId, ErrorCode.streamClosed);
  }

  /** Resets a stream after a stream error. */
  #failStream(stream: Stream, code: number): void {
    this.#countReset();
    this.forget(stream);
    this.sendReset(stream.id, code);
    stream.owner.onReset();
    this.#options.onStreamAborted();
  }

  #countReset(): void {
    if (!this.#abuseLimiter.onReset(this.#options.nowMs())) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too many streams that were reset");
    }
  }
}
