// A large response is released as soon as its last byte is sent or its call is cancelled, and no earlier.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { after, before, test } from "node:test";
import { codecs } from "../../wire/codecs.ts";
import { services } from "../../wire/services.ts";
import { PackedKvs, SharedRange } from "../../wire/shared-range.ts";
import { FrameType } from "./http2/protocol.ts";
import { direct } from "./routes.ts";
import type { GrpcServer } from "./server.ts";
import { message, RawClient, uint32 } from "./testing/raw-client.ts";
import { startGrpcServer } from "./testing/server.ts";

const { range } = services.kv;
const request = message(range.request.encode(range.request.create({ key: Buffer.from("k") })));
const kv = codecs.KeyValue.encode(
  codecs.KeyValue.create({ key: new Uint8Array(1), value: new Uint8Array(8_000) }),
);
const responseBytesMin = 300 * kv.length;

let listener: Server;
let server: GrpcServer;
let requestCount = 0;
let released = 0;

before(async () => {
  server = startGrpcServer({
    routes: [
      direct(range, (_request, call, responder) => {
        requestCount += 1;
        const kvs = Array.from({ length: 300 }, () => kv);
        const header = codecs.ResponseHeader.create();
        const succeed = (): void =>
          responder.succeed({ header, shared: new SharedRange(PackedKvs.of(kvs), false, 300) }, () => {
            released += 1;
          });
        if (call.metadata.get("late") === undefined) succeed();
        else call.onCancel(() => setImmediate(succeed));
      }),
    ],
    onUnexpected: (error) => assert.fail(String(error)),
  });
  listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
});

after(async () => {
  listener.close();
  await server.stop(100);
});

/** Sends a request, and waits until the response fills the client's initial window. */
async function sendRequest(fields: Readonly<Record<string, string>> = {}): Promise<RawClient> {
  const client = await RawClient.open((listener.address() as AddressInfo).port);
  [requestCount, released] = [0, 0];
  client.headers(1, range.path, { fields });
  client.data(1, request);
  await client.settle();
  assert.equal(requestCount, 1);
  assert.equal(released, 0, "it is held while it waits");
  return client;
}

/** Waits for the release, using round trips on other connections to let the server handle pending events. */
async function waitForRelease(): Promise<void> {
  for (let round = 0; round < 50 && released === 0; round++) {
    const other = await RawClient.open((listener.address() as AddressInfo).port);
    await other.settle();
    other.close();
  }
}

test("a response is released after it is sent", async () => {
  const client = await sendRequest();
  for (const stream of [0, 1]) client.frame(FrameType.windowUpdate, 0, stream, uint32(2 * responseBytesMin));
  const { fields, body } = await client.response(1);
  assert.equal(fields["grpc-status"], "0");
  assert.ok(body.length > responseBytesMin);
  assert.equal(released, 1);
  client.close();
});

test("a response is released when the client resets the stream", async () => {
  const client = await sendRequest();
  client.frame(FrameType.rstStream, 0, 1, uint32(8));
  await client.settle();
  assert.equal(released, 1);
  client.close();
});

test("a response is released when its connection closes", async () => {
  const client = await sendRequest();
  client.close();
  await waitForRelease();
  assert.equal(released, 1);
});

test("a response to a cancelled call is released immediately", async () => {
  const client = await sendRequest({ late: "yes" });
  client.frame(FrameType.rstStream, 0, 1, uint32(8));
  await client.settle();
  await waitForRelease();
  assert.equal(released, 1);
  client.close();
});
