import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../../lib/bytes.ts";
import { noLease } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { codecs } from "../../../wire/codecs.ts";
import type { RangeRequest } from "../../../wire/rpc.ts";
import { Overlay } from "../overlay/overlay.ts";
import { RangeCount } from "../range/range-count.ts";
import { Store } from "../store.ts";
import { KeyCounts } from "./key-counts.ts";

const name = (i: number): string => `k${String(i).padStart(5, "0")}`;

/** Puts or deletes ten adjacent keys in one transaction, and updates the counts and the model. */
function writeRandomKeys(random: SeededRandom, store: Store, counts: KeyCounts, live: Set<string>): void {
  const txn = store.beginWrite();
  const base = random.below(300);
  for (let i = 0; i < 10; i++) {
    const key = name(base + i);
    const isDelete = random.below(3) === 0;
    if (isDelete) txn.deleteRange({ key: utf8(key), rangeEnd: utf8("") });
    else txn.put({ key: utf8(key), value: utf8("v"), lease: noLease });
    if (isDelete === live.has(key)) counts.change(utf8(key), isDelete ? -1 : 1);
    if (isDelete) live.delete(key);
    else live.add(key);
  }
  txn.end();
  counts.publish();
}

test("key counts of ranges match a reference model at current and past revisions, under random writes", () => {
  let checked = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const backend = new Overlay(new MemoryEngine());
    const store = new Store(backend);
    const counts = new KeyCounts(backend, 4);
    const live = new Set<string>();
    const history = new Map([[store.currentRevision, [...live]]]);
    counts.enable();
    for (let step = 0; step < 300; step++) {
      const action = random.below(10);
      if (action < 4) {
        writeRandomKeys(random, store, counts, live);
        history.set(store.currentRevision, [...live]);
      } else if (action < 8) counts.countMore(store.currentRevision);
      else {
        const [start, end] = [name(random.below(150)), name(150 + random.below(170))];
        const isOpen = random.below(4) === 0;
        const range = { start: utf8(start), end: isOpen ? undefined : utf8(end) };
        const span = counts.spanWithin({ ...range, revision: store.currentRevision });
        if (span === undefined) continue;
        checked++;
        const revision = Math.max(1, store.currentRevision - random.below(6));
        const job = new RangeCount(backend, { ...range, revision }, span);
        while (!job.step({ recordsMax: random.below(20), bytesMax: Infinity }));
        const { count } = job;
        const expected = history.get(revision)?.filter((key) => key >= start && (isOpen || key < end)).length;
        assert.equal(count, expected, `seed ${seed}, step ${step}`);
      }
    }
  }
  assert.ok(checked > 100, `${checked} counts were checked`);
});

test("the number of key space segments stays bounded while keys are continually created and deleted", () => {
  const backend = new Overlay(new MemoryEngine());
  const store = new Store(backend);
  const counts = new KeyCounts(backend, 4);
  counts.enable();
  for (let i = 0; i < 5_000; i++) {
    put(store, i, i + 1);
    counts.change(utf8(name(i)), 1);
    if (i >= 40) {
      remove(store, i - 40, i - 39);
      counts.change(utf8(name(i - 40)), -1);
    }
    counts.publish();
    while (counts.hasWork) counts.countMore(store.currentRevision);
  }
  assert.ok(counts.segmentCount < 40, `${counts.segmentCount} segments`);
});

const slice = { recordsMax: 1000, bytesMax: 1 << 20 };
/** The segments at both ends of a range fit into this many slices. */
const slicesMax = 7;

function put(store: Store, from: number, to: number): void {
  const txn = store.beginWrite();
  for (let i = from; i < to; i++) txn.put({ key: utf8(name(i)), value: utf8("v"), lease: noLease });
  txn.end();
}

function remove(store: Store, from: number, to: number): void {
  const txn = store.beginWrite();
  txn.deleteRange({ key: utf8(name(from)), rangeEnd: utf8(name(to)) });
  txn.end();
}

/** Checks the count from a plain range, from a range in a read-only transaction, and from a stream. */
function assertQuickCount(store: Store, options: Partial<RangeRequest>, count: number): void {
  const request = codecs.RangeRequest.create({ key: utf8("k"), rangeEnd: utf8("l"), ...options });
  const [range, stream] = [store.startRange(request), store.startRangeStream(request, 1 << 20)];
  assert.ok(range.ok && stream.ok);
  const view = store.openView();
  for (const job of [view.startRange(request), range.job]) {
    for (let i = 1; !job.step(slice); i++) assert.ok(i < slicesMax, "the range visits too many keys");
    assert.deepEqual([job.result().count, job.result().more], [count, !request.countOnly]);
  }
  for (let i = 1; !stream.job.step(slice); i++, stream.job.takeChunk())
    assert.ok(i < slicesMax, "the stream visits too many keys");
  assert.equal(stream.job.takeChunk()?.end?.count, count);
}

test("a range with a limit gets its total key count without a full scan, even at an older revision or after many inserts", () => {
  const store = new Store(new Overlay(new MemoryEngine()));
  put(store, 0, 20_000);
  while (!store.stepCounts());
  assertQuickCount(store, { limit: 10 }, 20_000);
  const revision = store.currentRevision;
  remove(store, 5_000, 5_010);
  assertQuickCount(store, { countOnly: true }, 19_990);
  assertQuickCount(store, { key: utf8(name(500)), limit: 10, revision }, 19_500);
  put(store, 20_000, 30_000);
  while (!store.stepCounts());
  assertQuickCount(store, { limit: 10 }, 29_990);
});
