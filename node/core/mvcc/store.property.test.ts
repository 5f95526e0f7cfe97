import assert from "node:assert/strict";
import { test } from "node:test";
import { equalBytes } from "../../lib/bytes.ts";
import { leaseId, noLease } from "../../lib/ids.ts";
import { SeededRandom } from "../../lib/random.ts";
import { isFull } from "../../lib/testing/mode.ts";
import { MemoryEngine } from "../../storage/testing/memory-engine.ts";
import type { WatchEvent } from "../watch/watch-event.ts";
import { chunkBytesMax } from "./index/index-key.ts";
import { Overlay } from "./overlay/overlay.ts";
import { endOf, type RangeOutcome, type RangeRequest } from "./range/range.ts";
import type { RangeChunk } from "./range/range-stream.ts";
import { recordKey } from "./revision.ts";
import { Store } from "./store.ts";
import { pin } from "./testing/pin.ts";
import { encoded, StoreModel } from "./testing/store-model.ts";
import type { WriteTxn } from "./write-txn.ts";

/** Attachments as the store reports them: record key to lease and key. */
class Attachments {
  readonly held = new Map<string, string>();

  attach(lease: bigint, key: Uint8Array, recordKey: Uint8Array): void {
    this.held.set(recordKey.join(), `${lease} ${key.join()}`);
  }

  detach(lease: bigint, key: Uint8Array, recordKey: Uint8Array): void {
    assert.equal(this.held.get(recordKey.join()), `${lease} ${key.join()}`);
    this.held.delete(recordKey.join());
  }
}

class Harness {
  readonly random: SeededRandom;
  readonly model = new StoreModel();
  readonly attachments = new Attachments();
  readonly keys: readonly Uint8Array[];
  readonly seen: Record<string, number> = {};
  overlay: Overlay;
  store: Store;
  #engine = new MemoryEngine();

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.keys = someKeys(this.random);
    this.overlay = new Overlay(this.#engine);
    this.store = this.#openStore();
  }

  #openStore(): Store {
    return new Store(this.overlay, { leases: this.attachments, passRecordsMax: 1 + this.random.below(30) });
  }

  note(name: string): void {
    this.seen[name] = (this.seen[name] ?? 0) + 1;
  }

  chance(one: number): boolean {
    return this.random.below(one) === 0;
  }

  key(): Uint8Array {
    return this.keys[this.random.below(this.keys.length)] as Uint8Array;
  }

  /** Returns a random range end: empty (a single key), a key, or a zero byte (no upper bound). */
  rangeEnd(): Uint8Array {
    const kind = this.random.below(4);
    if (kind === 0) return new Uint8Array(0);
    return kind === 1 ? new Uint8Array(1) : this.key();
  }

  value(): Uint8Array {
    return Uint8Array.from({ length: this.random.below(6) }, () => this.random.below(3));
  }

  restart(): void {
    this.flush();
    this.overlay = new Overlay(this.#engine);
    this.store = this.#openStore();
    assert.equal(this.store.currentRevision, this.model.currentRevision);
    assert.equal(this.store.compactRevision, this.model.compactRevision);
    this.note("restart");
  }

  flush(): void {
    this.overlay.flush(() => this.note("flush"));
  }
}

/** Returns short and long keys with common prefixes, and with many bytes that stress the escaping. */
function someKeys(random: SeededRandom): Uint8Array[] {
  const keys: Uint8Array[] = [];
  const byte = () => [0, 0, 1, 2, 0xfe, 0xff, 0x61][random.below(7)] as number;
  const lengths = [1, 2, 3, 4, chunkBytesMax - 1, chunkBytesMax, chunkBytesMax + 1, 2 * chunkBytesMax + 1];
  while (keys.length < 24) {
    const base = random.below(2) === 0 ? keys[random.below(Math.max(1, keys.length))] : undefined;
    const length = (base?.length ?? 0) + (lengths[random.below(lengths.length)] as number);
    const key = new Uint8Array(length).fill(random.below(3) === 0 ? 0 : 0x61);
    if (base !== undefined) key.set(base);
    key[length - 1] = byte();
    key[random.below(length)] = byte();
    if (!keys.some((known) => equalBytes(known, key))) keys.push(key);
  }
  return keys;
}

function someRequest(harness: Harness, newest: number): RangeRequest {
  const { random } = harness;
  const bound = () => (harness.chance(4) ? random.below(newest + 2) : 0);
  return {
    key: harness.chance(6) ? new Uint8Array(1) : harness.key(),
    rangeEnd: harness.rangeEnd(),
    limit: harness.chance(2) ? 0 : random.below(8) - 1,
    revision: harness.chance(2) ? 0 : random.below(newest + 2),
    sortOrder: random.below(3),
    sortTarget: harness.chance(2) ? 0 : random.below(5),
    keysOnly: harness.chance(5),
    countOnly: harness.chance(8),
    minModRevision: bound(),
    maxModRevision: bound(),
    minCreateRevision: bound(),
    maxCreateRevision: bound(),
  };
}

