// Tests TLS over loopback sockets, with generated certificates.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { test } from "node:test";
import type { ConnectionOptions } from "node:tls";
import { silentLogger } from "../../lib/log.ts";
import { eventually } from "../../lib/testing/eventually.ts";
import { Credentials } from "./credentials.ts";
import { ciphersOf, tlsVersionOf } from "./go-names.ts";
import { HostNames } from "./host-names.ts";
import { selfSignedFiles } from "./self-signed.ts";
import { ask, createHarness, serve } from "./testing/harness.ts";
import { TestCa } from "./testing/test-ca.ts";

test("a client with a certificate from the trusted CA is accepted, and negotiates its protocol with ALPN", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  assert.equal(await ask(harness, port, client), "hello h2");
  assert.equal(await ask(harness, port, client, { ALPNProtocols: ["http/1.1"] }), "hello http/1.1");
  assert.deepEqual(harness.warnings, []);
});

test("rejects a missing, untrusted or expired client certificate", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const other = await TestCa.create(harness.dir, "other");
  assert.match(await ask(harness, port), /^refused/);
  assert.match(await ask(harness, port, await other.issue({ name: "stranger" })), /^refused/);
  assert.match(
    await ask(harness, port, await harness.ca.issue({ name: "old", isExpired: true })),
    /^refused/,
  );
  assert.equal(harness.warnings.length, 3, harness.warnings.join("\n"));
});

test("accepts only certificates with an allowed common name or host name, if these are configured", async (t) => {
  const harness = await createHarness(t);
  const root = await harness.ca.issue({ name: "a", commonName: "root", hosts: ["a.example"] });
  const guest = await harness.ca.issue({ name: "b", commonName: "guest", hosts: ["b.example"] });
  const byCn = await serve(t, harness, { allowedCns: ["root", "admin"] });
  assert.equal(await ask(harness, byCn, root), "hello h2");
  assert.match(await ask(harness, byCn, guest), /^refused/);
  const byHost = await serve(t, harness, { allowedHostnames: ["b.example"] });
  assert.equal(await ask(harness, byHost, guest), "hello h2");
  assert.match(await ask(harness, byHost, root), /^refused/);
  assert.ok(harness.warnings.every((text) => text.endsWith("client certificate authentication failed")));
});

test("the client's IP address must match its certificate's SANs, if it has any", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, { checksClientAddress: true });
  assert.equal(
    await ask(harness, port, await harness.ca.issue({ name: "here", hosts: ["127.0.0.1"] })),
    "hello h2",
  );
  assert.equal(
    await ask(harness, port, await harness.ca.issue({ name: "name", hosts: ["localhost"] })),
    "hello h2",
  );
  assert.equal(await ask(harness, port, await harness.ca.issue({ name: "any" })), "hello h2");
  assert.match(
    await ask(harness, port, await harness.ca.issue({ name: "far", hosts: ["192.0.2.1"] })),
    /^refused/,
  );
});

test("a certificate is rejected as soon as it is added to the CRL", async (t) => {
  const harness = await createHarness(t);
  const crlFile = `${harness.dir}/revoked.crl`;
  await harness.ca.revoke(crlFile, []);
  const port = await serve(t, harness, { crlFile });
  const client = await harness.ca.issue({ name: "client" });
  const other = await harness.ca.issue({ name: "other" });
  assert.equal(await ask(harness, port, client), "hello h2");
  await harness.ca.revoke(crlFile, [client.serial]);
  assert.match(await ask(harness, port, client), /^refused/);
  assert.equal(await ask(harness, port, other), "hello h2");
});

test("an unreadable CRL rejects every client until it is fixed, as in etcd", async (t) => {
  const harness = await createHarness(t);
  const crlFile = `${harness.dir}/revoked.crl`;
  await harness.ca.revoke(crlFile, []);
  const port = await serve(t, harness, { crlFile });
  const client = await harness.ca.issue({ name: "client" });
  assert.equal(await ask(harness, port, client), "hello h2");
  writeFileSync(crlFile, "no list at all");
  for (let i = 0; i < 2; i++) assert.match(await ask(harness, port, client), /^refused/);
  rmSync(crlFile);
  assert.match(await ask(harness, port, client), /^refused/);
  assert.match(harness.warnings.join("\n"), /cannot load the list of revoked certificates/);
  assert.match(harness.warnings.join("\n"), /revoked\.crl cannot be read/);
  await harness.ca.revoke(crlFile, [], "der");
  assert.equal(await ask(harness, port, client), "hello h2");
});

