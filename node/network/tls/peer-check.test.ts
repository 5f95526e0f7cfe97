// Tests how a member verifies the certificates of the peers that it dials.

import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import type { TlsSettings } from "./settings.ts";
import { createHarness, serve, type TlsHarness } from "./testing/harness.ts";
import { TestCa } from "./testing/test-ca.ts";

/** Dials with these settings. Returns everything that the server sent, or the connection's error. */
async function dial(
  harness: TlsHarness,
  port: number,
  changes: Partial<TlsSettings>,
  serverName?: string,
): Promise<string> {
  const credentials = await Credentials.open({ ...harness.settings, ...changes }, "client", silentLogger);
  const socket = connectWith(credentials, { serverName })(new URL(`https://127.0.0.1:${port}`));
  return socket.toArray().then(
    (chunks) => Buffer.concat(chunks).toString(),
    (error: Error) => `rejected: ${error.message}`,
  );
}

test("a dialed peer must have an allowed common name or host name", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const rejection = "rejected: client certificate authentication failed";
  assert.equal(await dial(harness, port, { allowedCns: ["root", "server"] }), "hello http/1.1");
  assert.equal(await dial(harness, port, { allowedCns: ["root"] }), rejection);
  assert.equal(await dial(harness, port, { allowedHostnames: ["127.0.0.1"] }), "hello http/1.1");
  assert.equal(await dial(harness, port, { allowedHostnames: ["root.example"] }), rejection);
});

test("a dialed peer is rejected if its certificate is for another address or from another CA", async (t) => {
  const harness = await createHarness(t);
  const elsewhere = await harness.ca.issue({ name: "elsewhere", hosts: ["192.0.2.1"] });
  const port = await serve(t, harness, elsewhere);
  assert.match(
    await dial(harness, port, {}),
    /^rejected: x509: certificate is valid for 192\.0\.2\.1, not 127\.0\.0\.1$/,
  );
  const other = await TestCa.create(harness.dir, "other");
  assert.match(await dial(harness, port, { trustedCaFile: other.caFile }), /^rejected/);
});

test("members found by DNS discovery may have certificates for their common domain", async (t) => {
  const harness = await createHarness(t);
  const common = await harness.ca.issue({ name: "common", hosts: ["example.test"] });
  const port = await serve(t, harness, common);
  assert.equal(await dial(harness, port, {}, "example.test"), "hello http/1.1");
  assert.match(await dial(harness, port, {}, "other.test"), /^rejected: x509: .* not other\.test$/);
  assert.match(await dial(harness, port, {}), /^rejected: x509: /);
});
