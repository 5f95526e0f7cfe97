// A test harness: the gateway in front of a fake member, on one port with the real HTTP routes and gRPC server, and
// clients.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientRequest, request as http1Request, type IncomingMessage } from "node:http";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as http2Connect } from "node:http2";
import type { Readable } from "node:stream";
import { after, before, beforeEach } from "node:test";
import type { Call } from "../../api/call.ts";
import { ApiError, apiError } from "../../api/errors.ts";
import { leaseId } from "../../lib/ids.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { ClientPort } from "../../network/grpc/client-port.ts";
import { withLearnerChecks } from "../../network/grpc/learner-gate.ts";
import { bidi, direct, serverStream, unary } from "../../network/grpc/routes.ts";
import type { GrpcServer } from "../../network/grpc/server.ts";
import { sendBody } from "../../network/grpc/testing/hostile-harness.ts";
import { RawClient } from "../../network/grpc/testing/raw-client.ts";
import { startGrpcServer } from "../../network/grpc/testing/server.ts";
import { Gateway } from "../../network/http/gateway/gateway.ts";
import type { MemberHttpServer } from "../../network/http/server.ts";
import { startHttpServer } from "../../network/http/testing/server.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";

/** Longer than any test takes on a busy machine. Tests of the timeout restart the server with the short value. */
const ioTimeoutMs = 60_000;
const shortTimeoutMs = 300;
export const maxRequestBytes = 1024 * 1024;
export const transports = ["HTTP/1.1", "HTTP/2"] as const;
export type Transport = (typeof transports)[number];

/** The state of the fake member, and the events that it has recorded. */
export const fakeMember = {
  unexpected: [] as unknown[],
  /** The method name and status code of each finished RPC, in order of completion. */
  ended: [] as string[],
  calls: [] as Call[],
  releases: 0,
  chunkCount: 0,
  hasLeader: true,
  isLearner: false,
};

let http: MemberHttpServer;
export let grpc: GrpcServer;
let listener: ClientPort;
export let port: number;
let session: ClientHttp2Session;

const kv = codecs.KeyValue.encode(
  codecs.KeyValue.create({ key: Uint8Array.of(1), value: new Uint8Array(100_000) }),
);

export async function open(timeoutMs = ioTimeoutMs): Promise<void> {
  const routes = [
    direct(services.kv.range, (request, call, reply) => {
      fakeMember.calls.push(call);
      const kvs = request.limit === 0 ? [] : Array.from({ length: request.limit }, () => kv);
      reply.succeed({ header: undefined, kvs, more: false, count: request.key.length }, () => {
        fakeMember.releases++;
      });
    }),
    unary(services.kv.put, async (request, call) => {
      fakeMember.calls.push(call);
      if (request.key.length === 0) throw apiError("emptyKey");
      if (request.key[0] === 1) throw new ApiError("Unauthenticated", "go\r\naway");
      if (request.key[0] === 2) await new Promise(() => {});
      return { header: undefined, prevKv: undefined };
    }),
    serverStream(services.maintenance.snapshot, async function* (_request, call) {
      fakeMember.calls.push(call);
      for (;;) {
        fakeMember.chunkCount++;
        yield { header: undefined, remainingBytes: 0, blob: new Uint8Array(100_000), version: "<3>" };
      }
    }),
    bidi(services.lease.leaseKeepAlive, async function* (requests, call) {
      fakeMember.calls.push(call);
      for await (const { ID } of requests) {
        if (ID === leaseId(404n)) throw apiError("leaseNotFound");
        yield { header: undefined, ID, TTL: 1 };
      }
    }),
    bidi(services.watch.watch, async function* (_requests, call) {
      fakeMember.calls.push(call);
      await new Promise<void>((resolve) => call.onCancel(resolve));
    }),
  ];
  grpc = startGrpcServer({
    routes: withLearnerChecks(routes, () => fakeMember.isLearner),
    leader: { hasLeader: () => fakeMember.hasLeader, onLeaderLost: () => () => {} },
    metrics: {
      method: (path) => ({
        started() {},
        handled: (code) => fakeMember.ended.push(`${path.split("/").at(-1)} ${code}`),
        received() {},
        sent() {},
      }),
      clientRequest() {},
    },
    http: (request) => http.inject(request),
    onUnexpected: (error) => fakeMember.unexpected.push(error),
    maxRequestBytes,
  });
  http = startHttpServer({
    gateway: new Gateway({ calls: grpc.local, maxRequestBytes, ioTimeoutMs: timeoutMs }),
    corsOrigins: ["http://good.example"],
    hostWhitelist: ["127.0.0.1"],
  });
  listener = await ClientPort.open(
    { host: "127.0.0.1", port: 0 },
    {
      http2: (socket) => grpc.serve(socket),
      http1: (socket) => http.serve(socket),
      isPortReused: false,
      onAcceptError: (error) => fakeMember.unexpected.push(error),
    },
  );
  port = listener.port;
  session = http2Connect(`http://127.0.0.1:${port}`);
  session.on("error", () => {});
}

