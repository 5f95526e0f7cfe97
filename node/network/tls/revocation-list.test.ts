import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { silentLogger } from "../../lib/log.ts";
import { Credentials } from "./credentials.ts";
import { ask, createHarness, serve } from "./testing/harness.ts";
import { pemOf, TestCa, unusedSerials } from "./testing/test-ca.ts";

type Part = string | Buffer;

const pem = (crl: Buffer): string => pemOf("X509 CRL", crl);

async function setUp(t: TestContext) {
  const harness = await createHarness(t);
  const crlFile = `${harness.dir}/revoked.crl`;
  const write = (...parts: Part[]): void =>
    writeFileSync(crlFile, Buffer.concat(parts.map((part) => Buffer.from(part))));
  let error = "";
  const open = () =>
    Credentials.open({ ...harness.settings, crlFile }, "server", {
      ...silentLogger,
      warn: (_, fields) => {
        error = String(fields?.["error"]);
      },
    });
  /** Returns the serial numbers in a file of these parts, or the reason why it is rejected. */
  const read = async (...parts: Part[]): Promise<string> => {
    write(...parts);
    const revoked = await (await open()).revoked();
    return revoked.ok ? [...revoked.serials].sort().join() : error;
  };
  return { harness, ca: harness.ca, crlFile, write, open, read };
}

test("every CRL in a file counts", async (t) => {
  const { ca, read } = await setUp(t);
  const [a, b, empty] = [ca.crl(["0a"]), ca.crl(["0b"]), ca.crl([])];
  const files: Readonly<Record<string, Part[]>> = {
    pem: [pem(a), pem(b)],
    der: [a, b],
    "der with line breaks": [a, "\r\n", b, "\n"],
    "one block": [pem(Buffer.concat([a, b]))],
    "empty lists": [pem(empty), pem(a), pem(empty), pem(b)],
    "other blocks and text": ["0 first\n", pem(a), readFileSync(ca.caFile), "\n-----\n", pem(b), "the end"],
    "no line break": [pem(a).trim(), pem(b)],
    "CRLF and byte order marks": [a, b].map((one) => `\ufeff${pem(one).replaceAll("\n", "\r\n")}`),
    "UTF-16 second": [pem(a), Buffer.from(`\ufeff${pem(b)}`, "utf16le")],
    "UTF-16 twice": [a, b].map((one) => Buffer.from(`\ufeff${pem(one)}`, "utf16le")),
  };
  for (const [name, parts] of Object.entries(files)) assert.equal(await read(...parts), "a,b", name);
  assert.equal(await read(empty), "");
});

test("a file with a CRL that cannot be read is rejected with the reason", async (t) => {
  const { ca, read } = await setUp(t);
  const [a, b] = [ca.crl(["0a"]), ca.crl(["0b", "0c"])];
  const changed = (from: string, to: string) => Buffer.from(b.toString("hex").replace(from, to), "hex");
  const files: [Part[], RegExp][] = [
    [[], /is empty/],
    [[pem(a), pem(b).slice(0, 100)], /CRL in position 2 that is truncated/],
    [[pem(a).slice(0, 100), "\n", pem(b)], /a CRL that is truncated/],
    [[pem(a), pem(b).slice(0, 16)], /BEGIN or END line/],
    [[pem(a), pem(b).slice(0, 7)], /BEGIN or END line/],
    [[pem(a), pem(b).slice(1)], /BEGIN or END line/],
    [[pem(a), pem(b).slice(30)], /BEGIN or END line/],
    [[pem(a), pem(b).replace("CRL", "CRX")], /BEGIN or END line/],
    [[pem(a), pem(b).replace(/\n.{64}/, "")], /CRL in position 2 that cannot be read/],
    [[pem(a), pem(Buffer.alloc(0))], /CRL in position 2 that cannot be read/],
    [[pem(a), pemOf("PKCS7", b)], /PKCS #7 bundle/],
    [[pem(a), b], /both PEM and DER/],
    [
      [Buffer.from(`\ufeff${pem(a)}`, "utf16le"), pem(b)],
      /begins in UTF-16 and continues in another encoding/,
    ],
    [
      [Buffer.from(`\ufeff${pem(a)}`, "utf16le"), Buffer.from(`\ufeff${pem(b)}`, "utf16le").swap16()],
      /begins in UTF-16 and continues in another encoding/,
    ],
    [[a, pem(b)], /CRL in position 2 that cannot be read/],
    [[a, "garbage"], /CRL in position 2 that cannot be read/],
    [[a, b.subarray(0, -1)], /CRL in position 2 that cannot be read: DER: an element ends at/],
    [[a, changed("02010c", "04010c")], /CRL in position 2 that cannot be read/],
    // The length of the first entry includes the second one.
    [[changed("302002010b", "304202010b")], /a CRL that cannot be read/],
    [[new X509Certificate(readFileSync(ca.caFile)).raw], /a CRL that cannot be read/],
  ];
  for (const [parts, expected] of files) {
    const reason = await read(...parts);
    assert.match(reason, /^Error: --client-crl-file: \S+revoked\.crl /, String(expected));
    assert.match(reason, expected);
  }
});

test("serial numbers may be padded, zero or 20 bytes long, and a negative one revokes both of its readings", async (t) => {
  const { ca, read } = await setUp(t);
  const long = "7f".repeat(20);
  assert.equal(await read(ca.crl(["00", "0080", "000005", long])), `0,5,${long},80`);
  assert.equal(await read(ca.crl(["fe"])), "2,fe");
});

test("a serial number is revoked for every CA, as in etcd", async (t) => {
  const { harness, ca, crlFile, write } = await setUp(t);
  const client = await ca.issue({ name: "client" });
  write((await TestCa.create(harness.dir, "other")).crl([client.serial]));
  assert.match(await ask(harness, await serve(t, harness, { crlFile }), client), /^refused/);
});

test("a CRL of 50,000 entries loads in slices, and no client is checked against the previous one meanwhile [long]", async (t) => {
  const { ca, write, open } = await setUp(t);
  write(ca.crl([]));
  const credentials = await open();
  write(pem(ca.crl(unusedSerials(50_000))));
  let iterations = 0;
  let immediate = setImmediate(function count() {
    iterations++;
    immediate = setImmediate(count);
  });
  t.after(() => clearImmediate(immediate));
  const [first, second] = await Promise.all([credentials.revoked(), credentials.revoked()]);
  assert.equal(first.ok && first.serials.size, 50_000);
  assert.ok(second === first, "concurrent handshakes share one load");
  assert.ok(iterations >= 49, `${iterations} event loop iterations`);
  assert.ok((await credentials.revoked()) === first, "an unchanged file is not loaded again");
});

test("a CRL that is replaced during a load applies to the next client", async (t) => {
  const { ca, write, open } = await setUp(t);
  write(ca.crl([]));
  const credentials = await open();
  write(ca.crl(unusedSerials(5_000)));
  const earlier = credentials.revoked();
  await new Promise(setImmediate);
  write(ca.crl(["0a"]));
  for (const later of [credentials.revoked(), earlier.then(() => credentials.revoked())])
    assert.deepEqual(await later, { ok: true, serials: new Set(["a"]) });
});
