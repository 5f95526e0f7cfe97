// Serves health, version, metrics and the JSON gateway over HTTP/1.1, in the words of etcd's own server. It does not
// listen; connections are handed to it, and so are requests that came over HTTP/2. It knows the member only through its
// status port.
//
// Node's own server is enough for a table of fixed paths. A framework would cost a tenth of a member's start and a tenth
// of the memory of a member without data.

import type { Server as HttpServer, IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, pipeline, Readable } from "node:stream";
import type { ForwardedRequest, HttpRequest, HttpResponse } from "../../lib/net/http-exchange.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { createServer, METHODS } from "../../lib/net/node-http.ts";
import { goError, textResponse } from "./answers.ts";
import type { Gateway } from "./gateway/gateway.ts";
import { GatewaySockets } from "./gateway/websockets.ts";
import { askedOver1, type Guard, guardOf } from "./guard.ts";
import type { TextResponse } from "./health.ts";
import { pathOf, redirectOf } from "./redirect.ts";
import { type RouteOptions, type Routes, routesOf } from "./routes.ts";

/** The head of a request must arrive within this time. */
const headMs = 10_000;
/** A connection without a request is closed after this time. etcd keeps it for as long as the client does. */
const idleMs = 72_000;
/**
 * The routes take no body. Over HTTP/2 this much of one is read and dropped, and a request with a longer body is
 * refused. Over HTTP/1.1 none is read, and the connection is closed after the answer.
 */
const droppedBytesMax = 2 * 1024 * 1024;
/** After this much silence the system asks the client whether it is still there (TCP keepalive). */
const keepAliveMs = 30_000;

export interface HttpServerOptions extends RouteOptions {
  /** The origins whose pages may read answers; "*" allows all. */
  readonly corsOrigins: readonly string[];
  readonly hostWhitelist: readonly string[];
  /** Serves /v3. Without it there are no such paths. */
  readonly gateway?: Gateway | undefined;
  /** Reports an exception that is a bug. If this returns, only the request or its connection fails. */
  readonly onUnexpected: (error: unknown) => void;
}

/** Reads a body to its end and keeps nothing. Returns false when the body is too long. */
async function isDropped(body: Readable): Promise<boolean> {
  let bytes = 0;
  try {
    for await (const chunk of body as AsyncIterable<Uint8Array>) {
      bytes += chunk.length;
      if (bytes > droppedBytesMax) return false;
    }
  } catch {
    // The client is gone and hears no answer.
  }
  return true;
}

const knownMethods: ReadonlySet<string> = new Set(METHODS);

const idleSweepMs = 20;

export class MemberHttpServer {
  readonly #server: HttpServer;
  readonly #guard: Guard;
  readonly #routes: Routes;
  readonly #gateway: Gateway | undefined;
  readonly #onUnexpected: (error: unknown) => void;
  readonly #sockets = new Set<Socket>();
  /** Connections with an answer under way. */
  readonly #answering = new Set<Duplex>();

