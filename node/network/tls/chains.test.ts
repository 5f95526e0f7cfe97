// How the certificates of the other side are read from a socket.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { TLSSocket } from "node:tls";
import { silentLogger } from "../../lib/log.ts";
import { connectWith } from "./connect.ts";
import { Credentials } from "./credentials.ts";
import { Authority, type IssuedPair } from "./testing/authority.ts";
import { ask, type Bed, makeBed, serve } from "./testing/bed.ts";

const blocksOf = (file: string) =>
  readFileSync(file, "utf8").match(/-----BEGIN[\s\S]*?-----END.*-----/g) ?? [];

/** Rewrites the pair's file so that its certificate is followed by those of these CAs. */
function sending(pair: IssuedPair, ...authorities: Authority[]): IssuedPair {
  const blocks = [pair.certFile, ...authorities.map(({ caFile }) => caFile)].map((file) => blocksOf(file)[0]);
  writeFileSync(pair.certFile, blocks.join("\n"));
  return pair;
}

async function twoLevelsBelow({ ca }: Bed) {
  const upper = (await ca.intermediate("upper")).authority;
  return { upper, lower: (await upper.intermediate("lower")).authority };
}

test("neither side of an ordinary connection calls the function of Node that leaks certificates", async (t) => {
  const leaking = t.mock.method(TLSSocket.prototype, "getPeerX509Certificate");
  const bed = await makeBed(t);
  const { upper, lower } = await twoLevelsBelow(bed);
  const port = await serve(t, bed);
  for (const pair of [
    await bed.ca.issue({ name: "a" }),
    sending(await lower.issue({ name: "b" }), lower, upper),
  ]) {
    const credentials = await Credentials.open({ ...bed.settings, ...pair }, "client", silentLogger);
    const chunks = await connectWith(credentials, {})(new URL(`https://127.0.0.1:${port}`)).toArray();
    assert.equal(chunks.join(""), "hello http/1.1");
  }
  assert.equal(leaking.mock.callCount(), 0);
});

test("intermediate CAs are accepted in any order", async (t) => {
  const bed = await makeBed(t);
  const { upper, lower } = await twoLevelsBelow(bed);
  const client = sending(await lower.issue({ name: "client" }), upper, lower);
  assert.equal(await ask(bed, await serve(t, bed), client), "hello h2");
});

test("a CA file in which two CAs have signed each other does not stop the server", async (t) => {
  const bed = await makeBed(t);
  const client = await bed.ca.issue({ name: "client" });
  const [one, two] = await bed.ca.crossSign(await Authority.create(bed.folder, "other"));
  const trustedCaFile = `${bed.folder}/crossed.crt`;
  writeFileSync(trustedCaFile, `${one}\n${two}`);
  // A client that knows its root would send it, and the search for issuers would end there.
  const withoutRoot = { ca: [], rejectUnauthorized: false };
  assert.equal(await ask(bed, await serve(t, bed, { trustedCaFile }), client, withoutRoot), "hello h2");
});

// This test is the last, because it uses up what the process may leak.
test("rejected clients can make a member leak only a bounded amount", async (t) => {
  const leaking = t.mock.method(TLSSocket.prototype, "getPeerX509Certificate");
  const bed = await makeBed(t);
  const port = await serve(t, bed);
  const other = await Authority.create(bed.folder, "other");
  const stranger = sending(await other.issue({ name: "stranger" }), ...Array(200).fill(other));
  for (let i = 0; i < 24; i++) assert.match(await ask(bed, port, stranger), /^refused/);
  assert.ok(leaking.mock.callCount() < 20, `${leaking.mock.callCount()} chains have leaked`);
  const { upper, lower } = await twoLevelsBelow(bed);
  assert.equal(
    await ask(bed, port, sending(await lower.issue({ name: "client" }), lower, upper)),
    "hello h2",
  );
});
