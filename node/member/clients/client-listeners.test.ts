import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { decide } from "../../config/command-line.ts";
import type { MemberConfig } from "../../config/member-config.ts";
import { silentLogger } from "../../lib/log.ts";
import type { GrpcServer } from "../../network/grpc/server.ts";
import type { MemberHttpServer } from "../../network/http/server.ts";
import { type ListenerServers, openListeners } from "./client-listeners.ts";

function configOf(...argv: string[]): MemberConfig {
  const decision = decide({ argv, environment: {}, readFile: () => new Uint8Array() });
  assert.ok(decision.kind === "run", JSON.stringify(decision));
  return decision.config;
}

/** Stub servers that write their name and close the connection. */
function namedServers(): ListenerServers {
  const namedServer = (name: string) => ({
    serve: (socket: Socket) => socket.end(name),
    stop: async () => {},
  });
  return {
    grpc: namedServer("grpc") as unknown as GrpcServer,
    http: namedServer("http") as unknown as MemberHttpServer,
    metrics: namedServer("metrics") as unknown as MemberHttpServer,
    overHttp2: {
      http: namedServer("http over HTTP/2") as unknown as GrpcServer,
      metrics: namedServer("metrics over HTTP/2") as unknown as GrpcServer,
    },
    tls: undefined,
  };
}

async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  for (const server of servers) server.close();
  return ports;
}

async function firstResponse(target: { port: number } | { path: string }, text: string): Promise<string> {
  const socket = connect("port" in target ? { ...target, host: "127.0.0.1" } : target);
  socket.write(text);
  return Buffer.concat(await socket.toArray()).toString();
}

const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const get = "GET / HTTP/1.1\r\n\r\n";

test("the client, client HTTP and metrics URLs each serve only their own kind of traffic", async () => {
  const [client, http, metrics] = (await freePorts(3)) as [number, number, number];
  const listeners = await openListeners(
    configOf(
      `--listen-client-urls=http://localhost:${client}`,
      `--advertise-client-urls=http://localhost:${client}`,
      `--listen-client-http-urls=http://127.0.0.1:${http}`,
      `--listen-metrics-urls=http://127.0.0.1:${metrics}`,
    ),
    namedServers(),
    silentLogger,
  );
  try {
    assert.equal(await firstResponse({ port: client }, preface), "grpc");
    assert.equal(await firstResponse({ port: client }, get), "");
    assert.equal(await firstResponse({ port: http }, get), "http");
    assert.equal(await firstResponse({ port: metrics }, get), "metrics");
    // Without TLS, HTTP/2 is served only for gRPC.
    for (const port of [http, metrics]) assert.equal(await firstResponse({ port }, preface), "");
  } finally {
    listeners.close();
  }
});

test("one listener serves both gRPC and HTTP, and replaces a stale unix socket file", async () => {
  const dir = mkdtempSync(join(tmpdir(), "etcdlike-listen-"));
  const path = join(dir, "client.sock");
  const config = configOf(`--listen-client-urls=unix://${path}`, `--advertise-client-urls=unix://${path}`);
  try {
    const first = await openListeners(config, namedServers(), silentLogger);
    assert.equal(await firstResponse({ path }, preface), "grpc");
    assert.equal(await firstResponse({ path }, get), "http");
    first.close();
    const second = await openListeners(config, namedServers(), silentLogger);
    assert.equal(await firstResponse({ path }, get), "http");
    second.close();
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("fails with an error that names the address in use, and closes the other listeners", async () => {
  const taken = createServer().listen(0, "127.0.0.1");
  await once(taken, "listening");
  const { port } = taken.address() as AddressInfo;
  const [free] = (await freePorts(1)) as [number];
  // The URLs are sorted as strings, as in etcd, so that order decides when the free port is bound.
  const urls = [`http://127.0.0.1:${free}`, `http://127.0.0.1:${port}`].join(",");
  try {
    await assert.rejects(
      openListeners(
        configOf(`--listen-client-urls=${urls}`, `--advertise-client-urls=${urls}`),
        namedServers(),
        silentLogger,
      ),
      { message: `listen tcp 127.0.0.1:${port}: bind: address already in use` },
    );
    const refused = request({ port: free, host: "127.0.0.1" }).end();
    const [error] = (await once(refused, "error")) as [NodeJS.ErrnoException];
    assert.equal(error.code, "ECONNREFUSED");
  } finally {
    taken.close();
  }
});

test("rejects invalid combinations of listen URLs with etcd's error messages", async () => {
  const [port, other] = (await freePorts(2)) as [number, number];
  const plain = `http://127.0.0.1:${port}`;
  const secure = `https://127.0.0.1:${other}`;
  const client = (url: string) => [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`];
  for (const [flags, message] of [
    [
      client(secure),
      `TLS key/cert (--cert-file, --key-file) must be provided for client url ${secure} with HTTPS scheme`,
    ],
    [
      [...client(plain), `--listen-metrics-urls=${secure}`],
      "client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url",
    ],
    [
      [...client(plain), `--listen-client-http-urls=${plain}`],
      `cannot bind both --listen-client-urls and --listen-client-http-urls on the same url ${plain}`,
    ],
  ] as const) {
    await assert.rejects(openListeners(configOf(...flags), namedServers(), silentLogger), { message });
  }
});
