import assert from "node:assert/strict";
import { test } from "node:test";
import type { Backend, Bucket, Cursor, FrozenReader, KeyRange } from "../../lib/backend.ts";
import { emptyBytes, textOf, utf8 } from "../../lib/bytes.ts";
import { noLease } from "../../lib/ids.ts";
import type { Job } from "../../lib/job.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import { decodeKeyValue } from "../../wire/hot-kv.ts";
import { Overlay } from "./overlay/overlay.ts";
import { type RangeRequest, sortOrders, sortTargets } from "./range/range.ts";
import { recordKey } from "./revision.ts";
import { Store } from "./store.ts";
import { allRecords, pin } from "./testing/pin.ts";
import type { WriteTxn } from "./write-txn.ts";

const limits = { recordsMax: 10, bytesMax: 10_000 };

/** Counts the backend reads that a slice makes. */
class CountingBackend implements Backend {
  readonly #backend: Backend;
  touched = 0;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.touched++;
    return this.#backend.get(bucket, key);
  }

  cursor(bucket: Bucket, range: KeyRange): Cursor {
    return this.#counted(this.#backend.cursor(bucket, range));
  }

  freeze(): FrozenReader {
    const frozen = this.#backend.freeze();
    return {
      cursor: (bucket, range) => this.#counted(frozen.cursor(bucket, range)),
      close: () => frozen.close(),
    };
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#backend.put(bucket, key, value);
  }

  reserve(bucket: Bucket, key: Uint8Array, valueBytes: number): Uint8Array {
    return this.#backend.reserve(bucket, key, valueBytes);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#backend.delete(bucket, key);
  }

  #counted(cursor: Cursor): Cursor {
    const count = () => this.touched++;
    return {
      next() {
        count();
        return cursor.next();
      },
      get key() {
        return cursor.key;
      },
      get value() {
        return cursor.value;
      },
      close: () => cursor.close(),
    };
  }

  take(): number {
    const touched = this.touched;
    this.touched = 0;
    return touched;
  }
}

class Harness {
  readonly overlay = new Overlay(new MemoryEngine());
  readonly backend = new CountingBackend(this.overlay);
  store = new Store(this.backend);

  txn(...changes: readonly ((txn: WriteTxn) => void)[]): number {
    const txn = this.store.beginWrite();
    for (const change of changes) change(txn);
    return txn.end().revision;
  }

  reopen(): void {
    this.store = new Store(this.backend);
  }

  compact(revision: number): void {
    assert.deepEqual(this.store.compact(revision), { ok: true });
    this.finishCompaction();
  }

  finishCompaction(): void {
    const { compaction } = this.store;
    for (let at = compaction.runBatch(limits); at === "reading" || at === "removing";)
      at = compaction.runBatch(limits);
  }

  events(from: number): string[] {
    const { revisions } = this.store.history.readEvents(from, {
      revisionsMax: 100,
      bytesMax: 1e6,
      eventsMax: 1000,
    });
    return revisions.flatMap(({ events }) =>
      events.map(({ type, key, modRevision }) => `${type} ${textOf(key)} ${modRevision}`),
    );
  }

  range(request: Partial<RangeRequest>) {
    const result = this.store.range({ ...allKeys, ...request });
    assert.ok(result.ok);
    return { ...result, keys: result.kvs.map((kv) => textOf(decodeKeyValue(kv).key)) };
  }
}

const put =
  (key: string, value = "") =>
  (txn: WriteTxn): void =>
    void txn.put({ key: utf8(key), value: utf8(value), lease: noLease });
const del =
  (key: string) =>
  (txn: WriteTxn): void =>
    void txn.deleteRange({ key: utf8(key), rangeEnd: emptyBytes });

