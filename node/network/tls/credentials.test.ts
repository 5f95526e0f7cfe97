import assert from "node:assert/strict";
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { silentLogger } from "../../lib/log.ts";
import { type KeyPairFiles, readCertificates, readKeyPair } from "../../lib/pem-files.ts";
import { Credentials } from "./credentials.ts";
import { commonName, copyOf, type Draft, draftChain, signed, text } from "./testing/drafts.ts";
import { ask, createHarness, serve } from "./testing/harness.ts";
import { pemOf } from "./testing/test-ca.ts";

test("the error for an unusable certificate or key file names the flag and explains the problem", async (t) => {
  const { dir, server, ca } = await createHarness(t);
  const other = await ca.issue({ name: "other" });
  const cert = readFileSync(server.certFile, "utf8");
  const key = readFileSync(server.keyFile, "utf8");
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  const encrypted = { cipher: "aes-256-cbc", passphrase: "secret", format: "pem" } as const;
  const rsa = generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey;
  const cases: [{ cert?: string | Uint8Array; key?: string | Uint8Array }, RegExp][] = [
    [{ key: "" }, /^--key-file: .*\/key is empty$/],
    [{ key: "\n" }, /^--key-file: .*\/key is empty$/],
    [{ cert: "" }, /^--cert-file: .*\/cert is empty$/],
    [{ key: "none" }, /^--key-file: .*\/key holds no private key in PEM$/],
    [
      { key: privateKey.export({ type: "pkcs8", format: "der" }) },
      /holds a private key in DER, .*openssl pkey -inform DER/,
    ],
    [{ key: rsa.export({ type: "pkcs1", format: "der" }) }, /holds a private key in DER/],
    [
      { key: rsa.export({ type: "pkcs8", ...encrypted, format: "der" }) },
      /holds an encrypted private key in DER/,
    ],
    [{ key: publicKey.export({ type: "spki", format: "der" }) }, /holds a public key in DER/],
    [{ cert: new X509Certificate(cert).raw }, /holds a certificate in DER, .*openssl x509 -inform DER/],
    [
      { key: Buffer.from("308209a90201033082096f06092a864886f70d010701", "hex") },
      /PKCS #12 .*openssl pkcs12/,
    ],
    [{ key: Buffer.from("feedfeed00000002", "hex") }, /Java keystore/],
    [{ key: key.replaceAll("PRIVATE KEY", "OPENSSH PRIVATE KEY") }, /OpenSSH format, .*ssh-keygen/],
    [{ key: "PuTTY-User-Key-File-3: ssh-rsa\n" }, /PuTTY key/],
    [{ key: JSON.stringify(rsa.export({ format: "jwk" })) }, /JSON Web Key/],
    [{ key: Buffer.from(key).toString("base64") }, /encoded in base64, as in a Kubernetes Secret/],
    [{ key: key.replace(/-----.*\n?/g, "") }, /base64 without the BEGIN and END lines/],
    [{ key: gzipSync(key) }, /is compressed with gzip, not a private key in PEM/],
    [{ key: key.slice(0, 100) }, /holds a private key that is truncated/],
    [{ cert: cert.replaceAll("CERTIFICATE", "CERTIFICATE REQUEST") }, /signing request \(CSR\)/],
    [{ cert: cert.replaceAll("CERTIFICATE", "PKCS7") }, /PKCS #7 bundle/],
    [{ cert: `${cert}\n${cert.slice(0, 100)}` }, /holds a certificate in position 2 that is truncated/],
    [{ cert: `${readFileSync(ca.caFile)}\n${cert}` }, /in position 2: it must come first/],
    [{ key: privateKey.export({ type: "pkcs8", ...encrypted }) }, /^--key-file: .* is encrypted;/],
    [{ key: rsa.export({ type: "pkcs1", ...encrypted }) }, /^--key-file: .* is encrypted;/],
    [{ key: publicKey.export({ type: "spki", format: "pem" }) }, /holds a public key, not a private key$/],
    [
      { cert: key, key: cert },
      /^--cert-file: .* holds a private key, not a certificate: is it swapped with --key-file\?$/,
    ],
    [{ key: cert }, /holds a certificate, not a private key: is it swapped with --cert-file\?$/],
    [{ key: readFileSync(other.keyFile) }, /^--key-file: .* is not the key of .* --cert-file: /],
    [{ key: privateKey.export({ type: "pkcs8", format: "pem" }) }, /^--key-file: .* is not the key of /],
    [{ key: key.replace(/\n[^-]+\n/, "\nbm9uZQ==\n") }, /^--key-file: .* private key that cannot be read$/],
    [{ cert: cert.replace(/\n[^-]+\n/, "\nbm9uZQ==\n") }, /^--cert-file: .* that cannot be read$/],
  ];
  const files: KeyPairFiles = {
    certificate: { flag: "cert-file", path: `${dir}/cert` },
    key: { flag: "key-file", path: `${dir}/key` },
  };
  for (const [given, expected] of cases) {
    writeFileSync(files.certificate.path, given.cert ?? cert);
    writeFileSync(files.key.path, given.key ?? key);
    assert.throws(() => readKeyPair(files), { message: expected }, String(expected));
  }
  mkdirSync(`${dir}/folder`);
  const at = (name: string): KeyPairFiles => ({
    ...files,
    certificate: { flag: "cert-file", path: `${dir}/${name}` },
  });
  assert.throws(() => readKeyPair(at("folder")), /^Error: --cert-file: .*\/folder is a directory$/);
  assert.throws(() => readKeyPair(at("missing")), /^Error: --cert-file: .*\/missing does not exist$/);
});

test("one file may hold both certificate and key, in any order and with other text between them", async (t) => {
  const { dir, server } = await createHarness(t);
  const [cert, key] = [readFileSync(server.certFile, "utf8"), readFileSync(server.keyFile, "utf8")];
  for (const text of [
    `${cert}\n${key}`,
    `${key}\n${cert}`,
    `\r\nBag Attributes\r\n${key}\r\nsubject=x\r\n${cert}`,
  ]) {
    const path = `${dir}/both`;
    writeFileSync(path, text);
    readKeyPair({ certificate: { flag: "cert-file", path }, key: { flag: "key-file", path } });
  }
});

test("PEM is accepted in the encodings that editors, shells and templates produce", async (t) => {
  const { dir, server, ca, settings } = await createHarness(t);
  await ca.revoke(`${dir}/list`, [server.serial]);
  const utf16 = (text: string): Buffer => Buffer.from(text.replaceAll("\n", "\r\n"), "utf16le");
  const forms: Readonly<Record<string, (text: string) => string | Buffer>> = {
    bom: (text) => `\ufeff${text}`,
    crlf: (text) => text.replaceAll("\n", "\r\n"),
    cr: (text) => text.replaceAll("\n", "\r"),
    "utf-16le": (text) => utf16(`\ufeff${text}`),
    "utf-16be": (text) => utf16(`\ufeff${text}`).swap16(),
    "utf-16 without bom": utf16,
    indented: (text) => text.replace(/^/gm, "    "),
    "one line": (text) => text.replaceAll("\n", " "),
    escaped: (text) => JSON.stringify(text),
    "double-spaced": (text) => text.replaceAll("\n", " \n\n"),
    mislabelled: (text) => text.replaceAll("PRIVATE KEY", "RSA PRIVATE KEY"),
  };
  for (const [name, form] of Object.entries(forms)) {
    const [certFile = "", keyFile = "", trustedCaFile = "", crlFile = ""] = [
      ...[server.certFile, server.keyFile, ca.caFile, `${dir}/list`],
    ].map((path) => {
      writeFileSync(`${path}.form`, form(readFileSync(path, "utf8")));
      return `${path}.form`;
    });
    const files = { certFile, keyFile, trustedCaFile, crlFile };
    const credentials = await Credentials.open({ ...settings, ...files }, "server", silentLogger);
    assert.equal(credentials.current().trusted.length, 1, name);
    const revoked = await credentials.revoked();
    assert.equal(revoked.ok && revoked.serials.size, 1, name);
  }
});

test("rejects a CA file whose only certificate is commented out or in OpenSSL's TRUSTED CERTIFICATE format", async (t) => {
  const { dir, ca, settings } = await createHarness(t);
  const text = readFileSync(ca.caFile, "utf8");
  const trustedCaFile = `${dir}/cas`;
  for (const content of [text.replace(/^/gm, "# "), text.replaceAll("CERTIFICATE", "TRUSTED CERTIFICATE")]) {
    writeFileSync(trustedCaFile, content);
    const opening = Credentials.open({ ...settings, trustedCaFile }, "server", silentLogger);
    await assert.rejects(opening, /--trusted-ca-file: \S+ holds (no certificate|a PEM block of type)/);
  }
});

test("a CA file or a chain with a certificate that cannot be read is rejected, wherever that certificate is", async (t) => {
  const { dir, ca, server, settings } = await createHarness(t);
  const [leaf = "", good = ""] = [server.certFile, ca.caFile].map((path) => `${readFileSync(path)}\n`);
  const { raw } = new X509Certificate(good);
  const damaged: [string | Buffer, RegExp][] = [
    [good.slice(0, 200), /in position 2 that is truncated/],
    [good.replace(/\n.{64}/, ""), /in position 2 that cannot be read/],
    [pemOf("CERTIFICATE", Buffer.concat([raw, raw])), /in position 2 that cannot be read/],
    [
      pemOf("CERTIFICATE", raw).replace("\n-----END", "=\nMIIB\n-----END"),
      /in position 2 that cannot be read/,
    ],
    [good.slice(1), /BEGIN or END line/],
    [good.slice(40), /BEGIN or END line/],
    [good.replaceAll("CERTIFICATE", "PKCS7"), /PKCS #7 bundle/],
    [raw, /both PEM and DER/],
  ];
  const path = `${dir}/bundle`;
  for (const [part, expected] of damaged) {
    for (const last of ["", `\n${good}`]) {
      writeFileSync(path, Buffer.concat([leaf, part, last].map((one) => Buffer.from(one))));
      for (const file of ["trustedCaFile", "certFile"])
        await assert.rejects(
          Credentials.open({ ...settings, [file]: path }, "server", silentLogger),
          expected,
        );
      assert.throws(() => readCertificates({ flag: "cacert", path }), expected);
    }
  }
  writeFileSync(path, good + good.replaceAll("CERTIFICATE", "TRUSTED CERTIFICATE"));
  assert.throws(() => readCertificates({ flag: "cacert", path }), /block of type "TRUSTED CERTIFICATE"/);
});

test("a CA file in UTF-16 may have any comment, but nothing in another encoding", async (t) => {
  const { dir, ca } = await createHarness(t);
  const good = readFileSync(ca.caFile, "utf8");
  const read = (text: string, appended: string | Buffer = "") => {
    const path = `${dir}/bundle`;
    writeFileSync(path, Buffer.concat([Buffer.from(`\ufeff${text}`, "utf16le"), Buffer.from(appended)]));
    return readCertificates({ flag: "cacert", path });
  };
  assert.deepEqual(read(`# テストもあり\n${good}`), read(good));
  assert.throws(() => read(`${good}\n# no line break`, good), /begins in UTF-16 and continues/);
  assert.throws(() => read(good, new X509Certificate(good).raw), /both PEM and DER/);
});

test("a client is accepted when the names of the trusted CAs do not fit into a handshake", async (t) => {
  const harness = await createHarness(t);
  const [draft] = draftChain(1) as [Draft];
  const subject = commonName(text(0x0c, "x".repeat(2_000)));
  const others = Array.from({ length: 40 }, (_, i) => {
    const name = Buffer.from(subject).fill(String(i), subject.length - 2);
    return pemOf("CERTIFICATE", signed(copyOf(draft, { subject: name, issuer: name })));
  });
  const trustedCaFile = `${harness.dir}/bundle`;
  writeFileSync(trustedCaFile, others.join("") + readFileSync(harness.ca.caFile));
  const port = await serve(t, harness, { trustedCaFile });
  assert.equal(await ask(harness, port, await harness.ca.issue({ name: "client" })), "hello h2");
});