function checkRange(harness: Harness, result: RangeOutcome, request: RangeRequest, newest: number): void {
  const expected = harness.model.range(request, endOf(request.key, request.rangeEnd), newest);
  assert.deepEqual(result, expected);
  harness.note(result.ok ? (result.more ? "more" : "range") : result.reason);
}

function transact(harness: Harness): void {
  const { model, store, random } = harness;
  const txn = store.beginWrite();
  model.beginWrite();
  const from = model.versions.length;
  const ops = harness.chance(3) ? random.below(6) : 1;
  for (let i = 0; i < ops; i++) {
    const kind = random.below(8);
    if (kind < 2) {
      const request = someRequest(harness, model.openRevision);
      checkRange(harness, txn.range(request), request, model.openRevision);
    } else if (kind < 4) deleteRange(harness, txn);
    else put(harness, txn);
    assert.equal(txn.revision, model.openRevision);
  }
  const { revision, events } = txn.end();
  model.endWrite();
  assert.equal(revision, model.currentRevision);
  assert.deepEqual(
    events.map(({ previous: _, ...event }) => event),
    expectedEvents(harness, from),
  );
  for (const { key, previous } of events) {
    if (previous === undefined) continue;
    const record =
      previous instanceof Uint8Array ? previous : store.history.keyValueAt(key, revision - 1, previous);
    assert.deepEqual(record, store.history.keyValueAt(key, revision - 1));
  }
  assert.equal(store.currentRevision, model.currentRevision);
}

function put(harness: Harness, txn: WriteTxn): void {
  const { model } = harness;
  const key = harness.key();
  const lease = harness.chance(3) ? leaseId(-1 - harness.random.below(3)) : noLease;
  const before = model.at(key, model.openRevision);
  const request = {
    key,
    value: harness.value(),
    lease,
    prevKv: harness.chance(3),
    ignoreValue: harness.chance(8),
    ignoreLease: harness.chance(8),
  };
  const outcome = txn.put(request);
  if (before === undefined && (request.ignoreValue || request.ignoreLease)) {
    assert.deepEqual(outcome, { ok: false, reason: "key-not-found" });
    harness.note("key-not-found");
    return;
  }
  const previous = request.prevKv && before !== undefined ? encoded(before) : undefined;
  assert.deepEqual(outcome, { ok: true, previous });
  model.put(
    key,
    request.ignoreValue && before !== undefined ? before.value : request.value,
    request.ignoreLease && before !== undefined ? before.lease : lease,
  );
  harness.note("put");
}

function deleteRange(harness: Harness, txn: WriteTxn): void {
  const key = harness.key();
  // Wide deletes are rare, so that there is something to delete.
  const rangeEnd = harness.chance(3) ? harness.rangeEnd() : new Uint8Array(0);
  const prevKv = harness.chance(2);
  const outcome = txn.deleteRange({ key, rangeEnd, prevKv });
  const deleted = harness.model.deleteRange(key, endOf(key, rangeEnd));
  assert.deepEqual(outcome, { deleted: deleted.length, previous: prevKv ? deleted.map(encoded) : [] });
  harness.note(deleted.length > 0 ? "delete" : "delete of nothing");
}

function expectedEvents(harness: Harness, from: number): WatchEvent[] {
  return harness.model.versions.slice(from).map((v) => ({
    type: v.isTombstone ? "delete" : "put",
    key: v.key,
    modRevision: v.main,
    kv: v.isTombstone ? encoded({ ...v, isTombstone: false }) : encoded(v),
  }));
}

function rangeInSlices(harness: Harness): void {
  const request = someRequest(harness, harness.model.currentRevision);
  const newest = harness.model.currentRevision;
  const started = harness.store.startRange(request);
  if (!started.ok) {
    checkRange(harness, started, request, newest);
    return;
  }
  const expected = harness.model.range(request, endOf(request.key, request.rangeEnd), newest);
  const unpin = pin(harness.store, started.job);
  while (
    !started.job.step({ recordsMax: 1 + harness.random.below(4), bytesMax: 1 + harness.random.below(4000) })
  ) {
    interfere(harness);
  }
  unpin();
  assert.deepEqual(started.job.result(), expected);
  harness.note("range in slices");
}

