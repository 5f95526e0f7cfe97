import assert from "node:assert/strict";
import { test } from "node:test";
import { mebibyte } from "../lib/memory-limit.ts";
import { scratchFolder } from "../lib/testing/scratch.ts";
import { dataFileName, Environment } from "../storage/lmdb/environment.ts";
import { MappedPages, residentFileBytes } from "./mapped-pages.ts";

test("pages of a store that were read leave the resident memory, and read the same afterwards", async (t) => {
  const folder = scratchFolder(t);
  const environment = new Environment(folder, { syncs: false });
  const database = environment.database("key");
  const keys = Array.from({ length: 50_000 }, (_, i) => Buffer.from(String(i).padStart(5, "0")));
  environment.write(() => {
    for (const [i, key] of keys.entries()) database.putSync(key, Buffer.alloc(3_000, i));
  });
  const transaction = environment.beginRead();
  const pages = new MappedPages();
  /** Reads so many keys, and returns the MiB that are dropped then. */
  const droppedAfter = (count: number, load: "idle" | "busy"): number => {
    for (const [i, key] of keys.slice(0, count).entries())
      assert.equal(database.getBinaryFast(key, { transaction })?.[2_999], i % 256);
    const before = residentFileBytes();
    for (let step = 0; step < 20; step++) pages.step(`${folder}/${dataFileName}`, load);
    return (before - residentFileBytes()) / mebibyte;
  };
  assert.ok(droppedAfter(10_000, "busy") < 10, "a busy member keeps some tens of megabytes");
  assert.ok(droppedAfter(10_000, "idle") > 20);
  assert.ok(droppedAfter(keys.length, "busy") > 100);
  transaction.done();
  await new Promise<void>((done) => environment.close(done));
});
