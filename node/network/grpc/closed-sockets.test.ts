// Node returns null for the certificate and the cipher suite of a TLS socket that has been destroyed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { commonNameOf } from "../../lib/net/remote-client.ts";
import { ask, createHarness, serve } from "../tls/testing/harness.ts";

test("a client that disconnects before its first request is handled has no common name", async (t) => {
  const harness = await createHarness(t);
  const accepted = Promise.withResolvers<TLSSocket>();
  const port = await serve(t, harness, {}, { onConnection: accepted.resolve });
  const closed = ask(harness, port, await harness.ca.issue({ name: "client" }));
  const socket = await accepted.promise;
  socket.destroy();
  assert.equal(commonNameOf(socket), undefined);
  await closed;
});

test("a connection that is destroyed during certificate verification does not reach the handler", async (t) => {
  const harness = await createHarness(t);
  const { getPeerCertificate } = TLSSocket.prototype;
  t.mock.method(TLSSocket.prototype, "getPeerCertificate", function (this: TLSSocket, isDetailed: boolean) {
    // Verification is asynchronous, and can finish between the socket's destruction and its close event.
    queueMicrotask(() => this.destroy());
    return getPeerCertificate.call(this, isDetailed);
  });
  const onConnection = t.mock.fn();
  const port = await serve(t, harness, {}, { onConnection });
  assert.match(await ask(harness, port, await harness.ca.issue({ name: "client" })), /^refused/);
  assert.equal(onConnection.mock.callCount(), 0);
});
