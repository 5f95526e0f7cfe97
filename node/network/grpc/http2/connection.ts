// One HTTP/2 connection, the server's side. Bytes go to the frame reader, what came on streams to the stream receiver,
// and answers out through the sender. A client that breaks the rules of the connection is told so here, with a GOAWAY.

import type { Socket } from "node:net";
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
import { type Source, Stream, type StreamOwner } from "./stream.ts";
import { headerListBytesMax, StreamReceiver } from "./stream-receiver.ts";
import { StreamTable } from "./stream-table.ts";

/**
 * The size of responses that may wait for a client's window before new requests are queued. On top come the responses to
 * requests that were under way by then. A response that has a reservation in the budget counts only with its next piece.
 */
const queuedBytesMax = 64 * 1024 * 1024;
/** The same while the clients of all connections together take too little: a few of the largest values. */
const tightBytesMax = 4 * 1024 * 1024;
/** How long a client has to read the GOAWAY with which its connection ends. */
const goodbyeMs = 1000;

/** Takes the requests of a connection. */
export interface ConnectionHost {
  /** Reports an exception that is a bug. If this returns, only the connection fails. */
  onUnexpected(error: unknown): void;
  /**
   * Takes a request and its whole body, bytes [start, end), which the host may use only during the call. This runs for
   * every unary request.
   */
  onWhole(
    connection: Connection,
    streamId: number,
    head: RequestHead,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void;
  /** Takes a request whose body may follow. The host opens a stream for it, or answers without one. */
  onRequest(connection: Connection, streamId: number, head: RequestHead, isRemoteOpen: boolean): void;
  /** Called when a connection that was overloaded no longer is. */
  onRelieved(): void;
  onClosed(connection: Connection): void;
}

export interface ConnectionOptions {
  readonly host: ConnectionHost;
  readonly flushQueue: FlushQueue;
  readonly streamsMax: number;
  /** The largest size of a request's message. */
  readonly messageBytesMax: number;
  readonly keepalive: KeepaliveOptions;
  /** The answers that wait for clients on all connections of the server, and how many bytes may. */
  readonly waiting: { bytes: number; readonly bytesMax: number };
  readonly nowMs: () => number;
}

type Phase = "open" | "closing" | "closed";

export class Connection implements Flushable {
  readonly sender: Sender;
  readonly windows: ReceiveWindows;
  /** When the bytes that are handled now arrived. */
  receivedMs = 0;
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly #streams = new StreamTable();
  readonly #keepalive: Keepalive;
  readonly #pings: PingPolicy;
  readonly #reader: FrameReader;
  readonly #receiver: StreamReceiver;
  #wasOverloaded = false;
  #phase: Phase = "open";
  #isFlushDue = false;
  /** True after a GOAWAY, the client's or ours. The connection closes when its last stream is over. */
  #isDraining = false;

  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
    const nowMs = options.nowMs();
    this.#pings = new PingPolicy(options.keepalive.minIntervalMs);
    this.#keepalive = new Keepalive(options.keepalive, nowMs);
    this.sender = new Sender({
      waiting: options.waiting,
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
      nowMs: options.nowMs,
      onWhole: (id, head, bytes, start, end) => host.onWhole(this, id, head, bytes, start, end),
      onRequest: (id, head, isRemoteOpen) => host.onRequest(this, id, head, isRemoteOpen),
      onStreamOver: () => {
        this.#tellIfRelieved();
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
      onIdleFrame: () => this.#receiver.countGlitch(),
      onBeginning: () => this.#keepalive.onFrameBegins(this.#options.nowMs()),
    });
    socket.on("data", (chunk: Buffer) => this.#onBytes(chunk));
    socket.on("drain", () => this.#onDrain());
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#onClose());
    this.sender.frame(FrameType.settings, 0, 0, ourSettings(options.streamsMax, headerListBytesMax));
    this.windows.open();
  }

  get streamCount(): number {
    return this.#streams.size;
  }

  get isOpen(): boolean {
    return this.#phase === "open";
  }

  /** True while so much waits for the client that no new call begins. */
  get isOverloaded(): boolean {
    const { waiting } = this.#options;
    const isOver =
      this.sender.queuedBytes > (waiting.bytes > waiting.bytesMax ? tightBytesMax : queuedBytesMax);
    if (isOver) this.#wasOverloaded = true;
    return isOver;
  }

  #tellIfRelieved(): void {
    if (!this.#wasOverloaded || this.isOverloaded) return;
    this.#wasOverloaded = false;
    this.#options.host.onRelieved();
  }

  /** Host and port of the client; `@` on a unix socket, where clients have none. */
  get peer(): string {
    const address = remoteAddressOf(this.#socket);
    return address === undefined ? "@" : hostPort(address, this.#socket.remotePort ?? 0);
  }

  get socket(): Socket {
    return this.#socket;
  }

  /** Opens a stream for the request that the host was just given. */
  open(streamId: number, owner: StreamOwner, isRemoteOpen: boolean, bodyBytes?: number): Stream {
    const stream = new Stream({
      id: streamId,
      owner,
      isRemoteOpen,
      sendWindow: this.sender.initialWindow,
      bodyBytes: isRemoteOpen ? bodyBytes : undefined,
    });
    this.#streams.add(stream);
    return stream;
  }

  /** Ends the body of a request that came as a whole, after the owner of its stream was given the bytes. */
  endOfBody(streamId: number, owner: StreamOwner): void {
    const stream = this.#streams.get(streamId);
    if (stream?.owner !== owner) return;
    stream.isRemoteOpen = false;
    owner.onEnd();
  }

  /**
   * Answers with one message, on `stream` if one was opened. Returns false when the client's window has no room for the
   * answer, which then needs a stream to wait on.
   */
  answer(streamId: number, stream: Stream | undefined, message: Uint8Array): boolean {
    if (!this.isOpen) return true;
    const window = stream === undefined ? this.sender.initialWindow : stream.sendWindow;
    if (!this.sender.unary(streamId, window, message)) return false;
    if (stream !== undefined) this.#onSent(stream);
    return true;
  }

  /** As `answer`, for a message that is encoded into the output, without a copy. This runs for every unary request. */
  answerEncoded<T>(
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

  /** Answers with one block of fields, which are names and values in turn. */
  answerFields(streamId: number, fields: readonly string[], isRemoteOpen: boolean): void {
    if (!this.isOpen) return;
    this.sender.headers(streamId, this.sender.encoder.plain(fields), true);
    if (isRemoteOpen) this.#receiver.sendReset(streamId, ErrorCode.noError);
  }

  /** As `answerFields`, on a stream that was opened. The stream is over then. */
  endWithFields(stream: Stream, fields: readonly string[]): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    this.sender.drop(stream);
    this.sender.headers(stream.id, this.sender.encoder.plain(fields), true);
    this.#onSent(stream);
  }

  /** Sends the first header block of an answer that has more to come. */
  sendHead(stream: Stream, block: Uint8Array): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    stream.isAnswered = true;
    this.sender.headers(stream.id, block, false);
  }

  sendBody(stream: Stream, bytes: Uint8Array): void {
    if (!stream.isLocalOpen || !this.isOpen) return;
    this.sender.body(stream, bytes);
  }

  /** Encodes a message of a stream into the output, without a copy. Returns false when it has to be queued instead. */
  sendEncoded<T>(stream: Stream, encoding: MessageWriter<T>, message: T, messageBytes: number): boolean {
    if (!stream.isLocalOpen || !this.isOpen) return true;
    const at = this.sender.messageRoom(stream, messageBytes);
    if (at < 0) return false;
    encoding.writeTo(this.sender.output.target, at, message);
    return true;
  }

  /** Sends a body whose pieces are made when it is their turn. */
  sendBodyFrom(stream: Stream, source: Source): void {
    if (!stream.isLocalOpen || !this.isOpen) {
      source.onGone?.();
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

  /** Tells the client to go elsewhere. Calls under way may finish. */
  drain(): void {
    if (!this.isOpen || this.#isDraining) return;
    this.#isDraining = true;
    this.#receiver.refuseFurther();
    this.#sendGoaway(ErrorCode.noError, "");
    this.#closeIfDone();
  }

  /** Ends every call and the connection. */
  destroy(): void {
    this.#socket.destroy();
  }

  /** Ends what takes too long, and sends our own pings. The server calls this once a second. */
  sweep(nowMs: number): void {
    if (!this.isOpen) return;
    // The limit rises when other connections have sent their responses.
    this.#tellIfRelieved();
    const verdict = this.#keepalive.sweep(nowMs, {
      isHandshakeOpen: this.#reader.isHandshakeOpen,
      isFrameOpen: this.#reader.isFrameOpen,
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

  get waitingBytes(): number {
    return this.sender.output.size;
  }

  flush(): void {
    this.#isFlushDue = false;
    if (this.#phase === "closed") return;
    this.sender.pump();
    this.#tellIfRelieved();
    const parts = this.sender.output.take();
    if (parts.length === 0) return;
    let hasRoom = true;
    if (parts.length === 1) hasRoom = this.#socket.write(parts[0] as Buffer);
    else {
      this.#socket.cork();
      for (const part of parts) hasRoom = this.#socket.write(part);
      this.#socket.uncork();
    }
    if (hasRoom) {
      if (this.sender.hasMore) setImmediate(() => this.#flushSoon());
      return;
    }
    // While the client reads nothing, nothing is read from it: that bounds the answers that wait for it here.
    this.sender.isCongested = true;
    this.#keepalive.onCongested(this.#options.nowMs());
    this.#socket.pause();
  }

  #onDrain(): void {
    // A turn later, so that a fast reader of a long answer does not keep others waiting.
    setImmediate(() => {
      if (this.#phase === "closed") return;
      this.sender.isCongested = false;
      this.#socket.resume();
      this.#flushSoon();
    });
  }

  #flushSoon(): void {
    if (this.#isFlushDue || this.#phase === "closed") return;
    this.#isFlushDue = true;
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
    this.#receiver.countGlitch();
    applySettings(bytes, start, end, {
      headerTableSize: (value) => this.sender.encoder.onTableSize(value),
      initialWindowSize: (value) => this.sender.setInitialWindow(value, this.#streams.all()),
    });
    this.sender.frame(FrameType.settings, Flag.ack, 0, noBytes);
  }

  #onPing(payload: Uint8Array): void {
    this.sender.frame(FrameType.ping, Flag.ack, 0, payload);
    const hadAnswer = this.sender.hasAnswered;
    this.sender.hasAnswered = false;
    if (this.#pings.onPing(this.#options.nowMs(), { hasCalls: this.#streams.size > 0, hadAnswer })) return;
    throw new ConnectionError(ErrorCode.enhanceYourCalm, "too_many_pings");
  }

  #onSent(stream: Stream): void {
    if (!stream.isLocalOpen) return;
    const { isRemoteOpen } = stream;
    this.#receiver.forget(stream);
    // The answer is complete, and what the client still has to say is not wanted (RFC 9113, section 8.1).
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

  /** Sends what is left and closes the connection. A client that does not read it is cut off. */
  #close(): void {
    this.#phase = "closing";
    this.#reader.end();
    this.flush();
    this.#socket.end();
    // Bytes that still arrive are read and dropped, or the client would see a reset instead of the reason.
    this.#socket.resume();
    const timer = setTimeout(() => this.#socket.destroy(), goodbyeMs);
    this.#socket.once("close", () => clearTimeout(timer));
  }
}

const noBytes = new Uint8Array(0);
const pingPayload = Buffer.from("etcdlike", "latin1");
const probePayload = Buffer.from("measured", "latin1");
