import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { scratchFolder } from "../../../lib/testing/scratch.ts";
import { Authority } from "../testing/authority.ts";
import { readCertificate } from "./certificate.ts";

test("the last of several common names is used, including any commas in it", async (t) => {
  const dir = scratchFolder(t);
  const ca = await Authority.create(dir);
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
