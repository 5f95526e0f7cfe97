// etcd's JSON gateway (grpc-gateway), which maps a POST with a JSON body to an RPC. The gateway knows neither sockets
// nor services. A request is converted to protobuf (wire/json-request.ts) and run as an in-process call
// (api/local-calls.ts), so gRPC's checks and metrics apply. The encoded response is converted to JSON incrementally
// while it is sent. Error texts are those of Go's encoding/json and protojson. It is tested with fake handlers here,
// and against a real etcd by the suite `conformance`.

import { posix } from "node:path";
import { Readable } from "node:stream";
import type { AuditLog } from "../../../api/audit/audit-log.ts";
import { membershipOverride, timeoutUnitMs } from "../../../api/call.ts";
import { ApiError } from "../../../api/errors.ts";
import type { LocalCall, LocalCalls } from "../../../api/local-calls.ts";
import { emptyBytes } from "../../../lib/bytes.ts";
import { bufferedResponse, type HttpRequest, type HttpResponse } from "../../../lib/net/http-exchange.ts";
import { remoteClientOf } from "../../../lib/net/remote-client.ts";
import { jsonMessageOf } from "../../../wire/json-fields.ts";
import { JsonText } from "../../../wire/json-response.ts";
import { JsonError } from "../../../wire/json-scanner.ts";
import type { Method } from "../../../wire/services.ts";
import { decodePath, pathOf, redirectTo } from "../redirect.ts";
import { methodByGatewayPath } from "./paths.ts";
import { BodyDelivery, PulledBody } from "./pulled-body.ts";
import { RequestBudget } from "./request-budget.ts";
import { type MessageLimits, messagesOf } from "./request-messages.ts";
import { ResponseLines } from "./response-lines.ts";
import { asApiError, errorResponse, streamErrorResponse, successHeaders } from "./responses.ts";

export interface GatewayOptions {
  readonly calls: LocalCalls;
  /** Gets the requests that are rejected before they become calls. Undefined if the audit log is off. */
  readonly audit?: AuditLog | undefined;
  /** The largest request message, measured as protobuf. */
  readonly maxRequestBytes: number;
  /** The timeout for receiving one request message, and for the client to read one chunk of a response. */
  readonly ioTimeoutMs?: number;
}

/** The expansion factor from protobuf to JSON: base64 adds a third, and field names and whitespace add more. */
const jsonBytesPerByte = 2;
const jsonOverheadBytes = 1024 * 1024;
/** The memory budget for partially received messages. Messages that arrive in one piece do not count. */
const requestBudgetBytes = 128 * 1024 * 1024;
const ioTimeoutMsDefault = 60_000;

export class Gateway {
  /** The largest request message, measured as JSON. */
  readonly jsonBytesMax: number;
  /** The memory budget for partially received messages. */
  readonly requestBudget: RequestBudget;
  readonly #calls: LocalCalls;
  readonly #audit: AuditLog | undefined;
  readonly #limits: MessageLimits;

  constructor({ calls, audit, maxRequestBytes, ioTimeoutMs = ioTimeoutMsDefault }: GatewayOptions) {
    this.#calls = calls;
    this.#audit = audit;
    this.jsonBytesMax = jsonBytesPerByte * maxRequestBytes + jsonOverheadBytes;
    this.requestBudget = new RequestBudget(Math.max(requestBudgetBytes, this.jsonBytesMax));
    this.#limits = { jsonBytesMax: this.jsonBytesMax, ioTimeoutMs, budget: this.requestBudget };
  }

  /** Returns true if this URL belongs to the gateway. */
  serves(url: string): boolean {
    const path = decodePath(pathOf(url)) ?? url;
    return path === "/v3" || path.startsWith("/v3/") || path.startsWith("/v3beta/");
  }

  /** Handles a request for which `serves` returns true. Rejects only when there is a bug. */
  async serve(request: HttpRequest): Promise<HttpResponse> {
    const raw = pathOf(request.path).replace(/^\/v3beta\//, "/v3/");
    const clean = raw === "/v3" ? "/v3/" : posix.normalize(raw);
    if (clean !== raw) return redirectTo(request, clean);
    try {
      return await this.#call(withMethodOverride(request), decodePath(raw));
    } catch (error) {
      return errorResponse(asApiError(error));
    }
  }

  #call(request: HttpRequest, path: string | undefined): Promise<HttpResponse> {
    const method = methodByGatewayPath.get(path ?? "");
    if (method === undefined) throw new ApiError("NotFound", "Not Found");
    if (request.method !== "POST") throw new ApiError("Unimplemented", "Method Not Allowed");
    const aborter = new AbortController();
    if (request.signal.aborted) aborter.abort();
    else request.signal.addEventListener("abort", () => aborter.abort(), { once: true });
    const { socket } = request;
    const caller = {
      path: method.path,
      metadata: metadataOf(request),
      peer: request.remoteAddress,
      client: this.#audit === undefined || socket === undefined ? undefined : remoteClientOf(socket),
      signal: aborter.signal,
    };
    const call = { ...caller, timeoutMs: this.#timeout(request, caller) };
    return method.kind === "unary"
      ? this.#unary(request, method, call)
      : this.#stream(request, method, call, () => aborter.abort());
  }

  #timeout(request: HttpRequest, call: Omit<LocalCall, "timeoutMs">): number | undefined {
    try {
      return timeoutOf(request);
    } catch (error) {
      this.#audit?.rejected(call, call.path, undefined, asApiError(error));
      throw error;
    }
  }

