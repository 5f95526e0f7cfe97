// Every listener applies the same certificate checks (CVE-2026-59818) and times out idle handshakes (CVE-2026-73500).

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { decide } from "../../config/command-line.ts";
import { silentLogger } from "../../lib/log.ts";
import { freePort } from "../../lib/testing/scratch.ts";
import type { GrpcServer } from "../../network/grpc/server.ts";
import type { MemberHttpServer } from "../../network/http/server.ts";
import { Credentials } from "../../network/tls/credentials.ts";
import { ask, createHarness, serve } from "../../network/tls/testing/harness.ts";
import { openListeners } from "./client-listeners.ts";

const silentCount = 500;

test("rejects a revoked certificate on the gRPC, HTTP and metrics listeners", async (t) => {
  const harness = await createHarness(t);
  const crlFile = `${harness.dir}/revoked.crl`;
  const revoked = await harness.ca.issue({ name: "revoked" });
  const good = await harness.ca.issue({ name: "good" });
  await harness.ca.revoke(crlFile, [revoked.serial]);
  const ports = { grpc: await freePort(), http: await freePort(), metrics: await freePort() };
  const url = (port: number): string => `https://127.0.0.1:${port}`;
  const decision = decide({
    argv: [
      `--listen-client-urls=${url(ports.grpc)}`,
      `--advertise-client-urls=${url(ports.grpc)}`,
      `--listen-client-http-urls=${url(ports.http)}`,
      `--listen-metrics-urls=${url(ports.metrics)}`,
    ],
    environment: {},
    readFile: () => new Uint8Array(),
  });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  const namedServer = (name: string) => ({ serve: (socket: Socket) => socket.end(name) });
  const listeners = await openListeners(
    decision.config,
    {
      grpc: namedServer("grpc") as unknown as GrpcServer,
      http: namedServer("http") as unknown as MemberHttpServer,
      metrics: namedServer("metrics") as unknown as MemberHttpServer,
      overHttp2: {
        http: namedServer("http over HTTP/2") as unknown as GrpcServer,
        metrics: namedServer("metrics over HTTP/2") as unknown as GrpcServer,
      },
      tls: await Credentials.open(
        { ...harness.settings, crlFile, checksClientAddress: true },
        "server",
        silentLogger,
      ),
    },
    silentLogger,
  );
  t.after(() => listeners.close());
  for (const [name, port] of Object.entries(ports)) {
    for (const protocol of name === "grpc" ? ["h2"] : ["http/1.1", "h2"]) {
      const offered = { ALPNProtocols: [protocol] };
      const served = name !== "grpc" && protocol === "h2" ? `${name} over HTTP/2` : name;
      assert.equal(await ask(harness, port, good, offered), served);
      assert.match(await ask(harness, port, revoked, offered), /^refused/, name);
      assert.match(await ask(harness, port, undefined, offered), /^refused/, name);
    }
  }
  const elsewhere = await harness.ca.issue({ name: "elsewhere", hosts: ["192.0.2.1"] });
  const offered = { ALPNProtocols: ["http/1.1"] };
  assert.equal(await ask(harness, ports.http, elsewhere, offered), "http");
  assert.match(await ask(harness, ports.metrics, elsewhere, offered), /^refused/, "another address's");
  const old = { ALPNProtocols: ["h2"], maxVersion: "TLSv1.2", ciphers: "ECDHE-ECDSA-AES128-SHA" } as const;
  assert.match(await ask(harness, ports.grpc, good, old), /^refused/, "a suite that HTTP/2 prohibits");
});

test("one address serves both plaintext and TLS, and requires a client certificate over TLS", async (t) => {
  const harness = await createHarness(t);
  const port = await freePort();
  const urls = `http://127.0.0.1:${port},https://127.0.0.1:${port}`;
  const decision = decide({
    argv: [`--listen-client-urls=${urls}`, `--advertise-client-urls=${urls}`],
    environment: {},
    readFile: () => new Uint8Array(),
  });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  /** An echo server, which shows that protocol detection loses no bytes. */
  const echoServer = (name: string) => ({
    serve: (socket: Socket) => socket.once("data", (data) => socket.end(`${name}: ${data}`)),
  });
  const listeners = await openListeners(
    decision.config,
    {
      grpc: echoServer("grpc") as unknown as GrpcServer,
      http: echoServer("http") as unknown as MemberHttpServer,
      metrics: echoServer("metrics") as unknown as MemberHttpServer,
      overHttp2: {
        http: echoServer("http over HTTP/2") as unknown as GrpcServer,
        metrics: echoServer("metrics over HTTP/2") as unknown as GrpcServer,
      },
      tls: await Credentials.open(harness.settings, "server", silentLogger),
    },
    silentLogger,
  );
  t.after(() => listeners.close());
  const good = await harness.ca.issue({ name: "good" });
  const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  for (const [protocol, name, request] of [
    ["h2", "grpc", preface],
    ["http/1.1", "http", "GET / HTTP/1.1\r\n\r\n"],
  ] as const) {
    const offered = { ALPNProtocols: [protocol] };
    const write = (socket: Socket): boolean => socket.write(request);
    assert.equal(await ask(harness, port, good, offered, write), `${name}: ${request}`);
    assert.match(await ask(harness, port, undefined, offered, write), /^refused/);
    const plain = connect({ port, host: "127.0.0.1" });
    write(plain);
    assert.equal(Buffer.concat(await plain.toArray()).toString(), `${name}: ${request}`);
  }
});

test("closes connections that never start a TLS handshake, and serves other clients meanwhile", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { handshakeTimeoutMs: 1_000 });
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const silent = Array.from({ length: silentCount }, () => connect({ port, host: "127.0.0.1" }));
  const closed = silent.map(async (socket) => {
    socket.on("error", () => socket.destroy());
    socket.resume();
    await once(socket, "close");
  });
  assert.equal(await ask(harness, port, await harness.ca.issue({ name: "client" })), "hello h2");
  // The server has accepted the earlier connections by now.
  t.mock.timers.tick(1_000);
  await Promise.all(closed);
  assert.equal(harness.warnings.length, silentCount);
});
