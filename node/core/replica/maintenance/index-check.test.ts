import assert from "node:assert/strict";
import { test } from "node:test";
import type { Bucket } from "../../../lib/backend.ts";
import { emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { leaseId, noLease } from "../../../lib/ids.ts";
import { unlimited } from "../../../lib/job.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { Lessor } from "../../lease/lessor.ts";
import { Overlay } from "../../mvcc/overlay/overlay.ts";
import { Store } from "../../mvcc/store.ts";
import { checkIndex } from "./index-check.ts";

const lease = leaseId(7n);
const longKey = "l".repeat(5_000);

function filled() {
  const backend = new Overlay(new MemoryEngine());
  const leases = new Lessor(backend);
  const store = new Store(backend, { leases });
  const put = (key: string, id = noLease): void => {
    const txn = store.beginWrite();
    txn.put({ key: utf8(key), value: utf8("v"), lease: id });
    txn.end();
  };
  leases.grant(lease, 60, 0);
  for (let round = 0; round < 2; round++) {
    for (let n = 0; n < 50; n++) put(`k${n}`, n === 3 ? lease : noLease);
    put(longKey);
  }
  return { backend, store, put };
}

function check(backend: Overlay): readonly string[] {
  for (const steps = checkIndex(backend); ;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

function recordsOf(backend: Overlay, bucket: Bucket): [Uint8Array, Uint8Array][] {
  const records: [Uint8Array, Uint8Array][] = [];
  const cursor = backend.cursor(bucket, { start: emptyBytes });
  while (cursor.next()) records.push([cursor.key.slice(), cursor.value.slice()]);
  cursor.close();
  return records;
}

for (const bucket of ["key", "index", "index_history", "lease"] as const) {
  test(`finds any one record that is missing from the bucket ${bucket}`, () => {
    const { backend } = filled();
    for (const [key, value] of recordsOf(backend, bucket)) {
      backend.delete(bucket, key);
      assert.throws(() => check(backend), { reason: "STORE_DAMAGED" });
      backend.put(bucket, key, value);
    }
    assert.deepEqual(check(backend), []);
  });
}

for (const [bucket, key] of [
  ["index", "k7"],
  ["index_chunks", longKey],
  ["lease_keys", "k3"],
] as const) {
  test(`finds records of the bucket ${bucket} that have missed a put`, () => {
    const { backend, put } = filled();
    const before = recordsOf(backend, bucket);
    put(key);
    for (const record of before) backend.put(bucket, ...record);
    assert.throws(() => check(backend), { reason: "STORE_DAMAGED" });
  });
}

test("only warns about a key that its lease does not list", () => {
  const { backend } = filled();
  for (const [key] of recordsOf(backend, "lease_keys")) backend.delete("lease_keys", key);
  assert.deepEqual(check(backend), ["1 keys have a lease that does not list them, and will not expire"]);
});

test("finds nothing while a compaction and writes run between its steps", () => {
  const { backend, store, put } = filled();
  store.compact(store.currentRevision);
  let steps = checkIndex(backend);
  for (let n = 0; store.compaction.runBatch({ ...unlimited, recordsMax: 5 }) !== "idle"; n++) {
    put(`k${n % 60}`);
    assert.deepEqual(check(backend), []);
    if (steps.next().done === true) steps = checkIndex(backend);
  }
  assert.ok(store.compaction.removed >= 51);
});
