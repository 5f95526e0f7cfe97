import assert from "node:assert/strict";
import { test } from "node:test";
import { KvHashes } from "./kv-hashes.ts";

test("shares one hash request between callers and caches the result for a minute", async () => {
  let [nowMs, requests] = [0, 0];
  let finish = (_: string): void => {};
  const hashes = new KvHashes(() => nowMs, 1);
  const requestHash = () =>
    hashes.of("a", () => {
      requests++;
      return new Promise((resolve) => {
        finish = resolve;
      });
    });
  assert.deepEqual([await requestHash(), await requestHash(), requests], [undefined, undefined, 1]);
  finish("h");
  assert.deepEqual([await requestHash(), await requestHash(), requests], ["h", "h", 1]);
  nowMs = 60_000;
  assert.deepEqual([await requestHash(), requests], [undefined, 2]);
  finish("i");
  assert.equal(await requestHash(), "i");
});

test("does not retry a failed hash request immediately", async () => {
  let requests = 0;
  const hashes = new KvHashes(() => 0);
  const requestHash = () =>
    hashes.of("a", () => {
      requests++;
      return Promise.reject(new Error("refused"));
    });
  assert.deepEqual([await requestHash(), await requestHash(), requests], [undefined, undefined, 1]);
});
