// Every kind of open call counts against the memory budget, until it ends in any way.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import type { Call } from "../../api/call.ts";
import { apiError } from "../../api/errors.ts";
import { clientMemoryOf } from "../../api/testing/admission.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { services } from "../../wire/services.ts";
import { bidi, serverStream, unary } from "./routes.ts";
import { message, RawClient } from "./testing/raw-client.ts";
import { startGrpcServer } from "./testing/server.ts";

const { kv, lock, election, watch } = services;
const resourceExhausted = "8";
const callCount = 300;

/** Starts a server with a budget of 1 MiB. All handlers but that of Range wait until their call is cancelled. */
async function start(t: TestContext) {
  const memory = clientMemoryOf(1 << 20);
  const wait = (_: unknown, call: Call) =>
    new Promise<never>((_resolve, reject) => call.onCancel(() => reject(apiError("canceled"))));
  const stream = async function* (request: unknown, call: Call) {
    yield await wait(request, call);
  };
  const server = startGrpcServer({
    routes: [
      unary(kv.range, () => ({ header: undefined, kvs: [], more: false, count: 0 })),
      unary(kv.put, wait),
      unary(lock.lock, wait),
      serverStream(election.observe, stream),
      bidi(watch.watch, stream),
    ],
    memory,
    maxConcurrentStreams: 1000,
    onUnexpected: (error) => assert.fail(String(error)),
  });
  const listener = createServer((socket) => server.serve(socket)).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => {
    listener.close();
    return server.stop(100);
  });
  const connect = () => RawClient.open((listener.address() as AddressInfo).port);
  return { server, connect, heldBytes: () => memory.streams.bytes + memory.requests.bytes };
}

for (const [what, { path }, hasBody] of [
  ["watch streams", watch.watch, false],
  ["Observe streams", election.observe, true],
  ["lock waiters", lock.lock, true],
  ["puts in flight", kv.put, true],
  ["requests without a body", kv.put, false],
] as const) {
  test(`too many ${what} are rejected, while another client is served`, async (t) => {
    const { connect, heldBytes } = await start(t);
    const [leaker, other] = [await connect(), await connect()];
    for (let i = 0; i < callCount; i++) {
      leaker.headers(2 * i + 1, path);
      if (hasBody) leaker.data(2 * i + 1, message(emptyBytes));
    }
    const rejected = await leaker.call(2 * callCount + 1, path, message(emptyBytes));
    assert.equal(rejected.fields["grpc-status"], resourceExhausted);
    assert.equal((await other.call(1, kv.range.path, message(emptyBytes))).fields["grpc-status"], "0");
    leaker.close();
    await eventually("the memory is released", async () => heldBytes() === 0);
    other.close();
  });
}

test("a waiter's request counts too", async (t) => {
  const { server } = await start(t);
  const request = lock.lock.request.encode(lock.lock.request.create({ name: new Uint8Array(300_000) }));
  const call = { path: lock.lock.path, metadata: new Map(), peer: "", timeoutMs: 10_000, signal: t.signal };
  await assert.rejects(server.local.unary(call, request), { code: "ResourceExhausted" });
});

test("too many streams of the gateway are rejected", async (t) => {
  const { server, heldBytes } = await start(t);
  const aborters = Array.from({ length: 30 }, () => new AbortController());
  const codes = aborters.map(({ signal }) => {
    const call = { path: watch.watch.path, metadata: new Map(), peer: "", timeoutMs: undefined, signal };
    return server.local
      .stream(call, Readable.from([]))
      .next()
      .catch(({ code }) => code);
  });
  await settled();
  for (const aborter of aborters) aborter.abort();
  assert.deepEqual([...new Set(await Promise.all(codes))], ["Canceled", "ResourceExhausted"]);
  assert.equal(heldBytes(), 0);
});
