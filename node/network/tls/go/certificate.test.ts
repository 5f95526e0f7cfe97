import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { scratchDir } from "../../../lib/testing/scratch.ts";
import { TestCa } from "../testing/test-ca.ts";
import { readCertificate } from "./certificate.ts";

test("when a subject has several common names the last is used, and a common name may contain commas", async (t) => {
  const dir = scratchDir(t);
  const ca = await TestCa.create(dir);
  for (const [subject, commonName] of [
    ["CN=evil, CN=good", "good"],
    ["CN=good, O=x, CN=evil", "evil"],
    ['CN="Doe, Jane"', "Doe, Jane"],
    ["O=x", ""],
  ] as const) {
    const { certFile } = await ca.issue({ name: "leaf", subject });
    assert.equal(readCertificate(readFileSync(certFile, "utf8")).commonName, commonName, subject);
  }
});
