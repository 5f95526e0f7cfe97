// Backpressure when clients do not read their responses: new requests from a client with a large backlog are queued.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import type { Delivery } from "../../api/call.ts";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { PackedKvs, SharedRange } from "../../wire/shared-range.ts";
import { ErrorCode, FrameType } from "./http2/protocol.ts";
import { direct } from "./routes.ts";
import type { GrpcServer } from "./server.ts";
import { bodyBytes } from "./testing/hostile-harness.ts";
import { message, RawClient, uint32 } from "./testing/raw-client.ts";
import { startGrpcServer } from "./testing/server.ts";

const { range } = services.kv;
const request = message(range.request.encode(range.request.create({ key: Buffer.from("k") })));
const kv = codecs.KeyValue.encode(codecs.KeyValue.create({ value: new Uint8Array(1_200_000) }));
const largeResponse = { header: codecs.ResponseHeader.create(), kvs: [kv], more: false, count: 1 };
const exhausted = "8";

async function connect(server: GrpcServer): Promise<{ open(): Promise<RawClient>; close(): Promise<void> }> {
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  return {
    open: () => RawClient.open((listener.address() as AddressInfo).port),
    close() {
      listener.close();
      return server.stop(100);
    },
  };
}

function send(client: RawClient, streamId: number, path: string, body: Uint8Array): void {
  client.headers(streamId, path);
  client.data(streamId, body);
}

/** Sends a request and pings until the server has read it. The server allows only a few pings between responses. */
async function sendAndSettle(
  client: RawClient,
  streamId: number,
  path: string,
  body: Uint8Array,
): Promise<void> {
  send(client, streamId, path, body);
  await client.settle();
}

