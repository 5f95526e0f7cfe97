// The server side of one HTTP/2 connection. The frame reader parses incoming bytes, the stream receiver handles stream
// frames, and the sender writes responses. Connection errors are reported to the client here, with a GOAWAY.

import type { Socket } from "node:net";
import { emptyBytes } from "../../../lib/bytes.ts";
import { hostPort, remoteAddressOf } from "../../../lib/net/ip-address.ts";
import type { Flushable, FlushQueue } from "./flush-queue.ts";
import { FrameReader } from "./frame-reader.ts";
import { Keepalive, type KeepaliveOptions } from "./keepalive.ts";
import { PingPolicy } from "./ping-policy.ts";
import { ConnectionError, ErrorCode, Flag, FrameType, writeUint32 } from "./protocol.ts";
import { ReceiveWindows } from "./receive-windows.ts";
import type { RequestHead } from "./request-head.ts";
import { type MessageWriter, okTrailers, Sender } from "./sender.ts";
import { applySettings, initialWindowSetting, ourSettings } from "./settings.ts";
import { type BodySource, Stream, type StreamOwner } from "./stream.ts";
import { headerListBytesMax, StreamReceiver } from "./stream-receiver.ts";
import { StreamTable } from "./stream-table.ts";

/**
 * The limit on response bytes that wait for one client's flow-control window. Above it, new requests are queued, but
 * in-flight ones may still respond. A response with its own memory reservation counts only with its next chunk.
 */
const queuedBytesMax = 64 * 1024 * 1024;
/** The lower per-connection limit while the server as a whole has too many unsent bytes. It fits a few large values. */
const reducedQueueBytesMax = 4 * 1024 * 1024;
/** How long a client has to read the final GOAWAY before its socket is destroyed. */
const goawayLingerMs = 1000;

