import assert from "node:assert/strict";
import { test } from "node:test";
import { cached, type Token } from "./token-cache.ts";

test("a token request that never ends fails its callers, and does not block the next one", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const results = [new Promise<Token>(() => {}), Promise.resolve({ value: "second", expiresMs: Infinity })];
  const tokenOf = cached(() => results.shift() ?? assert.fail("the token is cached"));
  const first = tokenOf();
  t.mock.timers.runAll();
  await assert.rejects(first, /got no access token within/);
  assert.deepEqual([await tokenOf(), await tokenOf()], ["second", "second"]);
});
