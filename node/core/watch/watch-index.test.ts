import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../lib/assert.ts";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { WatchIndex, type WatchRange, watchRange } from "./watch-index.ts";

test("a key that is too long for V8 to hash is watched as a range that holds only this key", () => {
  for (const length of [16_383, 16_384]) {
    const key = "k".repeat(length);
    const watcher = { range: must(watchRange(utf8(key), emptyBytes), "the range is valid") };
    assert.equal(watcher.range.isSingleKey, length === 16_383);
    const index = new WatchIndex<{ readonly range: WatchRange }>();
    const matches = (changed: string): boolean => {
      const found: Set<typeof watcher>[] = [];
      index.findGroups(utf8(changed), found);
      return found.length > 0;
    };
    index.add(watcher);
    assert.deepEqual([key.slice(1), key, `${key}\0`, `${key}k`].map(matches), [false, true, false, false]);
    index.delete(watcher);
    assert.ok(index.isEmpty);
  }
});
