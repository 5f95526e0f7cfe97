// Serves plain HTTP requests (not gRPC) that arrive over HTTP/2. They reach the same routes as HTTP/1.1 requests.

import { Readable } from "node:stream";
import type { ForwardedRequest, HttpResponse } from "../../lib/net/http-exchange.ts";
import { remoteAddressOf } from "../../lib/net/ip-address.ts";
import type { Connection } from "./http2/connection.ts";
import { ErrorCode } from "./http2/protocol.ts";
import type { RequestHead } from "./http2/request-head.ts";
import { lowWaterBytes, type Stream, type StreamOwner } from "./http2/stream.ts";

/** Runs the HTTP routes of the member. It rejects only when there is a bug. */
export type ServeHttp = (request: ForwardedRequest) => Promise<HttpResponse>;

/** The largest remainder of a request body for which the client gets a single flow-control window update. */
const singleWindowBytesMax = 2 * 1024 * 1024;

/** Connection-specific HTTP/1.1 fields, which HTTP/2 does not allow. */
const connectionFields: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
]);

export class HttpExchange implements StreamOwner {
  readonly #connection: Connection;
  readonly #stream: Stream;
  /** The unread part of the request body. Once it fills the stream's flow-control window, the client has to wait. */
  readonly #body = new Readable({ read: () => this.#onBodyRead() });
  readonly #abortController = new AbortController();
  #response: Readable | undefined;
  #isClosed = false;

  constructor(
    connection: Connection,
    request: { readonly streamId: number; readonly head: RequestHead; readonly isRemoteOpen: boolean },
    options: { readonly serve: ServeHttp; readonly onUnexpected: (error: unknown) => void },
  ) {
    this.#connection = connection;
    const bodyBytes = request.head.contentLength;
    this.#stream = connection.open(request.streamId, this, request.isRemoteOpen, bodyBytes);
    this.#body.on("error", () => {});
    options
      .serve(this.#requestOf(request.head))
      .then((response) => this.#respond(response))
      .catch((error) => {
        this.#connection.reset(this.#stream, ErrorCode.internalError);
        options.onUnexpected(error);
      });
  }

  onData(bytes: Uint8Array, start: number, end: number): void {
    if (this.#isClosed || this.#body.destroyed) {
      this.#connection.windows.grant(this.#stream, 0);
      return;
    }
    if (!this.#connection.windows.hold(this.#stream, end - start)) this.onOverload();
    else this.#body.push(bytes.slice(start, end));
  }

  onEnd(): void {
    if (!this.#body.destroyed) this.#body.push(null);
  }

  onReset(): void {
    this.#end();
    this.#abortController.abort();
    this.#response?.destroy();
  }

  onDrain(): void {
    this.#response?.resume();
  }

  onOverload(): void {
    this.#connection.endWithFields(this.#stream, [":status", "429"]);
    this.onReset();
  }

  #requestOf({ method, path, authority, fields }: RequestHead): ForwardedRequest {
    // The object has no prototype, because a header may have a name such as "constructor".
    const headers: Record<string, string> = Object.create(null);
    for (let i = 0; i < fields.length; i += 2) {
      const name = fields[i] as string;
      const value = fields[i + 1] as string;
      const before = headers[name];
      headers[name] = before === undefined ? value : `${before}${name === "cookie" ? "; " : ", "}${value}`;
    }
    const { socket } = this.#connection;
    return {
      method,
      path,
      authority,
      headers,
      body: this.#body,
      remoteAddress: remoteAddressOf(socket) ?? "",
      socket,
      isSecure: "encrypted" in socket,
      signal: this.#abortController.signal,
    };
  }

  /** Called when the route has read some of the body and can take more. */
  #onBodyRead(): void {
    if (!this.#stream.isLocalOpen) return;
    const { windows } = this.#connection;
    windows.release(this.#stream, this.#stream.bufferedBytes - this.#body.readableLength);
    const { bodyBytesLeft = 0 } = this.#stream;
    windows.grant(this.#stream, bodyBytesLeft <= singleWindowBytesMax ? bodyBytesLeft : 0);
  }

  #respond({ status, fields, body }: HttpResponse): void {
    if (this.#isClosed) {
      body.destroy();
      return;
    }
    this.#response = body;
    const kept = [":status", String(status)];
    for (let i = 0; i < fields.length; i += 2) {
      if (!connectionFields.has(fields[i] as string)) kept.push(fields[i] as string, fields[i + 1] as string);
    }
    this.#connection.sendHead(this.#stream, this.#connection.sender.encoder.plain(kept));
    body.on("data", (chunk: Buffer) => {
      this.#connection.sendBody(this.#stream, chunk);
      if (this.#stream.queuedBytes > lowWaterBytes) body.pause();
    });
    body.on("end", () => {
      this.#end();
      this.#connection.end(this.#stream, noFields);
    });
    body.on("error", () => this.#connection.reset(this.#stream, ErrorCode.internalError));
  }

  #end(): void {
    this.#isClosed = true;
    this.#body.destroy();
  }
}

const noFields: readonly string[] = [];
