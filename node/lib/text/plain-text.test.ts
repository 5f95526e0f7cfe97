import assert from "node:assert/strict";
import { test } from "node:test";
import { plainLine, plainText } from "./plain-text.ts";

test("escapes terminal control characters, and leaves other characters unchanged", () => {
  assert.equal(
    plainText("a\x1b[31mb\r\x07\x9b0m\x7f\n\tü 日本 😀"),
    "a\\u001b[31mb\\u000d\\u0007\\u009b0m\\u007f\n\tü 日本 😀",
  );
  assert.equal(plainText("\u202egnp.exe"), "\\u202egnp.exe");
  assert.equal(plainLine("a\nb\tc"), "a\\u000ab\\u0009c");
});

test("escaped JSON parses to the same value", () => {
  const value = { "\x9b": ["\x1b[2J", "\u2066\x85"] };
  const text = JSON.stringify(value, null, 2);
  assert.notEqual(plainText(text), text);
  assert.deepEqual(JSON.parse(plainText(text)), value);
});
