// What happens when the clients of many connections take no answers: the calls of one who has many waiting wait, too.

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
import { bodyBytes } from "./testing/hostile-bed.ts";
import { message, RawClient, uint32 } from "./testing/raw-client.ts";
import { startGrpcServer } from "./testing/server.ts";

const { range } = services.kv;
const request = message(range.request.encode(range.request.create({ key: Buffer.from("k") })));
const kv = codecs.KeyValue.encode(codecs.KeyValue.create({ value: new Uint8Array(1_200_000) }));
const longAnswer = { header: codecs.ResponseHeader.create(), kvs: [kv], more: false, count: 1 };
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

/** Returns when the server has read the request. That takes a ping, of which it bears few without answers. */
async function ask(client: RawClient, streamId: number, path: string, body: Uint8Array): Promise<void> {
  send(client, streamId, path, body);
  await client.settle();
}

test("while too many answers wait, the calls of a client that takes none do not begin, and others do", async () => {
  let begunCount = 0;
  const server = startGrpcServer({
    waitingBytesMax: 2_000_000,
    routes: [
      direct(range, (_request, _call, answer) => {
        begunCount++;
        answer.succeed(longAnswer);
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const [slow, quick] = [await open(), await open()];
  const taken = [1, 3, 5, 7];
  for (const stream of taken) await ask(slow, stream, range.path, request);
  await ask(slow, 9, range.path, request);
  assert.equal(begunCount, taken.length);
  await ask(quick, 1, range.path, request);
  for (const stream of [0, 1]) quick.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
  assert.equal((await quick.answer(1)).fields["grpc-status"], "0");
  // Once the slow one has taken its answers, it gets others.
  slow.frame(FrameType.windowUpdate, 0, 0, uint32(10_000_000));
  for (const stream of [...taken, 9]) {
    slow.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
    assert.equal((await slow.answer(stream)).fields["grpc-status"], "0");
  }
  assert.equal(begunCount, taken.length + 2);
  for (const client of [slow, quick]) client.close();
  await close();
});

test("calls that wait to begin hold 16 MiB at most, and one that never ends keeps no other waiting", async () => {
  const { put } = services.kv;
  const begun: number[] = [];
  const server = startGrpcServer({
    maxConcurrentStreams: 2_000,
    waitingBytesMax: 0,
    routes: [
      direct(range, (_request, _call, answer) => answer.succeed(longAnswer)),
      direct(put, ({ value }, _call, answer) => {
        begun.push(value[0] ?? 0);
        if (begun.length > 1) answer.succeed({ header: codecs.ResponseHeader.create(), prevKv: undefined });
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  const reads = [1, 3, 5, 7];
  for (const stream of reads) send(client, stream, range.path, request);
  // Each counts as 16 KiB with what a call holds beside its request, so 1,024 fit.
  const streams = Array.from({ length: 1_025 }, (_, i) => 9 + 2 * i);
  for (const stream of streams) {
    const value = new Uint8Array(15 * 1024 - 3).fill(stream);
    send(client, stream, put.path, message(put.request.encode(put.request.create({ value }))));
  }
  assert.equal((await client.answer(streams.pop() ?? 0)).fields["grpc-status"], exhausted);
  assert.deepEqual(begun, []);
  for (const stream of [0, ...reads]) client.frame(FrameType.windowUpdate, 0, stream, uint32(10_000_000));
  assert.equal((await client.answer(streams.at(-1) ?? 0)).fields["grpc-status"], "0");
  assert.deepEqual(
    begun,
    streams.map((stream) => stream % 256),
  );
  client.close();
  await close();
});

test("a put passes the reads of large values that wait for the same client", async () => {
  const { put } = services.kv;
  let isApplied = false;
  const server = startGrpcServer({
    routes: [
      // A response with a `release` has a reservation in the budget.
      direct(range, (_request, _call, answer) => answer.succeed(longAnswer, () => {})),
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
  await ask(
    client,
    161,
    put.path,
    message(put.request.encode(put.request.create({ key: Buffer.from("k") }))),
  );
  assert.ok(isApplied);
  client.frame(FrameType.windowUpdate, 0, 0, uint32(200_000_000));
  for (const stream of reads) {
    client.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
    assert.equal((await client.answer(stream)).fields["grpc-status"], "0");
  }
  client.close();
  await close();
});

test("a put that was applied is answered, whatever long range is on its way to the same client", async () => {
  const { put } = services.kv;
  const pieceCount = 60;
  let applied = 0;
  const server = startGrpcServer({
    waitingBytesMax: 0,
    routes: [
      direct(range, (_request, _call, answer) => {
        const kvs = PackedKvs.of(Array.from({ length: pieceCount }, () => kv));
        const header = codecs.ResponseHeader.create();
        answer.succeed({ header, shared: new SharedRange(kvs, false, pieceCount) });
      }),
      direct(put, (_request, _call, answer) => {
        applied++;
        setImmediate(() => answer.succeed({ header: codecs.ResponseHeader.create(), prevKv: undefined }));
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  await ask(client, 1, range.path, request);
  await ask(client, 3, put.path, message(put.request.encode(put.request.create({ key: Buffer.from("k") }))));
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(100_000_000));
  assert.equal((await client.answer(3)).fields["grpc-status"], "0");
  assert.equal(applied, 1);
  client.frame(FrameType.windowUpdate, 0, 1, uint32(100_000_000));
  assert.equal((await client.answer(1)).fields["grpc-status"], "0");
  client.close();
  await close();
});

test("a response reports what its client reads, and an eviction resets only its stream and releases it", async () => {
  const deliveries: (() => Delivery)[] = [];
  let releaseCount = 0;
  const server = startGrpcServer({
    routes: [
      direct(range, (_request, call, answer) => {
        deliveries.push(() => call.delivery ?? assert.fail("the call has no delivery"));
        answer.succeed(longAnswer, () => releaseCount++);
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const { open, close } = await connect(server);
  const client = await open();
  for (const stream of [1, 3]) await ask(client, stream, range.path, request);
  const [stalled, reading] = deliveries.map((get) => get()) as [Delivery, Delivery];
  assert.equal(stalled.takeReadBytes(), 65_535);
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(100_000));
  await client.until(() => bodyBytes(client, 3) === 100_000);
  assert.deepEqual([stalled.takeReadBytes(), reading.takeReadBytes(), releaseCount], [0, 100_000, 0]);
  stalled.evict();
  assert.equal(releaseCount, 1);
  assert.equal((await client.answer(1)).resetCode, ErrorCode.enhanceYourCalm);
  for (const stream of [0, 3]) client.frame(FrameType.windowUpdate, 0, stream, uint32(2_000_000));
  assert.equal((await client.answer(3)).fields["grpc-status"], "0");
  assert.equal(releaseCount, 2);
  client.close();
  await close();
});
