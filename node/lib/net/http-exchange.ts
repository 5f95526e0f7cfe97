// Transport-independent HTTP request and response types, with which transports other than HTTP/1.1 call the routes.

import type { Socket } from "node:net";
import { Readable } from "node:stream";

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly authority: string;
  /** Header fields by their names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** The request body. The route handler may stream it or leave it unread. */
  readonly body: Readable;
  readonly remoteAddress: string;
  /** The client's connection, which identifies it in the audit log. */
  readonly socket?: Socket;
  /** Aborted when the client has disconnected. */
  readonly signal: AbortSignal;
}

/** A request that came over HTTP/2 and has not been checked yet. */
export interface ForwardedRequest extends HttpRequest {
  /** True when the request came over TLS. */
  readonly isSecure: boolean;
}

export interface HttpResponse {
  readonly status: number;
  /** Alternating lower-case header names and values. */
  readonly fields: readonly string[];
  readonly body: Readable;
}

/** Returns a response with a complete body and a Content-Length header. */
export function bufferedResponse(
  status: number,
  fields: readonly string[],
  text: string | Uint8Array,
): HttpResponse {
  const bytes = typeof text === "string" ? Buffer.from(text) : text;
  return {
    status,
    fields: [...fields, "content-length", String(bytes.length)],
    body: Readable.from(bytes.length === 0 ? [] : [bytes]),
  };
}
