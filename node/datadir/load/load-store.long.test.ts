import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { Lessor } from "../../core/lease/lessor.ts";
import { Overlay } from "../../core/mvcc/overlay/overlay.ts";
import { recordKey } from "../../core/mvcc/revision.ts";
import { Store } from "../../core/mvcc/store.ts";
import { type BackendReader, type Bucket, buckets, smallBucketsByName } from "../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { leaseId, noLease } from "../../lib/ids.ts";
import { unlimited } from "../../lib/job.ts";
import { SeededRandom } from "../../lib/random.ts";
import { scratchDir } from "../../lib/testing/scratch.ts";
import { buildGeneration } from "../../storage/lmdb/build-generation.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../../storage/lmdb/testing/test-store.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { type LoadOptions, loadStore } from "./load-store.ts";

type Row = { readonly bucket: Bucket; readonly key: Uint8Array; readonly value: Uint8Array };

const leases = [9n, 300n, -1n].map(leaseId);
const putFlags = { prevKv: false, ignoreValue: false, ignoreLease: false };

function rowsOf(reader: BackendReader, names: readonly Bucket[]): Row[] {
  return names.flatMap((bucket) => {
    const rows: Row[] = [];
    const cursor = reader.cursor(bucket, { start: emptyBytes });
    while (cursor.next()) rows.push({ bucket, key: cursor.key, value: cursor.value });
    cursor.close();
    return rows;
  });
}

function dump(reader: BackendReader): string[] {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  return rowsOf(reader, buckets).map(({ bucket, key, value }) => `${bucket} ${hex(key)} ${hex(value)}`);
}

function load(memberPath: string, rows: readonly Row[], options: Partial<LoadOptions> = {}): Promise<void> {
  const source = { records: (name: Bucket) => rows.filter(({ bucket }) => bucket === name) };
  return buildGeneration(memberPath, (generation) =>
    loadStore(generation, source, { complete() {}, ...options }),
  );
}

/** Applies puts, deletes and a compaction. Keys and values have the sizes at which the store changes its layout. */
function applyHistory(store: Store, random: SeededRandom, txnCount: number): void {
  const oddKeys = ["\0", "a\0", "a\0\0b", "\0".repeat(1900), "long".repeat(1200)].map(utf8);
  const keyOf = (): Uint8Array =>
    random.below(10) === 0
      ? (oddKeys[random.below(oddKeys.length)] as Uint8Array)
      : utf8(`key${random.below(300)}`);
  // The single very long key is never deleted, so its index tables get the same numbers in both stores.
  for (let i = 0; i < txnCount; i++) {
    const txn = store.beginWrite();
    for (let n = random.below(3); n >= 0; n--) {
      const key = keyOf();
      const value = Buffer.alloc([0, 100, 4020 + random.below(40), 20_000][random.below(4)] as number, i);
      if (key.length < 4000 && random.below(4) === 0)
        txn.deleteRange({ key, rangeEnd: emptyBytes, prevKv: false });
      else txn.put({ key, value, lease: leases[random.below(6)] ?? noLease, ...putFlags });
    }
    txn.end();
    if (i !== 300) continue;
    assert.ok(store.compact(200).ok);
    while (store.compaction.runBatch(unlimited) !== "idle");
  }
}

test("a store loaded from another store's records equals the original store in every bucket", async () => {
  for (const [seed, txnCount] of [0, 1, 700].entries()) {
    const random = new SeededRandom(seed);
    const original = new Overlay(new MemoryEngine());
    const lessor = new Lessor(original);
    for (const id of leases) lessor.grant(id, 100, 0);
    const store = new Store(original, { leases: lessor });
    applyHistory(store, random, txnCount);
    const rows = rowsOf(original, ["key", ...smallBucketsByName]);
    const memberPath = newMemberPath();
    let revision = -1;
    await load(memberPath, rows, {
      complete(_backend, records) {
        revision = records.revision;
      },
    });
    assert.equal(Math.max(1, revision), store.currentRevision);
    const engine = openEngine(memberPath);
    assert.deepEqual(dump(engine), dump(original));
    await closed(engine);
    assert.deepEqual(
      readdirSync(`${memberPath}/store-1`).filter((name) => name.endsWith(".tmp")),
      [],
    );
    await walkAndRemove(memberPath);
  }
});

test("a key whose lease is missing is loaded without being attached to a lease", async () => {
  const original = new Overlay(new MemoryEngine());
  const txn = new Store(original).beginWrite();
  txn.put({ key: utf8("key"), value: utf8("value"), lease: leaseId(5n), ...putFlags });
  txn.end();
  const memberPath = newMemberPath();
  await load(memberPath, rowsOf(original, ["key"]));
  const engine = openEngine(memberPath);
  assert.deepEqual(
    rowsOf(engine, buckets).map(({ bucket }) => bucket),
    ["key", "index"],
  );
  await closed(engine);
  await walkAndRemove(memberPath);
});

test("a load leaves no store if the source is malformed or the progress callback rejects", async (t) => {
  const at = (main: number, isTombstone = false, value = emptyBytes): Row => ({
    bucket: "key",
    key: recordKey(main, 0, isTombstone),
    value,
  });
  // A KeyValue with a value of 1 MiB.
  const large = Buffer.concat([Buffer.from("2a808040", "hex"), Buffer.alloc(1 << 20)]);
  const memberPath = scratchDir(t);
  const onProgress = (): Promise<void> => Promise.reject(new Error("the disk is nearly full"));
  for (const [rows, text] of [
    [[at(3), at(2)], /after revision 3 .*: its revision 2\.0 is not above 3\.0/],
    [[at(3), at(3, true)], /its revision 3\.0 is not above 3\.0/],
    [[at(2), { ...at(3), key: utf8("name") }], /which is not a revision/],
    [[at(2, false, utf8("no message"))], /cannot read the record after revision 0/],
    [Array.from({ length: 20 }, (_, i) => at(2 + i, false, large)), /nearly full/],
  ] as const) {
    await assert.rejects(load(memberPath, rows, { onProgress }), text);
    assert.deepEqual(readdirSync(memberPath), []);
  }
});
