import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { updateCrc32c } from "../../lib/crc32c.ts";
import { noLease } from "../../lib/ids.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import type { HashKv, HashPart } from "./hash-kv.ts";
import { Overlay } from "./overlay/overlay.ts";
import { Store } from "./store.ts";
import type { WriteTxn } from "./write-txn.ts";

const limits = { recordsMax: 2, bytesMax: 1000 };

class Harness {
  readonly overlay = new Overlay(new MemoryEngine());
  hashesCompaction = true;
  readonly store = new Store(this.overlay, { hashesCompaction: () => this.hashesCompaction });

  txn(...changes: readonly ((txn: WriteTxn) => void)[]): void {
    const txn = this.store.beginWrite();
    for (const change of changes) change(txn);
    txn.end();
  }

  compact(revision: number): void {
    assert.deepEqual(this.store.compact(revision), { ok: true });
    while (this.store.compaction.runBatch(limits) !== "idle");
  }

  hash(revision: number): HashKv {
    const started = this.store.startHashKv(revision);
    assert.ok(started.ok);
    if ("known" in started) return started.known;
    while (!started.job.step(limits));
    return started.job.result();
  }

  hashPart(part: HashPart, { isShortened = false } = {}): HashKv {
    const started = this.store.startHashPart(part);
    assert.ok(started.ok);
    while (!started.job.step(limits)) if (isShortened) started.job.shortenPart();
    return started.job.result();
  }
}

const put = (key: string, value: string) => (txn: WriteTxn) =>
  void txn.put({ key: utf8(key), value: utf8(value), lease: noLease });
const del = (key: string) => (txn: WriteTxn) =>
  void txn.deleteRange({ key: utf8(key), rangeEnd: emptyBytes });

/** The compact revisions used in the test history. */
const none = -1;
const first = 5;
const second = 10;
const third = 11;
const fourth = 12;

test("HashKV matches the values that etcd 3.6.14 returned for the same history", () => {
  const harness = new Harness();
  const expect = (asked: number, hash: number, compactRevision: number, hashRevision: number) =>
    assert.deepEqual(harness.hash(asked), { hash, compactRevision, hashRevision }, `asked for ${asked}`);

  expect(0, 1084519789, none, 1);
  for (const change of [put("a", "1"), put("b", "2"), put("a", "3"), del("a"), put("c", "4")])
    harness.txn(change);
  expect(0, 2637962732, none, 6);
  expect(3, 1827592406, none, 3);
  expect(5, 1346927904, none, 5);
  harness.txn(del("b"));
  harness.txn(put("d", "5"), put("e", "6"), del("c"));
  expect(0, 3640230184, none, 8);

  harness.compact(first);
  expect(0, 3510977461, first, 8);
  expect(5, 1346927904, none, 5);
  expect(6, 622319796, first, 6);
  assert.deepEqual(harness.store.startHashKv(4), { ok: false, reason: "compacted", compactRevision: first });
  harness.txn(put("a", "7"));
  harness.txn(del("d"));

  harness.compact(second);
  expect(0, 3467843057, second, 10);
  expect(10, 3635729191, first, 10);
  assert.deepEqual(harness.store.startHashKv(9), { ok: false, reason: "compacted", compactRevision: second });
  harness.txn(del("a"));
  harness.txn(del("e"));
  // No key is live any more.
  expect(0, 508309160, second, 12);
  expect(12, 508309160, second, 12);
  expect(11, 3713265034, second, 11);

  harness.compact(third);
  expect(0, 3006375606, third, 12);
  expect(11, 3713265034, second, 11);
  expect(12, 3006375606, third, 12);

  harness.compact(fourth);
  expect(0, 1084519789, fourth, 12);
  expect(12, 518831425, third, 12);
  harness.txn(put("z", "1"));
  expect(0, 765405192, fourth, 13);
});

test("HashKV does not depend on the progress of the running compaction", () => {
  const harness = new Harness();
  for (let i = 0; i < 40; i++) harness.txn(i % 5 === 4 ? del(`k${i % 3}`) : put(`k${i % 7}`, `${i}`));
  harness.store.compact(30);
  // The compaction's own hash comes first.
  while (harness.store.compaction.removed === 0) harness.store.compaction.runBatch(limits);
  const early = harness.hash(35);
  while (harness.store.compaction.runBatch(limits) !== "idle");
  assert.deepEqual(harness.hash(35), early);
});

