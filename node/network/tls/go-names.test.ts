import assert from "node:assert/strict";
import { test } from "node:test";
import { ciphersOf } from "./go-names.ts";
import { ask, createHarness, serve } from "./testing/harness.ts";

test("cipher suites without forward secrecy are rejected unless --cipher-suites names them", async (t) => {
  const harness = await createHarness(t);
  // With an ECDSA key, a server could never negotiate RSA key exchange, regardless of its suites.
  const pair = await harness.ca.issue({ name: "rsa", hosts: ["127.0.0.1"], rsaBits: 2048 });
  const client = await harness.ca.issue({ name: "client" });
  const offer = (port: number, ciphers: string) =>
    ask(harness, port, client, { maxVersion: "TLSv1.2", ciphers });

  const byDefault = await serve(t, harness, pair);
  assert.equal(await offer(byDefault, "ECDHE-RSA-AES128-GCM-SHA256"), "hello h2");
  assert.match(await offer(byDefault, "kRSA:@SECLEVEL=0"), /^refused: .*HANDSHAKE_FAILURE/);

  const named = await serve(t, harness, { ...pair, ciphers: ciphersOf(["TLS_RSA_WITH_AES_128_GCM_SHA256"]) });
  assert.equal(await offer(named, "kRSA:@SECLEVEL=0"), "hello h2");
});
