import assert from "node:assert/strict";
import { dirname } from "node:path";
import { test } from "node:test";
import { emptyBytes } from "../../../lib/bytes.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { defragmented, flushed, put, recordsOf, remove } from "../../testing/engine-contract.ts";
import type { LmdbEngine } from "../engine.ts";
import { Environment, keyBytesMax } from "../environment.ts";
import { PackageReader } from "../testing/package-reader.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";

/** Reads the bucket through LMDB, by a cursor and key by key, and returns the number of its pages as LMDB counts them. */
async function checkedPages(engine: LmdbEngine, model: ReadonlyMap<string, string>): Promise<number> {
  const file = engine.pages.path;
  const environment = new Environment(dirname(file));
  const reader = new PackageReader(environment);
  const range = { start: emptyBytes };
  assert.deepEqual(recordsOf(reader, "index", range), recordsOf(engine, "index", range));
  for (const [key, value] of model) {
    assert.deepEqual(reader.get("index", Buffer.from(key)), new TextEncoder().encode(value));
  }
  assert.equal(environment.database("index").db.stat().entryCount, model.size);
  const { pages } = environment.pageUsage();
  reader.close();
  await new Promise<void>((done) => environment.close(done));
  return pages;
}

// Maximum-length keys add a tree level every few records, which varies the number of children in each level's last
// page.
const shapes = [
  ...(isFull ? [1, 3, 7, 9, 16, 33] : [1, 7, 33]).map((count) => ({
    count,
    keyBytes: [keyBytesMax],
    valueBytes: [0, 5_000],
  })),
  { count: 300, keyBytes: [9, 2_001, keyBytesMax], valueBytes: [0, 33, 4_058, 4_059, 8_162, 8_163, 300_000] },
  { count: 5_000, keyBytes: [8, 9, 200], valueBytes: [1, 300, 1_000] },
];

test("LMDB can read, update and delete the records in the B-trees that a defragmentation has written", async () => {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  const random = new SeededRandom(1);
  const drawn = (lengths: readonly number[]) =>
    String(random.below(100_000_000)).padEnd(lengths[random.below(lengths.length)] as number, "x");
  for (const { count, keyBytes, valueBytes } of shapes) {
    const model = new Map<string, string>();
    const write = (keys: readonly string[]) => {
      for (const key of keys) model.set(key, drawn(valueBytes));
      return flushed(
        engine,
        keys.map((key) => put("index", key, model.get(key) as string)),
      );
    };
    const newKeys = () => Array.from({ length: count }, () => drawn(keyBytes));
    await write(newKeys());
    assert.deepEqual(await defragmented(engine), { ok: true });
    await checkedPages(engine, model);
    await write([...newKeys(), ...model.keys()].filter(() => random.below(4) === 0));
    while (model.size > 0) {
      const keys = [...model.keys()].slice(0, Math.ceil(count / 2));
      for (const key of keys) model.delete(key);
      await flushed(
        engine,
        keys.map((key) => remove("index", key)),
      );
      assert.equal((await checkedPages(engine, model)) === 0, model.size === 0, `pages of ${count} records`);
    }
  }
  await closed(engine);
  await walkAndRemove(memberPath);
});
