// Serves health, version, metrics and the JSON gateway over HTTP/1.1, with the same responses as etcd. The server has
// no listener: the client port passes it accepted connections, and the gRPC server passes it non-gRPC HTTP/2 requests.
// It reads the member's state only through the HttpStatus interface.
//
// Node's built-in server is enough for a table of fixed paths. A web framework would increase a member's start time and
// the memory of an empty member by about 10%.

import type { Server as HttpServer, IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, pipeline, Readable } from "node:stream";
import type { ForwardedRequest, HttpRequest, HttpResponse } from "../../lib/net/http-exchange.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import { createServer, METHODS } from "../../lib/net/node-http.ts";
import type { Gateway } from "./gateway/gateway.ts";
import { GatewaySockets } from "./gateway/websockets.ts";
import { type Guard, type GuardOptions, guardOf, requestInfoOf } from "./guard.ts";
import type { TextResponse } from "./health.ts";
import { pathOf, redirectOf } from "./redirect.ts";
import { type RouteOptions, type Routes, routesOf } from "./routes.ts";
import { goError, textResponse } from "./text-responses.ts";

/** The headers of a request must arrive within this time. */
const headersTimeoutMs = 10_000;
/** The size limit for the URL and headers of a request, as over HTTP/2. */
const headerBytesMax = 64 * 1024;
/** An idle connection is closed after this time. etcd keeps it open until the client closes it. */
const idleTimeoutMs = 72_000;
/**
 * The largest body that is read and discarded over HTTP/2 for routes that expect none; a longer one is rejected. Over
 * HTTP/1.1 the body is not read, and the connection is closed after the response.
 */
const discardedBodyBytesMax = 2 * 1024 * 1024;
/** The idle time before TCP keepalive probes are sent. */
const keepAliveMs = 30_000;

export interface HttpServerOptions extends RouteOptions, GuardOptions {
  /** Serves /v3. If unset, those paths do not exist. */
  readonly gateway?: Gateway | undefined;
  /** Reports an exception that is a bug. If this returns, only the request or its connection fails. */
  readonly onUnexpected: (error: unknown) => void;
}

