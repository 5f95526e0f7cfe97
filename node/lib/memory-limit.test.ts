import assert from "node:assert/strict";
import { test } from "node:test";
import { fitToMemory, mebibyte } from "./memory-limit.ts";

test("scales a size with the memory limit between 128 MiB and 2 GiB, and clamps it outside that range", () => {
  const limitsMib = [64, 128, 512, 2048, 65_536];
  assert.deepEqual(
    limitsMib.map((mib) => fitToMemory(64, mib * mebibyte)),
    [4, 4, 16, 64, 64],
  );
});
