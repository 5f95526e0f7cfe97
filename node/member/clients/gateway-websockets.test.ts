// Tests the JSON gateway over WebSockets, including misbehaving clients.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { type ClientOptions, WebSocket } from "ws";
import { eventually } from "../../lib/testing/eventually.ts";
import {
  ask,
  begin,
  close,
  expectBackpressure,
  type Fields,
  fakeMember,
  open,
  port,
  useGateway,
} from "../testing/gateway-harness.ts";

useGateway();

/** Opens a WebSocket, and collects all messages that it receives. */
async function openSocket(path: string, options: ClientOptions = {}) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, options);
  const received: string[] = [];
  socket.on("message", (data) => received.push(String(data)));
  socket.on("error", () => {});
  const closed = once(socket, "close").then(([code]) => code as number);
  await once(socket, "open");
  return { socket, received, closed };
}

test("WebSocket: requests may span messages, and each response is one message", async () => {
  const { socket, received, closed } = await openSocket("/v3/lease/keepalive");
  for (const message of [`{"ID":1}`, `{"ID"`, `:2}{"ID":3}`]) socket.send(message);
  await eventually(() => received.length === 3);
  assert.deepEqual(
    received,
    ["1", "2", "3"].map((id) => `{"result":{"ID":"${id}","TTL":"1"}}`),
  );
  socket.send(`{"ID":404}`);
  assert.equal(await closed, 1000);
  assert.match(received.at(-1) ?? "", /^\{"error":\{"code":5,/);
  const large = await openSocket("/v3/kv/range");
  large.socket.send(Buffer.from(`{"limit":3}`));
  assert.equal(await large.closed, 1000);
  assert.equal(large.received.length, 1);
  assert.equal(JSON.parse(large.received[0] ?? "").kvs.length, 3);
});

test("WebSocket: accepts a token in a cookie or after the Bearer subprotocol", async () => {
  const cookie = await openSocket("/v3/kv/range", {
    headers: { cookie: "a=b; token=c", authorization: "x" },
  });
  cookie.socket.send("{}");
  await cookie.closed;
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/kv/range`, ["Bearer", "d"]);
  socket.on("open", () => socket.send("{}"));
  await once(socket, "close");
  assert.deepEqual(
    fakeMember.calls.map((call) => call.metadata.get("authorization")),
    ["Bearer c", "Bearer d"],
  );
});

test("WebSocket: applies backpressure, and cancels the RPC when the client disconnects", async () => {
  const { socket } = await openSocket("/v3/maintenance/snapshot");
  socket.pause();
  socket.send("{}");
  await eventually(() => fakeMember.calls.length === 1);
  await expectBackpressure();
  socket.terminate();
  const watching = await openSocket("/v3/watch");
  watching.socket.send(`{"create_request":{}}`);
  await eventually(() => fakeMember.calls.length === 2);
  watching.socket.close();
  await eventually(() => fakeMember.ended.length === 2);
  assert.ok(
    fakeMember.ended.every((end) => end.endsWith(" Canceled")),
    `${fakeMember.ended}`,
  );
});

test("WebSocket: rejects an oversized message, and keeps reading during a ping flood", async () => {
  const large = await openSocket("/v3/kv/put");
  large.socket.send("x".repeat(4_000_000));
  assert.equal(await large.closed, 1009);
  const pinging = await openSocket("/v3/watch");
  pinging.socket.pause();
  const ping = Buffer.alloc(125);
  for (let i = 0; i < 50_000; i++) pinging.socket.ping(ping);
  await eventually(() => pinging.socket.bufferedAmount === 0);
  pinging.socket.terminate();
});

/** Resolves with undefined when the server has read everything sent so far, or with the code if it closes the socket. */
function roundTrip({ socket, closed }: Awaited<ReturnType<typeof openSocket>>): Promise<number | undefined> {
  socket.ping("last");
  const ponged = new Promise<undefined>((resolve) => {
    socket.on("pong", (data) => String(data) === "last" && resolve(undefined));
  });
  return Promise.race([ponged, closed]);
}

/** Sends 3 MB of a message that never ends. */
async function sendUnfinished(sockets: WebSocket[]): Promise<number | undefined> {
  const opened = await openSocket("/v3/watch");
  sockets.push(opened.socket);
  opened.socket.send("x".repeat(3_000_000), { fin: false });
  return roundTrip(opened);
}

/** Restarts the server with an empty memory budget, and freezes the clock by which it evicts messages after 5 s. */
async function freezeBudget(t: TestContext): Promise<void> {
  await close();
  await open();
  const nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
}

test("WebSocket: pings do not use up the memory budget [long]", async (t) => {
  await freezeBudget(t);
  const sockets: WebSocket[] = [];
  for (let i = 0; i < 40; i++) assert.equal(await sendUnfinished(sockets), undefined);
  const pinging = await openSocket("/v3/watch");
  const ping = Buffer.alloc(125);
  for (let round = 0; round < 600; round++) {
    // The server drops unread pongs beyond 64 KiB, so each round stays below that.
    for (let i = 0; i < 250; i++) pinging.socket.ping(ping);
    assert.equal(await roundTrip(pinging), undefined);
    pinging.socket.removeAllListeners("pong");
  }
  for (const socket of [...sockets, pinging.socket]) socket.terminate();
});

test("WebSocket: unfinished messages together stay within the memory budget", async (t) => {
  await freezeBudget(t);
  const sockets: WebSocket[] = [];
  const codes: (number | undefined)[] = [];
  // A client that is still writing may see the reset of the connection before the close code.
  while (!codes.includes(1013) && codes.length < 60) codes.push(await sendUnfinished(sockets));
  const accepted = codes.filter((code) => code === undefined).length;
  assert.ok(codes.includes(1013) && accepted >= 40, `${accepted} were accepted; close codes: ${codes}`);
  for (const socket of sockets) socket.terminate();
  t.mock.restoreAll();
  await eventually("the budget is free again", async () => {
    const { socket, closed, received } = await openSocket("/v3/kv/range");
    socket.send(`{"key":"YQ==",${" ".repeat(3_000_000)}`, { fin: false });
    socket.send(`"limit":1}`, { fin: true });
    return (await closed) === 1000 && received[0]?.startsWith('{"kvs"');
  });
});

test("WebSocket: rejects disallowed hosts, disallowed origins and invalid handshakes", async () => {
  const status = async (headers: Fields, method = "GET"): Promise<number> => {
    const upgrade = { connection: "upgrade", upgrade: "websocket" };
    const { response, sent } = begin("HTTP/1.1", "/v3/watch", { ...upgrade, ...headers }, method);
    sent.end();
    return (await response).status;
  };
  const handshake = { "sec-websocket-version": "13", "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==" };
  assert.equal(await status({ ...handshake, host: "evil.example" }), 421);
  assert.equal(await status({ ...handshake, origin: "http://bad.example" }), 403);
  assert.equal(await status({}), 400);
  assert.equal(await status(handshake, "POST"), 405);
  assert.equal((await openSocket("/v3/watch", { origin: "http://good.example" })).socket.readyState, 1);
  assert.equal(
    (await ask("HTTP/1.1", "/version", "", { connection: "upgrade", upgrade: "websocket" }, "GET")).status,
    200,
  );
});

test("WebSocket: open streams receive an error when the server stops", async () => {
  const { socket, received, closed } = await openSocket("/v3/lease/keepalive");
  socket.send(`{"ID":1}`);
  await eventually(() => received.length === 1);
  await close();
  await closed;
  assert.equal(received[1], `{"error":{"code":14,"message":"etcdserver: server stopped"}}`);
  await open();
});
