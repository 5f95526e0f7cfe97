// Checks issued certificates against Node's own TLS and X.509.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import type { AddressInfo } from "node:net";
import { before, type TestContext, test } from "node:test";
import { connect, createServer, type TLSSocket } from "node:tls";
import { createPki } from "../../node/common/pki/issuer.ts";
import type { KeyPair } from "../../node/common/pki/port.ts";
import { casOf, readPem, signerOf } from "./read.ts";

const pki = createPki();
const now = Date.now();
const validity = { notBeforeMs: now - 3_600_000, notAfterMs: now + 90 * 86_400_000 };
const hosts = ["c-0.c-peer.default.svc", "*.example.com", "localhost", "127.0.0.1", "::1"];

let [issuingCa, other, server, client]: KeyPair[] = [];

before(async () => {
  issuingCa = await pki.createCa("one", validity);
  other = await pki.createCa("two", validity);
  server = await pki.issue(issuingCa, { commonName: "c-0", hosts, ...validity });
  client = await pki.issue(issuingCa, { commonName: "client", hosts: [], ...validity });
});

/** Returns the outcome of a connection to a server that requires client certificates from the given CAs. */
async function outcome(
  t: TestContext,
  options: {
    readonly trusts: string;
    readonly shows: KeyPair;
    readonly serverTrusts: string;
    readonly name: string;
  },
): Promise<string> {
  assert.ok(server);
  const listening = createServer({
    cert: server.certPem,
    key: server.keyPem,
    ca: options.serverTrusts,
    requestCert: true,
    rejectUnauthorized: true,
  });
  listening.on("secureConnection", (socket: TLSSocket) => socket.end("hello"));
  await new Promise<void>((resolve) => listening.listen(0, "127.0.0.1", resolve));
  t.after(() => listening.close());
  return new Promise((resolve) => {
    const socket = connect({
      host: "127.0.0.1",
      port: (listening.address() as AddressInfo).port,
      servername: options.name,
      ca: options.trusts,
      cert: options.shows.certPem,
      key: options.shows.keyPem,
    });
    socket.on("data", (bytes) => resolve(String(bytes)));
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    socket.on("close", () => resolve("closed"));
  });
}

test("mutual TLS succeeds only if both ends trust the CA and the server name matches", async (t) => {
  assert.ok(issuingCa && other && client);
  const [one, two] = [issuingCa.certPem, other.certPem];
  const good = { trusts: one, shows: client, serverTrusts: one, name: "c-0.c-peer.default.svc" };
  assert.equal(await outcome(t, good), "hello");
  assert.equal(await outcome(t, { ...good, trusts: two + one, serverTrusts: one + two }), "hello");
  assert.equal(await outcome(t, { ...good, name: "any.example.com" }), "hello");
  assert.equal(await outcome(t, { ...good, name: "c-1.c-peer.default.svc" }), "ERR_TLS_CERT_ALTNAME_INVALID");
  assert.notEqual(await outcome(t, { ...good, trusts: two }), "hello");
  assert.notEqual(await outcome(t, { ...good, serverTrusts: two }), "hello");
});

test("a leaf certificate has its DNS names, IP addresses and both key usages, and only the CA may sign", () => {
  assert.ok(issuingCa && server);
  const leaf = new X509Certificate(server.certPem);
  for (const name of hosts.filter((host) => /[a-z]/.test(host) && !host.startsWith("*")))
    assert.equal(leaf.checkHost(name), name);
  assert.equal(leaf.checkIP("127.0.0.1"), "127.0.0.1");
  assert.equal(leaf.checkIP("::1"), "::1");
  assert.equal(leaf.ca, false);
  assert.deepEqual(leaf.keyUsage, ["1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"]);
  assert.equal(leaf.validToDate.getTime(), Math.floor(validity.notAfterMs / 1_000) * 1_000);
  assert.equal(new X509Certificate(issuingCa.certPem).ca, true);
});

test("parses a Secret's PEM files, and reports each way in which they can be invalid", () => {
  assert.ok(issuingCa && other && server && client);
  const files = { certPem: server.certPem, keyPem: server.keyPem, caPem: other.certPem + issuingCa.certPem };
  const content = readPem(files);
  assert.ok(content.isValid);
  assert.equal(casOf(files.caPem).length, 2);
  assert.equal(signerOf(files.certPem, casOf(files.caPem)), casOf(issuingCa.certPem)[0]?.fingerprint);
  const problems = [
    { ...files, certPem: undefined },
    { ...files, caPem: "" },
    { ...files, certPem: files.certPem.replace(/\n.{8}/, "\n????????") },
    { ...files, keyPem: undefined },
    { ...files, keyPem: "spoilt" },
    { ...files, keyPem: client.keyPem },
    { ...files, caPem: other.certPem },
    { ...files, caPem: issuingCa.certPem + other.certPem.slice(0, 100) },
    { ...files, caPem: other.certPem.slice(40) + issuingCa.certPem },
  ].map((given) => {
    const read = readPem(given);
    return read.isValid ? "sound" : read.problem;
  });
  assert.deepEqual(problems, [
    "tls.crt is missing",
    "ca.crt contains no PEM certificate",
    "tls.crt contains a certificate that cannot be parsed",
    "tls.key is missing",
    "tls.key contains no valid private key",
    "tls.key does not match tls.crt",
    "tls.crt is not signed by any certificate in ca.crt",
    "ca.crt contains a certificate without its BEGIN or END line",
    "ca.crt contains a certificate without its BEGIN or END line",
  ]);
});
