// Runs a streaming call. The handler pulls requests, and the transport pulls responses while the client's window allows
// it, which gives backpressure in both directions.

import type { AuditNotes } from "../../api/audit/notes.ts";
import { type Call, MessagePiece } from "../../api/call.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { commonNameOf, type RemoteClient, remoteClientOf } from "../../lib/net/remote-client.ts";
import {
  type CallHost,
  CancelListeners,
  deadlineExceeded,
  decodeRequest,
  decompressRequest,
  headerBlock,
  secondsSince,
  withPrefix,
} from "./call.ts";
import { metadataCost } from "./call-memory.ts";
import { isKnownEncoding, unknownEncoding } from "./compression.ts";
import type { Expirable } from "./deadlines.ts";
import { trailersOf, trailersOnly } from "./error-trailers.ts";
import { encodeFramed, lengthPrefix } from "./frames.ts";
import type { GrpcHead, Target } from "./head.ts";
import type { Connection } from "./http2/connection.ts";
import { okTrailers } from "./http2/sender.ts";
import { lowWaterBytes, type Stream, type StreamOwner } from "./http2/stream.ts";
import { isWholeMessage, type Message, MessageQueue, messageIn } from "./message-queue.ts";
import { RequestReader } from "./streams.ts";

/** A streaming call that the server can abort. */
export type OpenStream = Pick<Call, "abort"> & { readonly path?: string };

export interface StreamHost extends CallHost {
  /** Calls `fn` once when the leader is lost. Returns a function that unsubscribes. */
  onLeaderLost(fn: () => void): () => void;
  /** The open streaming calls, which the server aborts when it stops. */
  readonly openStreams: Set<OpenStream>;
}

export class StreamCall implements Call, StreamOwner, Expirable {
  readonly #host: StreamHost;
  readonly #connection: Connection;
  readonly #head: GrpcHead;
  readonly #target: Target;
  readonly #stream: Stream;
  readonly #startMs = performance.now();
  readonly deadlineMs: number;
  auditNotes: AuditNotes | undefined;
  readonly #incoming: MessageQueue;
  /** A message that goes straight to the waiting handler, without passing through `#incoming`. */
  #directMessage: Message | undefined;
  readonly #listeners = new CancelListeners();
  #reader: RequestReader | undefined;
  #iterator: AsyncIterator<unknown> | undefined;
  /** The request of a server-streaming call, kept for the traffic statistics. */
  #request: unknown;
  #heldBytes = 0;
  #hasCalledHandler = false;
  #hasSentHeaders = false;
  #isCancelled = false;
  #isEnded = false;
  /** True once the client has half-closed the stream. */
  #isHalfClosed = false;
  /** True once further request messages are discarded without being decoded. */
  #dropsRequests = false;
  #resume: (() => void) | undefined;
  #stopWatchingLeader: () => void = noop;

  constructor(
    host: StreamHost,
    connection: Connection,
    request: {
      readonly streamId: number;
      readonly isRemoteOpen: boolean;
      readonly bodyBytes: number | undefined;
    },
    head: GrpcHead,
    target: Target,
  ) {
    this.#host = host;
    this.#connection = connection;
    this.#head = head;
    this.#target = target;
    this.deadlineMs =
      head.timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#startMs + head.timeoutMs;
    this.#incoming = new MessageQueue(host.messageBytesMax);
    this.#stream = connection.open(request.streamId, this, request.isRemoteOpen, request.bodyBytes);
    target.metrics.started();
  }

  get path(): string {
    return this.#target.route.path;
  }

