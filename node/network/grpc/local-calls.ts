// Runs in-process RPCs, such as those of the JSON gateway. They go through the same checks and metrics as RPCs that
// arrive over a connection.

import type { AuditNotes } from "../../api/audit/notes.ts";
import { type Call, type Delivery, MessagePiece } from "../../api/call.ts";
import { ApiError, apiError, type ErrorCode } from "../../api/errors.ts";
import type { MemoryHolder } from "../../api/limits/client-memory.ts";
import type { LocalCall, LocalCalls, LocalResponse, LocalStream } from "../../api/local-calls.ts";
import type { RemoteClient } from "../../lib/net/remote-client.ts";
import { onePiece, type Pieces } from "../../wire/codec.ts";
import { CancelListeners, deadlineExceeded, decodeRequest, secondsSince } from "./call.ts";
import { metadataCost } from "./call-memory.ts";
import type { Expirable } from "./deadlines.ts";
import type { Target } from "./head.ts";
import type { DirectRoute } from "./routes.ts";
import { messageTooLarge, responseBytesMax, responseTooLarge, unknownMethod } from "./status.ts";
import type { StreamHost } from "./stream-call.ts";

export class LocalCaller implements LocalCalls {
  readonly #host: StreamHost;
  readonly #targets: ReadonlyMap<string, Target>;
  /** All calls count as one client, because most have a connection of their own. */
  readonly #holder: MemoryHolder = { heldBytes: 0 };

  constructor(host: StreamHost, targets: ReadonlyMap<string, Target>) {
    this.#host = host;
    this.#targets = targets;
  }

  async unary(call: LocalCall, request: Uint8Array): Promise<LocalResponse> {
    const run = this.#stateOf(call);
    try {
      const message = run.decode(request);
      this.#host.admit(call, "unary");
      run.holdMemory();
      if (run.deadlineMs <= performance.now()) throw deadlineExceeded();
      run.hasCalledHandler = true;
      const work = runUnary(run, message);
      // Release the response of a cancelled call here, because the caller never receives it.
      run.onCancel(() => work.then((response) => response.release(), noop));
      const response = await run.wait(work);
      run.succeeded(response.pieces.size);
      return response;
    } catch (error) {
      throw run.fail(error);
    }
  }

  stream(call: LocalCall, requests: AsyncIterable<Uint8Array>): LocalStream {
    return new RpcStream(this.#host, this.#stateOf(call), call, requests);
  }

  #stateOf(call: LocalCall): RpcState {
    const target = this.#targets.get(call.path);
    if (target === undefined) throw unknownMethod(call.path);
    return new RpcState(this.#host, target, call, this.#holder);
  }
}

/** Runs the handler of a unary call and encodes its response. */
async function runUnary(run: RpcState, message: unknown): Promise<LocalResponse> {
  const { route } = run.target;
  if (route.kind === "unary") {
    const response = await route.handler(message, run);
    return { pieces: onePiece(route.encode(response)), release: noop };
  }
  if (route.kind !== "direct") throw unknownMethod(route.path);
  return new Promise((resolve, reject) => {
    route.handler(message, run, {
      succeed(response, release = noop) {
        try {
          if (run.isEnded) release();
          else {
            run.response = response;
            resolve({ pieces: piecesOf(route, response), release });
          }
        } catch (error) {
          release();
          reject(error);
        }
      },
      fail: reject,
    });
  });
}

/** Encodes a response. Throws ApiError when it is too long. */
function piecesOf(route: DirectRoute, response: unknown): Pieces {
  const pieces = route.encodePieces(response) ?? onePiece(route.encode(response));
  if (pieces.size > responseBytesMax) throw responseTooLarge(pieces.size);
  return pieces;
}

/** The state of one in-process call. The handler receives it as its context, and it records the call's metrics. */
class RpcState implements Call, Expirable {
  readonly target: Target;
  readonly deadlineMs: number;
  auditNotes: AuditNotes | undefined;
  isCancelled = false;
  isEnded = false;
  hasCalledHandler = false;
  /** The decoded request and the response, for the slow request log. */
  request: unknown;
  response: unknown;
  #requestBytes = 0;
  #heldBytes = 0;
  readonly #holder: MemoryHolder;
  readonly #host: StreamHost;
  readonly #call: LocalCall;
  readonly #startMs = performance.now();
  readonly #listeners = new CancelListeners();
  readonly #onSignal = (): void => this.abort(new ApiError("Canceled", "context canceled"));
  /** The error with which the call was cancelled. */
  #cancelError: ApiError | undefined;
  #interrupt: (error: ApiError) => void = noop;

