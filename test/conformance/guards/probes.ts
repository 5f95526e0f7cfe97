// Sends one request of each kind that a member serves, with or without a certificate, and reports whether the caller
// was admitted. Every response counts as admitted, except HTTP 421 and 403.
import { connect as connectHttp2 } from "node:http2";
import { connect as connectPlain, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import type { Caller } from "./callers.ts";

export interface Address {
  readonly host?: string;
  readonly port?: number;
  readonly path?: string;
}

export interface ProbeRequest {
  readonly address: Address;
  readonly isSecure: boolean;
  readonly caller: Caller;
  /** The Host header. Defaults to 127.0.0.1. */
  readonly host?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A prefix for the path in the HTTP/1.1 request line, such as "http://other". */
  readonly before?: string;
  readonly tls?: ConnectionOptions;
}

export type Verdict = "in" | "out";

const timeoutMs = 20_000;
/** 421 Misdirected Request and 403 Forbidden. */
const rejectionStatuses: readonly number[] = [421, 403];

function open({ address, isSecure, caller, tls }: ProbeRequest, protocols: readonly string[]): Socket {
  if (!isSecure) return connectPlain(address as { host: string; port: number });
  return connectTls({
    ...address,
    rejectUnauthorized: false,
    ALPNProtocols: [...protocols],
    // Offer weak ciphers too, so that the member decides whether to reject them.
    ciphers: "DEFAULT:@SECLEVEL=0",
    ...caller.pair,
    ...tls,
  });
}

export function overHttp1(request: ProbeRequest, method: string, path: string, body = ""): Promise<Verdict> {
  return new Promise((resolve) => {
    const socket = open(request, ["http/1.1"]);
    let text = "";
    const fields = { host: request.host ?? "127.0.0.1", connection: "close", ...request.headers };
    const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
    const length = body === "" ? "" : `content-length: ${Buffer.byteLength(body)}\r\n`;
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.once(request.isSecure ? "secureConnect" : "connect", () =>
      socket.write(
        `${method} ${request.before ?? ""}${path} HTTP/1.1\r\n${lines.join("")}${length}\r\n${body}`,
      ),
    );
    socket.on("data", (chunk) => {
      text += chunk.toString("latin1");
      if (/^HTTP\/1\.\d \d{3}/.test(text)) socket.destroy();
    });
    socket.on("error", () => socket.destroy());
    socket.on("close", () => resolve(verdictOf(Number(/^HTTP\/1\.\d (\d{3})/.exec(text)?.[1]))));
  });
}

export function overHttp2(
  request: ProbeRequest,
  path: string,
  headers: Readonly<Record<string, string>>,
  body: string | Buffer = "",
): Promise<Verdict> {
  return new Promise((resolve) => {
    const ca = `${request.isSecure ? "https" : "http"}://${request.host ?? "127.0.0.1"}`;
    const session = connectHttp2(ca, { createConnection: () => open(request, ["h2"]) });
    const end = (status?: number): void => {
      clearTimeout(timer);
      session.destroy();
      resolve(verdictOf(status));
    };
    const timer = setTimeout(end, timeoutMs);
    session.on("error", () => end());
    session.on("close", () => end());
    const stream = session.request({ ":method": "POST", ":path": path, ...headers, ...request.headers });
    stream.on("response", (fields) => end(fields[":status"]));
    stream.on("error", () => end());
    stream.on("close", () => end());
    if (headers[":method"] !== "GET") stream.end(body);
  });
}

function verdictOf(status: number | undefined): Verdict {
  return status === undefined || Number.isNaN(status) || rejectionStatuses.includes(status) ? "out" : "in";
}

const json = { "content-type": "application/json" };
const range = '{"key":"YQ=="}';
const webSocket = {
  connection: "Upgrade",
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
};

/** Each kind of request, with the listener that serves it. */
export const probes = {
  grpc: [
    "client",
    (a: ProbeRequest) =>
      overHttp2(
        a,
        "/etcdserverpb.KV/Range",
        { "content-type": "application/grpc", te: "trailers" },
        Buffer.from("00000000030a0161", "hex"),
      ),
  ],
  "json over HTTP/1.1": ["http", (a: ProbeRequest) => overHttp1(a, "POST", "/v3/kv/range", range)],
  "json over HTTP/2": ["http", (a: ProbeRequest) => overHttp2(a, "/v3/kv/range", json, range)],
  websocket: [
    "http",
    (a: ProbeRequest) => overHttp1({ ...a, headers: { ...webSocket, ...a.headers } }, "GET", "/v3/watch"),
  ],
  health: ["http", (a: ProbeRequest) => overHttp1(a, "GET", "/health")],
  metrics: ["metrics", (a: ProbeRequest) => overHttp1(a, "GET", "/metrics")],
  "metrics over HTTP/2": ["metrics", (a: ProbeRequest) => overHttp2(a, "/metrics", { ":method": "GET" })],
  members: ["peer", (a: ProbeRequest) => overHttp1(a, "GET", "/members")],
  raft: ["peer", (a: ProbeRequest) => overHttp1(a, "GET", "/raft/probing")],
} as const satisfies Readonly<
  Record<string, readonly [Listener, (request: ProbeRequest) => Promise<Verdict>]>
>;

export type Listener = "client" | "http" | "metrics" | "peer";
export type ProbeName = keyof typeof probes;
