import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { hostLookups } from "../../lib/net/host-lookups.ts";
import { installLookup } from "../../lib/net/lookup.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { freePort } from "../../lib/testing/scratch.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import { createHarness, serve } from "./testing/harness.ts";

/** Servers listen at the second address only. */
function resolveToTwoAddresses(t: TestContext): void {
  installLookup();
  t.mock.method(hostLookups, "addressesOf", async () => ["127.0.0.2", "127.0.0.1"]);
}

test("a peer is reached at its second address after ECONNREFUSED at the first", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { onConnection: (socket) => socket.pipe(socket) });
  const credentials = await Credentials.open(harness.settings, "client", silentLogger);
  resolveToTwoAddresses(t);
  const socket = connectWith(credentials, { serverName: "127.0.0.1" })(new URL(`https://peer.test:${port}`));
  t.after(() => socket.destroy());
  socket.write("hello");
  assert.equal(String(await once(socket, "data")), "hello");
});

test("the dialer verifies the certificate at a peer's second address, and sends a TLS alert when it rejects the certificate", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { onConnection: (socket) => socket.resume() });
  const credentials = await Credentials.open(harness.settings, "client", silentLogger);
  resolveToTwoAddresses(t);
  const [error] = await once(connectWith(credentials)(new URL(`https://peer.test:${port}`)), "error");
  assert.match(String(error), /x509: certificate relies on legacy Common Name/);
  await eventually(() =>
    harness.warnings.some((text) => text.includes("remote error: tls: bad certificate")),
  );
});

test("when every address fails with ECONNREFUSED, the error lists them all", async (t) => {
  const credentials = await Credentials.open((await createHarness(t)).settings, "client", silentLogger);
  const port = await freePort();
  resolveToTwoAddresses(t);
  for (const scheme of ["http", "https"]) {
    const [error] = await once(connectWith(credentials)(new URL(`${scheme}://peer.test:${port}`)), "error");
    assert.match(String(error), /ECONNREFUSED 127\.0\.0\.2.*ECONNREFUSED 127\.0\.0\.1/);
  }
});