  constructor(host: StreamHost, target: Target, call: LocalCall, holder: MemoryHolder) {
    this.#holder = holder;
    this.#host = host;
    this.target = target;
    this.#call = call;
    this.deadlineMs =
      call.timeoutMs === undefined ? Number.POSITIVE_INFINITY : this.#startMs + call.timeoutMs;
    target.metrics.started();
    if (call.timeoutMs !== undefined) host.deadlines.add(this);
    if (call.signal.aborted) this.#onSignal();
    else call.signal.addEventListener("abort", this.#onSignal);
  }

  get metadata(): ReadonlyMap<string, string> {
    return this.#call.metadata;
  }

  get address(): string {
    return this.#call.peer;
  }

  get client(): RemoteClient | undefined {
    return this.#call.client;
  }

  get delivery(): Delivery | undefined {
    return this.#call.delivery;
  }

  onCancel(fn: () => void): void {
    if (this.isCancelled) fn();
    else if (!this.isEnded) this.#listeners.add(fn);
  }

  abort(error: ApiError): void {
    if (this.isEnded || this.isCancelled) return;
    this.isCancelled = true;
    this.#cancelError = error;
    this.#listeners.notify();
    this.#interrupt(error);
    this.end(error.code);
  }

  onDeadline(): void {
    this.abort(deadlineExceeded());
  }

  /** Decodes a request. Throws ApiError. */
  decode(request: Uint8Array): unknown {
    const { messageBytesMax } = this.#host;
    if (request.length > messageBytesMax) throw messageTooLarge(request.length, messageBytesMax);
    this.target.metrics.received(request.length);
    const { route } = this.target;
    this.#requestBytes = request.length;
    this.request = decodeRequest(route, request);
    if (this.#isStream) this.#host.traffic.request(this, route.path, this.request, request.length, 0);
    return this.request;
  }

  /** Counts the call, with its request if it has only one. Throws ApiError if it does not fit. */
  holdMemory(): void {
    if (this.isEnded) return;
    const { cost } = this.target;
    const bytes =
      cost.gatewayCallBytes + metadataCost(cost, this.metadata) + cost.copies * this.#requestBytes;
    cost.pool.take(this.#holder, bytes);
    this.#heldBytes = bytes;
  }

  /** Adds a streamed response, or one chunk of a large response, to the traffic statistics. */
  streamed({ length }: Uint8Array): void {
    const { path, kind } = this.target.route;
    this.#host.traffic.streamed(this, path, kind === "serverStream" ? this.request : undefined, length);
  }

  get #isStream(): boolean {
    return this.target.route.kind === "serverStream" || this.target.route.kind === "bidi";
  }

  /** Waits for the handler's result. Rejects immediately if the call is cancelled first. */
  wait<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#cancelError !== undefined) reject(this.#cancelError);
      this.#interrupt = reject;
      work.then(resolve, reject);
    });
  }

  succeeded(responseBytes: number): void {
    this.target.metrics.sent(responseBytes);
    this.end("OK", responseBytes);
    this.#reportSlow(responseBytes);
  }

