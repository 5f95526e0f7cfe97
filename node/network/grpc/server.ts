// The gRPC server, on a custom HTTP/2 implementation (http2/). It serves routes on connections, and hides HTTP/2,
// metadata and status codes from handlers. It is tested over real sockets, by h2spec and with clients in 3 languages.
//
// Incoming bytes are parsed in place, and equal header blocks are decoded once while HPACK's table is unchanged. The
// responses of one event loop turn are sent in one write per connection; large responses are sent 256 KiB per turn. The
// server stops reading from a client that does not read. Unsent responses and unfinished requests are bounded per
// connection and in total. Resets and no-op frames are counted: a client over the limits gets a GOAWAY, and its socket
// is closed a second later.

import type { Socket } from "node:net";
import type { AuditLog } from "../../api/audit/audit-log.ts";
import type { TrafficPort } from "../../api/call.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import type { Admission } from "../../api/limits/admission.ts";
import type { ClientMemory } from "../../api/limits/client-memory.ts";
import type { LocalCalls } from "../../api/local-calls.ts";
import type { Logger } from "../../lib/log.ts";
import { remoteClientOf } from "../../lib/net/remote-client.ts";
import { costOf } from "./call-memory.ts";
import { Deadlines } from "./deadlines.ts";
import { trailersOnly } from "./error-trailers.ts";
import { type GrpcHead, type Head, headOf, type Target } from "./head.ts";
import { HttpExchange, type ServeHttp } from "./http-bridge.ts";
import { Connection, type ConnectionHost } from "./http2/connection.ts";
import { FlushQueue } from "./http2/flush-queue.ts";
import type { RequestHead } from "./http2/request-head.ts";
import { LocalCaller } from "./local-calls.ts";
import { isWholeMessage, messageIn } from "./message-queue.ts";
import type { GrpcMetrics } from "./metrics.ts";
import { type EndedCall, requestStats } from "./request-stats.ts";
import type { Route } from "./routes.ts";
import { type OpenStream, StreamCall, type StreamHost } from "./stream-call.ts";
import { UnaryCall } from "./unary-call.ts";

/** Reports whether there is a leader, for requests that require one (`hasleader: true`). */
export interface LeaderWatch {
  hasLeader(): boolean;
  /** Calls `fn` once, after three election timeouts without a leader. Returns a function that unsubscribes. */
  onLeaderLost(fn: () => void): () => void;
}

export interface GrpcServerOptions {
  readonly routes: readonly Route[];
  /** Queues the requests of an overloaded connection. */
  readonly admission: Admission;
  readonly memory: ClientMemory;
  readonly leader: LeaderWatch;
  readonly metrics: GrpcMetrics;
  readonly traffic: TrafficPort;
  readonly audit?: AuditLog | undefined;
  readonly log: Logger;
  /** Serves requests that are not gRPC. */
  readonly http: ServeHttp;
  /**
   * Called with an error that is not an ApiError: a bug, or a fatal failure. If it returns, only the affected call or
   * connection fails.
   */
  readonly onUnexpected: (error: unknown) => void;
  readonly maxRequestBytes: number;
  readonly maxConcurrentStreams: number;
  /** The server-wide limit on unsent response bytes (default 256 MiB). Above it, requests of slow readers are queued. */
  readonly unsentBytesMax?: number;
  /** Idle connections are pinged after this time; zero turns pings off. */
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  /** A client that pings more often than this is disconnected. */
  readonly keepaliveMinTimeMs: number;
  /** The duration above which a unary call is logged as slow. */
  readonly warningUnaryRequestDurationMs: number;
  /** True at the debug log level, which logs all unary calls. */
  readonly logsEveryCall: boolean;
}

/** The allowance for gRPC overhead that etcd adds to --max-request-bytes. */
const requestOverheadBytes = 512 * 1024;
/** A hard limit on streams per connection, regardless of --max-concurrent-streams, because each one costs memory. */
const streamsMax = 100_000;
const sweepIntervalMs = 1000;
const unsentBytesMaxDefault = 256 * 1024 * 1024;

export class GrpcServer implements ConnectionHost, StreamHost {
  readonly messageBytesMax: number;
  readonly slowCallMs: number;
  readonly admission: Admission;
  readonly traffic: TrafficPort;
  readonly audit: AuditLog | undefined;
  readonly deadlines = new Deadlines();
  readonly openStreams = new Set<OpenStream>();
  readonly #options: GrpcServerOptions;
  readonly #targets: ReadonlyMap<string, Target>;
  readonly #connections = new Set<Connection>();
  readonly #flushQueue = new FlushQueue();
  readonly #unsent: { bytes: number; readonly bytesMax: number };
  /** Runs calls that come from within this process, such as those of the HTTP gateway. */
  readonly local: LocalCalls;
  #sweepTimer: NodeJS.Timeout | undefined;
  #isStopping = false;
  #onAllClosed = (): void => {};

  constructor(options: GrpcServerOptions) {
    this.#options = options;
    this.admission = options.admission;
    this.traffic = options.traffic;
    this.audit = options.audit;
    this.messageBytesMax = options.maxRequestBytes + requestOverheadBytes;
    this.#unsent = { bytes: 0, bytesMax: options.unsentBytesMax ?? unsentBytesMaxDefault };
    this.slowCallMs = options.logsEveryCall ? -1 : options.warningUnaryRequestDurationMs;
    this.#targets = new Map(
      options.routes.map((route) => {
        const metrics = options.metrics.method(route.path);
        return [route.path, { kind: "target", route, metrics, cost: costOf(route, options.memory) }];
      }),
    );
    this.local = new LocalCaller(this, this.#targets);
  }

