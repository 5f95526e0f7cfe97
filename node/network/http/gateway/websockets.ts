// Serves the gateway over WebSockets, for clients such as browsers that cannot send and receive at the same time over
// HTTP/1.1. The client's messages form the body of a POST, and each line of the response is sent as one message. etcd
// uses grpc-websocket-proxy for this.

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import type { HttpRequest } from "../../../lib/net/http-exchange.ts";
import { remoteAddressOf } from "../../../lib/net/ip-address.ts";
import { type Guard, requestInfoOf } from "../guard.ts";
import type { Gateway } from "./gateway.ts";

/** The WebSocket close code for an overloaded server. */
const tryAgainLaterCode = 1013;
/** The size of a client's ping or pong without its data: flags, length and mask. */
const controlFrameHeaderBytes = 6;
/** The limit on unsent bytes to a client. Above it, the client's pings get no pong. */
const unreadBytesMax = 64 * 1024;

export class GatewaySockets {
  readonly #gateway: Gateway;
  readonly #guard: Guard;
  readonly #onUnexpected: (error: unknown) => void;
  readonly #server: WebSocketServer;

  constructor(gateway: Gateway, guard: Guard, onUnexpected: (error: unknown) => void) {
    this.#onUnexpected = onUnexpected;
    this.#gateway = gateway;
    this.#guard = guard;
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: gateway.jsonBytesMax,
      autoPong: false,
      // A token follows the word Bearer in the list of subprotocols, because browsers cannot set any other header.
      handleProtocols: (_protocols, request) => (protocolOf(request).startsWith("Bearer") ? "Bearer" : false),
    });
    this.#server.on("wsClientError", (_error, socket, { method }) => {
      if (method === "GET") rejectUpgrade(socket, "400 Bad Request", "Bad Request");
      else rejectUpgrade(socket, "405 Method Not Allowed", "Method Not Allowed");
    });
  }

  /** Returns true if an upgrade request is a WebSocket request for a gateway path. */
  canUpgrade({ headers, url = "" }: IncomingMessage): boolean {
    return headers.upgrade?.toLowerCase() === "websocket" && this.#gateway.serves(url);
  }

  /** Handles a request for which `canUpgrade` returned true. `head` has the bytes that arrived after the headers. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on("error", () => socket.destroy());
    const { reply, fields } = this.#guard(requestInfoOf(request));
    if (reply !== undefined)
      rejectUpgrade(socket, `${reply.status} Misdirected Request`, reply.body.trimEnd());
    // Browsers do not apply CORS to WebSockets, so only this check keeps out pages from other origins.
    else if (request.headers.origin !== undefined && fields.length === 0)
      rejectUpgrade(socket, "403 Forbidden", "Forbidden");
    else this.#server.handleUpgrade(request, socket, head, (webSocket) => this.#serve(webSocket, request));
  }

  #serve(webSocket: WebSocket, request: IncomingMessage): void {
    const aborter = new AbortController();
    const body = new Readable({ read: () => webSocket.resume() });
    body.on("error", () => {});
    this.#chargePartialMessages(webSocket, request.socket);
    webSocket.on("message", (data: Buffer) => {
      if (body.destroyed) return;
      body.push(data);
      if (!body.push("\n")) webSocket.pause();
    });
    webSocket.on("ping", (data) => {
      if (webSocket.bufferedAmount < unreadBytesMax) webSocket.pong(data);
    });
    webSocket.on("error", () => webSocket.terminate());
    webSocket.on("close", () => {
      aborter.abort();
      body.destroy();
    });
    this.#respond(webSocket, request, { body, signal: aborter.signal }).catch((error) => {
      this.#onUnexpected(error);
      webSocket.terminate();
    });
  }

  /**
   * Charges incoming bytes to the request budget until they form a whole message. Closes the connection when the budget
   * is exhausted.
   */
  #chargePartialMessages(webSocket: WebSocket, socket: Socket): void {
    const share = this.#gateway.requestBudget.open(() => webSocket.terminate());
    // The listener is prepended, so that bytes are charged before the WebSocket parser emits their message.
    socket.prependListener("data", (chunk: Buffer) => {
      if (share.take(chunk.length)) return;
      webSocket.close(tryAgainLaterCode, "too many unfinished messages");
      socket.destroySoon();
    });
    // Pings and pongs may arrive between the fragments of a message, so they release only their own bytes.
    for (const name of ["ping", "pong"] as const) {
      webSocket.on(name, (data: Buffer) => share.release(controlFrameHeaderBytes + data.length));
    }
    for (const name of ["message", "close"] as const) {
      webSocket.on(name, () => share.release(Number.POSITIVE_INFINITY));
    }
  }

  async #respond(
    webSocket: WebSocket,
    request: IncomingMessage,
    sent: Pick<HttpRequest, "body" | "signal">,
  ): Promise<void> {
    const { url = "", headers, socket } = request;
    const authorization = authorizationOf(request);
    const response = await this.#gateway.serve({
      method: "POST",
      path: url,
      authority: headers.host ?? "",
      headers: authorization === undefined ? {} : { authorization },
      remoteAddress: remoteAddressOf(socket) ?? "",
      socket,
      ...sent,
    });
    // Terminate on abort: `sendLines` would not notice it while blocked on a client that does not read.
    response.body.once("error", () => webSocket.terminate());
    try {
      await sendLines(webSocket, response.body);
    } catch {
      // The client has disconnected or stopped reading.
      webSocket.terminate();
    }
  }
}

/**
 * Sends each line of the body as one message. A long line is sent in fragments, so that it is never held as a whole.
 */
async function sendLines(webSocket: WebSocket, body: Readable): Promise<void> {
  let isMidLine = false;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    let start = 0;
    for (let end = chunk.indexOf("\n"); end >= 0; end = chunk.indexOf("\n", start)) {
      await send(webSocket, chunk.subarray(start, end), true);
      isMidLine = false;
      start = end + 1;
    }
    if (start === chunk.length) continue;
    await send(webSocket, chunk.subarray(start), false);
    isMidLine = true;
  }
  if (isMidLine) await send(webSocket, Buffer.alloc(0), true);
  webSocket.close(1000);
}

function send(webSocket: WebSocket, bytes: Uint8Array, fin: boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    webSocket.send(bytes, { binary: false, fin }, (error) => (error ? reject(error) : resolve()));
  });
}

function rejectUpgrade(socket: Duplex, status: string, text: string): void {
  const fields = "Connection: close\r\nContent-Type: text/plain; charset=utf-8\r\nSec-Websocket-Version: 13";
  socket.end(`HTTP/1.1 ${status}\r\n${fields}\r\nContent-Length: ${text.length + 1}\r\n\r\n${text}\n`);
}

function protocolOf({ headers }: IncomingMessage): string {
  return headers["sec-websocket-protocol"] ?? "";
}

/** Returns the client's token, which is in a cookie or follows `Bearer,` in the list of protocols. */
function authorizationOf(request: IncomingMessage): string | undefined {
  const cookie = /(?:^|;\s*)token=([^;]*)/.exec(request.headers.cookie ?? "")?.[1];
  if (cookie !== undefined) return `Bearer ${cookie}`;
  const protocol = protocolOf(request);
  const at = protocol.indexOf("Bearer,");
  return at < 0 ? undefined : `Bearer ${protocol.slice(at + "Bearer,".length).trim()}`;
}
