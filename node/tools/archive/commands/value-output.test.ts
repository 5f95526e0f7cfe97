import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { compressed } from "../../kubernetes/testing/frames.ts";
import { valueFields, valueLines } from "./value-output.ts";

const masking = { showsSecrets: false };
const secretKey = utf8("/registry/secrets/shop/login");
const secret = JSON.stringify({
  ...{ apiVersion: "v1", kind: "Secret", data: { password: "c2VzYW1l" } },
  metadata: { name: "login", annotations: { "last-applied": "c2VzYW1l" } },
});

test("a Secret is masked in both formats, also if it is compressed or damaged", () => {
  for (const value of [utf8(secret), compressed(secret), utf8(secret.slice(0, -1))]) {
    const stored = { key: secretKey, value };
    assert.doesNotMatch(valueLines(stored, masking), /c2VzYW1l/);
    assert.doesNotMatch(JSON.stringify(valueFields(stored, masking)), /c2VzYW1l|"value"/);
    assert.match(valueLines(stored, { showsSecrets: true }), /c2VzYW1l/);
  }
  assert.match(valueLines({ key: secretKey, value: utf8(secret) }, masking), /^ {6}password: \(masked\)$/m);
});

test("an encrypted value is named by its key", () => {
  const stored = { key: secretKey, value: utf8("k8s:enc:aescbc:v1:key1:\u0001\u0002") };
  assert.equal(valueLines(stored, masking), "    (encrypted by kube-apiserver with aescbc:v1:key1)\n");
});

test("another value is indented text without control characters, and base64 in JSON", () => {
  const stored = { key: utf8("app/a"), value: Uint8Array.of(...utf8("a\u001b[2J\r\n7 delete app/b"), 0xff) };
  assert.equal(valueLines(stored, masking), "    a\\u001b[2J\\u000d\n    7 delete app/b\\xff\n");
  assert.deepEqual(valueFields({ ...stored, value: utf8("abc") }, masking), { value: "YWJj" });
});
