import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteQueue } from "./byte-queue.ts";

test("returns bytes in order, and shares a chunk's memory only for 8 KiB or more inside that chunk", () => {
  const bytes = Uint8Array.from({ length: 60_000 }, (_, i) => i % 251);
  const queue = new ByteQueue();
  queue.push(bytes.subarray(0, 30_000));
  queue.push(bytes.subarray(30_000));
  let at = 0;
  const shared = [100, 8_191, 8_192, 20_000, 10_000, 13_517].map((count) => {
    const taken = queue.take(count);
    assert.deepEqual(taken, bytes.subarray(at, at + count));
    at += count;
    return taken.buffer === bytes.buffer;
  });
  assert.deepEqual(shared, [false, false, true, false, true, false]);
  assert.equal(queue.length, 0);
});
