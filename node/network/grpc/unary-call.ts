// Runs a unary call, which is the path of almost every request. If the handler responds synchronously and the response
// fits in the flow-control windows, no Stream object is allocated. Only calls that have to wait get one.

import type { AuditNotes } from "../../api/audit/notes.ts";
import type { Call, Delivery, Reply } from "../../api/call.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { commonNameOf, type RemoteClient, remoteClientOf } from "../../lib/net/remote-client.ts";
import { onePiece, type Pieces } from "../../wire/codec.ts";
import {
  bodySource,
  type CallHost,
  CancelListeners,
  deadlineExceeded,
  decodeRequest,
  decompressRequest,
  framedPieces,
  headerBlock,
  withPrefix,
} from "./call.ts";
import { metadataCost } from "./call-memory.ts";
import { isKnownEncoding, unknownEncoding } from "./compression.ts";
import type { Expirable } from "./deadlines.ts";
import { trailersOnly } from "./error-trailers.ts";
import { lengthPrefix } from "./frames.ts";
import type { GrpcHead, Target } from "./head.ts";
import type { Connection } from "./http2/connection.ts";
import { ErrorCode } from "./http2/protocol.ts";
import { lowWaterBytes, type Stream, type StreamOwner } from "./http2/stream.ts";
import { isWholeMessage, type Message, MessageQueue, messageIn } from "./message-queue.ts";
import { responseBytesMax, responseTooLarge } from "./status.ts";

export class UnaryCall implements Call, Reply<unknown>, StreamOwner, Expirable {
  readonly #host: CallHost;
  readonly #connection: Connection;
  readonly #streamId: number;
  readonly #head: GrpcHead;
  readonly #target: Target;
  readonly #startMs: number;
  readonly deadlineMs: number;
  auditNotes: AuditNotes | undefined;
  #stream: Stream | undefined;
  /** Buffers a request that arrives in several DATA frames. */
  #incoming: MessageQueue | undefined;
  #hasRequest = false;
  /** The decoded request, for the traffic statistics and the slow request log. */
  #request: unknown;
  #requestBytes = 0;
  #heldBytes = 0;
  /** The encoded request while it is queued. If it is rejected meanwhile, the audit log gets its keys from it. */
  #queuedRequest: Uint8Array | undefined;
  #isCancelled = false;
  #delivery: Delivery | undefined;
  /** True when the call is finished: the handler responded, or the client or the transport aborted the call. */
  #isEnded = false;
  #listeners: CancelListeners | undefined;
  /** Resumes `#sendWhileReading`. */
  #resume: (() => void) | undefined;

  constructor(host: CallHost, connection: Connection, streamId: number, head: GrpcHead, target: Target) {
    this.#host = host;
    this.#connection = connection;
    this.#streamId = streamId;
    this.#head = head;
    this.#target = target;
    this.#startMs = connection.receivedMs;
    this.deadlineMs =
      head.timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#startMs + head.timeoutMs;
    target.metrics.started();
  }

