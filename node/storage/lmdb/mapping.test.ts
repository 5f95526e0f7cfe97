// A growing store must be mapped only once, because each older mapping would count its pages again as resident memory.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { dataFileName, Environment, lockFileName } from "./environment.ts";
import { fitMapping } from "./mapping.ts";

test("the data file keeps a single memory mapping while it grows", async () => {
  const dir = mkdtempSync(join(tmpdir(), "mapping-"));
  try {
    const environment = new Environment(dir);
    const database = environment.database("key");
    for (let i = 0; i < 8; i++) {
      environment.write(() => database.putSync(Uint8Array.of(i), new Uint8Array(1 << 20).fill(i)));
    }
    const maps = readFileSync("/proc/self/maps", "utf8").split("\n");
    assert.equal(maps.filter((line) => line.endsWith(join(dir, dataFileName))).length, 1);
    await new Promise<void>((resolve) => environment.close(resolve));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test("the lock file is fully allocated, so writing to it cannot fail on a full disk", async (t) => {
  const dir = scratchDir(t);
  const environment = new Environment(dir);
  const { size, blocks } = statSync(join(dir, lockFileName));
  await new Promise<void>((resolve) => environment.close(resolve));
  assert.ok(blocks * 512 >= size, `${blocks} blocks for ${size} bytes`);
});

test("under ulimit -v, the memory map covers the store and leaves address space for a second store if possible", () => {
  const gib = 2 ** 30;
  const mapGib = (storeGib: number, limitGib: number): number =>
    fitMapping(
      { file: "data.mdb", storeBytes: storeGib * gib },
      { limitBytes: limitGib * gib, inUseBytes: 2 * gib },
    ) / gib;
  assert.deepEqual([mapGib(0, 100), mapGib(0, 15), mapGib(0, 4), mapGib(10, 15)], [10, 5.5, 0.1875, 12]);
  assert.throws(() => mapGib(11, 15), { reason: "ADDRESS_SPACE_FULL", message: /ulimit -v/ });
});

test("under a 6 GiB limit, a second store fits after the threads of a snapshot and a defragmentation have started", () => {
  const gib = 2 ** 30;
  const store = { file: "data.mdb", storeBytes: 0 };
  const mapBytes = fitMapping(store, { limitBytes: 6 * gib, inUseBytes: 2 * gib });
  assert.ok(fitMapping(store, { limitBytes: 6 * gib, inUseBytes: 2 * gib + mapBytes + 1.5 * gib }) > 0);
});
