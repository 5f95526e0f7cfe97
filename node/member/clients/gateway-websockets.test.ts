// The JSON gateway over WebSockets, and how it treats clients that mean no good there.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { type ClientOptions, WebSocket } from "ws";
import { eventually } from "../../lib/testing/eventually.ts";
import {
  ask,
  begin,
  close,
  expectFewPieces,
  type Fields,
  open,
  port,
  toy,
  useGateway,
} from "../testing/gateway-bed.ts";

useGateway();

/** A WebSocket that is open, and its messages from the first on. */
async function openSocket(path: string, options: ClientOptions = {}) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, options);
  const said: string[] = [];
  socket.on("message", (data) => said.push(String(data)));
  socket.on("error", () => {});
  const closed = once(socket, "close").then(([code]) => code as number);
  await once(socket, "open");
  return { socket, said, closed };
}

test("WebSocket: messages are requests, however they are cut, and answers are messages", async () => {
  const { socket, said, closed } = await openSocket("/v3/lease/keepalive");
  for (const message of [`{"ID":1}`, `{"ID"`, `:2}{"ID":3}`]) socket.send(message);
  await eventually(() => said.length === 3);
  assert.deepEqual(
    said,
    ["1", "2", "3"].map((id) => `{"result":{"ID":"${id}","TTL":"1"}}`),
  );
  socket.send(`{"ID":404}`);
  assert.equal(await closed, 1000);
  assert.match(said.at(-1) ?? "", /^\{"error":\{"code":5,/);
  const large = await openSocket("/v3/kv/range");
  large.socket.send(Buffer.from(`{"limit":3}`));
  assert.equal(await large.closed, 1000);
  assert.equal(large.said.length, 1);
  assert.equal(JSON.parse(large.said[0] ?? "").kvs.length, 3);
});

test("WebSocket: a token comes as a cookie or behind the protocol Bearer", async () => {
  const cookie = await openSocket("/v3/kv/range", {
    headers: { cookie: "a=b; token=c", authorization: "x" },
  });
  cookie.socket.send("{}");
  await cookie.closed;
  const socket = new WebSocket(`ws://127.0.0.1:${port}/v3/kv/range`, ["Bearer", "d"]);
  socket.on("open", () => socket.send("{}"));
  await once(socket, "close");
  assert.deepEqual(
    toy.calls.map((call) => call.metadata.get("authorization")),
    ["Bearer c", "Bearer d"],
  );
});

test("WebSocket: a call ends with its client, and is not sent to without end", async () => {
  const { socket } = await openSocket("/v3/maintenance/snapshot");
  socket.pause();
  socket.send("{}");
  await eventually(() => toy.calls.length === 1);
  await expectFewPieces();
  socket.terminate();
  const watching = await openSocket("/v3/watch");
  watching.socket.send(`{"create_request":{}}`);
  await eventually(() => toy.calls.length === 2);
  watching.socket.close();
  await eventually(() => toy.ended.length === 2);
  assert.ok(
    toy.ended.every((end) => end.endsWith(" Canceled")),
    `${toy.ended}`,
  );
});

test("WebSocket: messages beyond the limit and pings without end are not kept", async () => {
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

/** Resolves when the server has read all that was sent: to undefined, or to the code with which it has closed the socket. */
function roundTrip({ socket, closed }: Awaited<ReturnType<typeof openSocket>>): Promise<number | undefined> {
  socket.ping("last");
  const answered = new Promise<undefined>((resolve) => {
    socket.on("pong", (data) => String(data) === "last" && resolve(undefined));
  });
  return Promise.race([answered, closed]);
}

/** Sends 3 MB of a message that never ends. */
async function sendUnfinished(sockets: WebSocket[]): Promise<number | undefined> {
  const opened = await openSocket("/v3/watch");
  sockets.push(opened.socket);
  opened.socket.send("x".repeat(3_000_000), { fin: false });
  return roundTrip(opened);
}

/** Gives the test a whole budget, and stops the clock by which the budget evicts messages after 5 s. */
async function freezeBudget(t: TestContext): Promise<void> {
  await close();
  await open();
  const nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
}

test("WebSocket: pings do not use up the memory budget", async (t) => {
  await freezeBudget(t);
  const sockets: WebSocket[] = [];
  for (let i = 0; i < 40; i++) assert.equal(await sendUnfinished(sockets), undefined);
  const pinging = await openSocket("/v3/watch");
  const ping = Buffer.alloc(125);
  for (let round = 0; round < 600; round++) {
    // The server drops pongs beyond 64 KiB that are not read, so a round has fewer.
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
    const { socket, closed, said } = await openSocket("/v3/kv/range");
    socket.send(`{"key":"YQ==",${" ".repeat(3_000_000)}`, { fin: false });
    socket.send(`"limit":1}`, { fin: true });
    return (await closed) === 1000 && said[0]?.startsWith('{"kvs"');
  });
});

test("WebSocket: foreign hosts and origins, and what is no handshake, are refused", async () => {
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

test("WebSocket: streams are told when the server stops", async () => {
  const { socket, said, closed } = await openSocket("/v3/lease/keepalive");
  socket.send(`{"ID":1}`);
  await eventually(() => said.length === 1);
  await close();
  await closed;
  assert.equal(said[1], `{"error":{"code":14,"message":"etcdserver: server stopped"}}`);
  await open();
});
