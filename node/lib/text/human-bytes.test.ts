import assert from "node:assert/strict";
import { test } from "node:test";
import { humanBytes } from "./human-bytes.ts";

test("a size prints as etcd prints it", () => {
  const cases: readonly (readonly [number, string])[] = [
    [0, "0 B"],
    [82, "82 B"],
    [1023, "1.0 kB"],
    [16_384, "16 kB"],
    [20_480, "20 kB"],
    [1_240_000, "1.2 MB"],
    [2_147_483_648, "2.1 GB"],
  ];
  for (const [bytes, text] of cases) assert.equal(humanBytes(bytes), text);
});