test("a certificate is rejected when an intermediate CA in its chain is revoked", async (t) => {
  const harness = await createHarness(t);
  const crlFile = `${harness.dir}/revoked.crl`;
  await harness.ca.revoke(crlFile, []);
  const { issuer, serial } = await harness.ca.intermediate("below");
  const client = await issuer.issue({ name: "client" });
  const direct = await harness.ca.issue({ name: "direct" });
  const port = await serve(t, harness, { crlFile });
  assert.equal(await ask(harness, port, client), "hello h2");
  await harness.ca.revoke(crlFile, [serial]);
  assert.match(await ask(harness, port, client), /^refused/);
  assert.equal(await ask(harness, port, direct), "hello h2");
  assert.match(harness.warnings.join("\n"), new RegExp(`certificate serial ${serial} revoked`));
});

test("sessions are never resumed, because resumption would skip chain verification", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  // After each round, the server gets a new certificate.
  for (const maxVersion of ["TLSv1.2", "TLSv1.3", "TLSv1.2", "TLSv1.3"] as const) {
    let reused = false;
    let session: Buffer | undefined;
    for (let i = 0; i < 2; i++) {
      const options = { maxVersion, ...(session === undefined ? {} : { session }) };
      const result = await ask(harness, port, client, options, (socket) => {
        socket.on("session", (ticket: Buffer) => {
          session = ticket;
        });
        socket.on("close", () => {
          session ??= socket.getSession();
        });
        socket.on("secureConnect", () => {
          reused = socket.isSessionReused();
        });
      });
      assert.equal(result, "hello h2");
    }
    assert.equal(reused, false, maxVersion);
    await harness.ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  }
});

test("an unresponsive DNS resolver delays a client only until the deadline", async (t) => {
  const harness = await createHarness(t);
  const lookups: string[] = [];
  const never = (what: string): Promise<never> => {
    lookups.push(what);
    return new Promise(() => {});
  };
  const hostNames = new HostNames({ addressesOf: never, namesOf: never }, 100);
  const port = await serve(t, harness, { checksClientAddress: true }, { hostNames });
  const client = await harness.ca.issue({ name: "far", hosts: ["far.example", "*.example"] });
  assert.match(await ask(harness, port, client), /^refused/);
  assert.match(harness.warnings.join("\n"), /its names were not looked up in time/);
  assert.deepEqual(lookups, ["far.example", "127.0.0.1"]);
});

test("connections beyond the limit of concurrent handshakes are closed, and verified connections do not count", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness, {}, { handshakesMax: 3 });
  const client = await harness.ca.issue({ name: "client" });
  for (let i = 0; i < 10; i++) assert.equal(await ask(harness, port, client), "hello h2");
  const silent = Array.from({ length: 3 }, () => connectPlain(port, "127.0.0.1"));
  t.after(() => {
    for (const socket of silent) socket.destroy();
  });
  await Promise.all(silent.map((socket) => once(socket, "connect")));
  assert.match(await ask(harness, port, client), /^refused/);
  assert.match(await ask(harness, port, client), /^refused/);
  const complaints = harness.warnings.filter((text) => text.startsWith("rejecting connections"));
  assert.equal(complaints.length, 1);
  silent[0]?.destroy();
  await eventually(async () => (await ask(harness, port, client)) === "hello h2");
});

test("new connections use a rotated certificate, and a broken key pair leaves the previous one in use", async (t) => {
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const client = await harness.ca.issue({ name: "client" });
  const served = async (): Promise<string> => {
    let serial = "";
    const onSecure: ConnectionOptions["checkServerIdentity"] = (_host, certificate) => {
      serial = certificate.serialNumber.toLowerCase();
      return undefined;
    };
    assert.equal(await ask(harness, port, client, { checkServerIdentity: onSecure }), "hello h2");
    return serial;
  };
  assert.equal(await served(), harness.server.serial);
  const next = await harness.ca.issue({ name: "server", hosts: ["127.0.0.1"] });
  assert.equal(await served(), next.serial);
  const trusted = readFileSync(harness.ca.caFile);
  writeFileSync(harness.ca.caFile, "");
  assert.equal(await ask(harness, port, client, { ca: trusted }), "hello h2");
  writeFileSync(harness.ca.caFile, trusted);
  writeFileSync(next.keyFile, "no key at all");
  assert.equal(await served(), next.serial);
  assert.match(harness.warnings.join("\n"), /cannot load TLS files; going on with the ones before/);
});

