import assert from "node:assert/strict";
import { test } from "node:test";
import { compareBytes, concatBytes, emptyBytes, prefixEnd, utf8 } from "../../../lib/bytes.ts";
import { bytesOfSortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import { noLease } from "../../../lib/ids.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { KeyRanges } from "../../auth/key-ranges.ts";
import { chunkBytesMax } from "../index/index-key.ts";
import { Overlay } from "../overlay/overlay.ts";
import { endOf } from "../range/range.ts";
import { Store } from "../store.ts";
import { pin } from "../testing/pin.ts";
import { encoded, StoreModel } from "../testing/store-model.ts";
import { type Footprint, scanByKey, scanBySize } from "./children.ts";
import { KeyPattern } from "./key-pattern.ts";
import { scanNames } from "./names.ts";
import type { KeySpan, Parent, Scan, ScanOptions } from "./scan.ts";
import { searchKeys } from "./search.ts";

const slash = 0x2f;
const seedCount = isFull ? 500 : 3;

class Harness {
  readonly random: SeededRandom;
  readonly model = new StoreModel();
  readonly overlay = new Overlay(new MemoryEngine(), {
    changesMin: 2,
    filterMissesMin: 2,
    roundBytes: 200_000,
  });
  readonly store = new Store(this.overlay);
  readonly keys: Uint8Array[] = [];

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    const long = new Uint8Array(chunkBytesMax - 1).fill(0x61);
    const pieces = [...["/", "/", "a", "b/", "a-"].map(utf8), Uint8Array.of(0), Uint8Array.of(0xff)];
    while (this.keys.length < 40) {
      const base = this.keys.length > 0 && !this.chance(4) ? this.pick(this.keys) : emptyBytes;
      this.keys.push(concatBytes([base, this.chance(12) ? long : this.pick(pieces)]));
    }
  }

  chance(one: number): boolean {
    return this.random.below(one) === 0;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)] as T;
  }

  change(): void {
    const { store, model, random } = this;
    const txn = store.beginWrite();
    model.beginWrite();
    for (let i = this.chance(3) ? random.below(6) : 0; i >= 0; i--) {
      const key = this.pick(this.chance(3) ? this.keys.slice(0, 3) : this.keys);
      if (this.chance(5)) {
        const rangeEnd = this.chance(6) ? this.pick(this.keys) : emptyBytes;
        txn.deleteRange({ key, rangeEnd });
        model.deleteRange(key, endOf(key, rangeEnd));
      } else {
        const value = new Uint8Array(random.below(3) * 100);
        txn.put({ key, value, lease: noLease });
        model.put(key, value, noLease);
      }
    }
    txn.end();
    model.endWrite();
    if (this.chance(30)) {
      const revision = store.currentRevision - random.below(20);
      if (revision > 0 && store.compact(revision).ok) model.compactRevision = revision;
    }
    if (this.chance(3)) store.compaction.runBatch({ recordsMax: 1 + random.below(20), bytesMax: 1 << 20 });
    if (this.chance(8)) this.overlay.flush(() => {});
  }

  query(): { readonly parent: Parent; readonly readable: KeyRanges } {
    const key = this.pick(this.keys);
    const prefix = key.subarray(
      0,
      this.chance(2) ? 0 : this.chance(2) ? 1 : this.random.below(key.length + 1),
    );
    const granted = Array.from({ length: 4 }, () => ({
      key: this.pick(this.keys),
      rangeEnd: this.chance(4) ? emptyBytes : this.pick(this.keys),
    })).filter((range) => range.rangeEnd.length === 0 || compareBytes(range.key, range.rangeEnd) < 0);
    return {
      parent: { prefix, separator: this.chance(4) ? this.pick([0, 0xff, 0x61]) : slash },
      readable: new KeyRanges(this.chance(2) ? granted : [{ key: emptyBytes, rangeEnd: Uint8Array.of(0) }]),
    };
  }

  /** Runs a scan, with changes between its slices if `hasWrites`. */
  run<Result>(
    request: { readonly spans: readonly KeySpan[]; readonly limit: number; readonly hasWrites: boolean },
    start: (options: ScanOptions & { readonly batchVersionsMax: number }) => Scan<Result>,
  ): Result {
    const view = this.store.openView();
    const unpin = pin(this.store);
    const sizes = { sliceEntries: 1 + this.random.below(12), batchVersionsMax: 1 + this.random.below(60) };
    const scan = start({ ...request, ...sizes, view, keyBytesMax: 1 << 20 });
    for (let slice = scan.next(); ; slice = scan.next()) {
      if (slice.done === true) {
        unpin();
        return slice.value;
      }
      if (request.hasWrites && this.chance(10)) this.change();
    }
  }

  /** Sums the model's records by child, in key order. Without a separator, each key is a child. */
  expected({ prefix, separator }: Parent, readable: KeyRanges): Footprint[] {
    const live = new Set(this.model.live(emptyBytes, undefined, this.model.currentRevision));
    const sums = new Map<string, Footprint>();
    for (const version of this.model.stored()) {
      const key = sortKeyOf(version.key);
      if (!key.startsWith(sortKeyOf(prefix)) || !readable.covers(version.key)) continue;
      const at = version.key.indexOf(separator, prefix.length);
      const name = at < 0 ? key : key.slice(0, at + 1);
      const { keyCount = 0, liveBytes = 0, historyBytes = 0 } = sums.get(name) ?? {};
      const [count, bytes] = [live.has(version) ? 1 : 0, encoded(version).length];
      sums.set(name, {
        key: bytesOfSortKey(name),
        isPrefix: at >= 0,
        keyCount: keyCount + count,
        liveBytes: liveBytes + count * bytes,
        historyBytes: historyBytes + (1 - count) * bytes,
      });
    }
    return [...sums.values()].sort((a, b) => compareBytes(a.key, b.key));
  }
}

