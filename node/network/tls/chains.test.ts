// Tests how the peer's certificate chain is read from a socket.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { silentLogger } from "../../lib/log.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import { ask, createHarness, serve, type TlsHarness } from "./testing/harness.ts";
import { type IssuedPair, TestCa } from "./testing/test-ca.ts";

const blocksOf = (file: string) =>
  readFileSync(file, "utf8").match(/-----BEGIN[\s\S]*?-----END.*-----/g) ?? [];

/** Rewrites the pair's file so that its certificate is followed by those of these CAs. */
function sending(pair: IssuedPair, ...cas: TestCa[]): IssuedPair {
  const blocks = [pair.certFile, ...cas.map(({ caFile }) => caFile)].map((file) => blocksOf(file)[0]);
  writeFileSync(pair.certFile, blocks.join("\n"));
  return pair;
}

async function twoLevelsBelow({ ca }: TlsHarness) {
  const upper = (await ca.intermediate("upper")).issuer;
  return { upper, lower: (await upper.intermediate("lower")).issuer };
}

test("a normal connection does not call getPeerX509Certificate, which leaks memory", async (t) => {
  const leaking = t.mock.method(TLSSocket.prototype, "getPeerX509Certificate");
  const harness = await createHarness(t);
  const { upper, lower } = await twoLevelsBelow(harness);
  const port = await serve(t, harness);
  for (const pair of [
    await harness.ca.issue({ name: "a" }),
    sending(await lower.issue({ name: "b" }), lower, upper),
  ]) {
    const credentials = await Credentials.open({ ...harness.settings, ...pair }, "client", silentLogger);
    const chunks = await connectWith(credentials, {})(new URL(`https://127.0.0.1:${port}`)).toArray();
    assert.equal(chunks.join(""), "hello http/1.1");
  }
  assert.equal(leaking.mock.callCount(), 0);
});

test("intermediate CAs are accepted in any order", async (t) => {
  const harness = await createHarness(t);
  const { upper, lower } = await twoLevelsBelow(harness);
  const client = sending(await lower.issue({ name: "client" }), upper, lower);
  assert.equal(await ask(harness, await serve(t, harness), client), "hello h2");
});

test("a CA file with two cross-signed CAs does not hang the server", async (t) => {
  const harness = await createHarness(t);
  const client = await harness.ca.issue({ name: "client" });
  const [one, two] = await harness.ca.crossSign(await TestCa.create(harness.dir, "other"));
  const trustedCaFile = `${harness.dir}/crossed.crt`;
  writeFileSync(trustedCaFile, `${one}\n${two}`);
  // A client that knows its root would send it, and the search for issuers would end there.
  const withoutRoot = { ca: [], rejectUnauthorized: false };
  assert.equal(
    await ask(harness, await serve(t, harness, { trustedCaFile }), client, withoutRoot),
    "hello h2",
  );
});

// This test must run last, because it uses up the process's leak budget.
test("rejected clients can make a member leak only a bounded amount of memory [long]", async (t) => {
  const leaking = t.mock.method(TLSSocket.prototype, "getPeerX509Certificate");
  const harness = await createHarness(t);
  const port = await serve(t, harness);
  const other = await TestCa.create(harness.dir, "other");
  const untrusted = sending(await other.issue({ name: "stranger" }), ...Array(200).fill(other));
  for (let i = 0; i < 24; i++) assert.match(await ask(harness, port, untrusted), /^refused/);
  assert.ok(leaking.mock.callCount() < 20, `${leaking.mock.callCount()} chains have leaked`);
  const { upper, lower } = await twoLevelsBelow(harness);
  assert.equal(
    await ask(harness, port, sending(await lower.issue({ name: "client" }), lower, upper)),
    "hello h2",
  );
});