export async function close(): Promise<void> {
  listener.close();
  await Promise.all([grpc.stop(100), http.stop(100)]);
  session.destroy();
}

/** Runs one test against a server with a short timeout. */
export async function withShortTimeout(test: () => Promise<void>): Promise<void> {
  await close();
  await open(shortTimeoutMs);
  try {
    await test();
  } finally {
    await close();
    await open();
  }
}

/** Serves the gateway for all tests of a file, and asserts that no request caused an unexpected exception. */
export function useGateway(): void {
  before(() => open());
  beforeEach(() => {
    fakeMember.ended = [];
    fakeMember.calls = [];
    fakeMember.releases = 0;
    fakeMember.chunkCount = 0;
    fakeMember.hasLeader = true;
    fakeMember.isLearner = false;
  });
  after(async () => {
    await close();
    assert.deepEqual(fakeMember.unexpected, [], "no request causes an unexpected exception");
  });
}

export interface Exchange {
  /** The stream to which the rest of the request body is written. */
  readonly sent: ClientRequest | ClientHttp2Stream;
  readonly response: Promise<{
    readonly status: number;
    readonly headers: Readonly<Record<string, unknown>>;
    readonly body: Readable;
  }>;
}

export type Fields = Readonly<Record<string, string>>;

export function begin(transport: Transport, path: string, fields: Fields = {}, method = "POST"): Exchange {
  if (transport === "HTTP/1.1") {
    const sent = http1Request({ host: "127.0.0.1", port, path, method, headers: fields });
    sent.on("error", () => {});
    const response = once(sent, "response").then(([message]) => {
      const { statusCode: status = 0, headers } = message as IncomingMessage;
      return { status, headers, body: message as Readable };
    });
    response.catch(() => {});
    return { sent, response };
  }
  const stream = session.request({ ":method": method, ":path": path, ...fields }, { endStream: false });
  stream.on("error", () => {});
  const response = once(stream, "response").then(([headers]) => ({
    status: headers[":status"] as number,
    headers,
    body: stream as Readable,
  }));
  response.catch(() => {});
  return { sent: stream, response };
}

export async function ask(
  transport: Transport,
  path: string,
  body: string,
  fields: Fields = {},
  method = "POST",
) {
  const { sent, response } = begin(transport, path, fields, method);
  sent.end(Buffer.from(body, "latin1"));
  const { status, headers, body: reply } = await response;
  return { status, headers, text: Buffer.concat(await reply.toArray()).toString() };
}

/**
 * Returns the status and body. Uses a raw client, because Node's HTTP/2 client loses a response to an unfinished
 * request.
 */
export async function responseToUnfinished(
  transport: Transport,
  path: string,
  body: string,
): Promise<string> {
  if (transport === "HTTP/1.1") {
    const { sent, response } = begin(transport, path);
    sent.write(body, () => {});
    const { status, body: reply } = await response;
    const text = Buffer.concat(await reply.toArray()).toString();
    sent.destroy();
    return `${status} ${text}`;
  }
  const client = await RawClient.open(port);
  client.headers(1, path, { fields: { ":authority": "127.0.0.1", "content-type": "", te: "" } });
  await sendBody(client, 1, Buffer.from(body));
  const reply = await client.response(1);
  client.close();
  return `${reply.fields[":status"]} ${reply.body}`;
}

/** Waits until the server stops producing chunks, and asserts that backpressure stopped it early. */
export async function expectBackpressure(): Promise<void> {
  let before = -1;
  await eventually(() => {
    const isStill = before === fakeMember.chunkCount;
    before = fakeMember.chunkCount;
    return isStill;
  });
  assert.ok(fakeMember.chunkCount < 200, `${fakeMember.chunkCount} pieces of 100 kB were made`);
}

export async function line(body: Readable): Promise<string> {
  for (;;) {
    const chunk: Buffer | null = body.read();
    if (chunk !== null) return chunk.toString();
    await once(body, "readable");
  }
}
