import assert from "node:assert/strict";
import { test } from "node:test";
import { plainLine } from "./plain-text.ts";

test("escapes terminal control characters, and leaves other text unchanged", () => {
  assert.equal(
    plainLine("a\x1b[31mb\n\x9b0m\u202eü 日本 😀"),
    "a\\u001b[31mb\\u000a\\u009b0m\\u202eü 日本 😀",
  );
  const value = { error: "\x9b2J\u2066" };
  assert.deepEqual(JSON.parse(plainLine(JSON.stringify(value))), value);
});
