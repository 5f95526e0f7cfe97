import assert from "node:assert/strict";
import { test } from "node:test";
import { type EndpointUrl, parseUrls } from "../config/values.ts";
import { bindAddress, listenError } from "./listen-address.ts";

function urlsOf(text: string): readonly EndpointUrl[] {
  const parsed = parseUrls(text);
  assert.ok(parsed.ok, text);
  return parsed.value;
}

/** Returns the bind address for each URL of a comma-separated list. */
function bound(text: string): readonly unknown[] {
  const urls = urlsOf(text);
  return urls.map((url) => bindAddress(url, urls));
}

test("0.0.0.0 also listens on IPv6, as in Go", () => {
  assert.deepEqual(bound("http://0.0.0.0:2379"), [{ port: 2379 }]);
  assert.deepEqual(bound("http://127.0.0.1:2379"), [{ host: "127.0.0.1", port: 2379 }]);
});

test("0.0.0.0 binds only IPv4 if another URL uses an IPv6 address with the same port", () => {
  assert.deepEqual(bound("http://0.0.0.0:2379,http://[::1]:2379,http://[::1]:2381,http://0.0.0.0:2380"), [
    { host: "0.0.0.0", port: 2379 },
    { port: 2380 },
    { host: "::1", port: 2379 },
    { host: "::1", port: 2381 },
  ]);
});

test("[::] binds only IPv6 if another URL uses an IPv4 address with the same port", () => {
  for (const host of ["0.0.0.0", "127.0.0.1", "localhost"]) {
    const [ipv4, ipv6] = [
      { host: host.replace("localhost", "127.0.0.1"), port: 2379 },
      { host: "::", port: 2379, ipv6Only: true },
    ];
    assert.deepEqual(new Set(bound(`http://${host}:2379,http://[::]:2379`)), new Set([ipv4, ipv6]));
  }
  assert.deepEqual(bound("http://127.0.0.1:2380,http://[::]:2379").at(-1), { port: 2379 });
  assert.deepEqual(bound("http://127.0.0.1:0,http://[::]:0").at(-1), { port: 0 });
});

test("an error names an IPv6 address in brackets", () => {
  const [url] = urlsOf("http://[::1]:2379");
  assert.ok(url);
  const inUse = Object.assign(new Error("in use"), { code: "EADDRINUSE" });
  assert.equal(listenError(url, inUse).message, "listen tcp [::1]:2379: bind: address already in use");
});
