// Node returns null for the certificate and the cipher suite of a TLS socket that has been destroyed.
import assert from "node:assert/strict";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { ask, makeBed, serve } from "../tls/testing/bed.ts";
import { commonNameOf } from "./common-name.ts";

test("a client that has disconnected before its first request was looked at has no common name", async (t) => {
  const bed = await makeBed(t);
  const accepted = Promise.withResolvers<TLSSocket>();
  const port = await serve(t, bed, {}, { onConnection: accepted.resolve });
  const closed = ask(bed, port, await bed.ca.issue({ name: "client" }));
  const socket = await accepted.promise;
  socket.destroy();
  assert.equal(commonNameOf(socket), undefined);
  await closed;
});

test("a connection that breaks while its certificate is verified is not handed on", async (t) => {
  const bed = await makeBed(t);
  const { getPeerCertificate } = TLSSocket.prototype;
  t.mock.method(TLSSocket.prototype, "getPeerCertificate", function (this: TLSSocket, isDetailed: boolean) {
    // Verification is asynchronous, and can end between the socket's destruction and its close event.
    queueMicrotask(() => this.destroy());
    return getPeerCertificate.call(this, isDetailed);
  });
  const onConnection = t.mock.fn();
  const port = await serve(t, bed, {}, { onConnection });
  assert.match(await ask(bed, port, await bed.ca.issue({ name: "client" })), /^refused/);
  assert.equal(onConnection.mock.callCount(), 0);
});
