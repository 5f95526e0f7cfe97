import assert from "node:assert/strict";
import { test } from "node:test";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { SimpleTokenProvider } from "./simple-token-provider.ts";

test("a simple token ends in the index of the entry before its Authenticate entry, as in etcd", () => {
  const simpleTokens = new SimpleTokens({ ttlMs: 1000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  simpleTokens.assign("letters.41", "ada");
  assert.equal(tokens.indexOf("letters.41"), 42);
  assert.equal(tokens.read("letters.41", 1)?.username, "ada");
  for (const token of ["letters.40", "letters.42", "other.41"])
    assert.equal(tokens.read(token, 1), undefined);
});