/** Handles the requests of a connection. */
export interface ConnectionHost {
  /** Reports an exception that is a bug. If this returns, only the connection fails. */
  onUnexpected(error: unknown): void;
  /**
   * Handles a request that arrived together with its whole body, `bytes[start, end)`. The host may use the bytes only
   * until it returns. This is the hot path of unary requests.
   */
  onFullRequest(
    connection: Connection,
    streamId: number,
    head: RequestHead,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void;
  /** Handles a request whose body has not arrived yet or is empty. The host opens a Stream, or responds immediately. */
  onRequest(connection: Connection, streamId: number, head: RequestHead, isRemoteOpen: boolean): void;
  /** Called when a connection is no longer overloaded. */
  onOverloadEnded(): void;
  onClosed(connection: Connection): void;
}

export interface ConnectionOptions {
  readonly host: ConnectionHost;
  readonly flushQueue: FlushQueue;
  readonly streamsMax: number;
  /** The maximum size of a request message. */
  readonly messageBytesMax: number;
  readonly keepalive: KeepaliveOptions;
  /** The unsent response bytes on all connections of the server, and their limit. */
  readonly unsent: { bytes: number; readonly bytesMax: number };
  readonly nowMs: () => number;
}

type Phase = "open" | "closing" | "closed";

export class Connection implements Flushable {
  /** The memory of the connection's open calls, which they count themselves. */
  heldBytes = 0;
  readonly sender: Sender;
  readonly windows: ReceiveWindows;
  /** The time at which the chunk that is currently being parsed arrived. */
  receivedMs = 0;
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly #streams = new StreamTable();
  readonly #keepalive: Keepalive;
  readonly #pings: PingPolicy;
  readonly #reader: FrameReader;
  readonly #receiver: StreamReceiver;
  /** True while grpc-go's bandwidth ping waits for its acknowledgement. */
  #holdsPing = false;
  /** True if output has waited for a flow-control window since the last sweep. */
  #wasBlocked = false;
  #wasOverloaded = false;
  #phase: Phase = "open";
  #isFlushScheduled = false;
  /** True after either side has sent GOAWAY. The connection closes when its last stream is closed. */
  #isDraining = false;

  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
    const nowMs = options.nowMs();
    this.#pings = new PingPolicy(options.keepalive.minIntervalMs);
    this.#keepalive = new Keepalive(options.keepalive, nowMs);
    this.sender = new Sender({
      unsent: options.unsent,
      onDirty: () => this.#flushSoon(),
      onSent: (stream) => this.#onSent(stream),
    });
    const windowSink = {
      windowUpdate: (id: number, bytes: number) => this.sender.uint32Frame(FrameType.windowUpdate, id, bytes),
      initialWindow: (bytes: number) =>
        this.sender.frame(FrameType.settings, 0, 0, initialWindowSetting(bytes)),
      probe: () => this.sender.frame(FrameType.ping, 0, 0, probePayload),
      streams: () => this.#streams.all(),
    };
    this.windows = new ReceiveWindows(windowSink, options.messageBytesMax);
    const { host, streamsMax } = options;
    this.#receiver = new StreamReceiver({
      sender: this.sender,
      windows: this.windows,
      streams: this.#streams,
      streamsMax,
      nowMs: () => this.receivedMs,
      onFullRequest: (id, head, bytes, start, end) => host.onFullRequest(this, id, head, bytes, start, end),
      onRequest: (id, head, isRemoteOpen) => host.onRequest(this, id, head, isRemoteOpen),
      onStreamAborted: () => {
        this.#checkOverloadEnded();
        this.#closeIfDone();
      },
    });
    this.#reader = new FrameReader({
      onData: (id, bytes, start, end, isEnd, frameBytes) =>
        this.#receiver.onData(id, bytes, start, end, isEnd, frameBytes),
      onFields: (id, isEnd, bytes, start, end, next) =>
        this.#receiver.onFields(id, isEnd, bytes, start, end, next),
      onReset: (id) => this.#receiver.onReset(id),
      onSettings: (bytes, start, end) => this.#onSettings(bytes, start, end),
      onSettingsAck: () => this.windows.onSettingsAck(),
      onPing: (payload) => this.#onPing(payload),
      onPingAck: (payload) => {
        if (probePayload.equals(payload)) this.windows.onProbeAck();
      },
      onGoaway: () => {
        this.#isDraining = true;
        this.#closeIfDone();
      },
      onWindowUpdate: (id, increment) => this.#receiver.onWindowUpdate(id, increment),
      onNoopFrame: () => this.#receiver.countNoopFrame(),
      onPartialFrame: () => this.#keepalive.onFrameBegins(this.#options.nowMs()),
    });
    socket.on("data", (chunk: Buffer) => this.#onBytes(chunk));
    socket.on("drain", () => this.#onDrain());
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#onClose());
    this.sender.frame(FrameType.settings, 0, 0, ourSettings(options.streamsMax, headerListBytesMax));
    this.windows.open();
  }

  get isOpen(): boolean {
    return this.#phase === "open";
  }

  /** True while so many response bytes are queued for the client that no new call may start. */
  get isOverloaded(): boolean {
    const { unsent } = this.#options;
    const isOver =
      this.sender.queuedBytes > (unsent.bytes > unsent.bytesMax ? reducedQueueBytesMax : queuedBytesMax);
    if (isOver) this.#wasOverloaded = true;
    return isOver;
  }

  #checkOverloadEnded(): void {
    if (!this.#wasOverloaded || this.isOverloaded) return;
    this.#wasOverloaded = false;
    this.#options.host.onOverloadEnded();
  }

  /** The client's host and port, or `@` on a unix socket, where clients have no address. */
  get peer(): string {
    const address = remoteAddressOf(this.#socket);
    return address === undefined ? "@" : hostPort(address, this.#socket.remotePort ?? 0);
  }

  get socket(): Socket {
    return this.#socket;
  }

  /** Creates the Stream for the request that was just passed to `onFullRequest` or `onRequest`. */
  open(streamId: number, owner: StreamOwner, isRemoteOpen: boolean, bodyBytes?: number): Stream {
    const stream = new Stream({
      id: streamId,
      owner,
      isRemoteOpen,
      sendWindow: this.sender.initialWindow,
      bodyBytes: isRemoteOpen ? bodyBytes : undefined,
    });
    stream.openedMs = this.receivedMs;
    this.#streams.add(stream);
    return stream;
  }

  /** Ends the body of a request passed to `onFullRequest`, after the stream's owner has received the bytes. */
  endOfBody(streamId: number, owner: StreamOwner): void {
    const stream = this.#streams.get(streamId);
    if (stream?.owner !== owner) return;
    stream.isRemoteOpen = false;
    owner.onEnd();
  }

  /**
   * Encodes a complete unary response into the output. `stream` is undefined if the call has no Stream object. Returns
   * false when it cannot be sent immediately; the caller must then queue it on a stream. This runs for most requests.
   */
  respond<T>(
    streamId: number,
    stream: Stream | undefined,
    encoding: MessageWriter<T>,
    message: T,
    messageBytes: number,
  ): boolean {
    if (!this.isOpen) return true;
    const { sender } = this;
    const at = sender.reserveUnary(streamId, stream?.sendWindow ?? sender.initialWindow, messageBytes);
    if (at < 0) return false;
    encoding.writeTo(sender.output.target, at, message);
    if (stream !== undefined) this.#onSent(stream);
    return true;
  }

  /** Responds with a single header block, given as alternating names and values. */
  respondHeaders(streamId: number, fields: readonly string[], isRemoteOpen: boolean): void {
    if (!this.isOpen) return;
    this.sender.headers(streamId, this.sender.encoder.plain(fields), true);
    if (isRemoteOpen) this.#receiver.sendReset(streamId, ErrorCode.noError);
  }

  /** Like `respondHeaders`, for a stream that was opened. Closes the stream. */
  endWithFields(stream: Stream, fields: readonly string[]): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    this.sender.drop(stream);
    this.sender.headers(stream.id, this.sender.encoder.plain(fields), true);
    this.#onSent(stream);
  }

  /** Sends the response headers without ending the stream. */
  sendHead(stream: Stream, block: Uint8Array): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    stream.hasResponse = true;
    this.sender.headers(stream.id, block, false);
  }

  sendBody(stream: Stream, bytes: Uint8Array): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    this.sender.body(stream, bytes);
  }

  /** Encodes a streamed message directly into the output buffer. Returns false if the caller must queue it instead. */
  sendEncoded<T>(stream: Stream, encoding: MessageWriter<T>, message: T, messageBytes: number): boolean {
    if (!stream.isLocalOpen || !this.isOpen) return true;
    const at = this.sender.reserveMessage(stream, messageBytes);
    if (at < 0) return false;
    encoding.writeTo(this.sender.output.target, at, message);
    return true;
  }

  /** Sends a body whose pieces are produced on demand. */
  sendBodyFrom(stream: Stream, source: BodySource): void {
    if (!stream.isLocalOpen || !this.isOpen) {
      source.onDone?.();
      return;
    }
    this.sender.bodyFrom(stream, source);
  }

  end(stream: Stream, trailers: readonly string[] = okTrailers): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    this.sender.end(stream, trailers);
  }

  reset(stream: Stream, code: number): void {
    if (this.#streams.get(stream.id) !== stream) return;
    this.#receiver.forget(stream);
    this.#receiver.sendReset(stream.id, code);
  }

  /** Starts a graceful shutdown by sending GOAWAY. Calls in flight may finish. */
  drain(): void {
    if (!this.isOpen || this.#isDraining) return;
    this.#isDraining = true;
    this.#receiver.rejectNewStreams();
    this.#sendGoaway(ErrorCode.noError, "");
    this.#closeIfDone();
  }

  /** Closes the connection immediately, which cancels every call. */
  destroy(): void {
    this.#socket.destroy();
  }

  /** Enforces timeouts and sends keepalive pings. The server calls this once per second. */
  sweep(nowMs: number): void {
    if (!this.isOpen) return;
    this.#releasePing();
    this.#wasBlocked = this.sender.isBlocked;
    // The overload may have ended: this connection's queue limit rises once other connections have drained theirs.
    this.#checkOverloadEnded();
    const verdict = this.#keepalive.sweep(nowMs, {
      isInHandshake: this.#reader.isInHandshake,
      isMidFrame: this.#reader.isMidFrame,
      isStalled: this.sender.isCongested,
    });
    switch (verdict) {
      case "fine":
        return;
      case "ping":
        this.sender.frame(FrameType.ping, 0, 0, pingPayload);
        return;
      case "gone":
        this.#socket.destroy();
        return;
      case "slow":
        this.#fail(new ConnectionError(ErrorCode.enhanceYourCalm, "a frame or a handshake took too long"));
    }
  }

  get pendingBytes(): number {
    return this.sender.output.size;
  }

  flush(): void {
    this.#isFlushScheduled = false;
    if (this.#phase === "closed") return;
    this.sender.pump();
    if (this.sender.isBlocked) {
      this.#wasBlocked = true;
      this.#releasePing();
    }
    this.#checkOverloadEnded();
    const parts = this.sender.output.take();
    if (parts.length === 0) return;
    let isWritable = true;
    if (parts.length === 1) isWritable = this.#socket.write(parts[0] as Buffer);
    else {
      this.#socket.cork();
      for (const part of parts) isWritable = this.#socket.write(part);
      this.#socket.uncork();
    }
    if (isWritable) {
      if (this.sender.hasMore) setImmediate(() => this.#flushSoon());
      return;
    }
    // Stop reading while the client is not reading, which bounds the responses queued for it.
    this.sender.isCongested = true;
    this.#keepalive.onCongested(this.#options.nowMs());
    this.#socket.pause();
  }

  #onDrain(): void {
    // Resume in the next event loop turn, so that a fast reader of a large response does not starve other clients.
    setImmediate(() => {
      if (this.#phase === "closed") return;
      this.sender.isCongested = false;
      this.#socket.resume();
      this.#flushSoon();
    });
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled || this.#phase === "closed") return;
    this.#isFlushScheduled = true;
    this.#options.flushQueue.add(this);
  }

  #onClose(): void {
    if (this.#phase === "closed") return;
    this.#phase = "closed";
    this.#reader.end();
    this.#endStreams();
    this.#options.host.onClosed(this);
  }

  #endStreams(): void {
    for (const stream of this.#streams.all()) {
      this.#receiver.forget(stream);
      stream.owner.onReset();
    }
  }

  #onBytes(chunk: Buffer): void {
    if (!this.isOpen) return;
    this.#keepalive.onBytes();
    this.receivedMs = this.#options.nowMs();
    try {
      this.#reader.read(chunk);
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error);
      else {
        this.#options.host.onUnexpected(error);
        this.destroy();
      }
    }
  }

  #onSettings(bytes: Uint8Array, start: number, end: number): void {
    this.#receiver.countNoopFrame();
    applySettings(bytes, start, end, {
      headerTableSize: (value) => this.sender.encoder.onTableSize(value),
      initialWindowSize: (value) => this.sender.setInitialWindow(value, this.#streams.all()),
    });
    this.sender.frame(FrameType.settings, Flag.ack, 0, emptyBytes);
  }

  /**
   * grpc-go pings after nearly every response to learn whether its windows are too small, and sends no other such ping
   * until the acknowledgement. While the windows are large enough, delaying it saves a read and a write per response.
   */
  #onPing(payload: Uint8Array): void {
    if (this.#holdsPing || this.#wasBlocked || !bandwidthPayload.equals(payload))
      this.sender.frame(FrameType.ping, Flag.ack, 0, payload);
    else this.#holdsPing = true;
    const hadResponse = this.sender.hasResponded;
    this.sender.hasResponded = false;
    if (this.#pings.onPing(this.#options.nowMs(), { hasCalls: this.#streams.size > 0, hadResponse })) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, "too_many_pings");
  }

  #releasePing(): void {
    if (!this.#holdsPing) return;
    this.#holdsPing = false;
    this.sender.frame(FrameType.ping, Flag.ack, 0, bandwidthPayload);
  }

  #onSent(stream: Stream): void {
    if (!stream.isLocalOpen) return;
    const { isRemoteOpen } = stream;
    this.#receiver.forget(stream);
    // The response is complete, so the rest of the request is not needed (RFC 9113, section 8.1).
    if (isRemoteOpen) this.#receiver.sendReset(stream.id, ErrorCode.noError);
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (!this.#isDraining || this.#streams.size > 0 || !this.isOpen) return;
    this.#close();
  }

  #fail(error: ConnectionError): void {
    if (!this.isOpen) return;
    this.#endStreams();
    this.#sendGoaway(error.code, error.message);
    this.#close();
  }

  #sendGoaway(code: number, message: string): void {
    const text = Buffer.from(message, "latin1").subarray(0, 256);
    const payload = Buffer.alloc(8 + text.length);
    writeUint32(payload, 0, this.#receiver.lastStreamId);
    writeUint32(payload, 4, code);
    text.copy(payload, 8);
    this.sender.frame(FrameType.goaway, 0, 0, payload);
  }

  /** Flushes the output and closes the connection. The socket is destroyed if it is still open after `goawayLingerMs`. */
  #close(): void {
    this.#phase = "closing";
    this.#reader.end();
    this.flush();
    this.#socket.end();
    // Keep reading and discarding bytes, or the client would see a TCP reset instead of the GOAWAY.
    this.#socket.resume();
    const timer = setTimeout(() => this.#socket.destroy(), goawayLingerMs);
    this.#socket.once("close", () => clearTimeout(timer));
  }
}

const pingPayload = Buffer.from("etcdlike", "latin1");
const probePayload = Buffer.from("measured", "latin1");
const bandwidthPayload = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
