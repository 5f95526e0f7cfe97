import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { call } from "./call.ts";
import { Dialer } from "./dialer.ts";
import { defaultLimits } from "./settings.ts";
import { UrlPicker } from "./url-picker.ts";

test("requests to unusable peer URLs fail asynchronously instead of throwing", async (t) => {
  const dialer = new Dialer();
  t.after(() => dialer.close());
  const timeouts = { dialTimeoutMs: 60_000, idleTimeoutMs: 60_000 };
  for (const urls of [
    [],
    [""],
    ["http://[::1%25lo]:1"],
    ["http://localhost:99999"],
    ["https://localhost:1"],
  ]) {
    const url = new UrlPicker(urls).get();
    const wanted = { url, path: "/", method: "GET", headers: {}, pool: "stream", ...timeouts } as const;
    await assert.rejects(call(dialer, wanted).response, /cannot use the peer URL|only http is set up/);
  }
});

test("a URL without a host means localhost, as in Go", () => {
  assert.equal(new UrlPicker(["http://:2380"]).get().host, "localhost:2380");
});

test("an idle connection is kept for longer than the interval between probes, but not until the peer closes it", async (t) => {
  const { readTimeoutMs, probeIntervalMs } = defaultLimits;
  const server = createServer({ keepAliveTimeout: readTimeoutMs }, (_request, response) => response.end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const dialer = new Dialer({ connect: () => socket });
  t.after(() => {
    dialer.close();
    server.close();
  });
  const timeouts = { dialTimeoutMs: 60_000, idleTimeoutMs: 60_000 };
  const url = new URL("http://peer:2380");
  await call(dialer, { url, path: "/", method: "GET", headers: {}, pool: "request", ...timeouts }).response;
  await setImmediate();
  const { timeout = 0 } = socket;
  assert.ok(timeout > probeIntervalMs && timeout < readTimeoutMs, `${timeout}`);
});
