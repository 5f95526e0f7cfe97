// Writes the frames that a connection sends. Bodies are sent as far as the windows allow, round-robin across streams.

import { emptyBytes } from "../../../lib/bytes.ts";
import { grpcPrefixBytes } from "../../../wire/fields.ts";
import { HpackEncoder } from "./hpack-encoder.ts";
import { Output } from "./output.ts";
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  frameBytesMax,
  initialWindowBytes,
  windowBytesMax,
  writeFrameHead,
  writeUint32,
} from "./protocol.ts";
import { type BodySource, lowWaterBytes, type Stream } from "./stream.ts";

const frameHeaderBytes = 9;
/** The limit on body bytes per event loop turn: enough to fill a socket, but not enough to delay other work for long. */
const turnBytesMax = 256 * 1024;

/** The trailers of a successful response. Their header block is the same every time. */
export const okTrailers: readonly string[] = ["grpc-status", "0"];

export interface SenderOptions {
  /** The count of response bytes queued on all connections of the server. The connections share this object. */
  readonly unsent: { bytes: number };
  /** Called when there is something to write. The connection should call `pump` soon and send the output. */
  readonly onDirty: () => void;
  /** Called when the last frame of a stream was written. */
  readonly onSent: (stream: Stream) => void;
}

/** Encodes a message into an existing buffer. */
export interface MessageWriter<T> {
  writeTo(target: Uint8Array, offset: number, message: T): number;
}

export class Sender {
  readonly encoder = new HpackEncoder();
  readonly output = new Output();
  readonly #options: SenderOptions;
  /** The connection's send window: how many body bytes the client lets us send on all streams together. */
  #window = initialWindowBytes;
  #initialWindow = initialWindowBytes;
  /** The round-robin queue of streams that can send. Entries before `#first` were already served. */
  #scheduled: Stream[] = [];
  #first = 0;
  /** The bytes queued on all streams, waiting for a window or the socket. Excludes the unread rest of a BodySource. */
  queuedBytes = 0;
  /** The bytes that were sent from the queues of all streams. */
  sentBytes = 0;
  /** True while the socket's write buffer is full. DATA frames wait meanwhile, but control frames do not. */
  isCongested = false;
  /** True after headers or body bytes were sent. The connection resets it at each client ping. */
  hasResponded = false;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** The initial send window of a new stream. */
  get initialWindow(): number {
    return this.#initialWindow;
  }

  /** True when body bytes could be sent now, and only wait because of the per-turn limit. */
  get hasMore(): boolean {
    return this.#first < this.#scheduled.length && this.#window > 0 && !this.isCongested;
  }

  /** True when body bytes wait for the client: for a window, or for the socket. */
  get isBlocked(): boolean {
    return this.queuedBytes > 0 && !this.hasMore;
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    this.output.frame(type, flags, streamId, payload);
    this.#options.onDirty();
  }

  uint32Frame(type: number, streamId: number, value: number): void {
    const { output } = this;
    const at = output.reserve(frameHeaderBytes + 4);
    writeUint32(output.target, writeFrameHead(output.target, at, 4, type, 0, streamId), value);
    this.#options.onDirty();
  }

  headers(streamId: number, block: Uint8Array, isEnd: boolean): void {
    this.hasResponded = true;
    const flags = Flag.endHeaders | (isEnd ? Flag.endStream : 0);
    if (block.length <= frameBytesMax) {
      this.frame(FrameType.headers, flags, streamId, block);
      return;
    }
    this.frame(FrameType.headers, flags & ~Flag.endHeaders, streamId, block.subarray(0, frameBytesMax));
    for (let at = frameBytesMax; at < block.length; at += frameBytesMax) {
      const part = block.subarray(at, at + frameBytesMax);
      const isLast = at + frameBytesMax >= block.length;
      this.frame(FrameType.continuation, isLast ? Flag.endHeaders : 0, streamId, part);
    }
  }

