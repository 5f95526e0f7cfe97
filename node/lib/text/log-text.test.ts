import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../bytes.ts";
import { logKey, logNames, logText } from "./log-text.ts";

test("keeps a short name, and truncates a long one between two characters", () => {
  assert.equal(logText("a".repeat(256)), "a".repeat(256));
  assert.equal(logText("a".repeat(257)), `${"a".repeat(256)}... (truncated)`);
  assert.equal(logText("a😀b", 2), "a... (truncated)");
  assert.equal(logText("a😀b", 3), "a😀... (truncated)");
});

test("escapes the invalid UTF-8 of a key, and marks every key that it truncates", () => {
  assert.equal(logKey(Uint8Array.of(97, 0xff, 0xc3, 0xa9)), "a\\xffé");
  assert.equal(logKey(utf8("€".repeat(100_000))), `${"€".repeat(256)}... (truncated)`);
});

test("lists the first 32 names and counts the others", () => {
  const names = Array.from({ length: 40 }, (_, i) => `role-${i}`);
  assert.deepEqual(logNames(names), [...names.slice(0, 32), "... (8 more)"]);
  assert.deepEqual(logNames(names.slice(0, 32)), names.slice(0, 32));
});
