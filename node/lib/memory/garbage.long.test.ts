import assert from "node:assert/strict";
import { test } from "node:test";
import { getHeapSpaceStatistics } from "node:v8";
import {
  aggressiveGc,
  boundYoungGeneration,
  configureCollector,
  GarbageLimit,
  minorGc,
  youngGeneration,
} from "./garbage.ts";

const bufferBytes = 1024 * 1024;

test("unreferenced buffers are freed by the second minor GC at the latest", () => {
  // Earlier garbage must be gone, or its release would hide a part of the growth.
  aggressiveGc();
  minorGc();
  const before = process.memoryUsage().arrayBuffers;
  const buffers = Array.from({ length: 8 }, () => new Uint8Array(bufferBytes).fill(1));
  assert.ok(process.memoryUsage().arrayBuffers >= before + 8 * bufferBytes);
  buffers.length = 0;
  minorGc();
  // A V8 background thread sweeps the buffers, and the next GC waits for it.
  minorGc();
  assert.ok(process.memoryUsage().arrayBuffers < before + 4 * bufferBytes);
});

test("an aggressive full GC shrinks the young generation", () => {
  const youngBytes = (): number =>
    getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space")?.physical_space_size ?? 0;
  for (let i = 0; i < 2_000_000; i++) kept = { i, text: `${i}` };
  const before = youngBytes();
  aggressiveGc();
  assert.ok(youngBytes() < before / 4, `${before} and then ${youngBytes()}`);
  assert.notEqual(kept, undefined);
});

test("GarbageLimit bounds dead buffers that were promoted to the old generation", () => {
  configureCollector();
  aggressiveGc();
  const before = process.memoryUsage().arrayBuffers;
  const limit = new GarbageLimit(8 * bufferBytes);
  const alive: Uint8Array[] = [];
  let [most, fullCount] = [0, 0];
  for (let i = 0; i < 200; i++) {
    alive[i % 10] = new Uint8Array(bufferBytes);
    most = Math.max(most, process.memoryUsage().arrayBuffers - before);
    if (limit.check()) fullCount++;
  }
  assert.ok(most < 24 * bufferBytes, `${most} bytes`);
  assert.ok(fullCount <= 200 / 8, `${fullCount} full collections`);
});

test("the young generation stops growing at its bound, also after it has shrunk", () => {
  for (let round = 0; round < 2; round++) {
    aggressiveGc();
    const alive: unknown[] = [];
    for (let i = 0; i < 6_000_000; i++) {
      alive[i % 100_000] = { i, text: `${i}` };
      if (i % 10_000 === 0) boundYoungGeneration();
    }
    const mebibytes = youngGeneration().residentBytes / bufferBytes;
    assert.ok(mebibytes > 16 && mebibytes <= 33, `${mebibytes} MiB in round ${round}`);
  }
});

let kept: unknown;