  /**
   * Writes a whole unary response except for the message, and returns the offset in `output.target` where the caller
   * must write the message before anything else is sent. Returns -1 if the response cannot be sent immediately. Almost
   * every unary response takes this path, which needs no Stream object.
   */
  reserveUnary(streamId: number, streamWindow: number, messageBytes: number): number {
    const bodyBytes = grpcPrefixBytes + messageBytes;
    if (!this.#canSendNow(bodyBytes, streamWindow)) return -1;
    this.#window -= bodyBytes;
    this.hasResponded = true;
    const head = this.encoder.grpcHead();
    const trailers = this.encoder.okTrailers();
    const { output } = this;
    let at = output.reserve(3 * frameHeaderBytes + head.length + bodyBytes + trailers.length);
    const { target } = output;
    at = writeFrameHead(target, at, head.length, FrameType.headers, Flag.endHeaders, streamId);
    for (let i = 0; i < head.length; i++) target[at + i] = head[i] as number;
    at = writeFrameHead(target, at + head.length, bodyBytes, FrameType.data, 0, streamId);
    const messageAt = writeGrpcPrefix(target, at, messageBytes);
    at = messageAt + messageBytes;
    const flags = Flag.endHeaders | Flag.endStream;
    at = writeFrameHead(target, at, trailers.length, FrameType.headers, flags, streamId);
    for (let i = 0; i < trailers.length; i++) target[at + i] = trailers[i] as number;
    this.#options.onDirty();
    return messageAt;
  }

  /** Like `reserveUnary`, for a streamed message. Also returns -1 if the stream has queued bytes or the output is full. */
  reserveMessage(stream: Stream, messageBytes: number): number {
    const bodyBytes = grpcPrefixBytes + messageBytes;
    const { output } = this;
    if (stream.queuedBytes > 0 || output.size >= turnBytesMax) return -1;
    if (!this.#canSendNow(bodyBytes, stream.sendWindow)) return -1;
    this.#window -= bodyBytes;
    stream.sendWindow -= bodyBytes;
    this.hasResponded = true;
    const at = output.reserve(frameHeaderBytes + bodyBytes);
    const bodyAt = writeFrameHead(output.target, at, bodyBytes, FrameType.data, 0, stream.id);
    this.#options.onDirty();
    return writeGrpcPrefix(output.target, bodyAt, messageBytes);
  }

  /** True when a body fits into one frame and both windows, and no other stream is waiting to send. */
  #canSendNow(bodyBytes: number, streamWindow: number): boolean {
    const isWritable = bodyBytes <= this.#window && bodyBytes <= streamWindow && bodyBytes <= frameBytesMax;
    return isWritable && !this.isCongested && this.#first === this.#scheduled.length;
  }

  /** Queues body bytes, which must not be changed until they were sent. */
  body(stream: Stream, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    stream.queue ??= [];
    stream.queue.push(bytes);
    this.#addQueuedBytes(stream, bytes.length);
    this.#schedule(stream);
  }

  /** Queues a body whose pieces are produced on demand. Only the end of the stream may be queued after it. */
  bodyFrom(stream: Stream, source: BodySource): void {
    stream.source = source;
    this.#fillQueue(stream, 0);
    this.#schedule(stream);
  }

  /**
   * Ends the stream once its queued bytes are sent: with a HEADERS frame of `trailers`, or with END_STREAM on the last
   * DATA frame if `trailers` is empty.
   */
  end(stream: Stream, trailers: readonly string[]): void {
    stream.trailers = trailers;
    if (stream.queuedBytes === 0) this.#finish(stream, trailers);
    else this.#schedule(stream);
  }

  /** Discards the unsent body and trailers of a stream. */
  drop(stream: Stream): void {
    this.#addQueuedBytes(stream, -stream.queuedBytes);
    stream.queue = undefined;
    stream.source?.onDone?.();
    stream.source = undefined;
    stream.trailers = undefined;
  }

  /** Writes bodies to the output, as far as the windows and the per-turn limit allow. */
  pump(): void {
    while (this.hasMore && this.output.size < turnBytesMax) {
      const stream = this.#scheduled[this.#first++] as Stream;
      stream.isScheduled = false;
      if (stream.queuedBytes > 0 && stream.sendWindow > 0) this.#sendFrame(stream);
      this.#schedule(stream);
    }
    if (this.#first === this.#scheduled.length) this.#scheduled.length = this.#first = 0;
    else if (this.#first > 1024) {
      this.#scheduled = this.#scheduled.slice(this.#first);
      this.#first = 0;
    }
  }

  /** Handles a WINDOW_UPDATE of the connection. Throws ConnectionError. */
  addWindow(bytes: number): void {
    this.#window += bytes;
    if (this.#window > windowBytesMax) {
      throw new ConnectionError(ErrorCode.flowControlError, `a connection window of ${this.#window} bytes`);
    }
    if (this.hasMore) this.#options.onDirty();
  }

  /** Returns false when the window grows beyond what the protocol allows. */
  addStreamWindow(stream: Stream, bytes: number): boolean {
    stream.sendWindow += bytes;
    this.#schedule(stream);
    return stream.sendWindow <= windowBytesMax;
  }

  /**
   * Handles a new SETTINGS_INITIAL_WINDOW_SIZE, which also changes the windows of open streams. Throws ConnectionError.
   */
  setInitialWindow(bytes: number, streams: Iterable<Stream>): void {
    const difference = bytes - this.#initialWindow;
    this.#initialWindow = bytes;
    for (const stream of streams) {
      if (!this.addStreamWindow(stream, difference)) {
        throw new ConnectionError(
          ErrorCode.flowControlError,
          `a stream window of ${stream.sendWindow} bytes`,
        );
      }
    }
  }

  #schedule(stream: Stream): void {
    if (stream.isScheduled || stream.queuedBytes === 0 || stream.sendWindow <= 0) return;
    stream.isScheduled = true;
    this.#scheduled.push(stream);
    if (this.hasMore) this.#options.onDirty();
  }

  /**
   * Sends one DATA frame, as large as the windows allow. It combines queued chunks if needed, because clients replenish
   * windows frame by frame. This is a hot path.
   */
  #sendFrame(stream: Stream): void {
    const bytesMax = Math.min(frameBytesMax, this.#window, stream.sendWindow);
    this.#fillQueue(stream, bytesMax);
    const length = Math.min(bytesMax, stream.queuedBytes);
    this.#addQueuedBytes(stream, -length);
    stream.sentBytes += length;
    this.sentBytes += length;
    stream.sendWindow -= length;
    this.#window -= length;
    this.hasResponded = true;
    const { trailers } = stream;
    const isLast = stream.queuedBytes === 0 && stream.source === undefined && trailers !== undefined;
    const isEnd = isLast && trailers.length === 0;
    const { output } = this;
    const at = output.reserve(frameHeaderBytes);
    writeFrameHead(output.target, at, length, FrameType.data, isEnd ? Flag.endStream : 0, stream.id);
    this.#writeQueued(stream, length);
    if (isEnd) this.#options.onSent(stream);
    else if (isLast) this.#finish(stream, trailers);
    else if (stream.queuedBytes <= lowWaterBytes && stream.queuedBytes + length > lowWaterBytes) {
      stream.owner.onDrain();
    }
  }

  /** Moves `length` bytes from a stream's queue to the output. The queue must hold at least that many. */
  #writeQueued(stream: Stream, length: number): void {
    const queue = stream.queue as Uint8Array[];
    let missing = length;
    while (missing > 0) {
      const first = queue[0] as Uint8Array;
      const left = first.length - stream.queueOffset;
      const from = stream.queueOffset;
      if (left <= missing) {
        queue.shift();
        stream.queueOffset = 0;
        this.output.bytes(from === 0 ? first : first.subarray(from));
        missing -= left;
      } else {
        stream.queueOffset += missing;
        this.output.bytes(first.subarray(from, from + missing));
        missing = 0;
      }
    }
  }

