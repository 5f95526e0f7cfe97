import assert from "node:assert/strict";
import { test } from "node:test";
import { SimpleTokens } from "../../core/auth/simple-tokens.ts";
import { SimpleTokenProvider } from "./simple-token-provider.ts";

test("a simple token may end in the index of its Authenticate entry (etcdlike 0.1.0) or of the entry before that (etcd)", () => {
  const simpleTokens = new SimpleTokens({ ttlMs: 1000, nowMs: () => 0 });
  const tokens = new SimpleTokenProvider(simpleTokens);
  simpleTokens.assign("letters.41", "ada");
  assert.equal(tokens.indexOf("letters.41"), 42);
  for (const token of ["letters.41", "letters.42"]) assert.equal(tokens.read(token, 1)?.username, "ada");
  for (const token of ["letters.40", "letters.43", "other.42"])
    assert.equal(tokens.read(token, 1), undefined);
});
