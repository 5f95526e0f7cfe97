// The S3 store behind a forward proxy. The proxy and the server both listen on loopback.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener, request as send } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { hostLookups } from "../../../lib/net/host-lookups.ts";
import { installLookup } from "../../../lib/net/lookup.ts";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { TestCa } from "../../../network/tls/testing/test-ca.ts";
import { listen } from "../testing/mock-server.ts";
import { openS3 } from "./bucket.ts";

/** For bodies of 2 MiB or more, the SDK opens a separate connection unless it has been given an agent. */
const largeBody = new Uint8Array(3 << 20);

const respondAsEmptyBucket: RequestListener = ({ method }, response) => {
  if (method === "PUT") response.writeHead(200, { etag: '"e"' }).end();
  else response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>");
};

/** `writeWith` writes a file, and returns for each request to the server whether it came through the proxy. */
async function serverBehindProxy(t: TestContext, scheme: "http" | "https", host = "127.0.0.1") {
  const proxyPorts = new Set<number | undefined>();
  const requests: string[] = [];
  const respond: RequestListener = (request, response) => {
    const isProxied = request.headers.via !== undefined || proxyPorts.has(request.socket.remotePort);
    requests.push(`${request.method} ${isProxied ? "proxied" : "direct"}`);
    request.resume().on("end", () => respondAsEmptyBucket(request, response));
  };
  const port = await listen(
    t,
    scheme === "http" ? createServer(respond) : createTlsServer(await certificate(t), respond),
  );
  const proxy = createServer((request, response) => {
    const { method, url = "", headers } = request;
    const forwarded = send(url, { method, headers: { ...headers, via: "proxy" }, agent: false }, (from) =>
      from.pipe(response.writeHead(from.statusCode ?? 502, from.headers)),
    );
    request.pipe(forwarded);
  }).on("connect", (_request, client) => {
    const tunnel = connect(port, "127.0.0.1", () => {
      proxyPorts.add(tunnel.localPort);
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(client, tunnel, client, () => {});
    });
  });
  const proxyUrl = `http://127.0.0.1:${await listen(t, proxy)}`;
  const server = { endpoint: `${scheme}://${host}:${port}`, region: "us-east-1", isPathStyle: true };
  async function writeWith(variables: Readonly<Record<string, string>>): Promise<readonly string[]> {
    process.env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret", ...variables };
    const store = openS3(
      { scheme: "s3", bucket: "backups", key: "a", servers: { s3: server } },
      new AbortController().signal,
    );
    assert.equal(await store.write([largeBody]), true);
    return requests.splice(0);
  }
  return { proxyUrl, writeWith };
}

/** The client trusts only the intermediate CA, as it may with NODE_EXTRA_CA_CERTS. */
async function certificate(t: TestContext) {
  const { issuer: ca } = await (await TestCa.create(scratchDir(t))).intermediate("intermediate");
  setDefaultCACertificates([readFileSync(ca.caFile, "utf8")]);
  const { certFile, keyFile } = await ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  return { cert: readFileSync(certFile), key: readFileSync(keyFile) };
}

for (const [scheme, variable, other] of [
  ["http", "HTTP_PROXY", "HTTPS_PROXY"],
  ["https", "HTTPS_PROXY", "HTTP_PROXY"],
] as const) {
  test(`requests to an ${scheme} endpoint use ${variable}, unless NO_PROXY names the host`, async (t) => {
    const { proxyUrl, writeWith } = await serverBehindProxy(t, scheme);
    const direct = ["HEAD direct", "GET direct", "PUT direct"];
    assert.deepEqual(await writeWith({ [variable]: proxyUrl }), [
      "HEAD proxied",
      "GET proxied",
      "PUT proxied",
    ]);
    assert.deepEqual(await writeWith({ [variable]: proxyUrl, NO_PROXY: "127.0.0.1" }), direct);
    assert.deepEqual(await writeWith({ [other]: proxyUrl }), direct);
  });
}

test("the error for a malformed proxy URL does not show its password", async (t) => {
  const { writeWith } = await serverBehindProxy(t, "http");
  await assert.rejects(writeWith({ HTTP_PROXY: "http://user:hunter2@127.0.0.1:port" }), {
    message: "HTTPS_PROXY or HTTP_PROXY is not a valid URL",
  });
});

test("an entry of NO_PROXY covers its subdomains", async (t) => {
  installLookup();
  t.mock.method(hostLookups, "addressesOf", async () => ["127.0.0.1"]);
  const { proxyUrl, writeWith } = await serverBehindProxy(t, "http", "s3.example.invalid");
  const routeWith = async (NO_PROXY: string) => (await writeWith({ HTTP_PROXY: proxyUrl, NO_PROXY }))[0];
  for (const list of ["example.invalid", "other, example.invalid", ".example.invalid", "*"])
    assert.equal(await routeWith(list), "HEAD direct", list);
  assert.equal(await routeWith("ample.invalid"), "HEAD proxied");
});

test("HTTP_PROXY takes precedence over an http_proxy that the platform has added", async (t) => {
  const { proxyUrl, writeWith } = await serverBehindProxy(t, "http");
  const proxied = ["HEAD proxied", "GET proxied", "PUT proxied"];
  assert.deepEqual(await writeWith({ HTTP_PROXY: proxyUrl, http_proxy: "http://127.0.0.1:1" }), proxied);
  assert.deepEqual(await writeWith({ http_proxy: proxyUrl }), proxied);
});

test("an upload that a gateway rejects with 417 is repeated without the Expect header", async (t) => {
  let storedBytes = 0;
  const gateway = createServer(async (request, response) => {
    storedBytes += (await buffer(request)).length;
    respondAsEmptyBucket(request, response);
  }).on("checkContinue", (_request, response) => response.writeHead(417).end());
  const server = {
    endpoint: `http://127.0.0.1:${await listen(t, gateway)}`,
    region: "us-east-1",
    isPathStyle: true,
  };
  process.env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
  const store = openS3(
    { scheme: "s3", bucket: "backups", key: "a", servers: { s3: server } },
    new AbortController().signal,
  );
  assert.equal(await store.write([largeBody]), true);
  assert.equal(storedBytes, largeBody.length);
});
