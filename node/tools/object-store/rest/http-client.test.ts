import assert from "node:assert/strict";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { beforeEach, test } from "node:test";
import { setDefaultCACertificates } from "node:tls";
import { timeoutsMs } from "../agents.ts";
import { openStore, parseLocation } from "../location.ts";
import { failureOf, listen, type Rule, startMock } from "../testing/mock-server.ts";
import { HttpClient, type Request } from "./http-client.ts";

beforeEach(() => {
  process.env = {};
});

const get = (url: string) => (): Request => ({ method: "GET", server: new URL(url), path: "/", headers: {} });

test("repeats a request after a lost connection and throttling, but not after a rejection", async (t) => {
  const responses: ReturnType<Rule>[] = ["drop", { status: 429 }, { status: 403 }, { status: 403 }];
  const { url, requests } = await startMock(t, () => responses.shift() ?? { status: 200 });
  const client = new HttpClient();
  const outcomes = [await client.send(get(url)), await client.send(get(url))];
  assert.deepEqual(
    outcomes.map(({ status, wasRetried }) => `${status} ${wasRetried}`),
    ["403 true", "403 false"],
  );
  assert.equal(requests.length, 4);
});

test("returns the last response if the server stays busy", async (t) => {
  const { url, requests } = await startMock(t, () => ({ status: 503 }));
  t.mock.method(Math, "random", () => 0);
  assert.deepEqual([(await new HttpClient().send(get(url))).status, requests.length], [503, 5]);
});

test("an abort ends the pause that the server has asked for", async (t) => {
  const { url, requests } = await startMock(t, () => ({ status: 503, headers: { "retry-after": "3600" } }));
  await assert.rejects(new HttpClient().send(get(url), { signal: AbortSignal.timeout(1_000) }), /abort/i);
  assert.ok(requests.length <= 1);
});

test("repeats a request to which the server does not respond", async (t) => {
  t.mock.property(timeoutsMs, "socketTimeout", 300);
  let count = 0;
  const server = createServer((_request, response) => void (count++ > 0 && response.end()));
  assert.equal((await new HttpClient().send(get(`http://127.0.0.1:${await listen(t, server)}`))).status, 200);
});

test("follows no redirect, and rejects an endless response and an unknown CA at once", async (t) => {
  const moved = await startMock(t, () => ({ status: 307, headers: { location: "/other" } }));
  assert.equal((await new HttpClient().send(get(moved.url))).status, 307);
  const huge = await startMock(t, () => ({ status: 200, body: "a".repeat(9 << 20) }));
  await assert.rejects(new HttpClient().send(get(huge.url)), /the response exceeds/);
  assert.equal(huge.requests.length, 1);
  const secure = await startMock(t, () => ({ status: 200 }), []);
  setDefaultCACertificates([]);
  let attempts = 0;
  const counted = () => {
    attempts++;
    return get(secure.url)();
  };
  await assert.rejects(new HttpClient().send(counted), /certificate/);
  assert.equal(attempts, 1);
});

test("an upload that a gateway rejects with 417 is repeated without the Expect header", async (t) => {
  const gateway = createServer(async (request, response) =>
    response.end(String((await buffer(request)).length)),
  );
  gateway.on("checkContinue", (_request, response) => response.writeHead(417).end());
  const url = `http://127.0.0.1:${await listen(t, gateway)}`;
  const { text } = await new HttpClient().send(() => ({
    ...get(url)(),
    method: "PUT",
    body: new Uint8Array(1 << 20),
  }));
  assert.equal(text, String(1 << 20));
});

test("the error for a tunnel that the proxy rejects does not show the proxy's password", async (t) => {
  const proxy = createServer().on("connect", (_request, client) => client.end("HTTP/1.1 407 Who\r\n\r\n"));
  const HTTPS_PROXY = `http://user:hunter2@127.0.0.1:${await listen(t, proxy)}`;
  process.env = {
    HTTPS_PROXY,
    AZURE_STORAGE_KEY: "a2V5",
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: "key",
  };
  const servers = { s3: { endpoint: undefined, region: "us-east-1", isPathStyle: false } };
  for (const uri of ["azure://account/backups/a", "s3://backups/a"]) {
    const error = await failureOf((await openStore(parseLocation(uri, servers))).exists());
    assert.match(error.message, /407/);
    assert.doesNotMatch(error.message, /hunter2/);
  }
});
