// The two faults for which the `lmdb` package is pinned (docs/internals/dependencies.md). A newer version must pass these tests.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { open } from "lmdb";
import { SeededRandom } from "../../lib/random.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";

const filler = Buffer.alloc(64 * 1024);

/** Pages of 1 KiB give a small store the free list of a large one. */
function smallPagedStore(t: TestContext) {
  const options = { pageSize: 1024, mapSize: 2 ** 30, overlappingSync: false, noSync: true, noSubdir: false };
  const root = open({ ...options, path: scratchDir(t) });
  const records = root.openDB<Buffer, number>("records", { keyEncoding: "uint32", encoding: "binary" });
  let count = 0;
  return {
    root,
    records,
    append: (bytes: number) => records.putSync(count++, filler.subarray(0, bytes)),
    commit: (times: number, change: (i: number) => void) =>
      root.transactionSync(() => {
        for (let i = 0; i < times; i++) change(i);
      }),
  };
}

test("commits succeed while the tree of the free list shrinks from three levels", async (t) => {
  let shrunkCount = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const { root, records, append, commit } = smallPagedStore(t);
    const depth = () => (root.getStats() as { free: { treeDepth: number } }).free.treeDepth;
    const size = () => 600 + random.below(4400);
    commit(4000, () => append(size()));
    // The reader keeps the freed pages from being reused, so each commit adds a record to the free list.
    const reader = root.useReadTransaction();
    for (let i = 0; i < 250; i++)
      commit(1 + random.below(10), () => records.putSync(random.below(4000), filler.subarray(0, size())));
    reader.done();
    const depthBefore = depth();
    root.resetReadTxn();
    commit(1, () => append(60_000));
    for (let i = 0; i < 5; i++) commit(600, () => append(size()));
    if (depthBefore === 3 && depth() < 3) shrunkCount++;
    assert.equal(records.getCount(), 7001);
    await root.close();
  }
  assert.ok(shrunkCount >= 10, `the tree shrank for only ${shrunkCount} seeds`);
});

test("with scattered free pages, a small commit costs less CPU than a fifth of loading the store", async (t) => {
  const { root, records, append, commit } = smallPagedStore(t);
  const cpuOf = (work: () => void): number => {
    const before = process.threadCpuUsage();
    work();
    const { user, system } = process.threadCpuUsage(before);
    return user + system;
  };
  const load = cpuOf(() => commit(100_000, () => append(700)));
  for (let part = 0; part < 10; part++) commit(5000, (i) => records.removeSync(2 * (part * 5000 + i)));
  const commitCount = 20;
  const small = cpuOf(() => {
    for (let i = 0; i < commitCount; i++) commit(1, () => append(5000));
  });
  await root.close();
  const share = small / commitCount / load;
  t.diagnostic(`a commit costs ${share.toFixed(4)} of the load`);
  assert.ok(share < 0.2);
});