/** Ten keys with three versions each, some in one revision, and a compaction that has removed nothing yet. */
function withPendingCompaction(changedKey?: number): Harness {
  const harness = new Harness();
  harness.hashesCompaction = false;
  for (let version = 0; version < 3; version++) {
    for (let key = 0; key < 10; key += 5) {
      const keys = [key, key + 1, key + 2, key + 3, key + 4];
      const changes = keys.map((i) =>
        i === 7 && version === 2 ? del("k7") : put(`k${i}`, i === changedKey ? "x" : "y"),
      );
      if (key === 0) harness.txn(...changes);
      else for (const change of changes) harness.txn(change);
    }
  }
  harness.txn(put("last", ""));
  assert.deepEqual(harness.store.compact(harness.store.currentRevision), { ok: true });
  return harness;
}

test("the hash of a shortened part does not depend on the progress of the compaction, and covers every live key", () => {
  const differingParts = (peer: Harness): number => {
    const leader = withPendingCompaction();
    while (peer.store.compaction.runBatch(limits) !== "idle");
    const last = leader.store.compactRevision - 1;
    let [partCount, differingCount] = [0, 0];
    for (let first = 0; first <= last; partCount++) {
      const own = leader.hashPart({ first, last }, { isShortened: true });
      if (peer.hashPart({ first, last: own.hashRevision }).hash !== own.hash) differingCount++;
      first = own.hashRevision + 1;
    }
    assert.ok(partCount > 5);
    return differingCount;
  };
  assert.equal(differingParts(withPendingCompaction()), 0);
  for (let key = 0; key < 10; key++)
    assert.equal(differingParts(withPendingCompaction(key)), key === 7 ? 0 : 1);
});

test("a part must end before the compact revision", () => {
  const { store } = withPendingCompaction();
  assert.equal(store.startHashPart({ first: 0, last: store.compactRevision }).ok, false);
});

test("a compaction stores a hash only if the previous compaction had finished", () => {
  const harness = new Harness();
  for (let i = 0; i < 9; i++) harness.txn(put("a", `${i}`));
  harness.store.compact(3);
  harness.compact(5);
  assert.equal(harness.store.compaction.hashAt(5), undefined);
  assert.equal(harness.hash(5).compactRevision, 5);
  harness.compact(7);
  assert.equal(harness.store.compaction.hashAt(7)?.compactRevision, 5);
});

test("a compaction that would not hash the store does so once after a request", () => {
  const harness = new Harness();
  harness.hashesCompaction = false;
  for (let i = 0; i < 9; i++) harness.txn(put("a", `${i}`));
  harness.compact(3);
  harness.store.compaction.requestHash();
  harness.compact(5);
  harness.compact(7);
  assert.deepEqual(
    harness.store.compaction.hashes.map(({ hashRevision }) => hashRevision),
    [5],
  );
});

test("after a compaction at revision 0, HashKV(0) still hashes the current revision", () => {
  const harness = new Harness();
  harness.compact(0);
  harness.txn(put("a", "1"));
  assert.equal(harness.hash(0).hashRevision, 2);
});

test("HashKV at a negative revision hashes no records", () => {
  const harness = new Harness();
  harness.txn(put("a", "1"));
  assert.deepEqual(harness.hash(-5), { hash: 1084519789, compactRevision: -1, hashRevision: -5 });
});

test("Hash covers etcd's buckets in name order, except for the member-specific meta keys", () => {
  const harness = new Harness();
  harness.txn(put("a", "1"));
  harness.overlay.put("meta", utf8("consistent_index"), utf8("12345678"));
  harness.overlay.put("meta", utf8("confState"), utf8("{}"));
  harness.overlay.put("alarm", utf8("x"), emptyBytes);
  harness.overlay.put("index", utf8("x"), utf8("own"));
  const job = harness.store.startHashAll();
  harness.txn(put("b", "written later"));
  harness.overlay.delete("alarm", utf8("x"));
  harness.overlay.put("lease", utf8("granted"), utf8("later"));
  while (!job.step(limits));
  const cursor = harness.overlay.cursor("key", { start: emptyBytes });
  assert.ok(cursor.next());
  const names = ["alarm", "x", "auth", "authRoles", "authUsers", "cluster", "key", cursor.key, cursor.value];
  names.push("lease", "members", "members_removed", "meta", "confState", "{}");
  const parts = names.map((part) => (typeof part === "string" ? utf8(part) : part));
  assert.equal(
    job.result(),
    parts.reduce((crc, part) => updateCrc32c(crc, part), 0),
  );
});
