import assert from "node:assert/strict";
import { test } from "node:test";
import { collectAllGarbage } from "../../lib/memory/garbage.ts";
import { returnFreedMemory } from "./allocator.ts";

test("the memory of freed buffers goes back to the system, though others lie between them", () => {
  const buffers = Array.from({ length: 20_000 }, () => new Uint8Array(4_096).fill(1));
  const kept = buffers.filter((_, i) => i % 100 === 0);
  buffers.length = 0;
  collectAllGarbage();
  const before = process.memoryUsage().rss;
  returnFreedMemory();
  const returned = before - process.memoryUsage().rss;
  assert.ok(returned > 20 * 1024 * 1024, `${returned} bytes`);
  assert.equal(kept.length, 200);
});
