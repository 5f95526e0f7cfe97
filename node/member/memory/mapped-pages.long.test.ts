import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { mebibyte } from "../../lib/memory-limit.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { dataFileName, Environment } from "../../storage/lmdb/environment.ts";
import { MappedPages, residentFileBytes } from "./mapped-pages.ts";

test("drops store pages from the RSS, and reads the same data from them afterwards", async (t) => {
  const dir = scratchDir(t);
  const environment = new Environment(dir, { syncs: false });
  const database = environment.database("key");
  const keys = Array.from({ length: 50_000 }, (_, i) => Buffer.from(String(i).padStart(5, "0")));
  environment.write(() => {
    for (const [i, key] of keys.entries()) database.putSync(key, Buffer.alloc(3_000, i));
  });
  const transaction = environment.beginRead();
  let isLarge = false;
  const pages = new MappedPages(() => isLarge);
  const readsAhead = (): boolean => {
    const [, flags] = readFileSync("/proc/self/smaps", "utf8").split(`${dir}/${dataFileName}\n`);
    return !/VmFlags:.*/.exec(flags ?? "")?.[0].includes(" rr");
  };
  /** Reads `count` keys and drops pages. Returns the dropped MiB, and whether the first and last steps were urgent. */
  const after = (count: number, load: "idle" | "busy") => {
    for (const [i, key] of keys.slice(0, count).entries())
      assert.equal(database.getBinaryFast(key, { transaction })?.[2_999], i % 256);
    const before = residentFileBytes();
    const steps = Array.from({ length: 100 }, () => pages.dropSome(`${dir}/${dataFileName}`, load));
    return { droppedMib: (before - residentFileBytes()) / mebibyte, urgent: [steps[0], steps.at(-1)] };
  };
  assert.ok(after(10_000, "busy").droppedMib < 10, "a busy member keeps some tens of megabytes");
  const some = after(10_000, "idle");
  assert.ok(some.droppedMib > 20);
  assert.deepEqual(some.urgent, [false, false]);
  assert.equal(readsAhead(), true);
  isLarge = true;
  const all = after(keys.length, "busy");
  assert.equal(readsAhead(), false, "a store that exceeds the memory is not read ahead");
  assert.ok(all.droppedMib > 100);
  assert.deepEqual(all.urgent, [true, false]);
  transaction.done();
  await new Promise<void>((done) => environment.close(done));
});
