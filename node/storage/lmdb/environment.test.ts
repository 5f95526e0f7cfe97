import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { packArena } from "../../lib/collections/arena.ts";
import { applyTo, assertIntact, newEnvironment, type Records } from "./testing/modelled-store.ts";
import { StoreWriter } from "./writer.ts";

test("the reader slot of a killed process does not keep pages from being reused", async (t) => {
  const environment = await newEnvironment(t);
  const sizeAfterWrites = () => {
    for (let i = 0; i < 50; i++)
      environment.write(() =>
        environment.database("index").putSync(Uint8Array.of(1), new Uint8Array(100).fill(i)),
      );
    return statSync(environment.file).size;
  };
  const before = sizeAfterWrites();
  const reader = `
    import { Environment } from ${JSON.stringify(import.meta.resolve("./environment.ts"))};
    new Environment(process.argv[1]).beginRead();
    process.kill(process.pid, "SIGKILL");`;
  const { signal, stderr } = spawnSync(process.execPath, [
    "--input-type=module",
    "-e",
    reader,
    dirname(environment.file),
  ]);
  assert.equal(signal, "SIGKILL", String(stderr));
  assert.equal(sizeAfterWrites(), before);
});

test("no flush is lost when another process writes an earlier transaction ID into the lock file", async (t) => {
  const environment = await newEnvironment(t);
  const writer = new StoreWriter(environment);
  const records: Records = new Map();
  const flush = (name: string) => {
    const operations = [{ bucket: "index", key: Buffer.from(name), value: Buffer.from(name) }] as const;
    writer.write(packArena(operations));
    applyTo(records, operations);
  };
  const lockFile = `${dirname(environment.file)}/lock.mdb`;
  flush("first");
  // This is what LMDB does in a process that opens the store while this one commits.
  const headerWithId = readFileSync(lockFile).subarray(0, 16);
  flush("second");
  writeFileSync(lockFile, headerWithId, { flag: "r+" });
  flush("third");
  flush("fourth");
  assertIntact(environment, records, "after the flushes");
});
