// Tests chains that OpenSSL and Go judge differently, or where every certificate matters. The suite `conformance` compares
// random chains with Go itself.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { type IssueOptions, TestCa } from "../testing/test-ca.ts";
import { type Certificate, readCertificate } from "./certificate.ts";
import { chainError } from "./chain.ts";

async function createCa(t: TestContext, name = "ca"): Promise<TestCa> {
  const dir = scratchDir(t);
  return TestCa.create(dir, name);
}

const read = (file: string): readonly Certificate[] =>
  readFileSync(file, "utf8")
    .split(/(?<=-----END CERTIFICATE-----)\n/)
    .filter((text) => text !== "")
    .map((text) => readCertificate(text));

function judge(
  sent: readonly Certificate[],
  trusted: readonly Certificate[],
  { usage = "clientAuth", nowMs = Date.now() }: { usage?: "clientAuth" | "serverAuth"; nowMs?: number } = {},
): string {
  const [own, ...intermediates] = sent;
  assert.ok(own !== undefined);
  return chainError({ sent: [own, ...intermediates], trusted, usage, nowMs }) ?? "trusted";
}

test("a chain may end at a trusted intermediate CA, but not at an unrelated CA that has the same name as the issuer", async (t) => {
  const root = await createCa(t);
  const { issuer: below } = await root.intermediate("below");
  const { certFile } = await below.issue({ name: "client" });
  const [own, sentCa] = read(certFile) as [Certificate, Certificate];
  const [ofRoot, ofBelow] = [read(root.caFile), read(below.caFile)];
  assert.equal(judge([own, sentCa], ofRoot), "trusted");
  assert.equal(judge([own], ofBelow), "trusted");
  assert.equal(judge([own, sentCa], ofBelow), "trusted");
  assert.equal(judge([own], [own]), "trusted");
  const unknown = "x509: certificate signed by unknown authority";
  assert.equal(judge([own], ofRoot), unknown);
  assert.equal(judge([own, sentCa], []), unknown);
  assert.equal(judge([own, sentCa], read((await createCa(t)).caFile)), unknown);
  // A non-CA certificate cannot vouch for other certificates, even if it is trusted itself.
  assert.equal(judge([sentCa], [own]), unknown);
});

test("a certificate is valid only for its extended key usages, or for any usage if it lists none or lists anyExtendedKeyUsage", async (t) => {
  const root = await createCa(t);
  const trusted = read(root.caFile);
  const issue = async (usages: IssueOptions["usages"] = []): Promise<readonly Certificate[]> =>
    read((await root.issue({ name: "one", usages })).certFile);
  const wrong = "x509: certificate specifies an incompatible key usage";
  for (const usages of [[], ["any"], ["clientAuth"], ["emailProtection", "clientAuth"]] as const) {
    assert.equal(judge(await issue(usages), trusted), "trusted", usages.join());
  }
  for (const usages of [["serverAuth"], ["emailProtection"]] as const) {
    assert.equal(judge(await issue(usages), trusted), wrong, usages.join());
  }
  assert.equal(judge(await issue(["serverAuth"]), trusted, { usage: "serverAuth" }), "trusted");
});

test("the validity period of every certificate in the chain is checked", async (t) => {
  const root = await createCa(t);
  const sent = read((await root.issue({ name: "one" })).certFile);
  const dayMs = 24 * 3_600_000;
  assert.match(judge(sent, read(root.caFile), { nowMs: Date.now() + 40 * dayMs }), /expired .* is after /);
  // The CA's notBefore is later than the leaf's.
  assert.match(
    judge(sent, read(root.caFile), { nowMs: Date.now() - 1.5 * dayMs }),
    /not yet valid: .* is before /,
  );
});
