// Hostile TLS clients on loopback sockets. Clients that never start a handshake are tested in
// member/clients/client-listeners-tls.test.ts.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import {
  type AddressInfo,
  connect as connectPlain,
  createServer as createPlainServer,
  type Socket,
} from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { type ConnectionOptions, connect, createServer, type TLSSocket } from "node:tls";
import { silentLogger } from "../../lib/log.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import { createTlsServer } from "./server.ts";
import { ask, createHarness, serve, type TlsHarness } from "./testing/harness.ts";
import type { IssuedPair } from "./testing/test-ca.ts";

/** Starts a TLS echo server, and returns its port. */
async function echo(t: TestContext, harness: TlsHarness): Promise<number> {
  const credentials = await Credentials.open(harness.settings, "server", silentLogger);
  const server = createTlsServer({
    credentials,
    protocols: ["h2"],
    endpoint: "client",
    log: silentLogger,
    onConnection: (socket) => socket.on("error", () => {}).pipe(socket),
    checksClientAddress: false,
  });
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

async function secure(
  harness: TlsHarness,
  port: number,
  pair: IssuedPair,
  options: ConnectionOptions,
): Promise<TLSSocket> {
  const { certFile, keyFile } = pair;
  const files = {
    ca: readFileSync(harness.ca.caFile),
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
  };
  const socket = connect({ port, host: "127.0.0.1", ALPNProtocols: ["h2"], ...files, ...options });
  await once(socket, "secureConnect");
  return socket;
}

/** Attempts a renegotiation. Returns its error, or undefined if it succeeded. */
function renegotiated(socket: TLSSocket): Promise<Error | undefined> {
  return new Promise((resolve) => {
    socket.on("error", resolve);
    socket.renegotiate({}, (error) => resolve(error ?? undefined));
  });
}

test("client renegotiation is rejected, because it would waste CPU and bypass certificate checks", async (t) => {
  const harness = await createHarness(t);
  const port = await echo(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  // In the second round, the server has a new certificate and therefore a new secure context.
  for (let i = 0; i < 2; i++) {
    const socket = await secure(harness, port, client, { maxVersion: "TLSv1.2" });
    socket.write("x");
    await once(socket, "data");
    assert.match(String(await renegotiated(socket)), /no renegotiation/i);
    socket.destroy();
    await harness.ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  }
});

test("a member that dials a peer rejects the peer's renegotiation request", async (t) => {
  const harness = await createHarness(t);
  const { certFile, keyFile } = harness.server;
  const server = createServer({
    cert: readFileSync(certFile),
    key: readFileSync(keyFile),
    maxVersion: "TLSv1.2",
  });
  const renegotiation = once(server, "secureConnection").then(([socket]) =>
    renegotiated(socket as TLSSocket),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const credentials = await Credentials.open(harness.settings, "client", silentLogger);
  const socket = connectWith(credentials)(new URL(`https://127.0.0.1:${port}`)).on("error", () => {});
  t.after(() => {
    socket.destroy();
    server.close();
  });
  assert.match(String(await renegotiation), /no renegotiation/i);
});

test("certificates of tens of kilobytes are accepted, and larger ones are rejected [long]", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const named = (count: number): readonly string[] =>
    Array.from({ length: count }, (_, i) => `host-${i}.example.test`);
  const large = await harness.ca.issue({ name: "large", hosts: named(1500) });
  assert.ok(readFileSync(large.certFile).length > 32 * 1024);
  assert.equal(await ask(harness, port, large), "hello h2");
  const huge = await harness.ca.issue({ name: "huge", hosts: named(5_000) });
  assert.match(await ask(harness, port, huge), /^refused/);
  assert.equal(await ask(harness, port, large), "hello h2");
});

test("rejects a server-only certificate from a client, and a client-only certificate from a server", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const pair = (name: string, ...usages: ("serverAuth" | "clientAuth")[]): Promise<IssuedPair> =>
    harness.ca.issue({ name, hosts: ["127.0.0.1"], usages });
  const ofServer = await pair("of-server", "serverAuth");
  const ofClient = await pair("of-client", "clientAuth");
  const ofBoth = await pair("of-both", "serverAuth", "clientAuth");
  assert.match(await ask(harness, port, ofServer), /^refused/);
  assert.equal(await ask(harness, port, ofClient), "hello h2");
  assert.equal(await ask(harness, port, ofBoth), "hello h2");
  assert.match(await ask(harness, await serve(t, harness, ofClient), ofBoth), /^refused: .*PURPOSE/);
});

test("an invalid handshake closes only its own connection", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  const openings = [
    Buffer.from("GET / HTTP/1.1\r\n\r\n"),
    Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
    Buffer.alloc(64 * 1024, 0xff),
    // A handshake record with a wrong length, and an alert record.
    Buffer.from("16030100ff01ffffff0303", "hex"),
    Buffer.from("15030100020228", "hex"),
  ];
  for (const opening of openings) {
    const socket = connectPlain(port, "127.0.0.1").on("error", () => {});
    socket.resume();
    socket.end(opening);
    await new Promise((resolve) => socket.once("close", resolve));
    assert.equal(await ask(harness, port, client), "hello h2");
  }
});

/** Captures a ClientHello. */
async function helloOf(harness: TlsHarness): Promise<Buffer> {
  const server = createPlainServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const accepted = once(server, "connection") as Promise<[Socket]>;
  const finished = ask(harness, (server.address() as AddressInfo).port);
  const [socket] = await accepted;
  const [hello] = (await once(socket, "data")) as [Buffer];
  socket.destroy();
  server.close();
  await finished;
  return hello;
}

const slowHandshakes = 50;

test("slow and unfinished handshakes time out, and other clients are served meanwhile", {
  timeout: 120_000,
}, async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { handshakeTimeoutMs: 1_000 });
  const client = await harness.ca.issue({ name: "client" });
  const hello = await helloOf(harness);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const sockets = Array.from({ length: 2 * slowHandshakes }, () =>
    connectPlain(port, "127.0.0.1").setNoDelay(true),
  );
  const closed = sockets.map((socket) => {
    socket.on("error", () => {}).resume();
    return new Promise((resolve) => socket.once("close", resolve));
  });
  // These clients send a complete ClientHello and nothing else.
  for (const socket of sockets.slice(0, slowHandshakes)) socket.write(hello);
  for (let at = 0; at < 5; at++) {
    for (const socket of sockets.slice(slowHandshakes)) socket.write(hello.subarray(at, at + 1));
    // By the time of this response, the server has accepted the earlier connections.
    assert.equal(await ask(harness, port, client), "hello h2");
    assert.deepEqual(harness.warnings, []);
    t.mock.timers.tick(200);
  }
  await Promise.all(closed);
  assert.equal(harness.warnings.length, 2 * slowHandshakes);
  assert.equal(await ask(harness, port, client), "hello h2");
});

test("a handshake may arrive one byte at a time, within the timeout", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  const splitter = createPlainServer((from) => {
    const to = connectPlain(port, "127.0.0.1").setNoDelay(true);
    to.on("error", () => from.destroy()).pipe(from);
    from.on("error", () => to.destroy());
    void (async () => {
      for await (const chunk of from as AsyncIterable<Buffer>) {
        for (const byte of chunk) {
          to.write(Buffer.of(byte));
          await turn();
        }
      }
      to.end();
    })().catch(() => to.destroy());
  }).listen(0, "127.0.0.1");
  t.after(() => splitter.close());
  await once(splitter, "listening");
  assert.equal(await ask(harness, (splitter.address() as AddressInfo).port, client), "hello h2");
});