  constructor(options: HttpServerOptions) {
    this.#guard = guardOf(options);
    this.#routes = routesOf(options);
    this.#gateway = options.gateway;
    this.#onUnexpected = options.onUnexpected;
    const webSockets =
      options.gateway && new GatewaySockets(options.gateway, this.#guard, options.onUnexpected);
    this.#server = createServer(
      {
        headersTimeout: headMs,
        requestTimeout: 0,
        keepAliveTimeout: idleMs,
        connectionsCheckingInterval: headMs / 10,
        // A request for any other protocol is answered as if it had not asked for one.
        shouldUpgradeCallback: (request) => webSockets?.wants(request) === true,
      },
      (request, response) => {
        this.#serve(request, response).catch((error) => {
          this.#onUnexpected(error);
          response.destroy();
        });
      },
    );
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
      // Another head within an answer would be taken for a part of it.
      if (this.#answering.has(socket)) socket.destroy();
      else answerBadRequest(error, socket);
    });
    this.#server.on("upgrade", (request, socket, head) => webSockets?.upgrade(request, socket, head));
    // Node's server starts its time limits for headers and its list of connections when it listens, and this one never
    // does.
    this.#server.emit("listening");
  }

  serve(socket: Socket): void {
    this.#sockets.add(socket);
    // Without this, a long and silent answer would not notice that its client has vanished.
    socket.setKeepAlive(true, keepAliveMs);
    socket.once("close", () => this.#sockets.delete(socket));
    this.#server.emit("connection", socket);
  }

  /** Answers a request that came over another transport like one over HTTP/1.1. */
  async inject(request: ForwardedRequest): Promise<HttpResponse> {
    const problem = problemOf(request);
    if (problem !== undefined) return problem;
    const { method, authority, headers, isSecure } = request;
    const { refusal, fields } = this.#guard({ method, host: authority, origin: headers["origin"], isSecure });
    // In clear text, etcd's port serves only gRPC over HTTP/2, whatever the host is, and answers 415 to everything
    // else.
    let response: HttpResponse;
    if (refusal !== undefined)
      response = textResponse({ ...refusal, status: refusal.status === 421 ? 415 : refusal.status });
    else if (this.#gateway?.serves(request.path) === true || (await isDropped(request.body)))
      response = await this.#answer(request);
    else response = textResponse({ status: 413, body: "request body too large\n" });
    return { ...response, fields: [...fields, ...response.fields] };
  }

  async #serve(raw: IncomingMessage, response: ServerResponse): Promise<void> {
    // Node hands over all requests that a connection sent at once. Each waits for the answers before its own.
    if (response.socket === null) await isNext(response);
    const answer = await this.#answerOver1(raw, response);
    if (response.destroyed) {
      // The client did not wait for the answer.
      answer.body.destroy();
      return;
    }
    const { fields } = answer;
    for (let i = 0; i < fields.length; i += 2)
      response.appendHeader(fields[i] as string, fields[i + 1] as string);
    // The connection is closed, because the rest of this request would be taken for the next one.
    if (!raw.complete) response.setHeader("connection", "close");
    response.statusCode = answer.status;
    this.#answering.add(raw.socket);
    response.once("close", () => this.#answering.delete(raw.socket));
    pipeline(answer.body, response, () => {
      // Either side has broken off, and both are closed then.
    });
  }

  async #answerOver1(raw: IncomingMessage, response: ServerResponse): Promise<HttpResponse> {
    const request = requestOf(raw, response);
    if (isMalformed(request.path)) return textResponse({ status: 400, body: "400 Bad Request" });
    const { refusal, fields } = this.#guard(askedOver1(raw));
    const answer = refusal === undefined ? await this.#answer(request) : refused(refusal);
    return { ...answer, fields: [...fields, ...answer.fields] };
  }

  async #answer(request: HttpRequest): Promise<HttpResponse> {
    try {
      const response = await this.#found(request);
      if (request.method !== "HEAD") return response;
      response.body.destroy();
      return { ...response, body: Readable.from([]) };
    } catch (error) {
      this.#onUnexpected(error);
      return goError({ status: 500, body: "Internal Server Error\n" });
    }
  }

  async #found(request: HttpRequest): Promise<HttpResponse> {
    // The gateway redirects its own paths, since an older prefix stands for the current one.
    if (this.#gateway?.serves(request.path) === true) return this.#gateway.serve(request);
    const redirect = redirectOf(request);
    if (redirect !== undefined) return redirect;
    return this.#routes(request);
  }

  /** Closes every connection when its answer is complete, or after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#server.closeIdleConnections();
    // A busy connection becomes idle when its answer is complete, and nothing else closes it then.
    const sweep = setInterval(() => this.#server.closeIdleConnections(), idleSweepMs);
    const force = setTimeout(() => this.#destroyAll(), graceMs);
    await Promise.all(
      [...this.#sockets].map((socket) => new Promise<void>((resolve) => socket.once("close", resolve))),
    );
    clearInterval(sweep);
    clearTimeout(force);
    // Ends the server's own timers. It complains to its callback, since it never listened.
    this.#server.close(() => {});
  }

  #destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Resolves when the answer may be written, or when the client is gone. */
function isNext(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    response.once("socket", () => resolve());
    response.once("close", resolve);
  });
}

/** The answer to a preflight request is empty, and that to a request for a foreign host is an error. */
function refused(refusal: TextResponse): HttpResponse {
  return refusal.body === "" ? textResponse(refusal) : goError(refusal);
}

/**
 * Answers a request that Node cannot parse. A client that does not begin with an HTTP method speaks another protocol
 * and would not understand an answer, so its connection is just closed.
 */
function answerBadRequest(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (error.code === "HPE_INVALID_METHOD" || !socket.writable) socket.destroy();
  else socket.end("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n");
}

/**
 * Returns the answer to a request that Node's parser would refuse over HTTP/1.1, or whose path is not valid here.
 * Returns undefined for other requests.
 */
function problemOf({ method, path }: HttpRequest): HttpResponse | undefined {
  if (!knownMethods.has(method)) return textResponse({ status: 405, body: "Method Not Allowed\n" });
  const isPath = path.startsWith("/") || (path === "*" && method === "OPTIONS");
  if (isPath && !isMalformed(path)) return undefined;
  return textResponse({ status: 400, body: "Bad Request\n" });
}

/** Tells whether a percent sign stands where no escaped byte does. */
function isMalformed(path: string): boolean {
  return /%(?![0-9a-f]{2})/i.test(pathOf(path));
}

function requestOf(raw: IncomingMessage, response: ServerResponse): HttpRequest {
  const gone = new AbortController();
  response.once("close", () => gone.abort());
  const headers: Record<string, string> = Object.create(null);
  for (const [name, value] of Object.entries(raw.headers)) {
    if (value !== undefined) headers[name] = Array.isArray(value) ? value.join(", ") : value;
  }
  return {
    method: raw.method as string,
    path: withoutHost(raw.url as string),
    authority: headers["host"] ?? "",
    headers,
    body: raw,
    remoteAddress: remoteAddressOf(raw.socket) ?? "",
    signal: gone.signal,
  };
}

/** A request line may name a whole URL, which proxies are asked with: "http://host/health" becomes "/health". */
function withoutHost(url: string): string {
  const path = url.replace(/^[a-z][a-z0-9+.-]*:\/\/[^/?#]*/i, "");
  return path.startsWith("/") || path === url ? path : `/${path}`;
}
