// Chains that Go's crypto/x509 rejects although OpenSSL parses them and their signatures are valid, each next to a
// similar one that Go accepts. `node test/conformance/main.ts --only chains` compares thousands more with Go itself.

import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { rootCertificates } from "node:tls";
import {
  address,
  commonName,
  copyOf,
  type Draft,
  der,
  draftChain,
  draftsNowMs,
  email,
  host,
  nameConstraints,
  objectId,
  sequence,
  setExtension,
  signed,
  signerOf,
  text,
  uri,
} from "../testing/drafts.ts";
import { readCertificate } from "./certificate.ts";
import { chainError } from "./chain.ts";

interface Drafts {
  readonly leaf: Draft;
  readonly ca: Draft;
  readonly root: Draft;
  /** These are sent before the CA. */
  readonly alsoSent: Draft[];
}

/** Changes a valid chain and returns "trusted", "malformed" or the reason for the rejection. */
function verdict(change: (drafts: Drafts) => unknown): string {
  const [leaf, ca, root] = draftChain(3) as [Draft, Draft, Draft];
  const alsoSent: Draft[] = [];
  change({ leaf, ca, root, alsoSent });
  const encoded = [root, leaf, ...alsoSent, ca].map((draft) => signed(draft));
  try {
    for (const bytes of encoded) readCertificate(bytes);
  } catch {
    return "malformed";
  }
  const [trusted, own, ...others] = encoded.map(readCertificate);
  assert.ok(trusted !== undefined && own !== undefined);
  return (
    chainError({ sent: [own, ...others], trusted: [trusted], usage: "clientAuth", nowMs: draftsNowMs }) ??
    "trusted"
  );
}

test("a version 1 or 2 certificate can sign others only if it is trusted directly", () => {
  for (const version of ["", "a003020101"]) {
    const old = { version, extensions: new Map() };
    assert.equal(
      verdict(({ leaf }) => Object.assign(leaf, old)),
      "trusted",
    );
    assert.equal(
      verdict(({ root }) => Object.assign(root, old)),
      "trusted",
    );
    assert.match(
      verdict(({ ca }) => Object.assign(ca, old)),
      /not authorized to sign other/,
    );
    assert.match(
      verdict(({ ca }) => Object.assign(ca, { version })),
      /not authorized to sign other/,
    );
  }
});

test("a CA whose only key usage is decipherOnly cannot sign certificates", () => {
  assert.equal(
    verdict(({ ca }) => setExtension(ca, "keyUsage", "03020204")),
    "trusted",
  );
  assert.match(
    verdict(({ ca }) => setExtension(ca, "keyUsage", "0303070080")),
    /unknown authority/,
  );
});

test("when a CA requires an explicit certificate policy, the leaf must have the CA's policy or the policy that it is mapped to", () => {
  const withPolicy = (id: string, mappings = ""): string =>
    verdict(({ leaf, ca }) => {
      setExtension(ca, "policyConstraints", "3003800100", true);
      setExtension(ca, "policies", sequence(sequence(objectId("2a01"))));
      setExtension(ca, "policyMappings", sequence(mappings));
      setExtension(leaf, "policies", sequence(sequence(objectId(id))));
    });
  const firstToSecond = "300806022a0106022a02";
  assert.equal(withPolicy("2a01"), "trusted");
  assert.equal(withPolicy("2a02", firstToSecond), "trusted");
  assert.match(withPolicy("2a02"), /invalid policies/);
  assert.match(withPolicy("2a01", firstToSecond), /invalid policies/);
});

test("alternative spellings of a name do not bypass name constraints", () => {
  const constraints = nameConstraints({
    permitted: [address("0a000000ff000000")],
    excluded: [host("a.example")],
  });
  const withName = (name: Buffer): string =>
    verdict(({ leaf, root }) => {
      setExtension(root, "nameConstraints", constraints, true);
      setExtension(leaf, "names", sequence(name));
    });
  for (const name of [host("b.example"), address("0a000001"), email("a@b"), uri("spiffe://b/c")]) {
    assert.equal(withName(name), "trusted", name.toString("latin1"));
  }
  const mapped = address(`${"00".repeat(10)}ffff0a000001`);
  for (const name of [host("a.example."), host("*b.example"), mapped, email("a"), uri("a://10.0.0.1")]) {
    assert.match(withName(name), /not authorized to sign for this name/, name.toString("latin1"));
  }
});

