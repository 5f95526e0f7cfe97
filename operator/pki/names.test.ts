import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { rootCertificates } from "node:tls";

test("TLS still works in a process that reads a certificate's names before its first connection", () => {
  const program = `
    import { X509Certificate } from "node:crypto";
    import { namesOf } from ${JSON.stringify(import.meta.resolve("./names.ts"))};
    namesOf(new X509Certificate(${JSON.stringify(rootCertificates[0])}));
    console.log(typeof (await import("node:tls")).createSecureContext);`;
  const output = execFileSync(process.execPath, ["--input-type=module"], {
    input: program,
    encoding: "utf8",
  });
  assert.equal(output, "function\n");
});
