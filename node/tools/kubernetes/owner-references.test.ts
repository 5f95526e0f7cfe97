import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutOwnerReferences } from "./owner-references.ts";

/** Encodes a length-delimited field of less than 16,384 bytes. */
function field(number: number, ...parts: readonly (Buffer | string)[]): Buffer {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const length =
    content.length < 128 ? [content.length] : [(content.length & 127) | 128, content.length >> 7];
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...length]), content]);
}

function pvc(...owners: readonly Buffer[]): Buffer {
  const metadata = field(1, field(1, "data"), ...owners, field(14, "kubernetes.io/pvc-protection"));
  const spec = field(2, field(13, "not an owner"));
  const type = field(1, field(1, "v1"), field(2, "PersistentVolumeClaim"));
  return Buffer.concat([Buffer.from("k8s\0"), type, field(2, metadata, spec), field(3), field(4)]);
}

test("only the owner references are removed, and the lengths around them shrink", () => {
  const owner = field(13, field(3, "x".repeat(200)));
  assert.deepEqual(Buffer.from(withoutOwnerReferences(pvc(owner, owner)) ?? []), pvc());
});

test("an object in JSON is not edited", () => {
  assert.equal(withoutOwnerReferences(Buffer.from('{"kind":"PersistentVolumeClaim"}')), undefined);
});
