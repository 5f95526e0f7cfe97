import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { type Logger, silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import { ask, createHarness, serve } from "./testing/harness.ts";
import { TestCa } from "./testing/test-ca.ts";

/** Clients send immediately. Data that the server leaves unread must not cause the alert to be lost. */
const talk = (socket: Socket): unknown => socket.write("x".repeat(100_000));

test("a rejected client gets the TLS alert that matches the reason for the rejection, with every TLS 1.3 cipher suite", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, { allowedCns: ["good"] });
  const untrusted = await (await TestCa.create(harness.dir, "other")).issue({ name: "good" });
  const cases = [
    [undefined, /ALERT_CERTIFICATE_REQUIRED/],
    [untrusted, /ALERT_UNKNOWN_CA/],
    [await harness.ca.issue({ name: "old", isExpired: true }), /ALERT_CERTIFICATE_EXPIRED/],
    [await harness.ca.issue({ name: "evil" }), /ALERT_BAD_CERTIFICATE/],
  ] as const;
  for (const ciphers of [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
  ]) {
    for (const [pair, expected] of cases) {
      assert.match(await ask(harness, port, pair, { ciphers }, talk), expected, ciphers);
    }
  }
  assert.match(await ask(harness, port, untrusted, { maxVersion: "TLSv1.2" }), /^refused/);
});

test("an alert from another member is reported with Go's error text", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, { allowedCns: ["good"] });
  const credentials = await Credentials.open({ ...harness.settings, allowedCns: [] }, "client", silentLogger);
  const socket = connectWith(credentials)(new URL(`https://127.0.0.1:${port}`));
  socket.resume();
  const [error] = await once(socket, "error");
  assert.equal((error as Error).message, "remote error: tls: bad certificate");
});

test("a client that does not use TLS is logged with Go's error text", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  for (const text of ["GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\0".repeat(100)]) {
    const socket = connect({ port, host: "127.0.0.1" });
    socket.on("error", () => {});
    socket.resume().write(text);
    await once(socket, "close");
  }
  const expected =
    "rejected connection on client endpoint: tls: first record does not look like a TLS handshake";
  assert.deepEqual(harness.warnings, [expected, expected, expected]);
});

test("a server whose certificate is rejected gets a bad certificate alert", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { onConnection: (socket) => socket.resume() });
  const settings = { ...harness.settings, allowedCns: ["somebody else"] };
  const credentials = await Credentials.open(settings, "client", silentLogger);
  const socket = connectWith(credentials)(new URL(`https://127.0.0.1:${port}`));
  const [rejection] = await once(socket, "error");
  assert.equal((rejection as Error).message, "client certificate authentication failed");
  await eventually(() =>
    harness.warnings.some((text) => text.includes("remote error: tls: bad certificate")),
  );
});

test("a rejected connection is logged with the client's address and port, as in etcd", async (t) => {
  const addresses: unknown[] = [];
  const log: Logger = { ...silentLogger, warn: (_, fields) => addresses.push(fields?.["remote-addr"]) };
  const socket = connect({ port: await serve(t, await createHarness(t), {}, { log }), host: "127.0.0.1" });
  await once(socket, "connect");
  const expected = `127.0.0.1:${socket.localPort}`;
  socket.on("error", () => {});
  socket.resume().write("GET / HTTP/1.1\r\n\r\n");
  await eventually(() => addresses.length > 0);
  assert.deepEqual(addresses, [expected]);
});