const allKeys: RangeRequest = {
  key: Uint8Array.of(0),
  rangeEnd: Uint8Array.of(0),
  limit: 0,
  revision: 0,
  sortOrder: sortOrders.none,
  sortTarget: sortTargets.key,
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

test("a new store is at revision 1, has no compact revision, and can be compacted once at revision 0", () => {
  const { store } = new Harness();
  assert.equal(store.currentRevision, 1);
  assert.equal(store.compactRevision, -1);
  assert.deepEqual(store.compact(2), { ok: false, reason: "future", currentRevision: 1 });
  assert.deepEqual(store.compact(0), { ok: true });
  assert.deepEqual(store.compact(0), { ok: false, reason: "compacted", compactRevision: 0 });
});

test("a transaction that changes nothing creates no revision", () => {
  const harness = new Harness();
  assert.equal(harness.txn(del("a")), 1);
  assert.equal(harness.txn(put("a")), 2);
  assert.equal(harness.store.currentRevision, 2);
});

test("a key put and deleted in one transaction shows both events under one revision", () => {
  const harness = new Harness();
  harness.txn(put("a"), del("a"), put("b"));
  assert.deepEqual(harness.events(2), ["put a 2", "delete a 2", "put b 2"]);
  assert.deepEqual(harness.range({}).keys, ["b"]);
  harness.txn(put("a"));
  assert.deepEqual(harness.events(2), ["put a 2", "delete a 2", "put b 2", "put a 3"]);
});

test("with a sort target but no sort order, the limit is applied before the sort", () => {
  const harness = new Harness();
  for (const key of ["c", "b", "d", "a"]) harness.txn(put(key));
  const first = harness.range({ sortTarget: sortTargets.mod, limit: 2 });
  assert.deepEqual(first.keys, ["c", "b"]);
  assert.equal(first.more, true);
  const last = harness.range({ sortTarget: sortTargets.mod, sortOrder: sortOrders.descend, limit: 2 });
  assert.deepEqual(last.keys, ["a", "d"]);
  assert.equal(last.count, 4);
});

test("every page of a paginated range reports the count at the requested revision", () => {
  const harness = new Harness();
  for (let i = 1000; i < 2000; i++) harness.txn(put(`k${i}`));
  const revision = harness.store.currentRevision;
  let key: Uint8Array = utf8("k");
  for (let left = 1000; left > 0; left -= 50) {
    const page = harness.range({ key, limit: 50, revision });
    assert.equal(page.count, left);
    assert.equal(page.more, left > 50);
    assert.equal(page.keys.length, 50);
    key = utf8(`${page.keys.at(-1)}\0`);
    // Later changes show neither in the keys nor in the count.
    harness.txn(put(`k${left}x`), del(`k${2000 - left}`));
  }
});

test("a range's key count is correct for the requested revision, even inside an open write transaction", () => {
  const harness = new Harness();
  harness.txn(put("a"), put("b"), put("c"));
  const page = { limit: 1, key: utf8("a") };
  assert.equal(harness.range({ ...page, revision: 2 }).count, 3);
  harness.txn(put("d"));
  const rest = { key: utf8("a\0") };
  assert.equal(harness.range({ ...page, revision: 3 }).count, 4);
  assert.equal(harness.range({ ...rest, limit: 1, revision: 2 }).count, 2);
  assert.equal(harness.range({ ...rest, limit: 1, revision: 3 }).count, 3);

  const txn = harness.store.beginWrite();
  const countInside = () => {
    const result = txn.range({ ...allKeys, ...page });
    return result.ok ? result.count : undefined;
  };
  put("e")(txn);
  assert.equal(countInside(), 5);
  put("f")(txn);
  assert.equal(countInside(), 6);
  txn.end();
  assert.equal(harness.range(page).count, 6);
});

test("history is read in whole revisions, up to a revision limit or a byte limit", () => {
  const harness = new Harness();
  harness.txn(put("a", "x".repeat(100)), put("b", "x".repeat(100)));
  for (let i = 0; i < 5; i++) harness.txn(put("a", "x".repeat(100)));
  const read = (revisionsMax: number, bytesMax: number) => {
    const { revisions, nextRevision } = harness.store.history.readEvents(2, {
      revisionsMax,
      bytesMax,
      eventsMax: 1000,
    });
    return { counts: revisions.map(({ events }) => events.length), nextRevision };
  };
  assert.deepEqual(read(1, 1e6), { counts: [2], nextRevision: 3 });
  assert.deepEqual(read(100, 1), { counts: [2], nextRevision: 3 });
  assert.deepEqual(read(100, 300), { counts: [2, 1], nextRevision: 4 });
  assert.deepEqual(read(100, 1e6), { counts: [2, 1, 1, 1, 1, 1], nextRevision: 8 });
});

test("a descending range with a limit neither buffers nor sorts the other keys", () => {
  const harness = new Harness();
  for (let i = 0; i < 300; i++) harness.txn(put(`k${String(i).padStart(3, "0")}`, "value"));
  const started = harness.store.startRange({ ...allKeys, sortOrder: sortOrders.descend, limit: 2 });
  assert.ok(started.ok);
  let [slices, bytesMax] = [1, 0];
  while (!started.job.step(limits)) {
    slices++;
    bytesMax = Math.max(bytesMax, started.job.sortedBytes);
  }
  const { kvs, count, more } = started.job.result();
  assert.deepEqual(
    kvs.map((kv) => textOf(decodeKeyValue(kv).key)),
    ["k299", "k298"],
  );
  assert.deepEqual({ count, more }, { count: 300, more: true });
  assert.ok(bytesMax > 0 && bytesMax < 1000, `${bytesMax} bytes`);
  assert.ok(slices < 35, `${slices} slices`);
});

test("ranges, hashes and compactions read a bounded number of records in each batch", () => {
  const harness = new Harness();
  for (let i = 0; i < 300; i++) harness.txn(put(`k${i % 150}`, "value"));
  for (let i = 0; i < 100; i++) harness.backend.put("lease", utf8(`lease${i}`), utf8("value"));
  const started = harness.store.startRange({ ...allKeys, sortTarget: sortTargets.value, limit: 20 });
  const stream = harness.store.startRangeStream(allKeys, 1000);
  const hash = harness.store.startHashKv(0);
  assert.ok(started.ok && stream.ok && hash.ok && "job" in hash);
  const everything = harness.store.startHashAll();
  const runner = (job: Job) => {
    const unpin = pin(harness.store, job);
    return (): boolean => {
      const isDone = job.step(limits);
      stream.job.takeChunk();
      if (isDone) unpin();
      return isDone;
    };
  };
  const jobs = [
    ...[started.job, stream.job, hash.job, everything].map(runner),
    () => harness.store.compaction.runBatch(limits) === "idle",
  ];
  harness.store.compact(300);
  for (let open = jobs; open.length > 0;) {
    open = open.filter((step) => {
      harness.backend.take();
      const isDone = step();
      // Each record of the slice costs reads of the record, its index entry and its older versions.
      assert.ok(harness.backend.take() <= 5 * limits.recordsMax + 5);
      return !isDone;
    });
  }
  assert.equal(started.job.result().kvs.length, 20);
  assert.equal(harness.store.compaction.finishedRevision, 300);
});

test("a compaction waits to remove records while a range is still reading an older revision", () => {
  const harness = new Harness();
  for (const value of ["1", "2", "3"]) harness.txn(put("a", value));
  const started = harness.store.startRange({ ...allKeys, revision: 3 });
  assert.ok(started.ok);
  const unpin = pin(harness.store, started.job);
  assert.deepEqual(harness.store.compact(3), { ok: true });
  harness.finishCompaction();
  assert.equal(harness.store.compaction.finishedRevision, 3);
  assert.deepEqual(harness.store.compact(4), { ok: true });
  harness.finishCompaction();
  assert.equal(harness.store.compaction.runBatch(limits), "waiting for readers");
  assert.deepEqual(harness.store.range({ ...allKeys, revision: 3 }), {
    ok: false,
    reason: "compacted",
    compactRevision: 4,
  });
  unpin();
  unpin();
  harness.finishCompaction();
  assert.equal(harness.store.compaction.finishedRevision, 4);
  assert.equal(harness.store.pins.count, 0);
});

test("a tombstone at the compact revision stays visible to watches until the next compaction", () => {
  const harness = new Harness();
  harness.txn(put("a"));
  harness.txn(del("a"));
  harness.txn(put("b"));
  harness.compact(3);
  assert.deepEqual(harness.events(3), ["delete a 3", "put b 4"]);
  harness.compact(4);
  assert.equal(harness.overlay.get("key", recordKey(3, 0, true)), undefined);
  assert.deepEqual(harness.events(4), ["put b 4"]);
});

test("a key's value at a compacted revision is no longer returned", () => {
  const harness = new Harness();
  for (const value of ["1", "2", "3"]) harness.txn(put("a", value));
  const before = harness.store.history.keyValueAt(utf8("a"), 2);
  assert.ok(before !== undefined);
  assert.deepEqual(decodeKeyValue(before).value, utf8("1"));
  harness.compact(3);
  assert.equal(harness.store.history.keyValueAt(utf8("a"), 2), undefined);
});

test("a compaction that a restart interrupted is resumed", () => {
  const harness = new Harness();
  for (let i = 0; i < 50; i++) harness.txn(put(`k${i % 5}`));
  harness.store.compact(40);
  while (harness.store.compaction.removed === 0) harness.store.compaction.runBatch(limits);
  harness.reopen();
  assert.equal(harness.store.compactRevision, 40);
  assert.equal(harness.store.compaction.finishedRevision, -1);
  harness.finishCompaction();
  assert.equal(harness.store.compaction.finishedRevision, 40);
  assert.equal(harness.range({ revision: 40 }).count, 5);
  assert.equal(harness.overlay.get("key", recordKey(30, 0, false)), undefined);
});

test("a compaction removes versions that an earlier compaction left behind", () => {
  const harness = new Harness();
  for (let i = 0; i < 40; i++) harness.txn(put("a"));
  // Claim that the compaction at revision 30 has finished, although nothing was removed.
  harness.overlay.put("meta", utf8("finishedCompactRev"), recordKey(30, 0, false));
  harness.reopen();
  harness.compact(41);
  assert.equal(harness.store.compaction.removed, 39);
  assert.equal(harness.overlay.get("key", recordKey(2, 0, false)), undefined);
});

test("a later compaction replaces a pending compaction", () => {
  const harness = new Harness();
  for (let i = 0; i < 9; i++) harness.txn(put("a"));
  const release = pin(harness.store, allRecords);
  for (const revision of [3, 5, 7]) {
    harness.store.compact(revision);
    harness.finishCompaction();
  }
  assert.equal(harness.store.compaction.finishedRevision, -1);
  release();
  harness.finishCompaction();
  assert.equal(harness.store.compaction.finishedRevision, 7);
});

test("the revision never decreases after a restart, even if the newest record was compacted away", () => {
  const harness = new Harness();
  harness.txn(put("a"));
  harness.txn(del("a"));
  harness.compact(3);
  // Members before 3.5.16 removed the tombstone at the compaction, too.
  harness.overlay.delete("key", recordKey(3, 0, true));
  harness.reopen();
  assert.equal(harness.store.currentRevision, 3);
  assert.equal(harness.txn(put("b")), 4);
});

test("opening a store reads the same number of records, however many keys it has", () => {
  const [few, many] = [10, 2000].map((keyCount) => {
    const harness = new Harness();
    for (let i = 0; i < keyCount; i++) harness.txn(put(`k${i}`));
    harness.store.beforeFlush();
    harness.backend.touched = 0;
    harness.reopen();
    assert.equal(harness.store.currentRevision, keyCount + 1);
    return harness.backend.touched;
  });
  assert.equal(many, few);
});
