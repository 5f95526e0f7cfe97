// Defragmentation of a store that takes several batches to copy, with concurrent flushes.

import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { test } from "node:test";
import type { DefragmentOutcome } from "../../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { nodeDisk } from "../../disk.ts";
import { flushed, put, recordsOf } from "../../testing/engine-contract.ts";
import type { LmdbEngine } from "../engine.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";
import { checkRecordCounts, copyRecords } from "./record-copy.ts";

const keyOf = (i: number): string => `k${100_000 + i}`;

/** Fills the bucket `index`. The returned function flushes overwrites, deletions and insertions all over it. */
async function filled(engine: LmdbEngine, count: number) {
  const model = new Map(Array.from({ length: count }, (_, i) => [keyOf(i), "v".repeat(1000)]));
  await flushed(
    engine,
    [...model].map(([key, value]) => put("index", key, value)),
  );
  const random = new SeededRandom(1);
  const change = (): Promise<void> => {
    const keys = new Set(Array.from({ length: 50 }, () => keyOf(random.below(count))));
    const changes = [...keys].sort().map((key, i) => {
      if (i % 10 === 0) model.delete(key);
      else model.set(key, String(random.below(10)).repeat(1000));
      const value = model.get(key);
      return {
        bucket: "index" as const,
        key: utf8(key),
        value: value === undefined ? undefined : utf8(value),
      };
    });
    return flushed(engine, changes);
  };
  return { model, change };
}

test("the defragmented store has the latest values of records that changed during the copy", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const { model, change } = await filled(engine, 30_000);
  let outcome: DefragmentOutcome | undefined;
  engine.defragment((ended) => {
    outcome = ended;
  });
  while (outcome === undefined) await change();
  assert.deepEqual(outcome, { ok: true });
  const expected = [...model].sort(([a], [b]) => (a < b ? -1 : 1));
  assert.deepEqual(recordsOf(engine, "index", { start: emptyBytes }), expected);
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("the defragmentation copy holds a read view for only one batch, and its record count check detects missing records", async () => {
  const [memberPath, targetPath] = [newMemberPath(), newMemberPath()];
  const engine = openEngine(memberPath);
  const { change } = await filled(engine, 4000);
  for (let i = 0; i < 5; i++) await change();
  await closed(openEngine(targetPath));
  const files = { disk: nodeDisk, source: engine.pages.path, target: `${targetPath}/store-1/data.mdb` };
  const bytesBefore = statSync(files.source).size;
  let held = engine.pages.pin();
  const batches = copyRecords({ ...files, meta: held.meta, batchBytes: 128 * 1024 });
  let batchCount = 0;
  for (; batches.next(held.meta).done !== true; batchCount++) {
    held.release();
    await change();
    held = engine.pages.pin();
  }
  assert.ok(batchCount > 20, `${batchCount} batches`);
  assert.ok(statSync(files.source).size < 1.5 * bytesBefore);
  // Nothing was replayed.
  assert.throws(() => checkRecordCounts({ ...files, meta: held.meta }), /records in bucket index/);
  held.release();
  await closed(engine);
  for (const path of [memberPath, targetPath]) await walkAndRemove(path);
});

test("the file growth caused by a long-lived read view is reported as free pages, and new data as in use", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const { change } = await filled(engine, 4000);
  for (let i = 0; i < 5; i++) await change();
  const [before, fileBefore] = [engine.size(), statSync(engine.pages.path).size];
  const held = engine.pages.pin();
  for (let i = 0; i < 30; i++) await change();
  held.release();
  await change();
  assert.ok(statSync(engine.pages.path).size > 2 * fileBefore);
  assert.ok(engine.size().sizeBytes > 2 * before.sizeBytes);
  assert.ok(engine.size().sizeInUseBytes < 1.2 * before.sizeInUseBytes);
  await flushed(engine, [put("key", "large", "v".repeat(before.sizeInUseBytes))]);
  assert.ok(engine.size().sizeInUseBytes > 1.5 * before.sizeInUseBytes);
  await closed(engine);
  await walkAndRemove(memberPath);
});
