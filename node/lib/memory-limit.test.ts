import assert from "node:assert/strict";
import { test } from "node:test";
import { fitToMemory, mebibyte } from "./memory-limit.ts";

test("a size shrinks with the memory between 2 GiB and 128 MiB, and stays beyond both", () => {
  const limitsMib = [64, 128, 512, 2048, 65_536];
  assert.deepEqual(
    limitsMib.map((mib) => fitToMemory(64, mib * mebibyte)),
    [4, 4, 16, 64, 64],
  );
});
