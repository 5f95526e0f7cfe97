// Reads requests and writes responses on the peer port, in the formats of Go's HTTP library, which real etcd members
// expect.

import type { IncomingMessage, ServerResponse } from "node:http";
import { concatBytes } from "../../lib/bytes.ts";

export interface TextResponse {
  readonly status: number;
  readonly text: string;
}

/** Sends an error response in the format of Go's `http.Error`. */
export function sendError(response: ServerResponse, { status, text }: TextResponse): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  response.writeHead(status, {
    "Content-Type": "text/plain; charset=utf-8",
    "X-Content-Type-Options": "nosniff",
  });
  response.end(`${text}\n`);
}

export function sendNotFound(response: ServerResponse): void {
  sendError(response, { status: 404, text: "404 page not found" });
}

export function sendBytes(response: ServerResponse, contentType: string, body: string | Uint8Array): void {
  response.writeHead(200, { "Content-Type": contentType });
  response.end(body);
}

/** Rejects every method but the given one. Returns true if the request was rejected. */
export function rejectsMethod(
  request: IncomingMessage,
  response: ServerResponse,
  method: "GET" | "POST",
): boolean {
  if (request.method === method) return false;
  response.setHeader("Allow", method);
  sendError(response, { status: 405, text: "Method Not Allowed" });
  return true;
}

interface BodyLimits {
  readonly bytesMax: number;
  readonly timeoutMs: number;
}

/**
 * Returns the body of a request, or undefined when it is longer than `bytesMax`. In that case reading has stopped, and
 * the connection can only be used to respond. A body that takes longer than `timeoutMs` is aborted, even if bytes are
 * still arriving.
 */
export async function readBody(
  request: IncomingMessage,
  limits: BodyLimits,
): Promise<Uint8Array | undefined> {
  const chunks = await readChunks(request, limits);
  return chunks === undefined ? undefined : concatBytes(chunks);
}

/** Like `readBody`, but returns the received chunks without copying them. */
export async function readChunks(
  request: IncomingMessage,
  { bytesMax, timeoutMs }: BodyLimits,
): Promise<Uint8Array[] | undefined> {
  if (Number(request.headers["content-length"] ?? 0) > bytesMax) return undefined;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  const timer = setTimeout(() => request.destroy(), timeoutMs);
  const read = new Promise<Uint8Array[] | undefined>((resolve, reject) => {
    request.on("data", (chunk: Uint8Array) => {
      bytes += chunk.length;
      if (bytes > bytesMax) {
        request.pause();
        resolve(undefined);
      } else chunks.push(chunk);
    });
    request.on("end", () => resolve(chunks));
    request.on("error", reject);
    request.on("close", () => reject(new Error("the request was cut off")));
  });
  return read.finally(() => clearTimeout(timer));
}

/** Responds with 413 and closes the connection, because the rest of the body is not worth reading. */
export function sendTooLarge(response: ServerResponse): void {
  response.setHeader("Connection", "close");
  sendError(response, { status: 413, text: "request body too large" });
}
