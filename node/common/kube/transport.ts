// The client for a real API server, built on node:https. client-node's agents are not used because they are cached forever, so a
// rotation of the server's CA would require a restart.
import {
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { KubeConfig } from "@kubernetes/client-node";
import {
  type ApiRequest,
  apiErrorOf,
  type KubeClient,
  type WatchEvent,
  type WatchRequest,
} from "./client.ts";

/** `applyToHTTPSOptions` is called for every request. It rereads the CA each time, and a Pod's token once a minute. */
export type ApiAccess = Pick<KubeConfig, "applyToHTTPSOptions"> & {
  /** Returns null if the kubeconfig names no cluster. */
  getCurrentCluster(): { readonly server: string } | null;
};

export interface TransportOptions {
  readonly userAgent: string;
  /** Called with the status code of every response, and with 0 if there was no response. */
  readonly onResponse?: (method: string, code: number) => void;
  /** Whether to connect with the HTTP agent from `ApiAccess`, which uses a kubeconfig's `proxy-url`. */
  readonly usesProxy?: boolean;
}

export interface Transport extends KubeClient {
  /** Sends a GET and resolves with the response stream. `timeoutMs` covers only the wait for the response headers. */
  stream(request: Omit<ApiRequest, "method">): Promise<IncomingMessage>;
  /** Returns the URL, agent and credentials of a request, for a caller that upgrades the connection. */
  prepared(
    request: Pick<ApiRequest, "method" | "path" | "query">,
  ): Promise<{ url: URL; options: RequestOptions }>;
}

const defaultTimeoutMs = 30_000;
/** The timeout for a watch's response headers. After that, the reflector's watchdog detects a stalled stream. */
const watchResponseTimeoutMs = 30_000;
// The size limit of one watch event. Objects take at most 1.5 MiB in etcd, but more as JSON with managed fields.
const lineBytesMax = 16 * 1024 * 1024;

/** Node ignores the rest of a bundle after a damaged certificate. Go skips only that one, as Node does in a list. */
export function separateCas(bundle: unknown): string[] | undefined {
  return bundle ? [bundle].flat().flatMap((part) => String(part).split(/(?=-----BEGIN )/)) : undefined;
}

/** Returns a function that prepares a request. It reads the credentials every time, and keeps connections while they stay the same. */
function requestPreparerOf(access: ApiAccess, options: TransportOptions) {
  let agent: { readonly key: string; readonly agent: HttpAgent | HttpsAgent } | undefined;
  return async (request: Pick<ApiRequest, "method" | "path" | "query" | "accept">) => {
    const cluster = access.getCurrentCluster();
    if (cluster === null)
      throw new Error(
        "cannot find the API server: there is neither a kubeconfig nor an in-cluster configuration",
      );
    const url = new URL(cluster.server.replace(/\/$/, "") + request.path);
    for (const [name, value] of Object.entries(request.query ?? {})) url.searchParams.set(name, value);
    const given: RequestOptions & Record<string, unknown> & { headers: { Authorization?: string } } = {
      headers: {},
    };
    await access.applyToHTTPSOptions(given);
    // Unlike client-go, client-node keeps the newline at the end of a token file.
    given.headers.Authorization &&= given.headers.Authorization.trimEnd();
    const tls = Object.fromEntries(
      ["ca", "cert", "key", "pfx", "passphrase", "rejectUnauthorized", "servername"]
        .filter((name) => given[name] !== undefined)
        .map((name) => [name, given[name]]),
    );
    const key = JSON.stringify(tls, (_name, value) => (value instanceof Uint8Array ? String(value) : value));
    if (agent?.key !== key) {
      // Requests in flight keep the old agent until they finish.
      const Agent = url.protocol === "https:" ? HttpsAgent : HttpAgent;
      // As in Go, every certificate in the CA bundle is a trust anchor, even an intermediate without its root.
      const trust = { ...tls, ca: separateCas(given["ca"]), allowPartialTrustChain: true };
      agent = { key, agent: new Agent({ keepAlive: true, maxFreeSockets: 16, ...trust }) };
    }
    const { accept = "application/json" } = request;
    return {
      url,
      options: {
        method: request.method,
        agent: options.usesProxy === true ? given.agent : agent.agent,
        ...(given.auth === undefined ? {} : { auth: given.auth }),
        headers: { ...given.headers, accept, "user-agent": options.userAgent },
      } as RequestOptions & { headers: Record<string, string> },
    };
  };
}

export function createTransport(access: ApiAccess, options: TransportOptions): Transport {
  const prepared = requestPreparerOf(access, options);

  async function open(
    request: ApiRequest,
    timeoutMs: number,
  ): Promise<{ readonly response: IncomingMessage; readonly stopTimer: () => void }> {
    const { url, options: requestOptions } = await prepared(request);
    const send = url.protocol === "https:" ? httpsRequest : httpRequest;
    const body = request.body instanceof Uint8Array ? request.body : JSON.stringify(request.body);
    if (body !== undefined) {
      requestOptions.headers["content-type"] = request.contentType ?? "application/json";
      requestOptions.headers["content-length"] = String(Buffer.byteLength(body));
    }
    if (request.signal !== undefined) requestOptions.signal = request.signal;
    return new Promise((resolve, reject) => {
      const outgoing = send(url, requestOptions);
      const timer = setTimeout(() => {
        outgoing.destroy(new Error(`no complete response within ${timeoutMs} ms`));
      }, timeoutMs);
      outgoing.on("response", (response) => {
        options.onResponse?.(request.method, response.statusCode ?? 0);
        resolve({ response, stopTimer: () => clearTimeout(timer) });
      });
      outgoing.on("error", (cause) => {
        clearTimeout(timer);
        options.onResponse?.(request.method, 0);
        reject(new Error(`${request.method} ${request.path} failed`, { cause }));
      });
      outgoing.on("close", () => clearTimeout(timer));
      outgoing.end(body);
    });
  }

  async function stream(request: Omit<ApiRequest, "method">): Promise<IncomingMessage> {
    const what = `${request.query?.["watch"] === undefined ? "GET" : "watch"} ${request.path}`;
    const { response, stopTimer } = await open(
      { ...request, method: "GET" },
      request.timeoutMs ?? defaultTimeoutMs,
    );
    if (response.statusCode !== 200) {
      const text = await textOf(response, what);
      stopTimer();
      parseResponse(response, text);
      throw new Error(`${what} returned status ${response.statusCode}, expected 200`);
    }
    stopTimer();
    return response;
  }

  return {
    stream,
    prepared,

    async request(request: ApiRequest): Promise<unknown> {
      const { response, stopTimer } = await open(request, request.timeoutMs ?? defaultTimeoutMs);
      const text = await textOf(response, `${request.method} ${request.path}`);
      stopTimer();
      return parseResponse(response, text, request.parse);
    },

    async watch(request: WatchRequest): Promise<void> {
      const { path, signal } = request;
      const query = { ...request.query, watch: "true" };
      const response = await stream({ path, signal, query, timeoutMs: watchResponseTimeoutMs });
      await eventsOf(response, request);
    },
  };
}

async function textOf(response: IncomingMessage, what: string): Promise<string> {
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of response) chunks.push(chunk as Buffer);
  } catch (cause) {
    throw new Error(`${what}: the connection closed before the response was complete`, { cause });
  }
  return Buffer.concat(chunks).toString("utf8");
}

