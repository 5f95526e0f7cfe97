import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { Credentials } from "../../network/tls/credentials.ts";
import { createTlsServer } from "../../network/tls/server.ts";
import { ask, createHarness } from "../../network/tls/testing/harness.ts";
import { type Caller, type ConnectionCost, ConnectionLimit } from "./connection-limit.ts";

/** Clients may use a quarter of this limit, and clients and peers together half. */
const descriptorLimit = 8;

interface Listener {
  readonly server: Server;
  /** The accepted connections. */
  readonly sockets: readonly Socket[];
}

/** Starts a server that writes a greeting to each accepted connection. */
async function listen(
  t: TestContext,
  limit: ConnectionLimit,
  caller: Caller,
  cost?: ConnectionCost,
): Promise<Listener> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    socket.write("hello");
  });
  limit.watch(server, caller, cost);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return { server, sockets };
}

/** False when the connection is closed without a greeting; otherwise it stays open. */
async function isAccepted(t: TestContext, { server }: Listener): Promise<boolean> {
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  t.after(() => socket.destroy());
  return Promise.race([once(socket, "data").then(() => true), once(socket, "close").then(() => false)]);
}

test("limits client connections to the descriptors not reserved for the member and its peers, and logs one warning", async (t) => {
  const warnings: unknown[] = [];
  const log = { ...silentLogger, warn: (_message: string, fields?: object) => warnings.push(fields) };
  const limit = new ConnectionLimit({ descriptorLimit, log });
  const client = await listen(t, limit, "client");
  const http = await listen(t, limit, "client");
  const peer = await listen(t, limit, "member");
  const accepted: boolean[] = [];
  for (const listener of [peer, client, http, client, http, peer, peer, client]) {
    accepted.push(await isAccepted(t, listener));
  }
  assert.deepEqual(accepted, [true, true, true, false, false, true, false, false]);
  assert.deepEqual(warnings, [{ limit: descriptorLimit, connections: 3 }]);

  for (const socket of [...peer.sockets, ...http.sockets]) {
    socket.destroy();
    await once(socket, "close");
  }
  assert.ok(await isAccepted(t, client), "a freed slot is reused");
  assert.ok(!(await isAccepted(t, http)));
  assert.equal(warnings.length, 2, "reaching the limit again logs again");
});

test("limits client connections to the memory that is left, and still accepts peers", async (t) => {
  const warnings: string[] = [];
  const log = { ...silentLogger, warn: (message: string) => warnings.push(message) };
  const limit = new ConnectionLimit({ descriptorLimit: 0, log });
  const memory = { connectionBytes: 0, connectionBytesMax: 180 * 1024 };
  const tls = await listen(t, limit, "client", { memory, kind: "tls" });
  const plaintext = await listen(t, limit, "client", { memory, kind: "plaintext" });
  const peer = await listen(t, limit, "member");
  const accepted: boolean[] = [];
  for (const listener of [tls, tls, tls, plaintext, plaintext, peer])
    accepted.push(await isAccepted(t, listener));
  assert.deepEqual(accepted, [true, true, false, true, false, true]);
  assert.deepEqual(warnings, ["rejecting connections: memory limit of the process is too low"]);

  memory.connectionBytesMax *= 2;
  assert.ok(
    (await isAccepted(t, tls)) || (await isAccepted(t, tls)),
    "memory that is freed elsewhere is used",
  );
  for (const socket of [...tls.sockets, ...plaintext.sockets]) await once(socket.destroy(), "close");
  assert.equal(memory.connectionBytes, 0);
});

test("reserves 150 descriptors as etcd does, and accepts any number of connections if the limit is unknown", () => {
  const connectionsMax = (descriptors: number, caller: Caller): number => {
    const server = createServer();
    new ConnectionLimit({ descriptorLimit: descriptors, log: silentLogger }).watch(server, caller);
    return server.maxConnections;
  };
  assert.equal(connectionsMax(1024, "client"), 1024 - 150);
  assert.ok(connectionsMax(1024, "member") > 1024 - 150);
  assert.equal(connectionsMax(0, "client"), Number.POSITIVE_INFINITY);
});

test("a closed TLS connection no longer counts towards the limit", async (t) => {
  const harness = await createHarness(t);
  const server = createTlsServer({
    credentials: await Credentials.open(harness.settings, "server", silentLogger),
    protocols: ["h2"],
    endpoint: "client",
    log: silentLogger,
    onConnection: (socket) => socket.end("hello"),
    checksClientAddress: false,
  });
  new ConnectionLimit({ descriptorLimit, log: silentLogger }).watch(server, "client");
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const pair = await harness.ca.issue({ name: "client" });
  const ended: Promise<unknown>[] = [];
  server.on("connection", (socket: Socket) => ended.push(once(socket, "close")));
  for (let i = 0; i < descriptorLimit; i++) {
    assert.equal(await ask(harness, port, pair), "hello");
    await Promise.all(ended);
  }
});

const openCount = ({ sockets }: Listener): number => sockets.filter(({ destroyed }) => !destroyed).length;

for (const order of [
  ["client", "member", "metrics"],
  ["member", "metrics", "client"],
  ["metrics", "client", "member"],
] as const) {
  test(`a probe is accepted when the listeners fill up in the order ${order.join(", ")}`, async (t) => {
    // Of 24 connections, clients may use 12, and 4 are reserved for metrics.
    const limit = new ConnectionLimit({ descriptorLimit: 48, log: silentLogger });
    const listeners = {
      client: await listen(t, limit, "client"),
      member: await listen(t, limit, "member"),
      metrics: await listen(t, limit, "metrics"),
    };
    for (const caller of order) {
      for (let i = 0; i < 25; i++) await isAccepted(t, listeners[caller]);
      assert.ok(await isAccepted(t, listeners.metrics));
      assert.ok(Object.values(listeners).reduce((sum, one) => sum + openCount(one), 0) <= 24);
    }
    assert.deepEqual(
      Object.values(listeners).map(openCount),
      order[0] === "member" ? [0, 20, 4] : [12, 8, 4],
    );
  });
}

test("a metrics listener closes its oldest connection at its limit, but not one that waits for a response", async (t) => {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket));
  new ConnectionLimit({ descriptorLimit: 0, log: silentLogger }).watch(server, "metrics");
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  for (let i = 0; i < 502; i++) {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    t.after(() => socket.destroy());
    await once(server, "connection");
    if (i > 0) continue;
    socket.write("GET /readyz");
    await eventually(() => sockets[0]?.bytesRead !== 0);
  }
  assert.deepEqual(
    sockets.flatMap(({ destroyed }, at) => (destroyed ? [at] : [])),
    [1, 2],
  );
});