test("RSA-PSS is accepted only with SHA-2 and a salt as long as the hash", () => {
  const pair = generateKeyPairSync("rsa", { modulusLength: 1024 });
  const sha256 = sequence(objectId("608648016503040201"), "0500");
  const hashes = [der(0xa0, sha256), der(0xa1, sequence(objectId("2a864886f70d010108"), sha256))];
  const withPss = (hash: string, saltLength: number, parameters: Buffer): string =>
    verdict(({ leaf, ca }) => {
      leaf.signer = signerOf(pair, {
        algorithm: sequence(objectId("2a864886f70d01010a"), parameters),
        hash,
        saltLength,
      });
      ca.publicKey = leaf.signer.publicKey;
    });
  assert.equal(withPss("sha256", 32, sequence(...hashes, "a203020120")), "trusted");
  assert.match(withPss("sha256", 20, sequence(...hashes)), /unknown authority/);
  assert.match(withPss("sha1", 20, sequence()), /unknown authority/);
});

test("an oversized RSA key is rejected, and a key of an unknown kind does not make verification throw", () => {
  const withKey = (id: string, key: Buffer): string =>
    verdict(({ ca, alsoSent }) =>
      alsoSent.push(
        copyOf(ca, { publicKey: sequence(sequence(objectId(id), "0500"), der(0x03, "00", key)) }),
      ),
    );
  assert.match(
    withKey("2a864886f70d010101", sequence(der(0x02, "01".repeat(1025)), "020103")),
    /more than 8192 bits/,
  );
  assert.equal(withKey("2a0304", sequence()), "trusted");
});

test("candidate issuers count towards the limit of signature checks even if they are already in the chain", () => {
  const withLoops = (count: number): string =>
    verdict(({ leaf, ca, alsoSent }) => {
      for (let i = 0; i < count; i++) alsoSent.push(copyOf(ca, { issuer: ca.subject, signer: leaf.signer }));
    });
  assert.equal(withLoops(8), "trusted");
  assert.match(withLoops(10), /unknown authority/);
});

test("rejects a critical SAN extension that has no name of a known type", () => {
  assert.match(
    verdict(({ leaf }) => setExtension(leaf, "names", "3004a4023000", true)),
    /unhandled critical/,
  );
});

test("a malformed certificate is rejected, even if the malformed part is not used", () => {
  const changes: Record<string, (draft: Draft) => unknown> = {
    "an expiry that is no date": (draft) => Object.assign(draft, { notAfter: text(0x17, "never") }),
    "February 30": (draft) => Object.assign(draft, { notAfter: text(0x17, "310230000000Z") }),
    "a negative serial number": (draft) => Object.assign(draft, { serial: "0201ff" }),
    "version 4": (draft) => Object.assign(draft, { version: "a003020103" }),
    "a PrintableString with @": (draft) => Object.assign(draft, { subject: commonName(text(0x13, "a@b")) }),
    "an address of 3 bytes": (draft) => setExtension(draft, "names", sequence(address("0a0000"))),
    "a host name that is not ASCII": (draft) => setExtension(draft, "names", sequence(host("\xe4"))),
    "a URI with a bad port": (draft) => setExtension(draft, "names", sequence(uri("a://b:c"))),
    "a negative path length": (draft) => setExtension(draft, "basicConstraints", "30060101ff0201ff"),
    "a boolean in BER": (draft) => setExtension(draft, "basicConstraints", "3003010101"),
    "a padded length": (draft) => setExtension(draft, "basicConstraints", "3081030101ff"),
    "empty name constraints": (draft) => setExtension(draft, "nameConstraints", "3000"),
    "a mask with a gap": (draft) =>
      setExtension(draft, "nameConstraints", nameConstraints({ excluded: [address("0a000000ff00ff00")] })),
    "a usage that is no object id": (draft) => setExtension(draft, "usages", "30060404551d2500"),
    "a malformed distribution point": (draft) => setExtension(draft, "distributionPoints", "30020500"),
  };
  for (const [name, change] of Object.entries(changes)) {
    assert.equal(
      verdict(({ leaf }) => change(leaf)),
      "malformed",
      name,
    );
  }
});

test("the public roots that come with Node can be parsed", () => {
  for (const pem of rootCertificates) assert.equal(readCertificate(pem).key.problem, undefined);
});
