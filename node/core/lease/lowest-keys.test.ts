import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { LowestKeys } from "./lowest-keys.ts";

test("returns the same lowest keys as a full sort, for any insertion order", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed);
    const limits = { countMax: 1 + random.below(20), bytesMax: 1 + random.below(100) };
    const lowest = new LowestKeys(limits);
    const keys = new Set(Array.from({ length: random.below(200) }, () => `${random.below(100_000)}`));
    for (const key of keys) lowest.add(utf8(key));
    const expected: string[] = [];
    let bytes = 0;
    for (const key of [...keys].sort()) {
      bytes += key.length;
      if (expected.length > 0 && (expected.length === limits.countMax || bytes > limits.bytesMax)) break;
      expected.push(key);
    }
    assert.deepEqual(lowest.keys().map(textOf), expected, `seed ${seed}`);
    assert.equal(lowest.count, keys.size);
  }
});
