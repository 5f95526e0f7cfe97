import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { isReversed, PermissionTree } from "./permission-tree.ts";

/** The first letter is the key, and the second the end. "*" stands for no upper bound. */
function rangeOf(text: string) {
  return { key: utf8(text.charAt(0)), rangeEnd: utf8(text.charAt(1).replace("*", "\0")) };
}

test("a range is reversed if it has an end that is not above its key", () => {
  assert.deepEqual(
    ["ba", "bb", "bc", "b", "b*"].map((text) => isReversed(rangeOf(text))),
    [true, true, false, false, false],
  );
});

// The results are those of the interval trees of etcd 3.6.18 and 3.7.5.
for (const [granted, range, in36, in37] of [
  ["bc", "ba", true, true],
  ["bc", "ca", false, false],
  ["ab bc", "ba", false, false],
  ["ab bc", "bb", true, true],
  ["cf fi cd", "dc", false, true],
  ["dg a* ac be", "ea", false, true],
  ["gi f g gj bc", "hf", true, false],
] as const) {
  test(`the permissions ${granted} decide the reversed range ${range} as in etcd`, () => {
    const permits = (sortsByEnd: boolean) =>
      new PermissionTree(granted.split(" ").map(rangeOf), { sortsByEnd }).permits(rangeOf(range));
    assert.deepEqual([permits(false), permits(true)], [in36, in37]);
  });
}