/** Reads and discards a body. Returns false when the body is too long. */
async function discardBody(body: Readable): Promise<boolean> {
  let bytes = 0;
  try {
    for await (const chunk of body as AsyncIterable<Uint8Array>) {
      bytes += chunk.length;
      if (bytes > discardedBodyBytesMax) return false;
    }
  } catch {
    // The client has disconnected, so the result does not matter.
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
  /** Connections with a response in progress. */
  readonly #responding = new Set<Duplex>();

  constructor(options: HttpServerOptions) {
    this.#guard = guardOf(options);
    this.#routes = routesOf(options);
    this.#gateway = options.gateway;
    this.#onUnexpected = options.onUnexpected;
    const webSockets =
      options.gateway && new GatewaySockets(options.gateway, this.#guard, options.onUnexpected);
    this.#server = createServer(
      {
        headersTimeout: headersTimeoutMs,
        maxHeaderSize: headerBytesMax,
        requestTimeout: 0,
        keepAliveTimeout: idleTimeoutMs,
        connectionsCheckingInterval: headersTimeoutMs / 4,
        // An upgrade request for any other protocol is served as a normal request.
        shouldUpgradeCallback: (request) => webSockets?.canUpgrade(request) === true,
      },
      (request, response) => {
        this.#serve(request, response).catch((error) => {
          this.#onUnexpected(error);
          response.destroy();
        });
      },
    );
    // By default, Node silently drops all headers after the first 1,000.
    this.#server.maxHeadersCount = 0;
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
      // An error response in the middle of another response would be read as part of it.
      if (this.#responding.has(socket)) socket.destroy();
      else sendBadRequest(error, socket);
    });
    this.#server.on("upgrade", (request, socket, head) => webSockets?.upgrade(request, socket, head));
    // Node's server starts its header timeouts and connection tracking on this event, but this server never listens.
    this.#server.emit("listening");
  }

  serve(socket: Socket): void {
    this.#sockets.add(socket);
    // Without keepalive, a long-lived idle response would not detect a dead client.
    socket.setKeepAlive(true, keepAliveMs);
    socket.once("close", () => this.#sockets.delete(socket));
    this.#server.emit("connection", socket);
  }

  /** Serves a request that arrived over HTTP/2, in the same way as an HTTP/1.1 request. */
  async inject(request: ForwardedRequest): Promise<HttpResponse> {
    const problem = invalidRequestResponse(request);
    if (problem !== undefined) return problem;
    const { method, authority, headers, isSecure } = request;
    const { reply, fields } = this.#guard({ method, host: authority, origin: headers["origin"], isSecure });
    // In plaintext, etcd serves only gRPC over HTTP/2, regardless of the host, and returns 415 for everything else.
    let response: HttpResponse;
    if (reply !== undefined)
      response = textResponse({ ...reply, status: reply.status === 421 ? 415 : reply.status });
    else if (this.#gateway?.serves(request.path) === true || (await discardBody(request.body)))
      response = await this.#respond(request);
    else response = textResponse({ status: 413, body: "request body too large\n" });
    return { ...response, fields: [...fields, ...response.fields] };
  }

  async #serve(raw: IncomingMessage, response: ServerResponse): Promise<void> {
    // Node emits all pipelined requests immediately. Each one waits for the earlier responses.
    if (response.socket === null) await waitForEarlierResponses(response);
    const result = await this.#respondHttp1(raw, response);
    if (response.destroyed) {
      // The client disconnected before the response was ready.
      result.body.destroy();
      return;
    }
    const { fields } = result;
    for (let i = 0; i < fields.length; i += 2)
      response.appendHeader(fields[i] as string, fields[i + 1] as string);
    // Close the connection, because the rest of this request would be parsed as the next request.
    if (!raw.complete) response.setHeader("connection", "close");
    response.statusCode = result.status;
    this.#responding.add(raw.socket);
    response.once("close", () => this.#responding.delete(raw.socket));
    pipeline(result.body, response, () => {
      // If the body or the response fails, `pipeline` has already closed both.
    });
  }

  async #respondHttp1(raw: IncomingMessage, response: ServerResponse): Promise<HttpResponse> {
    const request = requestOf(raw, response);
    if (isMalformed(request.path)) return textResponse({ status: 400, body: "400 Bad Request" });
    const { reply, fields } = this.#guard(requestInfoOf(raw));
    const result = reply === undefined ? await this.#respond(request) : guardResponse(reply);
    return { ...result, fields: [...fields, ...result.fields] };
  }

  async #respond(request: HttpRequest): Promise<HttpResponse> {
    try {
      const response = await this.#route(request);
      if (request.method !== "HEAD") return response;
      response.body.destroy();
      return { ...response, body: Readable.from([]) };
    } catch (error) {
      this.#onUnexpected(error);
      return goError({ status: 500, body: "Internal Server Error\n" });
    }
  }

  async #route(request: HttpRequest): Promise<HttpResponse> {
    // The gateway redirects its own paths, because /v3beta is an alias for /v3.
    if (this.#gateway?.serves(request.path) === true) return this.#gateway.serve(request);
    const redirect = redirectOf(request);
    if (redirect !== undefined) return redirect;
    return this.#routes(request);
  }

  /** Closes every connection when its response is complete, or after `graceMs`. */
  async stop(graceMs: number): Promise<void> {
    this.#server.closeIdleConnections();
    // Poll for connections that become idle when their response completes, because Node does not close them.
    const sweep = setInterval(() => this.#server.closeIdleConnections(), idleSweepMs);
    const force = setTimeout(() => this.#destroyAll(), graceMs);
    await Promise.all(
      [...this.#sockets].map((socket) => new Promise<void>((resolve) => socket.once("close", resolve))),
    );
    clearInterval(sweep);
    clearTimeout(force);
    // Stops the server's timers. The callback gets an error, because the server never listened.
    this.#server.close(() => {});
  }

  #destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Resolves when the response may be written, or when the client has disconnected. */
function waitForEarlierResponses(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    response.once("socket", () => resolve());
    response.once("close", resolve);
  });
}

/** A preflight request gets an empty response, and a request for a disallowed host gets an error. */
function guardResponse(reply: TextResponse): HttpResponse {
  return reply.body === "" ? textResponse(reply) : goError(reply);
}

/**
 * Responds to a request that Node cannot parse. A client that does not start with an HTTP method uses another protocol
 * and would not understand a response, so its connection is just closed.
 */
function sendBadRequest(error: NodeJS.ErrnoException, socket: Duplex): void {
  const status =
    error.code === "HPE_HEADER_OVERFLOW" ? "431 Request Header Fields Too Large" : "400 Bad Request";
  if (error.code === "HPE_INVALID_METHOD" || !socket.writable) socket.destroy();
  else socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`);
}

/**
 * Returns the error response for a request that Node's HTTP/1.1 parser would reject, or whose path is invalid. Returns
 * undefined for other requests.
 */
function invalidRequestResponse({ method, path }: HttpRequest): HttpResponse | undefined {
  if (!knownMethods.has(method)) return textResponse({ status: 405, body: "Method Not Allowed\n" });
  const isPath = path.startsWith("/") || (path === "*" && method === "OPTIONS");
  if (isPath && !isMalformed(path)) return undefined;
  return textResponse({ status: 400, body: "Bad Request\n" });
}

/** Returns true if the path has a percent sign that is not followed by two hex digits. */
function isMalformed(path: string): boolean {
  return /%(?![0-9a-f]{2})/i.test(pathOf(path));
}

function requestOf(raw: IncomingMessage, response: ServerResponse): HttpRequest {
  const aborter = new AbortController();
  response.once("close", () => aborter.abort());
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
    socket: raw.socket,
    signal: aborter.signal,
  };
}

/** Converts an absolute URL, as sent to proxies, to a path: "http://host/health" becomes "/health". */
function withoutHost(url: string): string {
  const path = url.replace(/^[a-z][a-z0-9+.-]*:\/\/[^/?#]*/i, "");
  return path.startsWith("/") || path === url ? path : `/${path}`;
}
