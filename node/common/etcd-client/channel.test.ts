// How a channel connects. The proxy is a stub on loopback that rejects every tunnel.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createTcpServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { Channel, connectTimeoutMs, isDirect } from "./channel.ts";

const bytes = { encode: () => new Uint8Array(), decode: () => undefined };
const method = { path: "/etcdserverpb.Maintenance/Status", request: bytes, response: bytes };

/** Sends a request to the host, which fails. Resolves to whether the proxy was asked for a tunnel. */
async function isProxied(t: TestContext, host: string, variable: string): Promise<boolean> {
  let isAsked = false;
  const proxy = createServer().on("connect", (_request, socket) => {
    isAsked = true;
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  const { port } = proxy.address() as AddressInfo;
  process.env = { [variable]: `http://127.0.0.1:${port}` };
  const channel = new Channel(`http://${host}:${port}`, { tls: undefined });
  await assert.rejects(channel.unary(method, undefined, { timeoutMs: 30_000 }));
  channel.close();
  return isAsked;
}

for (const variable of ["grpc_proxy", "https_proxy", "http_proxy"]) {
  test(`${variable} applies to a remote cluster, and not to loopback`, async (t) => {
    assert.equal(await isProxied(t, "etcd.invalid", variable), true);
    for (const host of ["127.0.0.1", "localhost", "[::1]"])
      assert.equal(await isProxied(t, host, variable), false);
  });
}

test("the name of a Kubernetes Service bypasses the proxy only inside a Pod", () => {
  const inPod = { KUBERNETES_SERVICE_HOST: "10.96.0.1" };
  for (const host of ["c-client.shop.svc", "etcd-0.etcd.shop.svc.cluster.local"])
    assert.deepEqual([isDirect(host, inPod), isDirect(host, {})], [true, false]);
  for (const host of ["etcd.svcs.example", "127.example", "localhost.example", "10.0.0.1"])
    assert.equal(isDirect(host, inPod), false);
});

test("a request starts another attempt to connect once a server has been silent for too long", async (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const server = createTcpServer((socket: Socket) => t.after(() => socket.destroy()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const channel = new Channel(`https://127.0.0.1:${(server.address() as AddressInfo).port}`, { tls: {} });
  const send = () => channel.unary(method, undefined, { timeoutMs: 10 * connectTimeoutMs });
  const first = assert.rejects(send(), { status: "UNAVAILABLE" });
  await once(server, "connection");
  t.mock.timers.tick(connectTimeoutMs);
  const second = assert.rejects(send(), { status: "UNAVAILABLE" });
  await Promise.all([first, once(server, "connection")]);
  channel.close();
  await second;
});
