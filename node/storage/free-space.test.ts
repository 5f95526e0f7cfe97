import assert from "node:assert/strict";
import { test } from "node:test";
import { hasSpaceForThirdSegment } from "./free-space.ts";

const mebibyte = 2 ** 20;

test("the WAL gets a third segment only if a full store can still be defragmented", () => {
  // ext4 on 1 GiB has 958 MiB for files, and the operator derives a quota of 332 MiB for it.
  const fits = (quotaMib: number) => hasSpaceForThirdSegment(958 * mebibyte, quotaMib * mebibyte);
  assert.deepEqual([332, 372, 384, 768].map(fits), [true, false, false, false]);
  assert.equal(hasSpaceForThirdSegment(200 * mebibyte, mebibyte), false);
  assert.equal(hasSpaceForThirdSegment(2 ** 40, undefined), false);
});