  /**
   * Starts the handler of a bidirectional stream. The handler of a server stream starts when its request has arrived.
   */
  start(): void {
    if (this.deadlineMs !== Number.POSITIVE_INFINITY) this.#host.deadlines.add(this);
    this.#host.openStreams.add(this);
    try {
      if (!isKnownEncoding(this.#head.encoding)) throw unknownEncoding(this.#head.encoding);
      if (this.#host.admit(this.#head, "stream")) {
        this.#stopWatchingLeader = this.#host.onLeaderLost(() => this.abort(apiError("noLeader")));
      }
      const { route, cost } = this.#target;
      this.#holdMemory(cost.callBytes + metadataCost(cost, this.metadata));
      if (route.kind !== "bidi") return;
      this.#reader = new RequestReader(
        () => this.#takeRequest(),
        () => this.#dropRequests(),
      );
      this.#hasCalledHandler = true;
      this.#begin(route.handler(this.#reader, this));
    } catch (error) {
      this.#fail(error);
    }
  }

  get metadata(): ReadonlyMap<string, string> {
    return this.#head.metadata;
  }

  get commonName(): string | undefined {
    return commonNameOf(this.#connection.socket);
  }

  get client(): RemoteClient {
    return remoteClientOf(this.#connection.socket);
  }

  get address(): string | undefined {
    return remoteAddressOf(this.#connection.socket);
  }

  get peer(): { readonly address: string; readonly port: number } {
    const { socket } = this.#connection;
    return { address: remoteAddressOf(socket) ?? "", port: socket.remotePort ?? 0 };
  }

  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  onCancel(fn: () => void): void {
    if (this.#isCancelled) fn();
    else if (!this.#isEnded) this.#listeners.add(fn);
  }

  /** Cancels the handler and sends `error` to the client. */
  abort(error: ApiError): void {
    if (this.#isEnded) return;
    this.#cancel();
    this.#fail(error);
  }

  onDeadline(): void {
    this.abort(deadlineExceeded());
  }

  onData(bytes: Uint8Array, start: number, end: number): void {
    const { windows } = this.#connection;
    if (this.#dropsRequests) {
      windows.grant(this.#stream, 0);
      return;
    }
    if (this.#canSkipQueue(bytes, start, end)) {
      this.#directMessage = messageIn(bytes, start, end);
      this.#reader?.onMessages();
      windows.grant(this.#stream, 0);
      return;
    }
    this.#incoming.push(bytes, start, end);
    if (!windows.hold(this.#stream, end - start)) {
      this.onOverload();
      return;
    }
    if (this.#reader === undefined && this.#incoming.isOversized) this.#startServerStream();
    else if (this.#reader === undefined || !this.#incoming.hasNext)
      windows.grant(this.#stream, this.#incoming.missingBytes);
    else this.#reader.onMessages();
  }

  /** True if the bytes are one whole message and the handler is waiting. Such a message is decoded without buffering. */
  #canSkipQueue(bytes: Uint8Array, start: number, end: number): boolean {
    return (
      this.#reader?.isWaiting === true &&
      this.#incoming.length === 0 &&
      isWholeMessage(bytes, start, end) &&
      end - start <= this.#host.messageBytesMax
    );
  }

  onEnd(): void {
    this.#isHalfClosed = true;
    if (this.#reader === undefined) {
      this.#startServerStream();
      return;
    }
    this.#reader.onMessages();
    this.#reader.finish();
  }

  onReset(): void {
    const isLate = this.deadlineMs <= performance.now();
    this.#cancel();
    if (!this.#isEnded) this.#end(isLate ? "DeadlineExceeded" : "Canceled");
  }

  onDrain(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }

  onOverload(): void {
    this.abort(apiError("tooManyRequests"));
  }

  /** Starts the handler of a server stream. The call fails unless there is exactly one request. */
  #startServerStream(): void {
    const { route } = this.#target;
    if (route.kind !== "serverStream" || this.#isEnded) return;
    try {
      const request = this.#takeRequest();
      if (request === undefined) throw cardinalityViolation("no request message from");
      if (this.#incoming.hasNext) throw cardinalityViolation("multiple request messages for");
      this.#dropRequests();
      this.#hasCalledHandler = true;
      this.#begin(route.handler(request.value, this));
    } catch (error) {
      this.#fail(error);
    }
  }

  #takeRequest(): { readonly value: unknown } | undefined {
    const arrived = this.#directMessage;
    if (arrived !== undefined) {
      this.#directMessage = undefined;
      return { value: this.#decode(arrived) };
    }
    if (this.#dropsRequests) return undefined;
    if (!this.#incoming.hasNext) {
      if (!this.#isHalfClosed || !this.#incoming.hasPrefix) return undefined;
      this.#dropRequests();
      throw new ApiError("Internal", "unexpected EOF");
    }
    const lengthBefore = this.#incoming.length;
    const message = this.#incoming.shift();
    this.#release(lengthBefore - this.#incoming.length);
    if (message instanceof ApiError) {
      this.#dropRequests();
      throw message;
    }
    return { value: this.#decode(message) };
  }

  /** Decompresses, decodes and counts a request. Throws ApiError. */
  #decode(message: Message): unknown {
    const { route } = this.#target;
    const bytes = decompressRequest(this.#host, this.#head, this.#target, message);
    const request = decodeRequest(route, bytes);
    if (route.kind === "serverStream") {
      this.#request = request;
      this.#holdMemory(this.#target.cost.copies * bytes.length);
    }
    this.#host.traffic.request(this, route.path, request, bytes.length, 0);
    return request;
  }

  /** Throws ApiError if the bytes do not fit. */
  #holdMemory(bytes: number): void {
    this.#target.cost.pool.take(this.#connection, bytes);
    this.#heldBytes += bytes;
  }

  #dropRequests(): void {
    this.#dropsRequests = true;
    this.#incoming.clear();
    this.#release(this.#stream.bufferedBytes);
  }

  #release(bytes: number): void {
    if (!this.#stream.isLocalOpen) return;
    this.#connection.windows.release(this.#stream, bytes);
    this.#connection.windows.grant(this.#stream, this.#incoming.missingBytes);
  }

  #begin(responses: AsyncIterable<unknown>): void {
    const iterator = responses[Symbol.asyncIterator]();
    this.#iterator = iterator;
    this.#sendAll(iterator).catch((error) => this.#fail(error));
  }

  async #sendAll(iterator: AsyncIterator<unknown>): Promise<void> {
    for (;;) {
      const next = await iterator.next();
      if (this.#isEnded || this.#isCancelled) return;
      if (next.done === true) break;
      const sentBytes =
        next.value instanceof MessagePiece ? this.#sendPiece(next.value) : this.#send(next.value);
      if (!(next.value instanceof MessagePiece)) this.#target.metrics.sent(sentBytes);
      this.#host.traffic.streamed(this, this.#target.route.path, this.#request, sentBytes);
      while (this.#stream.queuedBytes > lowWaterBytes && !this.#isCancelled) {
        await new Promise<void>((resolve) => {
          this.#resume = resolve;
        });
      }
    }
    this.#end("OK");
    this.#sendHead();
    this.#connection.end(this.#stream, okTrailers);
  }

  /** Encodes and sends a response, and returns its encoded size. */
  #send(response: unknown): number {
    const { encoding, encode } = this.#target.route;
    const connection = this.#connection;
    if (encoding === undefined || this.#head.encoding === "gzip") {
      const bytes = encode(response);
      this.#sendHead();
      connection.sendBody(this.#stream, withPrefix(this.#head, bytes));
      return bytes.length;
    }
    const length = encoding.size(response);
    this.#sendHead();
    if (!connection.sendEncoded(this.#stream, encoding, response, length)) {
      connection.sendBody(this.#stream, encodeFramed(encoding, response, length));
    }
    return length;
  }

  /** Sends a piece of a message and returns its size. Pieces are never compressed; gRPC makes compression optional. */
  #sendPiece(piece: MessagePiece): number {
    this.#sendHead();
    if (piece.offset === 0) this.#connection.sendBody(this.#stream, lengthPrefix(piece.messageBytes));
    this.#connection.sendBody(this.#stream, piece.bytes);
    if (piece.isLast) this.#target.metrics.sent(piece.messageBytes);
    return piece.bytes.length;
  }

  #sendHead(): void {
    if (this.#hasSentHeaders) return;
    this.#hasSentHeaders = true;
    this.#connection.sendHead(this.#stream, headerBlock(this.#connection.sender.encoder, this.#head));
  }

  #fail(error: unknown): void {
    const known = this.#host.asApiError(error);
    if (this.#isEnded) return;
    const { audit } = this.#host;
    if (!this.#hasCalledHandler) audit?.rejected(this, this.path, this.#request, known);
    else if (this.#target.route.kind === "bidi") audit?.streamFailed(this, this.path, known);
    this.#end(known.code);
    if (!this.#hasSentHeaders)
      this.#connection.endWithFields(this.#stream, trailersOnly(known, this.#head.contentType));
    else this.#connection.end(this.#stream, trailersOf(known));
  }

  #cancel(): void {
    if (this.#isEnded || this.#isCancelled) return;
    this.#isCancelled = true;
    this.#listeners.notify();
    this.#reader?.finish();
    this.onDrain();
    this.#iterator?.return?.().catch((error) => this.#fail(error));
  }

  #end(code: Parameters<Target["metrics"]["handled"]>[0]): void {
    this.#isEnded = true;
    this.#target.cost.pool.release(this.#connection, this.#heldBytes);
    this.#heldBytes = 0;
    this.#listeners.clear();
    this.#stopWatchingLeader();
    this.#host.openStreams.delete(this);
    this.#host.deadlines.delete(this);
    this.#target.metrics.handled(code, secondsSince(this.#startMs));
    if (!this.#dropsRequests) this.#dropRequests();
  }
}

function cardinalityViolation(what: string): ApiError {
  return new ApiError("Internal", `cardinality violation: received ${what} non-client-streaming RPC`);
}

function noop(): void {}