  /** Serves an HTTP/2 connection. Bytes already read from the socket must have been pushed back with `unshift`. */
  serve(socket: Socket): void {
    // A closed socket only knows its address if that was read before, and a client may be gone when its request is logged.
    void socket.remoteAddress;
    // The client is identified now, because a write may be applied after its connection has closed.
    if (this.audit !== undefined) remoteClientOf(socket);
    const connection = new Connection(socket, {
      host: this,
      flushQueue: this.#flushQueue,
      unsent: this.#unsent,
      streamsMax: Math.min(this.#options.maxConcurrentStreams, streamsMax),
      messageBytesMax: this.messageBytesMax,
      keepalive: {
        intervalMs: this.#options.keepaliveIntervalMs,
        timeoutMs: this.#options.keepaliveTimeoutMs,
        minIntervalMs: this.#options.keepaliveMinTimeMs,
      },
      nowMs: () => performance.now(),
    });
    this.#connections.add(connection);
    this.#sweepTimer ??= setInterval(() => this.#sweep(), sweepIntervalMs);
    if (this.#isStopping) connection.drain();
  }

  /** Aborts streaming calls except those to `keptPaths`, waits up to `graceMs` for the rest, then closes connections. */
  async stop(graceMs: number, keptPaths: readonly string[] = []): Promise<void> {
    this.#isStopping = true;
    for (const call of [...this.openStreams]) {
      if (!keptPaths.includes(call.path ?? "")) call.abort(apiError("stopped"));
    }
    for (const connection of [...this.#connections]) connection.drain();
    if (this.#connections.size === 0) return;
    const force = setTimeout(() => {
      for (const connection of this.#connections) connection.destroy();
    }, graceMs);
    await new Promise<void>((resolve) => {
      this.#onAllClosed = resolve;
    });
    clearTimeout(force);
  }

  // Most requests take this path: a unary call whose request is complete runs without a stream object.
  onFullRequest(
    connection: Connection,
    streamId: number,
    request: RequestHead,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    const head = headOf(request, this.#targets);
    if (
      head.kind === "grpc" &&
      head.target.kind === "target" &&
      isUnary(head.target.route) &&
      isWholeMessage(bytes, start, end)
    ) {
      const call = new UnaryCall(this, connection, streamId, head, head.target);
      call.run(messageIn(bytes, start, end));
      return;
    }
    const owner = this.#open(connection, streamId, request, head, false);
    if (owner === undefined) return;
    if (end > start) owner.onData(bytes, start, end, true);
    connection.endOfBody(streamId, owner);
  }

  onRequest(connection: Connection, streamId: number, request: RequestHead, isRemoteOpen: boolean): void {
    const owner = this.#open(connection, streamId, request, headOf(request, this.#targets), isRemoteOpen);
    if (!isRemoteOpen) owner?.onEnd();
  }

  onOverloadEnded(): void {
    this.admission.wake();
  }

  onClosed(connection: Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    clearInterval(this.#sweepTimer);
    this.#sweepTimer = undefined;
    this.#onAllClosed();
  }

  admit(head: Pick<GrpcHead, "metadata">, type: "unary" | "stream"): boolean {
    if (this.#isStopping) throw apiError("stopped");
    this.#options.metrics.clientRequest(type, head.metadata.get("client-api-version") ?? "unknown");
    if (head.metadata.get("hasleader") !== "true") return false;
    if (!this.#options.leader.hasLeader()) throw apiError("noLeader");
    return true;
  }

  onLeaderLost(fn: () => void): () => void {
    return this.#options.leader.onLeaderLost(fn);
  }

  asApiError(error: unknown): ApiError {
    if (error instanceof ApiError) return error;
    this.#options.onUnexpected(error);
    return apiError("internal");
  }

  onUnexpected(error: unknown): void {
    this.#options.onUnexpected(error);
  }

  onSlow(call: EndedCall): void {
    const { log, logsEveryCall } = this.#options;
    if (logsEveryCall) log.debug("request stats", requestStats(call));
    else log.warn("request stats", requestStats(call));
  }

  /**
   * Creates the object that serves the request: a unary call, a streaming call or an HTTP exchange. Returns undefined
   * when the request was rejected here.
   */
  #open(
    connection: Connection,
    streamId: number,
    request: RequestHead,
    head: Head,
    isRemoteOpen: boolean,
  ): UnaryCall | StreamCall | HttpExchange | undefined {
    if (head.kind === "http" && request.isTooLarge) {
      connection.respondHeaders(streamId, [":status", "431"], isRemoteOpen);
      return undefined;
    }
    if (head.kind === "http") {
      return new HttpExchange(
        connection,
        { streamId, head: request, isRemoteOpen },
        { serve: this.#options.http, onUnexpected: this.#options.onUnexpected },
      );
    }
    const { target } = head;
    if (target.kind === "rejection") {
      const { metadata } = head;
      this.audit?.rejected(
        { metadata, client: remoteClientOf(connection.socket) },
        request.path,
        undefined,
        target.error,
      );
      const fields = trailersOnly(target.error, head.contentType, target.httpStatus);
      connection.respondHeaders(streamId, fields, isRemoteOpen);
      return undefined;
    }
    const bodyBytes = request.contentLength;
    if (isUnary(target.route)) {
      const call = new UnaryCall(this, connection, streamId, head, target);
      call.wait(isRemoteOpen, bodyBytes);
      return call;
    }
    const call = new StreamCall(this, connection, { streamId, isRemoteOpen, bodyBytes }, head, target);
    call.start();
    return call;
  }

  #sweep(): void {
    const nowMs = performance.now();
    for (const connection of [...this.#connections]) connection.sweep(nowMs);
  }
}

function isUnary({ kind }: Route): boolean {
  return kind === "direct" || kind === "unary";
}
