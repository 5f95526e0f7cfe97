// Sends requests to a cloud's REST API, with timeouts and a bounded number of retries. It follows no redirect, and its
// errors contain neither a URL's path nor a header, because both can hold credentials.

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../../../lib/backoff.ts";
import { request as sendRequest } from "../../../lib/net/node-http.ts";
import { type AgentOptions, createAgents, expectContinueBytesMin, timeoutsMs } from "../agents.ts";

export const attemptsMax = 5;
/** The pauses double, and add up to 4 to 8 s. Google Cloud Storage allows one write a second to the same name. */
const backoff = { firstMs: 500, maxMs: 30_000, random: () => Math.random() };
/** The limit for a response that is read whole. A page of a listing is far smaller. */
const textBytesMax = 8 << 20;

/** Whether the same request may succeed later. */
export function isTransient(status: number): boolean {
  return [408, 429, 500, 502, 503, 504].includes(status);
}

export type Headers = Readonly<Record<string, string>>;

export interface Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Only its scheme, host and port are used. */
  readonly server: URL;
  /** The path and the query, percent-encoded. */
  readonly path: string;
  readonly headers: Headers;
  readonly body?: Uint8Array | undefined;
}

export interface SendOptions {
  readonly signal?: AbortSignal | undefined;
  /** If true, the body of a response with status 200 is left in `stream`. */
  readonly isStreamed?: boolean | undefined;
  /** If false, a transient status is returned at once, for a caller with its own retry policy. */
  readonly retriesStatuses?: boolean;
}

export interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly stream: AsyncIterable<Uint8Array>;
  /** Whether the request had been sent before, so that it may have succeeded without a response. */
  readonly wasRetried: boolean;
}

export class HttpClient {
  readonly #agents: ReturnType<typeof createAgents>;
  #sendsExpect = true;

  /** Throws if the proxy's URL is invalid. */
  constructor(options: AgentOptions = {}) {
    this.#agents = createAgents(options);
  }

  /**
   * Resolves with the last response, whatever its status. Rejects if the last attempt gets none, or if `build` rejects.
   * `build` runs for each attempt, so that signatures and tokens are current. Every request must be safe to repeat.
   */
  async send(build: () => Request | Promise<Request>, options: SendOptions = {}): Promise<Response> {
    const { signal, retriesStatuses = true } = options;
    for (let attempt = 1; ; attempt++) {
      const request = await build();
      const isLast = attempt === attemptsMax;
      const response = await this.#exchange(request, options).catch((error: unknown) => {
        if (isLast || signal?.aborted || isPermanent(error)) throw error;
        return undefined;
      });
      // A gateway that does not support the Expect header responds with 417.
      if (response?.status === 417) this.#sendsExpect = false;
      else if (response !== undefined && (!retriesStatuses || !isTransient(response.status)))
        return { ...response, wasRetried: attempt > 1 };
      if (response !== undefined && isLast) return { ...response, wasRetried: true };
      await sleep(pauseMsOf(attempt, response?.headers), undefined, signal && { signal });
    }
  }

  async #exchange(
    request: Request,
    { signal, isStreamed }: SendOptions,
  ): Promise<Omit<Response, "wasRetried">> {
    const stream = await this.#start(request, signal);
    const { statusCode: status = 0, headers } = stream;
    return { status, headers, stream, text: isStreamed && status === 200 ? "" : await textOf(stream) };
  }

  #start({ method, server, path, headers, body }: Request, signal?: AbortSignal): Promise<IncomingMessage> {
    const bodyBytes = body?.length ?? 0;
    const all = {
      ...headers,
      ...((method === "PUT" || method === "POST" || method === "DELETE") && { "content-length": bodyBytes }),
      ...(this.#sendsExpect && bodyBytes >= expectContinueBytesMin && { expect: "100-continue" }),
    };
    const agent = server.protocol === "https:" ? this.#agents.httpsAgent : this.#agents.httpAgent;
    return new Promise((resolve, reject) => {
      const outgoing = sendRequest(server, { method, path, headers: all, agent, ...(signal && { signal }) });
      let incoming: IncomingMessage | undefined;
      const timeOut = (what: string, limitMs: number) => {
        const error = new Error(`${server.host} ${what} for ${limitMs / 1000} s`);
        (incoming ?? outgoing).destroy(error);
        // A request that has no socket yet, such as one that waits for a proxy's tunnel, emits no error.
        reject(error);
      };
      const { connectionTimeout, socketTimeout } = timeoutsMs;
      const connecting = setTimeout(timeOut, connectionTimeout, "accepted no connection", connectionTimeout);
      outgoing.once("socket", (socket) => {
        if (socket.connecting) socket.once("connect", () => clearTimeout(connecting));
        else clearTimeout(connecting);
      });
      outgoing.setTimeout(socketTimeout, () => timeOut("has sent nothing", socketTimeout));
      outgoing.on("error", (error) => {
        clearTimeout(connecting);
        reject(error);
      });
      outgoing.once("response", (response) => {
        incoming = response;
        resolve(response);
      });
      outgoing.end(body);
    });
  }
}

async function textOf(stream: AsyncIterable<Uint8Array>): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    bytes += chunk.length;
    if (bytes > textBytesMax) throw new RangeError(`the response exceeds ${textBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Whether a retry would fail in the same way: the request or the response is invalid, or the certificate is not trusted. */
function isPermanent(error: unknown): boolean {
  if (error instanceof TypeError || error instanceof RangeError) return true;
  return /CERT|UNABLE_TO_VERIFY/.test((error as NodeJS.ErrnoException).code ?? "");
}

/** Returns an exponential pause with jitter, or the longer one that the server has asked for. */
function pauseMsOf(attempt: number, headers: IncomingHttpHeaders | undefined): number {
  const askedMs = Number(headers?.["retry-after"]) * 1000 || 0;
  return Math.min(Math.max(backoffMs(attempt, backoff), askedMs), backoff.maxMs);
}

/** Returns a response header that occurs once. */
export function headerOf({ headers }: Pick<Response, "headers">, name: string): string | undefined {
  const value = headers[name];
  return typeof value === "string" ? value : undefined;
}

/** Encodes the parameters that have a value. Unlike URLSearchParams, it does not write a space as a plus sign. */
export function queryOf(parameters: Readonly<Record<string, string | undefined>>): string {
  return Object.entries(parameters)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
    .join("&");
}

/** Parses a JSON object, or returns an empty one. The parser's own error would quote the text, which may be a key. */
export function fieldsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}
