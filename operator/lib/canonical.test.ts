import assert from "node:assert/strict";
import { test } from "node:test";
import { canonical } from "./canonical.ts";

test("escapes every character as JSON.stringify does, so that the hashes of running Pods stay the same", () => {
  for (const code of [...Array(256).keys(), 0x2028, 0xd800]) {
    const text = `a${String.fromCharCode(code)}`;
    assert.equal(canonical({ [text]: [text] }), JSON.stringify({ [text]: [text] }));
  }
  assert.equal(canonical({ b: 1, c: undefined, a: null }), '{"a":null,"b":1}');
});
