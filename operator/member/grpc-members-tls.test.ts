import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { createServer } from "node:tls";
import { createPki } from "../../node/common/pki/issuer.ts";
import { GrpcMembers } from "./grpc-members.ts";

const pki = createPki();
const validity = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 3_600_000 };

/** Returns the server name that the operator sent if it accepted a certificate for `host`, and otherwise undefined. */
async function acceptedWith(t: TestContext, host: string, serverName: string): Promise<unknown> {
  const ca = await pki.createCa("ca", validity);
  const { certPem, keyPem } = await pki.issue(ca, { commonName: "member", hosts: [host], ...validity });
  let sent: unknown;
  const server = createServer({ cert: certPem, key: keyPem, ALPNProtocols: ["h2"] }, (socket) => {
    socket.on("error", () => {});
    // A client sends HTTP/2's preface only after it has accepted the certificate.
    socket.once("data", () => {
      sent = socket.servername;
      socket.destroy();
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const members = new GrpcMembers();
  t.after(() => {
    members.close();
    server.close();
  });
  await members.probeMember({
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    tls: { caPem: ca.certPem, certPem: "", keyPem: "", serverName },
  });
  return sent;
}

test("the client sends a member's host name as the TLS server name, and rejects a certificate for another name", async (t) => {
  assert.equal(await acceptedWith(t, "c-0.example", "c-0.example"), "c-0.example");
  assert.equal(await acceptedWith(t, "c-1.example", "c-0.example"), undefined);
});

test("an IP address is checked against the certificate, but is not sent as the TLS server name", async (t) => {
  assert.equal(await acceptedWith(t, "127.0.0.1", "127.0.0.1"), "address.invalid");
  assert.equal(await acceptedWith(t, "127.0.0.2", "127.0.0.1"), undefined);
  assert.equal(await acceptedWith(t, "address.invalid", "127.0.0.1"), undefined);
});