  #reportSlow(responseBytes: number): void {
    const tookMs = performance.now() - this.#startMs;
    const { request, response } = this;
    this.response = undefined;
    if (tookMs <= this.#host.slowCallMs) return;
    const { path } = this.target.route;
    this.#host.onSlow({ path, remote: this.#call.peer, tookMs, request, response, responseBytes });
  }

  fail(error: unknown): ApiError {
    const known = this.#host.asApiError(error);
    const { audit } = this.#host;
    const { path, kind } = this.target.route;
    if (!this.hasCalledHandler) audit?.rejected(this, path, this.request, known);
    else if (kind === "bidi" && !this.isEnded) audit?.streamFailed(this, path, known);
    this.end(known.code);
    return known;
  }

  end(code: ErrorCode, responseBytes = 0): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.target.cost.pool.release(this.#holder, this.#heldBytes);
    this.#listeners.clear();
    this.#host.deadlines.delete(this);
    this.#call.signal.removeEventListener("abort", this.#onSignal);
    this.target.metrics.handled(code, secondsSince(this.#startMs));
    if (this.#isStream) return;
    this.#host.traffic.request(this, this.target.route.path, this.request, this.#requestBytes, responseBytes);
  }
}

class RpcStream implements LocalStream {
  readonly #host: StreamHost;
  readonly #run: RpcState;
  readonly #call: LocalCall;
  readonly #requests: AsyncIterable<Uint8Array>;
  #responses: AsyncIterator<unknown> | undefined;
  #stopWatchingLeader: () => void = noop;

  constructor(host: StreamHost, run: RpcState, call: LocalCall, requests: AsyncIterable<Uint8Array>) {
    this.#host = host;
    this.#run = run;
    this.#call = call;
    this.#requests = requests;
  }

  async next(): Promise<Uint8Array | MessagePiece | undefined> {
    const run = this.#run;
    try {
      this.#responses ??= await run.wait(this.#begin());
      const next = await run.wait(this.#responses.next());
      if (next.value instanceof MessagePiece) {
        if (next.value.isLast) run.target.metrics.sent(next.value.messageBytes);
        run.streamed(next.value.bytes);
        return next.value;
      }
      if (next.done !== true) {
        const bytes = run.target.route.encode(next.value);
        run.target.metrics.sent(bytes.length);
        run.streamed(bytes);
        return bytes;
      }
      run.end("OK");
      this.#close();
      return undefined;
    } catch (error) {
      const known = run.fail(error);
      this.#close();
      throw known;
    }
  }

  async #begin(): Promise<AsyncIterator<unknown>> {
    const run = this.#run;
    const { route } = run.target;
    this.#host.openStreams.add(run);
    run.onCancel(() => this.#close());
    if (this.#host.admit(this.#call, "stream")) {
      this.#stopWatchingLeader = this.#host.onLeaderLost(() => run.abort(apiError("noLeader")));
    }
    const responses = this.#open(route.kind === "bidi" ? undefined : await this.#singleRequest());
    const iterator = responses[Symbol.asyncIterator]();
    run.onCancel(() => void iterator.return?.().catch(noop));
    return iterator;
  }

  #open(request: unknown): AsyncIterable<unknown> {
    const { route } = this.#run.target;
    this.#run.holdMemory();
    this.#run.hasCalledHandler = true;
    if (route.kind === "bidi") return route.handler(this.#decodedRequests(), this.#run);
    if (route.kind === "serverStream") return route.handler(request, this.#run);
    throw unknownMethod(route.path);
  }

  /** Returns the single request of a server stream. */
  async #singleRequest(): Promise<unknown> {
    for await (const request of this.#decodedRequests()) return request;
    throw new ApiError("Internal", "a server stream without a request");
  }

  async *#decodedRequests(): AsyncIterable<unknown> {
    for await (const request of this.#requests) yield this.#run.decode(request);
  }

  #close(): void {
    this.#stopWatchingLeader();
    this.#host.openStreams.delete(this.#run);
  }
}

function noop(): void {}
