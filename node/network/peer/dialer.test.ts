import assert from "node:assert/strict";
import { test } from "node:test";
import { call } from "./call.ts";
import { Dialer } from "./dialer.ts";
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