const noSeparator = -1;

function largest(footprints: readonly Footprint[], limit: number): Footprint[] {
  const bytesOf = (one: Footprint) => one.liveBytes + one.historyBytes;
  return footprints.toSorted((a, b) => bytesOf(b) - bytesOf(a)).slice(0, limit);
}

function forRandomStores(check: (harness: Harness, parent: Parent, readable: KeyRanges) => void): void {
  let postponedCount = 0;
  for (let seed = 1; seed <= seedCount; seed++) {
    const harness = new Harness(seed);
    for (let round = 0; round < 12; round++) {
      for (let i = 0; i < 12; i++) harness.change();
      if (harness.overlay.hasPostponed) postponedCount++;
      const { parent, readable } = harness.query();
      check(harness, parent, readable);
    }
    assert.equal(harness.store.pins.count, 0);
  }
  assert.ok(postponedCount > seedCount, "some scans ran while index changes were postponed");
}

test("the sizes that a scan reports match a reference model at the scan's revision, despite concurrent writes and compactions", () => {
  forRandomStores((harness, parent, readable) => {
    const spans = readable.within(parent.prefix, prefixEnd(parent.prefix));
    const request = { spans, limit: 1 + harness.random.below(8), hasWrites: true };
    const all = harness.expected(parent, readable);
    assert.deepEqual(
      harness.run(request, (options) => scanByKey(parent, options)),
      { children: all.slice(0, request.limit), nextKey: all[request.limit]?.key },
    );
    const children = harness.expected(parent, readable);
    const keys = harness.expected({ ...parent, separator: noSeparator }, readable);
    const sum = (field: "keyCount" | "liveBytes" | "historyBytes") =>
      keys.reduce((n, key) => n + key[field], 0);
    assert.deepEqual(
      harness.run(request, (options) => scanBySize(parent, { ...options, keysMax: 3 })),
      {
        children: largest(children, request.limit),
        total: { keyCount: sum("keyCount"), liveBytes: sum("liveBytes"), historyBytes: sum("historyBytes") },
        largestKeys: largest(keys, 3),
      },
    );
  });
});