  /** Opens a stream for a request that has not arrived completely. */
  wait(isRemoteOpen: boolean, bodyBytes: number | undefined): void {
    this.#open(isRemoteOpen, bodyBytes);
    try {
      this.#holdMemory();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Handles a request that has arrived completely. Its bytes must not be changed later. */
  run(message: Message): void {
    let request: unknown;
    try {
      if (!isKnownEncoding(this.#head.encoding)) throw unknownEncoding(this.#head.encoding);
      if (this.deadlineMs <= this.#startMs) throw deadlineExceeded();
      const bytes = decompressRequest(this.#host, this.#head, this.#target, message);
      this.#requestBytes = bytes.length;
      request = decodeRequest(this.#target.route, bytes);
      this.#host.admit(this.#head, "unary");
      this.#holdMemory();
      if (this.#connection.isOverloaded) this.#enqueue(bytes);
      else this.#handle(request);
    } catch (error) {
      this.#fail(error, request);
    }
    if (!this.#isEnded && this.#stream === undefined) this.#open(false, undefined);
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

  get connection(): Connection {
    return this.#connection;
  }

  /** Lets admission control monitor and evict the response. Undefined while the call has no Stream object. */
  get delivery(): Delivery | undefined {
    const stream = this.#stream;
    if (stream !== undefined) this.#delivery ??= deliveryOf(this.#connection, stream);
    return this.#delivery;
  }

  get isCancelled(): boolean {
    return this.#isCancelled;
  }

  onCancel(fn: () => void): void {
    if (this.#isCancelled) fn();
    else if (!this.#isEnded) {
      this.#listeners ??= new CancelListeners();
      this.#listeners.add(fn);
    }
  }

  abort(error: ApiError): void {
    this.#cancel();
    this.fail(error);
  }

  succeed(response: unknown, release?: () => void): void {
    if (this.#isEnded) {
      release?.();
      return;
    }
    let length: number;
    try {
      const pieces = this.#target.route.encodePieces(response);
      const sentBytes = pieces === undefined ? this.#sendNow(response, release) : undefined;
      length = sentBytes ?? this.#queue(response, pieces, release);
    } catch (error) {
      release?.();
      this.fail(error);
      return;
    }
    this.#onResponded(response, length);
  }

  /** Starts the handler when the admission queue allows it. Only the encoded request is queued, to save memory. */
  #enqueue(bytes: Uint8Array): void {
    this.#queuedRequest = bytes;
    const attempt = (started: Reply<void>): void => {
      this.#handle(decodeRequest(this.#target.route, bytes));
      // The queue does not wait for the response, which may take indefinitely, as with a Lock request.
      started.succeed();
    };
    this.#host.admission.enqueue(
      { call: this, requestBytes: () => bytes.length, attempt },
      { succeed() {}, fail: (error) => this.fail(error) },
    );
  }

  #onResponded(response: unknown, length: number): void {
    this.#target.metrics.sent(length);
    const tookMs = performance.now() - this.#startMs;
    this.#end("OK", tookMs, length);
    if (tookMs > this.#host.slowCallMs) this.#reportSlow(tookMs, response, length);
  }

  #reportSlow(tookMs: number, response: unknown, responseBytes: number): void {
    const request = this.#request;
    const { path } = this.#target.route;
    this.#host.onSlow({ path, remote: this.#connection.peer, tookMs, request, response, responseBytes });
  }

  fail(error: unknown): void {
    this.#fail(error, undefined);
  }

  /** `decoded` is the request, if the caller has it. Decoding a large request again for the audit log is expensive. */
  #fail(error: unknown, decoded: unknown): void {
    if (this.#isEnded) return;
    const known = this.#host.asApiError(error);
    if (this.#request === undefined) this.#auditRejection(known, decoded);
    const tookMs = performance.now() - this.#startMs;
    this.#end(known.code, tookMs);
    if (tookMs > this.#host.slowCallMs) this.#reportSlow(tookMs, undefined, 0);
    const fields = trailersOnly(known, this.#head.contentType);
    if (this.#stream === undefined) this.#connection.respondHeaders(this.#streamId, fields, false);
    else this.#connection.endWithFields(this.#stream, fields);
  }

  #auditRejection(error: ApiError, decoded: unknown): void {
    const { audit } = this.#host;
    if (audit === undefined) return;
    const { route } = this.#target;
    // A request is only queued after it has been decoded once, so this cannot throw.
    const request = decoded ?? (this.#queuedRequest && route.decode(this.#queuedRequest));
    audit.rejected(this, route.path, request, error);
  }

  onDeadline(): void {
    this.#cancel();
    this.fail(deadlineExceeded());
  }

  onData(bytes: Uint8Array, start: number, end: number, isLast: boolean): void {
    const stream = this.#stream;
    if (this.#hasRequest || this.#isEnded || stream === undefined) return;
    // This fast path is common: busy clients send the HEADERS of many calls first, and then one DATA frame for each.
    if (isLast && this.#incoming === undefined && isWholeMessage(bytes, start, end)) {
      this.#hasRequest = true;
      this.run(messageIn(bytes, start, end));
      return;
    }
    this.#incoming ??= new MessageQueue(this.#host.messageBytesMax);
    const incoming = this.#incoming;
    const { windows } = this.#connection;
    incoming.push(bytes, start, end);
    if (!windows.hold(stream, end - start)) {
      this.onOverload();
      return;
    }
    if (!incoming.hasNext) windows.grant(stream, incoming.missingBytes);
    else if (incoming.isOversized) this.#runIncoming(incoming);
  }

  onEnd(): void {
    if (this.#hasRequest || this.#isEnded) return;
    const incoming = this.#incoming;
    if (incoming?.hasNext === true) this.#runIncoming(incoming);
    else {
      this.fail(new ApiError("Unknown", incoming?.hasPrefix === true ? "unexpected EOF" : "EOF"));
    }
  }

  onReset(): void {
    const isLate = this.deadlineMs <= performance.now();
    this.#cancel();
    if (!this.#isEnded) this.#end(isLate ? "DeadlineExceeded" : "Canceled");
    this.onDrain();
  }

  onDrain(): void {
    this.#resume?.();
  }

  onOverload(): void {
    this.fail(apiError("tooManyRequests"));
  }

  #handle(request: unknown): void {
    this.#request = request;
    this.#queuedRequest = undefined;
    const { route } = this.#target;
    if (route.kind === "direct") route.handler(request, this, this);
    else if (route.kind === "unary") {
      const response = route.handler(request, this);
      if (response instanceof Promise) {
        response.then(
          (value) => this.succeed(value),
          (error) => this.fail(error),
        );
      } else this.succeed(response);
    }
  }

  #runIncoming(incoming: MessageQueue): void {
    this.#hasRequest = true;
    this.#incoming = undefined;
    const message = incoming.shift();
    if (this.#stream !== undefined)
      this.#connection.windows.release(this.#stream, this.#stream.bufferedBytes);
    if (message instanceof ApiError) this.fail(message);
    else this.run(message);
  }

  /**
   * The fast path: encodes the response directly into the connection's output, and returns its size. Returns undefined if
   * it has to be queued, because it does not fit, has no hand-written codec, or needs other headers, as gzip does.
   */
  #sendNow(response: unknown, release?: () => void): number | undefined {
    const { encoding } = this.#target.route;
    if (encoding === undefined || this.#head.responseHeaders !== undefined) return undefined;
    const length = encoding.size(response);
    if (!this.#connection.respond(this.#streamId, this.#stream, encoding, response, length)) return undefined;
    release?.();
    return length;
  }

  /** Sends the response through the stream's queue, and returns its size. Throws ApiError if it is too large. */
  #queue(response: unknown, offered: Pieces | undefined, release?: () => void): number {
    // gzip needs the whole message, so a response that is read while it is sent stays uncompressed.
    const pieces = this.#head.encoding !== "gzip" || offered?.readMore !== undefined ? offered : undefined;
    const bytes = pieces === undefined ? this.#target.route.encode(response) : emptyBytes;
    const length = pieces?.size ?? bytes.length;
    if (length > responseBytesMax) throw responseTooLarge(length);
    const connection = this.#connection;
    this.#stream ??= connection.open(this.#streamId, this, false);
    const stream = this.#stream;
    connection.sendHead(stream, headerBlock(connection.sender.encoder, this.#head));
    if (pieces?.readMore !== undefined) void this.#sendWhileReading(stream, pieces).finally(release);
    else {
      const body = pieces === undefined ? onePiece(withPrefix(this.#head, bytes)) : framedPieces(pieces);
      connection.sendBodyFrom(stream, bodySource(body, release));
      connection.end(stream);
    }
    return length;
  }

  /** Sends a response as fast as the client reads it. Trailers cannot follow half a message. */
  async #sendWhileReading(stream: Stream, pieces: Pieces): Promise<void> {
    const connection = this.#connection;
    connection.sendBody(stream, lengthPrefix(pieces.size));
    try {
      for (let leftBytes = pieces.size; leftBytes > 0 && stream.isLocalOpen;) {
        const piece = pieces.next();
        leftBytes -= piece?.length ?? 0;
        if (piece !== undefined) connection.sendBody(stream, piece);
        else if (stream.queuedBytes <= lowWaterBytes) await pieces.readMore?.();
        else await new Promise<void>((resolve) => (this.#resume = resolve));
      }
      connection.end(stream);
    } catch (error) {
      this.#host.asApiError(error);
      // Clients report this code as UNAVAILABLE, and retry.
      connection.reset(stream, ErrorCode.refusedStream);
    }
  }

  #open(isRemoteOpen: boolean, bodyBytes: number | undefined): void {
    this.#stream = this.#connection.open(this.#streamId, this, isRemoteOpen, bodyBytes);
    if (this.deadlineMs !== Number.POSITIVE_INFINITY) this.#host.deadlines.add(this);
  }

  /** Counts the call, with as much of its request as is known. Throws ApiError if it does not fit. */
  #holdMemory(): void {
    const { cost } = this.#target;
    const bytes = cost.callBytes + metadataCost(cost, this.metadata) + cost.copies * this.#requestBytes;
    if (bytes > this.#heldBytes) cost.pool.take(this.#connection, bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }

  #cancel(): void {
    if (this.#isEnded || this.#isCancelled) return;
    this.#isCancelled = true;
    this.#listeners?.notify();
  }

  #end(
    code: Parameters<Target["metrics"]["handled"]>[0],
    tookMs: number = performance.now() - this.#startMs,
    responseBytes = 0,
  ): void {
    this.#isEnded = true;
    this.#target.cost.pool.release(this.#connection, this.#heldBytes);
    this.#heldBytes = 0;
    this.#listeners = undefined;
    this.#incoming = undefined;
    if (this.#stream !== undefined && this.deadlineMs !== Number.POSITIVE_INFINITY) {
      this.#host.deadlines.delete(this);
    }
    this.#target.metrics.handled(code, tookMs / 1000);
    this.#host.traffic.request(
      this,
      this.#target.route.path,
      this.#request,
      this.#requestBytes,
      responseBytes,
    );
  }
}

function deliveryOf(connection: Connection, stream: Stream): Delivery {
  const { sender } = connection;
  let before = { stream: 0, connection: sender.sentBytes };
  return {
    remote: connection.peer,
    takeReadBytes() {
      const now = { stream: stream.sentBytes, connection: sender.sentBytes };
      // A stream that has window left is only waiting for other streams, so count the whole connection's progress.
      const bytes = stream.sendWindow > 0 ? now.connection - before.connection : now.stream - before.stream;
      before = now;
      return bytes;
    },
    // The stream is reset, as trailers cannot follow half a message. Clients report this code as RESOURCE_EXHAUSTED.
    evict() {
      connection.reset(stream, ErrorCode.enhanceYourCalm);
      stream.owner.onDrain();
    },
  };
}
