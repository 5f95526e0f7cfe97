import assert from "node:assert/strict";
import { test } from "node:test";
import { fitToMemory, mebibyte } from "./memory-limit.ts";

test("fitToMemory scales a size in proportion to the memory limit, which it clamps to between 128 MiB and 2 GiB", () => {
  const limitsMib = [64, 128, 512, 2048, 65_536];
  assert.deepEqual(
    limitsMib.map((mib) => fitToMemory(64, mib * mebibyte)),
    [4, 4, 16, 64, 64],
  );
});
