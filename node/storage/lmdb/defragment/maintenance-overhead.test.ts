import assert from "node:assert/strict";
import { test } from "node:test";
import { MaintenanceOverhead } from "./maintenance-overhead.ts";

const size = (sizeBytes: number, sizeInUseBytes: number) => ({ sizeBytes, sizeInUseBytes });

/** Returns the reported size after each flush. */
function reported(overhead: MaintenanceOverhead, isDefragmenting: boolean, ...files: [number, number][]) {
  return files.map((file) => {
    overhead.onFlushed(size(...file), { isDefragmenting });
    return overhead.size.sizeBytes;
  });
}

test("free pages caused by a defragmentation do not raise the reported database size, even after the defragmentation fails", () => {
  const overhead = new MaintenanceOverhead(size(100, 90));
  assert.deepEqual(reported(overhead, true, [120, 95], [150, 105]), [100, 105]);
  assert.deepEqual(reported(overhead, false, [150, 105], [150, 148], [160, 150]), [105, 148, 158]);
});

test("the reported database size does not rise when the defragmented file goes live, or when delayed flushes are written to that file", () => {
  const overhead = new MaintenanceOverhead(size(102, 90), size(100, 92));
  assert.deepEqual(overhead.size, size(100, 90));
  const files: [number, number][] = [
    [110, 91],
    [115, 92],
    [115, 93],
    [116, 94],
  ];
  assert.deepEqual(reported(overhead, false, ...files), [100, 100, 100, 101]);
});
