// Runs a salvage into a store in memory, which needs no threads, for tests that try thousands of damaged directories.

import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Lessor } from "../../../core/lease/lessor.ts";
import { Overlay } from "../../../core/mvcc/overlay/overlay.ts";
import { RecordImport } from "../../../core/mvcc/record-import.ts";
import { smallBucketsByName } from "../../../lib/backend.ts";
import { isNamedBucket, setByName } from "../../../lib/named-records.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { Replay } from "../../archive/restore/replay.ts";
import { type SalvageOptions, withSalvagedStore } from "../salvage.ts";

export const withStore: NonNullable<SalvageOptions["withStore"]> =
  (source, complete) => async (_options, use) => {
    const engine = new MemoryEngine();
    const backend = new Overlay(engine);
    for (const bucket of smallBucketsByName) {
      for (const { key, value } of source.records(bucket)) {
        if (isNamedBucket(bucket)) setByName(backend, bucket, key, value);
        else backend.put(bucket, key, value);
      }
    }
    const records = new RecordImport(backend, new Lessor(backend));
    for (const { key, value } of source.records("key")) records.add(key, value);
    complete(backend);
    await new Promise<void>((done) => backend.flush(done));
    return use(new Replay(engine, 0));
  };

/** Returns the losses and the recovered store, before the revision is bumped. */
export async function salvageInMemory(from: string, walDir?: string, base?: string) {
  using scratch = mkdtempDisposableSync(join(tmpdir(), "etcdlike-test-"));
  return await withSalvagedStore({ from, walDir, base, scratchDir: scratch.path, withStore }, (salvaged) => ({
    ...salvaged,
    unverified: [...salvaged.unverifiedKeys()],
    losses: [...salvaged.losses],
  }));
}
