import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { ReleaseCache } from "./release.ts";

test("caches a member's version until its container restarts, and retries a failed read after a minute", async (t) => {
  let [version, status, requests, nowMs] = ["0.6.0", 200, 0, 0];
  const server = createServer((_, response) => {
    requests++;
    response.writeHead(status).end(`etcdlike_build_info{version="${version}"} 1\n`);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => void server.close());
  const cache = new ReleaseCache({ nowMs: () => nowMs });
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const read = async (run: string) => [await cache.read(address, run), requests];

  assert.deepEqual(await read("a"), ["0.6.0", 1]);
  [version, nowMs] = ["0.7.0", 3_600_000];
  assert.deepEqual(await read("a"), ["0.6.0", 1]);
  status = 503;
  assert.deepEqual(await read("b"), [undefined, 2]);
  status = 200;
  assert.deepEqual(await read("b"), [undefined, 2]);
  nowMs += 60_000;
  assert.deepEqual(await read("b"), ["0.7.0", 3]);
});