  async #unary(request: HttpRequest, method: Method, call: LocalCall): Promise<HttpResponse> {
    const message = await this.#firstMessage(request, method, call);
    const delivery = new BodyDelivery(call.peer);
    const { pieces, release } = await this.#calls.unary({ ...call, delivery }, message);
    const text = new JsonText(jsonMessageOf(method.responseType), pieces);
    const first = text.next() as Uint8Array;
    const second = text.next();
    if (second === undefined && !text.isIncomplete) {
      release();
      return bufferedResponse(200, successHeaders, first);
    }
    const ready = [first, second];
    const next = async (): Promise<Uint8Array | undefined> => {
      let piece = ready.shift() ?? text.next();
      for (; piece === undefined && text.isIncomplete; piece = text.next()) await pieces.readMore?.();
      return piece;
    };
    const stallMs = this.#limits.ioTimeoutMs;
    delivery.body = new PulledBody({ next, onDone: release, stallMs, signal: call.signal });
    return { status: 200, fields: successHeaders, body: delivery.body };
  }

  /** Returns the first message of the body. If the body has none, it returns an empty message. */
  async #firstMessage(request: HttpRequest, method: Method, call: LocalCall): Promise<Uint8Array> {
    const messages = this.#messages(request, method);
    try {
      const first = await messages.next();
      return first.done === true ? emptyBytes : first.value;
    } catch (error) {
      if (isTruncated(request.body)) throw new ApiError("Canceled", "context canceled");
      this.#audit?.rejected(call, call.path, undefined, asApiError(error));
      throw error;
    } finally {
      await messages.return(undefined);
    }
  }

  #messages({ body }: HttpRequest, { requestType, kind }: Method): AsyncGenerator<Uint8Array> {
    return messagesOf(body, jsonMessageOf(requestType), this.#limits, { isRequired: kind !== "bidi" });
  }

  async #stream(
    request: HttpRequest,
    method: Method,
    call: LocalCall,
    cancel: () => void,
  ): Promise<HttpResponse> {
    const requests =
      method.kind === "bidi"
        ? this.#untilMalformed(this.#messages(request, method), request.body, call)
        : singleMessage(await this.#firstMessage(request, method, call));
    const lines = new ResponseLines(this.#calls.stream(call, requests), jsonMessageOf(method.responseType));
    let fields: readonly string[];
    try {
      // The response has no content type if the stream ends without a message.
      fields = (await lines.begin()) ? successHeaders : [];
    } catch (error) {
      return streamErrorResponse(asApiError(error));
    }
    // Bidirectional streams have no stall timeout, because a watch client may legitimately pause reading.
    const stallMs = method.kind === "bidi" ? undefined : this.#limits.ioTimeoutMs;
    const body = new PulledBody({ next: () => lines.next(), onDone: cancel, stallMs, signal: call.signal });
    return { status: 200, fields, body };
  }

  /** Ends a stream's requests at invalid JSON, as etcd does, or when the body is truncated. */
  async *#untilMalformed(
    messages: AsyncIterable<Uint8Array>,
    body: Readable,
    call: LocalCall,
  ): AsyncIterable<Uint8Array> {
    try {
      yield* messages;
    } catch (error) {
      if (error instanceof JsonError) this.#audit?.rejected(call, call.path, undefined, asApiError(error));
      else if (!isTruncated(body)) throw error;
    }
  }
}

async function* singleMessage(message: Uint8Array): AsyncIterable<Uint8Array> {
  yield message;
}

/** True when the client disconnected before the end of the body. */
function isTruncated(body: Readable): boolean {
  return body.destroyed && !body.readableEnded;
}

/**
 * Applies the X-HTTP-Method-Override header of a form POST. The body of such a request is form data, and is not parsed
 * as a message.
 */
function withMethodOverride(request: HttpRequest): HttpRequest {
  const { "x-http-method-override": method = "", "content-type": type } = request.headers;
  if (method === "" || request.method !== "POST" || type !== "application/x-www-form-urlencoded")
    return request;
  return { ...request, method: method.toUpperCase(), body: Readable.from([]) };
}

const metadataPrefix = "grpc-metadata-";

/** Returns the gRPC metadata from the headers: the token, the membership override, and Grpc-Metadata-* headers. */
function metadataOf({ headers }: HttpRequest): ReadonlyMap<string, string> {
  const metadata = new Map<string, string>();
  for (const [name, value] of Object.entries(headers)) {
    if (name === "authorization" || name === membershipOverride) metadata.set(name, value);
    else if (name.startsWith(metadataPrefix) && !name.endsWith("-bin")) {
      metadata.set(name.slice(metadataPrefix.length), value);
    }
  }
  return metadata;
}

/** Returns the client's timeout, or undefined if it is absent or zero. Throws ApiError when the header is malformed. */
function timeoutOf({ headers }: HttpRequest): number | undefined {
  const text = headers["grpc-timeout"];
  if (text === undefined || text === "") return undefined;
  const parts = /^([+-]?\d+)([HMSmun])$/.exec(text);
  if (parts === null) throw new ApiError("InvalidArgument", `invalid grpc-timeout: ${text}`);
  const ms = Number(parts[1]) * (timeoutUnitMs[parts[2] as string] as number);
  return ms === 0 ? undefined : ms;
}
