// A gRPC server on loopback for tests with hostile clients. Its handlers record what the clients caused.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { Readable } from "node:stream";
import { noLease } from "../../../lib/ids.ts";
import { services } from "../../../wire/services.ts";
import { FrameType, Setting } from "../http2/protocol.ts";
import { bidi, serverStream, unary } from "../routes.ts";
import type { GrpcServer } from "../server.ts";
import { isEndOf, message, RawClient } from "./raw-client.ts";
import { startGrpcServer } from "./server.ts";

export const empty = Buffer.alloc(0);
const { range, put } = services.kv;
/** A range request, to which the server responds immediately. */
export const rangeBody = message(range.request.encode(range.request.create({ key: Buffer.from("k") })));

/** The events that the handlers recorded. */
export const fake = { running: 0, cancelled: 0, chunksMade: 0, unexpected: [] as unknown[] };
let listener: Server;
let server: GrpcServer;
let port: number;

/** Starts the server that the tests of one file share. */
export async function startServer(): Promise<void> {
  server = startGrpcServer({
    routes: [
      unary(range, () => ({ header: undefined, kvs: [], more: false, count: 1 })),
      unary(put, (_request, call) => {
        fake.running += 1;
        return new Promise((_resolve, reject) =>
          call.onCancel(() => {
            fake.running -= 1;
            fake.cancelled += 1;
            reject(new Error("nobody waits for this"));
          }),
        );
      }),
      unary(services.kv.deleteRange, () => ({
        header: undefined,
        deleted: 0,
        prevKvs: [new Uint8Array(1024 * 1024)],
      })),
      serverStream(services.maintenance.snapshot, async function* () {
        for (;;) {
          fake.chunksMade += 1;
          yield { header: undefined, remainingBytes: 1, blob: new Uint8Array(32 * 1024), version: "" };
        }
      }),
      bidi(services.lease.leaseKeepAlive, async function* (requests) {
        let count = 0;
        for await (const _ of requests) {
          count += 1;
          if (count === 1) yield { header: undefined, ID: noLease, TTL: 0 };
        }
        yield { header: undefined, ID: noLease, TTL: count };
      }),
      bidi(services.watch.watch, async function* (_requests, call) {
        await new Promise<void>((resolve) => call.onCancel(resolve));
      }),
    ],
    http: async ({ method, path, body }) => ({
      status: 200,
      fields: ["x-path", path],
      body: Readable.from([Buffer.from(`${method} ${Buffer.concat(await body.toArray()).length}`)]),
    }),
    onUnexpected: (error) => fake.unexpected.push(error),
    maxConcurrentStreams: 3000,
  });
  listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  port = (listener.address() as AddressInfo).port;
}

/** Stops the server, and fails if a client caused an error that the server treats as a bug. */
export async function stopServer(): Promise<void> {
  listener.close();
  await server.stop(100);
  const bugs = fake.unexpected.filter((error) => (error as Error).message !== "nobody waits for this");
  assert.deepEqual(bugs, []);
}

/** Runs a hostile client, and then checks that the server still serves a well-behaved client. */
export async function hostile(act: (client: RawClient) => Promise<void>, options = {}): Promise<void> {
  const client = await RawClient.open(port, options);
  try {
    await act(client);
  } finally {
    client.close();
  }
  const honest = await RawClient.open(port);
  const response = await honest.call(1, range.path, rangeBody);
  honest.close();
  assert.equal(response.fields["grpc-status"], "0");
}

/** Returns how many streaming calls are open on the server. */
export function openStreams(): number {
  return server.openStreams.size;
}

/** Checks that the server closed the connection with this GOAWAY code. Returns the GOAWAY's debug text. */
export async function endsWith(client: RawClient, code: number): Promise<string> {
  const goaway = await client.goaway();
  assert.equal(goaway?.code, code, goaway?.text);
  return goaway?.text ?? "";
}

/** Returns how many body bytes a client received on one stream, or on all. */
export function bodyBytes(client: RawClient, streamId?: number): number {
  let bytes = 0;
  for (const frame of client.frames) {
    if (frame.type === FrameType.data && (streamId ?? frame.streamId) === frame.streamId)
      bytes += frame.payload.length;
  }
  return bytes;
}

/** Sends a body as fast as the stream's window allows, to its end or until the server has ended the stream. */
export async function sendBody(client: RawClient, streamId: number, body: Buffer): Promise<void> {
  const isOver = (): boolean => client.isClosed || client.frames.some((frame) => isEndOf(frame, streamId));
  for (let at = 0; at < body.length; at += 16_384) {
    const part = body.subarray(at, at + 16_384);
    await client.until(() => isOver() || windowOf(client, streamId) >= at + part.length);
    if (isOver()) return;
    client.data(streamId, part, false);
  }
  client.data(streamId, empty);
}

/** Returns how many bytes the client was allowed to send in total, on a stream or (with id 0) on the connection. */
export function windowOf(client: RawClient, streamId: number): number {
  let bytes = streamId === 0 ? 65_535 : initialWindowOf(client);
  for (const frame of client.frames) {
    if (frame.type === FrameType.windowUpdate && frame.streamId === streamId)
      bytes += frame.payload.readUInt32BE();
  }
  return bytes;
}

/** Returns the initial stream window from the server's latest settings. */
function initialWindowOf(client: RawClient): number {
  let bytes = 65_535;
  for (const { type, payload } of client.frames) {
    if (type !== FrameType.settings) continue;
    for (let at = 0; at < payload.length; at += 6) {
      if (payload.readUInt16BE(at) === Setting.initialWindowSize) bytes = payload.readUInt32BE(at + 2);
    }
  }
  return bytes;
}
