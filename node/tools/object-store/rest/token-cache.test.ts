import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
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

test("a token is used until it expires, while its renewals fail or hang", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const tokenFor = (value: string) => async () => ({ value, expiresMs: Date.now() + 600_000 });
  const renewal = t.mock.fn<() => Promise<Token>>(tokenFor("first"));
  const tokenOf = cached(renewal);
  const tokenAfter = async (delayMs: number) => {
    t.mock.timers.tick(delayMs);
    const value = await tokenOf();
    await setImmediate();
    return value;
  };
  await tokenOf();
  renewal.mock.mockImplementation(() => Promise.reject(new Error("the service is down")));
  assert.deepEqual([await tokenAfter(500_000), await tokenAfter(1_000)], ["first", "first"]);
  assert.equal(renewal.mock.callCount(), 2, "the renewals have a pause");
  await assert.rejects(tokenAfter(100_000), /the service is down/);

  renewal.mock.mockImplementation(tokenFor("second"));
  await tokenOf();
  const slow = Promise.withResolvers<Token>();
  renewal.mock.mockImplementation(() => slow.promise);
  assert.equal(await tokenAfter(500_000), "second");
  slow.resolve(await tokenFor("third")());
  await setImmediate();
  assert.equal(await tokenOf(), "third");
});
