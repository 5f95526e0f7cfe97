import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { type TestContext, test } from "node:test";
import { Overlay } from "../../../core/mvcc/overlay/overlay.ts";
import { mainOf } from "../../../core/mvcc/revision.ts";
import { Store } from "../../../core/mvcc/store.ts";
import { allRecords, pin } from "../../../core/mvcc/testing/pin.ts";
import { must } from "../../../lib/assert.ts";
import { utf8 } from "../../../lib/bytes.ts";
import { noLease } from "../../../lib/ids.ts";
import type { Job } from "../../../lib/job.ts";
import { codecs } from "../../../wire/codecs.ts";
import { closed, newMemberPath, openEngine, walkAndRemove } from "../testing/test-store.ts";
import { pageBytes } from "./page-size.ts";
import { PageReadAhead } from "./read-ahead.ts";

const keyCount = 300;

/** Opens a store whose keys were written twice, by default in descending order. */
async function open(t: TestContext, valueBytes: number, keyOf = (i: number) => i % keyCount) {
  const memberPath = newMemberPath();
  const engine = openEngine(memberPath);
  t.after(() => closed(engine).then(() => walkAndRemove(memberPath)));
  const overlay = new Overlay(engine);
  const store = new Store(overlay, { hashesCompaction: () => false });
  for (let i = 2 * keyCount; i > 0; i--) {
    const txn = store.beginWrite();
    txn.put({ key: utf8(`k${1000 + keyOf(i)}`), value: new Uint8Array(valueBytes), lease: noLease });
    txn.end();
  }
  await new Promise<void>((resolve) => overlay.flush(resolve));
  const load = (job: Required<Pick<Job, "upcoming">>) =>
    new Promise<number>((resolve) => engine.readAhead.load(must(job.upcoming(100), "records"), resolve));
  return { store, load };
}

test("records are loaded only for a second after the process has read from a disk", (t) => {
  let [fsRead, nowMs] = [0, 0];
  t.mock.method(process, "resourceUsage", () => ({ fsRead }));
  t.mock.method(performance, "now", () => nowMs);
  const readAhead = new PageReadAhead(() => assert.fail("nothing is loaded"));
  const isNeededAfter = (ms: number, blocks: number) => {
    nowMs += ms;
    fsRead += blocks;
    return readAhead.isNeeded;
  };
  const seen = [isNeededAfter(50, 200), isNeededAfter(50, 200), isNeededAfter(900, 0), isNeededAfter(200, 0)];
  assert.deepEqual(seen, [false, true, true, false]);
});

test("a probe that reads from the disk makes records be loaded, however little it reads", (t) => {
  let fsRead = 0;
  t.mock.method(process, "resourceUsage", () => ({ fsRead }));
  t.mock.method(performance, "now", () => 0);
  const readHead = (key: Uint8Array): void => {
    fsRead += key.length;
  };
  const readAhead = new PageReadAhead(() => ({ file: "", leafOf: () => 0, readHead }));
  assert.deepEqual([readAhead.probe(utf8("")), readAhead.isNeeded], [false, false]);
  assert.deepEqual([readAhead.probe(utf8("a")), readAhead.isNeeded], [true, true]);
});

test("a range announces the records that it then reads, and gets 30 large values at a time", async (t) => {
  const { store, load } = await open(t, 5000);
  const started = store.startRange(codecs.RangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l") }));
  assert.ok(started.ok);
  const { job } = started;
  const revisions: number[] = [];
  while (!job.isDone) {
    const recordsMax = await load(job);
    assert.equal(recordsMax, Math.min(30, keyCount - revisions.length));
    revisions.push(...(job.upcoming(recordsMax)?.keys.map(mainOf) ?? []));
    job.step({ recordsMax, bytesMax: Number.POSITIVE_INFINITY });
  }
  assert.deepEqual(
    revisions,
    job.result().kvs.map((kv) => codecs.KeyValue.decode(kv).modRevision),
  );
});

test("a compaction announces the records that it removes next, unless it waits for a reader", async (t) => {
  const { store, load } = await open(t, 15_000);
  const { compaction } = store;
  store.compact(store.currentRevision);
  compaction.runBatch({ recordsMax: 10_000, bytesMax: 1 });
  assert.equal(compaction.removed, 0);
  assert.deepEqual(compaction.upcoming(3)?.keys.map(mainOf), [2, 3, 4]);
  assert.equal(await load(compaction), 100);
  pin(store, allRecords);
  assert.equal(compaction.upcoming(3), undefined);
});

test("a compaction loads the whole first page of each large value, which its flush checks", async (t) => {
  const { store, load } = await open(t, 15_000);
  store.compact(store.currentRevision);
  store.compaction.runBatch({ recordsMax: 10_000, bytesMax: 1 });
  const read = t.mock.method(fs, "read");
  syncBuiltinESMExports();
  t.after(() => {
    read.mock.restore();
    syncBuiltinESMExports();
  });
  assert.equal(await load(store.compaction), 100);
  const sizes = read.mock.calls.map((call) => (call.arguments as unknown[])[3]);
  assert.ok(sizes.length > 100);
  assert.deepEqual([...new Set(sizes)], [pageBytes]);
});

test("adjacent large values share reads, so that a range gets more than 30 at a time", async (t) => {
  const { store, load } = await open(t, 15_000, (i) => keyCount - (i % keyCount));
  const started = store.startRange(codecs.RangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l") }));
  assert.ok(started.ok);
  assert.equal(await load(started.job), 100);
});

test("a file that is gone, or a page that is no leaf any more, is left to the slice", async () => {
  for (const file of [`${import.meta.filename}.missing`, import.meta.filename]) {
    const readAhead = new PageReadAhead(() => ({ file, leafOf: () => 0, readHead() {} }));
    assert.equal(await new Promise((resolve) => readAhead.load({ keys: [utf8("a")] }, resolve)), 1);
  }
});