  /** Takes pieces from the source until more than `bytes` bytes are queued, or the source has no more. */
  #fillQueue(stream: Stream, bytes: number): void {
    while (stream.source !== undefined && stream.queuedBytes <= bytes) {
      const piece = stream.source.next();
      if (piece === undefined) {
        stream.source.onDone?.();
        stream.source = undefined;
        return;
      }
      if (piece.length === 0) continue;
      stream.queue ??= [];
      stream.queue.push(piece);
      this.#addQueuedBytes(stream, piece.length);
    }
  }

  /** Updates the queued byte counts of the stream, the connection and the server. */
  #addQueuedBytes(stream: Stream, bytes: number): void {
    stream.queuedBytes += bytes;
    this.queuedBytes += bytes;
    this.#options.unsent.bytes += bytes;
  }

  #finish(stream: Stream, trailers: readonly string[]): void {
    if (trailers.length === 0) this.frame(FrameType.data, Flag.endStream, stream.id, emptyBytes);
    else {
      const block = trailers === okTrailers ? this.encoder.okTrailers() : this.encoder.plain(trailers);
      this.headers(stream.id, block, true);
    }
    this.#options.onSent(stream);
  }
}

function writeGrpcPrefix(target: Uint8Array, at: number, length: number): number {
  target[at] = 0;
  writeUint32(target, at + 1, length);
  return at + grpcPrefixBytes;
}