test("when too many responses are unsent, requests from a client that does not read are queued, and other clients are still served", async () => {
  let begunCount = 0;
  const server = startGrpcServer({
    unsentBytesMax: 2_000_000,
    routes: [
      direct(range, (_request, _call, responder) => {
        begunCount++;
        responder.succeed(largeResponse);
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const [slow, quick] = [await open(), await open()];
  const taken = [1, 3, 5, 7];
  for (const stream of taken) await sendAndSettle(slow, stream, range.path, request);
  await sendAndSettle(slow, 9, range.path, request);
  assert.equal(begunCount, taken.length);
  await sendAndSettle(quick, 1, range.path, request);
  for (const stream of [0, 1]) quick.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
  assert.equal((await quick.response(1)).fields["grpc-status"], "0");
  // Once the slow client has read its responses, its queued request runs.
  slow.frame(FrameType.windowUpdate, 0, 0, uint32(10_000_000));
  for (const stream of [...taken, 9]) {
    slow.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
    assert.equal((await slow.response(stream)).fields["grpc-status"], "0");
  }
  assert.equal(begunCount, taken.length + 2);
  for (const client of [slow, quick]) client.close();
  await close();
});

test("queued requests are limited to 16 MiB, and a request that never finishes does not block the queue", async () => {
  const { put } = services.kv;
  const begun: number[] = [];
  const server = startGrpcServer({
    maxConcurrentStreams: 2_000,
    unsentBytesMax: 0,
    routes: [
      direct(range, (_request, _call, responder) => responder.succeed(largeResponse)),
      direct(put, ({ value }, _call, responder) => {
        begun.push(value[0] ?? 0);
        if (begun.length > 1)
          responder.succeed({ header: codecs.ResponseHeader.create(), prevKv: undefined });
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  const reads = [1, 3, 5, 7];
  for (const stream of reads) send(client, stream, range.path, request);
  // Each request counts as 16 KiB including the per-call overhead, so 1,024 fit.
  const streams = Array.from({ length: 1_025 }, (_, i) => 9 + 2 * i);
  for (const stream of streams) {
    const value = new Uint8Array(15 * 1024 - 3).fill(stream);
    send(client, stream, put.path, message(put.request.encode(put.request.create({ value }))));
  }
  assert.equal((await client.response(streams.pop() ?? 0)).fields["grpc-status"], exhausted);
  assert.deepEqual(begun, []);
  for (const stream of [0, ...reads]) client.frame(FrameType.windowUpdate, 0, stream, uint32(10_000_000));
  assert.equal((await client.response(streams.at(-1) ?? 0)).fields["grpc-status"], "0");
  assert.deepEqual(
    begun,
    streams.map((stream) => stream % 256),
  );
  client.close();
  await close();
});

test("a put is not queued behind large unsent read responses to the same client [long]", async () => {
  const { put } = services.kv;
  let isApplied = false;
  const server = startGrpcServer({
    routes: [
      // A response with a `release` has a reservation in the budget.
      direct(range, (_request, _call, responder) => responder.succeed(largeResponse, () => {})),
      direct(put, () => {
        isApplied = true;
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  const reads = Array.from({ length: 80 }, (_, i) => 1 + 2 * i);
  for (const stream of reads) send(client, stream, range.path, request);
  await sendAndSettle(
    client,
    161,
    put.path,
    message(put.request.encode(put.request.create({ key: Buffer.from("k") }))),
  );
  assert.ok(isApplied);
  client.frame(FrameType.windowUpdate, 0, 0, uint32(200_000_000));
  for (const stream of reads) {
    client.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
    assert.equal((await client.response(stream)).fields["grpc-status"], "0");
  }
  client.close();
  await close();
});

test("an applied put gets its response while a large range response to the same client is pending [long]", async () => {
  const { put } = services.kv;
  const pieceCount = 60;
  let applied = 0;
  const server = startGrpcServer({
    unsentBytesMax: 0,
    routes: [
      direct(range, (_request, _call, responder) => {
        const kvs = PackedKvs.of(Array.from({ length: pieceCount }, () => kv));
        const header = codecs.ResponseHeader.create();
        responder.succeed({ header, shared: new SharedRange(kvs, false, pieceCount) });
      }),
      direct(put, (_request, _call, responder) => {
        applied++;
        setImmediate(() => responder.succeed({ header: codecs.ResponseHeader.create(), prevKv: undefined }));
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  await sendAndSettle(client, 1, range.path, request);
  await sendAndSettle(
    client,
    3,
    put.path,
    message(put.request.encode(put.request.create({ key: Buffer.from("k") }))),
  );
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(100_000_000));
  assert.equal((await client.response(3)).fields["grpc-status"], "0");
  assert.equal(applied, 1);
  client.frame(FrameType.windowUpdate, 0, 1, uint32(100_000_000));
  assert.equal((await client.response(1)).fields["grpc-status"], "0");
  client.close();
  await close();
});

test("the server tracks how much of each response the client has read, and evicting a response resets only that response's stream", async () => {
  const deliveries: (() => Delivery)[] = [];
  let releaseCount = 0;
  const server = startGrpcServer({
    routes: [
      direct(range, (_request, call, responder) => {
        deliveries.push(() => call.delivery ?? assert.fail("the call has no delivery"));
        responder.succeed(largeResponse, () => releaseCount++);
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  for (const stream of [1, 3]) await sendAndSettle(client, stream, range.path, request);
  const [stalled, reading] = deliveries.map((get) => get()) as [Delivery, Delivery];
  assert.equal(stalled.takeReadBytes(), 65_535);
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(100_000));
  await client.until(() => bodyBytes(client, 3) === 100_000);
  assert.deepEqual([stalled.takeReadBytes(), reading.takeReadBytes(), releaseCount], [0, 100_000, 0]);
  stalled.evict();
  assert.equal(releaseCount, 1);
  assert.equal((await client.response(1)).resetCode, ErrorCode.enhanceYourCalm);
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
  assert.equal((await client.response(3)).fields["grpc-status"], "0");
  assert.equal(releaseCount, 2);
  client.close();
  await close();
});
