import assert from "node:assert/strict";
import { test } from "node:test";
import { SimpleTokens } from "./simple-tokens.ts";

test("a token stays valid while it is used, and expires when it is idle", () => {
  let now = 0;
  const tokens = new SimpleTokens({ ttlMs: 100, nowMs: () => now });
  tokens.assign("a.1", "ada");
  tokens.assign("b.2", "eve");
  for (now = 90; now < 500; now += 90) assert.equal(tokens.use("a.1"), "ada");
  assert.equal(tokens.use("b.2"), undefined);
  now += 101;
  tokens.assign("c.3", "ada");
  assert.equal(tokens.size, 1, "expired tokens are removed");
  assert.equal(tokens.use("a.1"), undefined);
});

test("revoking a user's tokens removes all of them and keeps other users' tokens", () => {
  const tokens = new SimpleTokens({ ttlMs: 100, nowMs: () => 0 });
  for (const [token, name] of [
    ["a.1", "ada"],
    ["b.2", "eve"],
    ["c.3", "ada"],
  ] as const)
    tokens.assign(token, name);
  tokens.revoke("ada");
  assert.deepEqual(
    ["a.1", "b.2", "c.3"].map((token) => tokens.use(token)),
    [undefined, "eve", undefined],
  );
  tokens.clear();
  assert.equal(tokens.use("b.2"), undefined);
});
