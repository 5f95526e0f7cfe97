// Flushes that make LMDB split a page whose halves differ greatly in size (docs/contributing/lmdb.md).

import assert from "node:assert/strict";
import { test } from "node:test";
import type { EngineOperation } from "../../lib/backend.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { packArena } from "../../lib/collections/arena.ts";
import { SeededRandom } from "../../lib/random.ts";
import { isFull } from "../../lib/testing/mode.ts";
import { trailerBytes } from "./envelope.ts";
import type { Environment } from "./environment.ts";
import { hardTree } from "./testing/hard-pages.ts";
import { applyTo, assertIntact, keysOf, newEnvironment, type Records } from "./testing/modelled-store.ts";
import { StoreWriter } from "./writer.ts";

const seedCount = isFull ? 100 : 4;
const clientBuckets = ["index", "index_history", "index_chunks", "authUsers", "authRoles"] as const;

/** Without this, a change to the construction could make the tests pass for no reason. */
function assertLmdbFails(
  environment: Environment,
  { bucket, key, value }: EngineOperation,
  label: string,
): void {
  const database = environment.database(bucket);
  const change = () =>
    value === undefined
      ? database.removeSync(key)
      : database.putSync(key, new Uint8Array(value.length + trailerBytes));
  assert.throws(() => environment.write(() => void change()), /MDB_PAGE_FULL/, label);
}

for (const height of [1, 2, 3, 4]) {
  for (const kind of ["insertion", "overwrite", "deletion"] as const) {
    if (height === 1 && kind === "deletion") continue;
    test(`a flush succeeds when its ${kind} splits a page with tiny and large nodes at the height ${height}`, async (t) => {
      for (let seed = 1; seed <= seedCount; seed++) {
        const [random, label] = [new SeededRandom(seed), `seed ${seed}`];
        const tree = hardTree(random, clientBuckets[seed % clientBuckets.length] ?? "index", height);
        const { bucket } = tree;
        const environment = await newEnvironment(t, tree.writeTo);
        const records: Records = new Map();
        applyTo(
          records,
          tree.keys.map((key) => ({ bucket, key, value: emptyBytes })),
        );
        assertLmdbFails(environment, tree.triggers[kind], label);

        const writer = new StoreWriter(environment);
        const flush = (operations: readonly EngineOperation[]) => {
          const usage = writer.write(packArena(operations));
          applyTo(records, operations);
          assert.deepEqual(usage, environment.readPageUsage(), label);
          assertIntact(environment, records, label);
        };
        const large = (key: string) =>
          ({ bucket: "key", key: Buffer.from(key), value: Buffer.alloc(20_000, key) }) as const;
        flush([large("1"), tree.triggers[kind]]);
        assert.deepEqual(
          writer.overflow,
          { count: 3, unusedBytes: 3 * 8192 - 24 - 20_000 - trailerBytes },
          label,
        );
        // LMDB continues on the result: it appends, and merges the pages until none is left.
        for (const share of [3, 2, 1]) {
          const doomed = keysOf(records, bucket).filter(() => random.below(share) === 0);
          flush([large(`2-${3 - share}`), ...doomed.map((key) => ({ bucket, key, value: undefined }))]);
        }
      }
    });
  }
}

test("flushes succeed when they create the pages with tiny and large nodes themselves", async (t) => {
  let directCount = 0;
  for (let seed = 1; seed <= seedCount; seed++) {
    const random = new SeededRandom(seed);
    const environment = await newEnvironment(t);
    const writer = new StoreWriter(environment);
    const records: Records = new Map();
    for (let flush = 0; flush < 12; flush++) {
      const operations = new Map<string, EngineOperation>();
      for (let run = 0; run < 12; run++) {
        // Each prefix has one key length. With values of half a page, the branch pages get the same runs as the leaves.
        const prefix = random.below(12);
        const isDeletion = random.below(4) === 0;
        for (let i = 0; i < 16; i++) {
          const key = Buffer.alloc(prefix % 2 === 0 ? 2 : 490).fill(
            Uint8Array.of(prefix, random.below(40)),
            0,
            2,
          );
          const value = isDeletion ? undefined : new Uint8Array(seed % 2 === 0 ? 0 : 3000);
          operations.set(key.toString("hex"), { bucket: "index", key, value });
        }
      }
      const sorted = [...operations.values()].sort((a, b) => Buffer.compare(a.key, b.key));
      writer.write(packArena(sorted));
      applyTo(records, sorted);
      if (writer.isDirect) directCount++;
    }
    assertIntact(environment, records, `seed ${seed}`);
  }
  assert.ok(directCount > 0, "LMDB wrote every flush");
});