function streamInChunks(harness: Harness): void {
  const options = someRequest(harness, harness.model.currentRevision);
  const request = {
    ...options,
    sortOrder: 0,
    sortTarget: 0,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
  const newest = harness.model.currentRevision;
  const started = harness.store.startRangeStream(request, 1 + harness.random.below(4000));
  if (!started.ok) {
    checkRange(harness, started, request, newest);
    return;
  }
  const expected = harness.model.range(request, endOf(request.key, request.rangeEnd), newest);
  const kvs: Uint8Array[] = [];
  const unpin = pin(harness.store, started.job);
  for (let isDone = false; !isDone;) {
    isDone = started.job.step({
      recordsMax: 1 + harness.random.below(9),
      bytesMax: 1 + harness.random.below(4000),
    });
    if (isDone) unpin();
    const chunk: RangeChunk | undefined = started.job.takeChunk();
    if (chunk !== undefined) {
      assert.ok(chunk.kvs.length > 0 || kvs.length === 0, "only an empty response has an empty chunk");
      kvs.push(...chunk.kvs);
      if (chunk.end !== undefined) {
        assert.deepEqual({ ok: true, kvs, ...chunk.end }, expected);
        harness.note("stream");
      }
    }
    interfere(harness);
  }
}

/** Randomly writes, compacts and flushes between two slices of a reader. */
function interfere(harness: Harness): void {
  if (harness.chance(4)) transact(harness);
  if (harness.chance(8)) compact(harness);
  if (harness.chance(3)) stepCompaction(harness);
  if (harness.chance(16)) harness.flush();
}

function compact(harness: Harness): void {
  const { store, model } = harness;
  // Half of the time, compact close to the current revision, where there are tombstones.
  const back = harness.chance(2) ? 3 : 40;
  const revision = Math.max(0, model.currentRevision + 1 - harness.random.below(back));
  const outcome = store.compact(revision);
  if (revision <= model.compactRevision) {
    assert.deepEqual(outcome, { ok: false, reason: "compacted", compactRevision: model.compactRevision });
    harness.note("compact below");
  } else if (revision > model.currentRevision) {
    assert.deepEqual(outcome, { ok: false, reason: "future", currentRevision: model.currentRevision });
    harness.note("compact above");
  } else {
    assert.deepEqual(outcome, { ok: true });
    model.compactRevision = revision;
    harness.note("compact");
  }
}

function stepCompaction(harness: Harness): void {
  const recordsMax = harness.chance(2) ? 1000 : 1 + harness.random.below(8);
  const progress = harness.store.compaction.runBatch({ recordsMax, bytesMax: 100 * recordsMax });
  harness.note(`scrub ${progress}`);
  if (progress === "removing") checkNoGaps(harness);
}

/** etcd derives a key's version by counting its records, so a snapshot must not lack one between two others. */
function checkNoGaps({ overlay, model }: Harness): void {
  const storedKeys = new Set<string>();
  for (const { key, main, sub, isTombstone } of model.versions) {
    const text = Buffer.from(key).toString("latin1");
    if (overlay.get("key", recordKey(main, sub, isTombstone)) !== undefined) storedKeys.add(text);
    else assert.ok(!storedKeys.has(text), `revision ${main} was removed before an older version of its key`);
  }
}

/** Finishes the compaction and compares the stored records with the model. */
function checkStored(harness: Harness): void {
  const whole = { recordsMax: 100, bytesMax: 100_000 };
  while (harness.store.compaction.runBatch(whole) !== "idle");
  assert.equal(harness.store.compaction.finishedRevision, harness.model.compactRevision);
  assert.equal(harness.store.pins.count, 0);
  const stored: [Uint8Array, Uint8Array][] = [];
  const cursor = harness.overlay.cursor("key", { start: new Uint8Array(0) });
  while (cursor.next()) stored.push([cursor.key, cursor.value]);
  const expected = harness.model.stored();
  assert.deepEqual(
    stored,
    expected.map((v) => [recordKey(v.main, v.sub, v.isTombstone), encoded(v)]),
  );
  const entries =
    countOf(harness, "index") + countOf(harness, "index_chunks") + countOf(harness, "index_history");
  const longest = Math.max(...harness.keys.map(({ length }) => length));
  const linksMax = expected.reduce((sum, v) => sum + Math.floor(v.key.length / chunkBytesMax), 1);
  assert.ok(
    entries >= expected.length && entries <= expected.length + linksMax,
    `${entries} entries, ${longest}`,
  );
  harness.note("stored");
}

function countOf(harness: Harness, bucket: "index" | "index_chunks" | "index_history"): number {
  let count = 0;
  const cursor = harness.overlay.cursor(bucket, { start: new Uint8Array(0) });
  while (cursor.next()) count++;
  return count;
}

function checkHash(harness: Harness): void {
  const { model } = harness;
  const revision = harness.random.below(model.currentRevision + 2);
  const asked = revision === 0 ? model.currentRevision : revision;
  const known = harness.store.compaction.hashAt(revision);
  const started = harness.store.startHashKv(revision);
  if (known !== undefined) {
    assert.deepEqual(started, { ok: true, known });
    harness.note("hash known");
  } else if (revision > model.currentRevision) {
    assert.deepEqual(started, { ok: false, reason: "future", currentRevision: model.currentRevision });
  } else if (revision > 0 && revision < model.compactRevision) {
    assert.deepEqual(started, { ok: false, reason: "compacted", compactRevision: model.compactRevision });
  } else {
    assert.ok(started.ok && "job" in started);
    const expected = {
      hash: model.hashKv(asked),
      compactRevision: model.compactRevision,
      hashRevision: asked,
    };
    while (!started.job.step({ recordsMax: 7, bytesMax: 5000 })) interfere(harness);
    assert.deepEqual(started.job.result(), expected);
    harness.note("hash");
  }
}

function checkHistory(harness: Harness): void {
  const { model, store } = harness;
  const first = Math.max(model.compactRevision, 1);
  const from = first + harness.random.below(model.currentRevision - first + 1);
  const events: WatchEvent[] = [];
  for (let next = from; next <= model.currentRevision;) {
    const read = store.history.readEvents(next, {
      revisionsMax: 1 + harness.random.below(3),
      bytesMax: 3000,
      eventsMax: 1000,
    });
    assert.ok(read.nextRevision > next);
    for (const revision of read.revisions) {
      assert.ok(revision.events.every(({ modRevision }) => modRevision === revision.revision));
      events.push(...revision.events);
    }
    next = read.nextRevision;
  }
  const expected = expectedEvents(harness, 0).filter(({ modRevision }) => modRevision >= from);
  // At the compact revision itself, only the newest version of each key is guaranteed to exist.
  const isSure = (event: WatchEvent) => event.modRevision > model.compactRevision;
  assert.deepEqual(events.filter(isSure), expected.filter(isSure));
  const kept = model
    .stored()
    .filter((v) => v.main === model.compactRevision && from === model.compactRevision);
  for (const version of kept) {
    assert.ok(
      events.some(({ key, modRevision }) => modRevision === version.main && equalBytes(key, version.key)),
    );
  }
  const revision = harness.random.below(model.currentRevision + 1);
  const key = harness.key();
  const before = revision < model.compactRevision ? undefined : model.at(key, revision);
  assert.deepEqual(
    store.history.keyValueAt(key, revision),
    before === undefined ? undefined : encoded(before),
  );
  harness.note("history");
}

function checkAttachments(harness: Harness): void {
  const expected = harness.model
    .live(new Uint8Array(0), undefined, harness.model.currentRevision)
    .filter(({ lease }) => lease !== noLease)
    .map((v) => [recordKey(v.main, v.sub, false).join(), `${v.lease} ${v.key.join()}`]);
  assert.deepEqual([...harness.attachments.held].sort(), expected.sort());
  harness.note("attachments");
}

const actions: readonly ((harness: Harness) => void)[] = [
  transact,
  transact,
  transact,
  transact,
  transact,
  transact,
  rangeInSlices,
  streamInChunks,
  checkHash,
  checkHistory,
  (harness) => {
    const request = someRequest(harness, harness.model.currentRevision);
    checkRange(harness, harness.store.range(request), request, harness.model.currentRevision);
  },
  (harness) => {
    if (harness.chance(6)) compact(harness);
    stepCompaction(harness);
  },
  (harness) => {
    if (harness.chance(8)) harness.restart();
    else if (harness.chance(3)) harness.flush();
  },
  (harness) => {
    if (harness.chance(5)) checkAttachments(harness);
    else if (harness.chance(3)) checkStored(harness);
  },
];

test("the store matches an array-based model over random histories with restarts", () => {
  const seen: Record<string, number> = {};
  for (let seed = 1; seed <= (isFull ? 6 : 2); seed++) {
    const harness = new Harness(seed);
    for (let i = 0; i < 500; i++) {
      const action = actions[harness.random.below(actions.length)] as (harness: Harness) => void;
      try {
        action(harness);
      } catch (error) {
        throw new Error(`seed ${seed}, action ${i}`, { cause: error });
      }
    }
    checkStored(harness);
    checkAttachments(harness);
    for (const [name, count] of Object.entries(harness.seen)) seen[name] = (seen[name] ?? 0) + count;
  }
  const names = [
    "put",
    "delete",
    "delete of nothing",
    "key-not-found",
    "range",
    "more",
    "compacted",
    "future",
    "range in slices",
    "stream",
    "compact",
    "compact below",
    "compact above",
    "scrub reading",
    "scrub removing",
    "scrub waiting for readers",
    "scrub idle",
    "hash",
    "hash known",
    "history",
    "restart",
    "flush",
    "stored",
    "attachments",
  ];
  for (const name of names) assert.ok((seen[name] ?? 0) > 0, `${name} was met`);
});
