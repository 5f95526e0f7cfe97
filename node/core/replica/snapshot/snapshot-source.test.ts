import assert from "node:assert/strict";
import { test } from "node:test";
import { type Backend, type Bucket, smallBucketsByName } from "../../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../../lib/bytes.ts";
import { packedRecords } from "../../../lib/collections/arena.ts";
import { leaseId, nodeId, noLease } from "../../../lib/ids.ts";
import { unlimited } from "../../../lib/job.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { Lessor } from "../../lease/lessor.ts";
import { Overlay } from "../../mvcc/overlay/overlay.ts";
import { mainOf } from "../../mvcc/revision.ts";
import { Store } from "../../mvcc/store.ts";
import { pin } from "../../mvcc/testing/pin.ts";
import type { AppliedState } from "../applied.ts";
import { readDurableState } from "../durable-state.ts";
import { SnapshotSource } from "./snapshot-source.ts";

const state: AppliedState = {
  index: 77,
  term: 3,
  confState: {
    voters: [nodeId(5n)],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  },
  members: [],
  clusterVersion: "3.6.0",
};

function newStore(): { store: Store; backend: Backend; lessor: Lessor } {
  const backend = new Overlay(new MemoryEngine());
  const lessor = new Lessor(backend);
  return { backend, lessor, store: new Store(backend, { leases: lessor }) };
}

function put(store: Store, key: string, value: string): void {
  const txn = store.beginWrite();
  const flags = { prevKv: false, ignoreValue: false, ignoreLease: false };
  txn.put({ key: utf8(key), value: utf8(value), lease: noLease, ...flags });
  txn.end();
}

function remove(store: Store, key: string): void {
  const txn = store.beginWrite();
  txn.deleteRange({ key: utf8(key), rangeEnd: emptyBytes, prevKv: false });
  txn.end();
}

/** Yields the snapshot's records of the bucket `key` a few at a time, reading the backend's state at each step. */
function* keyRecords(backend: Backend, { keyEnd }: SnapshotSource): Generator<readonly string[]> {
  let start: Uint8Array = emptyBytes;
  for (;;) {
    const records: string[] = [];
    const cursor = backend.cursor("key", { start, end: keyEnd });
    while (records.length < 4 && cursor.next()) {
      records.push(Buffer.concat([cursor.key, cursor.value]).toString("hex"));
      start = Buffer.concat([cursor.key, Uint8Array.of(0)]);
    }
    cursor.close();
    if (records.length === 0) return;
    yield records;
  }
}

function smallRecords(source: SnapshotSource, bucket: Bucket): (readonly [Uint8Array, Uint8Array])[] {
  return (source.small.get(bucket) ?? []).flatMap((batch) => [...packedRecords(batch)]);
}

/** Reads all records of a bucket in one pass. */
function contentOf(backend: Backend, bucket: "key" | "lease"): readonly string[] {
  const records: string[] = [];
  const cursor = backend.cursor(bucket, { start: emptyBytes });
  while (cursor.next()) records.push(Buffer.concat([cursor.key, cursor.value]).toString("hex"));
  cursor.close();
  return records;
}

test("a snapshot holds the state from when it was opened, despite writes and compactions while it is read", () => {
  const { store, backend, lessor } = newStore();
  for (let i = 0; i < 30; i++) put(store, `key${i % 7}`, `value${i}`);
  assert.ok(store.compact(10).ok);
  while (store.compaction.runBatch(unlimited) !== "idle");
  for (let i = 1n; i <= 20n; i++) lessor.grant(leaseId(i), 100, 0);
  const keys = contentOf(backend, "key");
  const leases = contentOf(backend, "lease");

  const source = new SnapshotSource(backend, store, state);
  const unpin = pin(store, source);
  const found: string[] = [];
  let isCopied = false;
  for (const records of keyRecords(backend, source)) {
    found.push(...records);
    // The member keeps writing between any two parts.
    put(store, `key${found.length % 7}`, "later");
    if (!isCopied) isCopied = source.step({ recordsMax: 5, bytesMax: 1 << 20 });
    for (const id of [1n, 7n, 19n]) lessor.revoke(leaseId(id));
    lessor.grant(leaseId(BigInt(30 + found.length)), 100, 0);
    lessor.grant(leaseId(7n), 50, 0);
    if (store.compactRevision < store.currentRevision) assert.ok(store.compact(store.currentRevision).ok);
    for (let steps = 0; steps < 10; steps++) store.compaction.runBatch(unlimited);
  }
  assert.deepEqual(found, keys);
  assert.ok(isCopied);
  assert.deepEqual(
    smallRecords(source, "lease").map((record) => Buffer.concat(record).toString("hex")),
    leases,
  );
  assert.equal(source.revision, 31);

  assert.equal(store.compaction.finishedRevision, 10);
  source.close();
  unpin();
  while (store.compaction.runBatch(unlimited) !== "idle");
  assert.equal(store.compaction.finishedRevision, store.compactRevision);
});

test("a snapshot opened during a compaction never holds a put without its later deletion", () => {
  for (let completedSteps = 0; completedSteps < 8; completedSteps++) {
    const { store, backend } = newStore();
    for (let i = 0; i < 8; i++) put(store, `key${i}`, "value");
    for (let i = 0; i < 8; i++) remove(store, `key${i}`);
    put(store, "last", "value");
    assert.ok(store.compact(store.currentRevision).ok);
    for (let steps = 0; steps < completedSteps; steps++)
      store.compaction.runBatch({ recordsMax: 1, bytesMax: 1 << 20 });
    const before = contentOf(backend, "key");
    const source = new SnapshotSource(backend, store, state);
    const unpin = pin(store, source);
    const found: string[] = [];
    for (const records of keyRecords(backend, source)) {
      found.push(...records);
      for (let steps = 0; steps < 100; steps++) store.compaction.runBatch(unlimited);
    }
    assert.deepEqual(found, before, `opened after ${completedSteps} steps`);
    source.close();
    unpin();
    while (store.compaction.runBatch(unlimited) !== "idle");
    assert.equal(contentOf(backend, "key").length, 1);
  }
});

test('a snapshot lists every bucket besides the "key" bucket, even if the bucket is empty', () => {
  const { store, backend } = newStore();
  assert.deepEqual([...new SnapshotSource(backend, store, state).small.keys()], smallBucketsByName);
});

test("a snapshot has the current index, term and configuration, not those of the last flush", () => {
  const { store, backend } = newStore();
  for (let i = 0; i < 3; i++) put(store, "key", "value");
  assert.ok(store.compact(3).ok);
  const source = new SnapshotSource(backend, store, state);
  const meta = new Map(smallRecords(source, "meta").map(([key, value]) => [textOf(key), value]));
  assert.deepEqual(
    [...meta.keys()],
    ["confState", "consistent_index", "scheduledCompactRev", "storageVersion", "term"],
  );
  assert.equal(textOf(meta.get("storageVersion") ?? emptyBytes), "3.6.0");
  assert.equal(mainOf(meta.get("scheduledCompactRev") ?? emptyBytes), 3);
  const { index, term, confState } = state;
  const reader = { get: (_bucket: string, key: Uint8Array) => meta.get(textOf(key)) };
  assert.deepEqual(readDurableState(reader), { index, term, confState });
});
