// Issues certificates with CAs that OpenSSL has created (testdata/generate.sh), and verifies them as a member does.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createPki } from "../../node/common/pki/issuer.ts";
import type { KeyPair } from "../../node/common/pki/port.ts";
import { readCertificate } from "../../node/network/tls/go/certificate.ts";
import { chainError } from "../../node/network/tls/go/chain.ts";
import { caFactOf, encodeData, type Secret } from "../clusters/tls/secrets.ts";
import { casOf, signerOf } from "./read.ts";

function fixtureOf(name: string): KeyPair {
  const text = readFileSync(new URL(`testdata/${name}.pem`, import.meta.url), "utf8");
  const [keyPem = "", certPem = ""] = text.split(/(?=-----BEGIN CERTIFICATE)/);
  return { certPem, keyPem };
}

function problemOf({ certPem, keyPem }: KeyPair): string | undefined {
  const data = encodeData({ "tls.crt": certPem, "tls.key": keyPem });
  return caFactOf({ metadata: { name: "c-client-ca" }, data } as Secret).problem;
}

const usableCas = [
  ...["p256", "p384", "p521", "ed25519", "rsa", "p256-intermediate", "rsa-intermediate"],
  ...["complex-name", "own-key-id", "no-key-id"],
];

for (const name of usableCas) {
  test(`members and OpenSSL accept a certificate that is issued with the CA ${name}`, async () => {
    const ca = fixtureOf(name);
    assert.equal(problemOf(ca), undefined);
    const nowMs = new X509Certificate(ca.certPem).validFromDate.getTime() + 1_000;
    const validity = { notBeforeMs: nowMs, notAfterMs: nowMs + 60_000 };
    const { certPem } = await createPki().issue(ca, { commonName: "c-0", hosts: ["localhost"], ...validity });
    const trusted = [readCertificate(ca.certPem)];
    assert.equal(
      chainError({ sent: [readCertificate(certPem)], trusted, usage: "clientAuth", nowMs }),
      undefined,
    );
    assert.notEqual(signerOf(certPem, casOf(ca.certPem)), undefined);
  });
}

for (const name of ["secp256k1", "ed448", "rsa-pss"]) {
  test(`a CA Secret with a key of type ${name} is invalid`, () => {
    assert.equal(
      problemOf(fixtureOf(name)),
      `tls.key has the unsupported type ${name}: expected RSA, ECDSA (P-256, P-384 or P-521) or Ed25519`,
    );
  });
}
