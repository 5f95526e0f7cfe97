// Sends one request to a peer and reads the whole response, with time and size limits.

import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import { concatBytes } from "../../lib/bytes.ts";
import type { Dialer, PeerRequest } from "./dialer.ts";

export interface PeerResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
}

export interface Call {
  /** The peer's response. Rejects if no complete response arrives. */
  readonly response: Promise<PeerResponse>;
  abort(): void;
}

export const responseBytesMax = 64 * 1024;

export function call(
  dialer: Dialer,
  spec: PeerRequest,
  body?: Uint8Array,
  bytesMax = responseBytesMax,
): Call {
  let request: ClientRequest | undefined;
  let isAborted = false;
  const attempt = (isLast: boolean): Promise<PeerResponse> => {
    if (isAborted) return Promise.reject(new Error("aborted"));
    const current = dialer.open(spec);
    request = current;
    const pending = responseOf(current, bytesMax);
    current.end(body);
    return pending.catch((error: unknown) => {
      // The peer closed an idle connection just as it was reused. The request was not processed, so it is retried.
      const isStale = current.reusedSocket && (error as NodeJS.ErrnoException).code === "ECONNRESET";
      if (isLast || !isStale) throw error;
      return attempt(true);
    });
  };
  return {
    response: new Promise((resolve) => resolve(attempt(false))),
    abort() {
      isAborted = true;
      request?.destroy();
    },
  };
}

/** Reads the whole response to `request`. The caller must write and end the request body. */
export function responseOf(request: ClientRequest, bytesMax = responseBytesMax): Promise<PeerResponse> {
  return new Promise((resolve, reject) => {
    const onClose = (): void => reject(new Error("the peer closed the connection"));
    request.on("error", reject);
    request.on("close", onClose);
    request.on("response", (response) => {
      // The request may close before the last bytes are read.
      request.off("close", onClose);
      readAll(response, bytesMax).then(
        (body) => resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
        reject,
      );
    });
  });
}

/** Reads a whole response body. Rejects when it is truncated or longer than `bytesMax`. */
export async function readAll(response: IncomingMessage, bytesMax = responseBytesMax): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error(`the response exceeds ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return concatBytes(chunks);
}