function parseResponse(
  response: IncomingMessage,
  text: string,
  parse: (json: string) => unknown = JSON.parse,
): unknown {
  const status = response.statusCode ?? 0;
  let body: unknown = text;
  try {
    body = text === "" ? undefined : (status < 400 ? parse : JSON.parse)(text);
  } catch (cause) {
    if (status < 400) throw new Error("the API server's response is not JSON", { cause });
  }
  if (status < 400) return body;
  const retryAfter = Number(response.headers["retry-after"]);
  throw apiErrorOf(body, status, Number.isFinite(retryAfter) ? retryAfter * 1000 : undefined);
}

/** Splits the stream into lines of JSON and passes them on. If `onEvent` throws, the watch ends with that error. */
async function eventsOf(response: IncomingMessage, request: WatchRequest): Promise<void> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of response) {
    request.onBytes();
    let pending = rest.length === 0 ? (chunk as Buffer) : Buffer.concat([rest, chunk as Buffer]);
    for (let end = pending.indexOf(10); end >= 0; end = pending.indexOf(10)) {
      const line = pending.subarray(0, end).toString("utf8");
      pending = pending.subarray(end + 1);
      if (line.trim() !== "") request.onEvent(JSON.parse(line) as WatchEvent);
    }
    if (pending.length > lineBytesMax) {
      throw new Error(`an event of ${request.path} is longer than ${lineBytesMax} bytes`);
    }
    rest = pending;
  }
}
