import assert from "node:assert/strict";
import { test } from "node:test";
import { returnFreedMemory } from "./allocator.ts";
import { aggressiveGc } from "./garbage.ts";

test("returns the memory of freed buffers to the OS, even between buffers that are still in use", () => {
  const buffers = Array.from({ length: 20_000 }, () => new Uint8Array(4_096).fill(1));
  const kept = buffers.filter((_, i) => i % 100 === 0);
  buffers.length = 0;
  aggressiveGc();
  const before = process.memoryUsage().rss;
  returnFreedMemory();
  const returned = before - process.memoryUsage().rss;
  assert.ok(returned > 20 * 1024 * 1024, `${returned} bytes`);
  assert.equal(kept.length, 200);
});