test("the pages of a key listing or search add up to the full result, and nextKey never reveals a key that the user may not read", () => {
  forRandomStores((harness, parent, readable) => {
    const limit = 1 + harness.random.below(5);
    const paged = <Item>(
      start: (options: ScanOptions & { readonly batchVersionsMax: number }) => Scan<Page<Item>>,
    ): Item[] => {
      const items: Item[] = [];
      for (let key: Uint8Array | undefined = parent.prefix; key !== undefined;) {
        const spans = readable.within(key, prefixEnd(parent.prefix));
        const page: Page<Item> = harness.run({ spans, limit, hasWrites: false }, start);
        assert.ok(page.items.length <= limit);
        items.push(...page.items);
        key = page.nextKey;
        if (key !== undefined) assert.ok(readable.within(key, prefixEnd(key)).length > 0);
      }
      return items;
    };
    const children = harness.expected(parent, readable);
    const byKey = paged(function* (options) {
      const { children: items, nextKey } = yield* scanByKey(parent, { ...options, pageVersionsMax: 20 });
      return { items, nextKey };
    });
    assert.deepEqual(byKey, children);
    assert.deepEqual(
      paged((options) => scanNames(parent, options)),
      children.filter(({ keyCount }) => keyCount > 0).map(({ key, isPrefix }) => ({ key, isPrefix })),
    );
    const live = harness
      .expected({ ...parent, separator: noSeparator }, readable)
      .filter((key) => key.keyCount > 0);
    let examinedCount = 0;
    const matches = paged(function* (options) {
      const found = yield* searchKeys(KeyPattern.substring(utf8("a/")), { ...options, entriesMax: 5 });
      examinedCount += found.examinedCount;
      return { items: found.keys, nextKey: found.nextKey };
    });
    assert.deepEqual(
      matches,
      live.map(({ key }) => key).filter((key) => sortKeyOf(key).includes("a/")),
    );
    assert.equal(examinedCount, live.length);
  });
});

interface Page<Item> {
  readonly items: readonly Item[];
  readonly nextKey: Uint8Array | undefined;
}

test("a slice reads a bounded number of records, in revision order, even for a key with many versions", () => {
  const overlay = new Overlay(new MemoryEngine());
  const store = new Store(overlay);
  for (let i = 0; i < 5000; i++) {
    const txn = store.beginWrite();
    txn.put({ key: utf8(i % 2 === 0 ? "hot" : `k/${(i * 7919) % 5000}`), value: emptyBytes, lease: noLease });
    txn.end();
  }
  let readCount = 0;
  const measured: string[] = [];
  const reader: ScanOptions["view"]["reader"] = {
    get: (bucket, key) => overlay.get(bucket, key),
    recordBytes(key) {
      readCount++;
      measured.push(sortKeyOf(key));
      return overlay.get("key", key)?.length;
    },
    cursor(bucket, range) {
      const cursor = overlay.cursor(bucket, range);
      const next = cursor.next.bind(cursor);
      return Object.assign(cursor, { next: () => ++readCount > 0 && next() });
    },
  };
  const view = { reader, currentRevision: store.currentRevision, compactRevision: -1 };
  const options = { view, spans: [{ start: emptyBytes, end: undefined }], limit: 5, keyBytesMax: 100 };
  const parent = { prefix: emptyBytes, separator: slash };
  const scan = scanByKey(parent, { ...options, sliceEntries: 100, batchVersionsMax: 10_000 });
  for (; scan.next().done !== true; readCount = 0)
    assert.ok(readCount <= 105, `${readCount} reads in a slice`);
  assert.equal(measured.length, 5000);
  assert.deepEqual(measured, measured.toSorted());

  const first = scanByKey(parent, {
    ...options,
    sliceEntries: 100,
    batchVersionsMax: 10_000,
    pageVersionsMax: 2500,
  });
  let slice = first.next();
  while (slice.done !== true) slice = first.next();
  assert.deepEqual(slice.value.nextKey, utf8("k/"), "a page ends with the child that reaches its versions");
});