test("an unusable key pair fails startup", async (t) => {
  const harness = await createHarness(t);
  const missing = { ...harness.settings, certFile: `${harness.dir}/missing.crt` };
  await assert.rejects(Credentials.open(missing, "server", silentLogger), /missing\.crt/);
  writeFileSync(harness.server.keyFile, "no key at all");
  await assert.rejects(Credentials.open(harness.settings, "server", silentLogger));
});

test("a trusted CA file without a valid certificate fails startup", async (t) => {
  const harness = await createHarness(t);
  const trustedCaFile = `${harness.dir}/trusted.crt`;
  const assertRejected = (text: string): Promise<void> => {
    writeFileSync(trustedCaFile, text);
    return assert.rejects(
      Credentials.open({ ...harness.settings, trustedCaFile }, "server", silentLogger),
      /trusted\.crt/,
    );
  };
  await assertRejected("");
  await assertRejected("no certificate at all");
  await assertRejected("-----BEGIN CERTIFICATE-----\nbm9uZQ==\n-----END CERTIFICATE-----\n");
});

test("a self-signed certificate is generated only once, is valid for the member's hosts, and has an owner-only key file", async (t) => {
  const harness = await createHarness(t);
  const dir = `${harness.dir}/fixtures/client`;
  const files = await selfSignedFiles(dir, ["127.0.0.1", "localhost"], 1, silentLogger);
  assert.equal(statSync(files.keyFile).mode & 0o777, 0o600);
  const before = readFileSync(files.certFile, "utf8");
  const port = await serve(t, harness, { ...files, trustedCaFile: "", requiresClientCert: false });
  assert.equal(await ask(harness, port, undefined, { ca: before }), "hello h2");
  await selfSignedFiles(dir, ["127.0.0.1"], 1, silentLogger);
  assert.equal(readFileSync(files.certFile, "utf8"), before);
});

test("the server negotiates only the configured TLS versions and cipher suites", async (t) => {
  const harness = await createHarness(t);
  const client = await harness.ca.issue({ name: "client" });
  const port = await serve(t, harness, { minVersion: "TLSv1.3" });
  assert.match(await ask(harness, port, client, { maxVersion: "TLSv1.2" }), /^refused/);
  const ciphers = ciphersOf(["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]);
  const narrow = await serve(t, harness, { ciphers, maxVersion: "TLSv1.2" });
  assert.equal(await ask(harness, narrow, client), "hello h2");
  assert.match(await ask(harness, narrow, client, { ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }), /^refused/);
  assert.equal(tlsVersionOf(""), undefined);
  assert.throws(() => tlsVersionOf("TLS1.1"), /unexpected TLS version "TLS1\.1"/);
  const newest = await serve(t, harness, { ciphers: ciphersOf(["TLS_AES_128_GCM_SHA256"]) });
  assert.equal(await ask(harness, newest, client), "hello h2");
  assert.match(await ask(harness, newest, client, { maxVersion: "TLSv1.2" }), /^refused/);
  const both = await serve(t, harness, { ciphers: ciphersOf(["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]) });
  assert.equal(await ask(harness, both, client, { minVersion: "TLSv1.3" }), "hello h2");
  const old = ciphersOf(["TLS_RSA_WITH_RC4_128_SHA", "TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA"]);
  const withOld = await serve(t, harness, { ciphers: old });
  assert.equal(await ask(harness, withOld, client), "hello h2");
  assert.match(await ask(harness, withOld, client, { maxVersion: "TLSv1.2" }), /^refused/);
  assert.throws(() => ciphersOf(["TLS_X"]), /unexpected TLS cipher suite "TLS_X"/);
});
