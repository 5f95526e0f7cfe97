import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../lib/assert.ts";
import { emptyBytes, prefixEnd, textOf, utf8 } from "../../../lib/bytes.ts";
import { noLease } from "../../../lib/ids.ts";
import { shortSlice, unlimited } from "../../../lib/job.ts";
import type { PrefixQuota } from "../../../lib/prefix-quota.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { MemoryEngine } from "../../../storage/testing/memory-engine.ts";
import { codecs } from "../../../wire/codecs.ts";
import { Overlay } from "../overlay/overlay.ts";
import { Store } from "../store.ts";
import { scanBySize } from "./children.ts";
import { HistoryProfile } from "./history-profile.ts";
import { PrefixTable } from "./prefix-table.ts";

function quota(text: string, bytesMax = 100): PrefixQuota {
  const [prefix = "", suffix] = text.split("*");
  return {
    prefix: utf8(prefix),
    suffix: suffix === undefined ? undefined : utf8(suffix),
    bytesMax,
    keysMax: Infinity,
  };
}

function newStore(): Store {
  return new Store(new Overlay(new MemoryEngine(), undefined));
}

function put(store: Store, key: string, valueBytes: number): void {
  const txn = store.beginWrite();
  txn.put({ key: utf8(key), value: new Uint8Array(valueBytes), lease: noLease });
  txn.end();
}

function compact(store: Store, revision: number): void {
  store.compact(revision);
  while (store.compaction.runBatch(unlimited) !== "idle");
}

/** Measures a prefix as `etcdlike usage` does. */
function measured(store: Store, prefix: Uint8Array) {
  const view = store.openView();
  const spans = [{ start: prefix, end: prefixEnd(prefix) }];
  const limits = { sliceEntries: 1e6, limit: 1, keyBytesMax: 1e6, batchVersionsMax: 1 << 16, keysMax: 1 };
  const scan = scanBySize({ prefix, separator: 0x2f }, { view, spans, ...limits });
  let slice = scan.next();
  while (slice.done !== true) slice = scan.next();
  return slice.value.total;
}

test("a key counts for every prefix that it has, and a plain prefix takes the place of a pattern's child", () => {
  const table = new PrefixTable([
    quota("/t/", 1),
    quota("/t/*/", 2),
    quota("/t/big/", 3),
    quota("/t/*/events/", 4),
  ]);
  const found = (key: string) =>
    table.usesOf(utf8(key)).map((use) => `${textOf(use.prefix)}=${use.quota.bytesMax}`);
  assert.deepEqual(found("/t/a/x"), ["/t/=1", "/t/a/=2"]);
  assert.deepEqual(found("/t/a/events/x"), ["/t/=1", "/t/a/=2", "/t/a/events/=4"]);
  assert.deepEqual(found("/t/big/x"), ["/t/=1", "/t/big/=3"]);
  assert.deepEqual(found("/t/leaf"), ["/t/=1"]);
  assert.deepEqual(found("/t"), []);
  assert.deepEqual(found(`/t/${"n".repeat(256)}/`), ["/t/=1", `/t/${"n".repeat(256)}/=2`]);
  assert.deepEqual(found(`/t/${"n".repeat(257)}/events/`), ["/t/=1", "/t/*/=2", "/t/*/events/=4"]);
});

test("children beyond the first 10,000, and those with long names, share one quota", () => {
  const table = new PrefixTable([quota("/t/*/")]);
  const found = (name: string) => table.usesOf(utf8(`/t/${name}/k`)).map(({ prefix }) => textOf(prefix));
  for (let i = 0; i < 10_000; i++) found(String(i));
  for (let i = 0; i < 10_000; i++) assert.deepEqual(found(String(i)), [`/t/${i}/`]);
  assert.deepEqual([found("7"), found("new"), found("n".repeat(5_000))], [["/t/7/"], ["/t/*/"], ["/t/*/"]]);
});

test("the counts equal a scan, whatever is written, compacted or reconfigured while they are counted", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = new SeededRandom(seed);
    const store = newStore();
    const quotas = [quota("/a/"), quota("/a/1"), quota("/t/*/"), quota("/t/*/1/")];
    const change = (): void => {
      const key = `/${"abt"[random.below(3)]}/${random.below(4)}/${random.below(3)}/${random.below(60)}`;
      if (random.below(5) > 0) {
        const txn = store.beginWrite();
        for (const one of random.below(3) === 0 ? [key, `${key}0`] : [key])
          txn.put({ key: utf8(one), value: new Uint8Array(random.below(200)), lease: noLease });
        txn.end();
        return;
      }
      const txn = store.beginWrite();
      const start = utf8(key.slice(0, random.below(20) === 0 ? 6 : undefined));
      txn.deleteRange({ key: start, rangeEnd: prefixEnd(start) ?? emptyBytes });
      txn.end();
    };
    for (let i = 0; i < 2_000; i++) change();
    for (let round = 0; round < 4; round++) {
      if (round % 2 === 0) store.prefixes.configure(quotas);
      else compact(store, store.currentRevision - random.below(50));
      let slices = 0;
      const count = must(store.prefixes.startCount(true), "a count is due");
      for (; !count.step(shortSlice); slices++) for (let i = 0; i < 20; i++) change();
      for (let i = 0; i < 200; i++) change();
      assert.ok(slices > 0 && store.prefixes.uses.length > 8, `seed ${seed} counts in several slices`);
      for (const { prefix, keys, bytes, historyBytes } of store.prefixes.uses) {
        const counted = { keyCount: keys, liveBytes: bytes, historyBytes };
        assert.deepEqual(counted, measured(store, prefix), `seed ${seed}, round ${round}, ${textOf(prefix)}`);
      }
    }
  }
});

test("earlier quotas stay in effect while new ones are counted, and no quotas take effect at once", () => {
  const store = newStore();
  for (let i = 0; i < 1_000; i++) put(store, `/a/${i}`, 1);
  const limits = () => store.prefixes.uses.map((use) => [use.keys, use.quota.bytesMax]);
  store.prefixes.configure([quota("/a/", 1)]);
  const count = must(store.prefixes.startCount(false), "a count is due");
  assert.deepEqual([count.step(shortSlice), limits()], [false, []]);
  while (!count.step(shortSlice));
  store.prefixes.configure([quota("/a/", 2)]);
  const recount = store.prefixes.startCount(false);
  assert.deepEqual([recount?.step(shortSlice), limits()], [false, [[1_000, 1]]]);
  store.prefixes.configure([]);
  assert.deepEqual([store.prefixes.table, recount?.step(shortSlice)], [undefined, true]);
});

test("a count that is closed early starts again, and loses no write", () => {
  const store = newStore();
  for (let i = 0; i < 1_000; i++) put(store, `/a/${i}`, 1);
  for (const bytesMax of [1, 2]) {
    store.prefixes.configure([quota("/a/", bytesMax)]);
    const first = store.prefixes.startCount(false);
    first?.step(shortSlice);
    put(store, `/a/new ${bytesMax}`, 1);
    assert.equal(store.prefixes.startCount(false), undefined);
    first?.close?.();
    const second = must(store.prefixes.startCount(false), "the count is due again");
    while (!second.step(shortSlice));
    assert.deepEqual(
      store.prefixes.uses.map((use) => [use.keys, use.quota.bytesMax]),
      [[1_000 + bytesMax, bytesMax]],
    );
    assert.equal(store.prefixes.startCount(false), undefined);
  }
});

test("a history profile plans the lowest revision that frees enough, within the kept history and the watchers' revision", () => {
  const store = newStore();
  for (let i = 0; i < 100; i++) put(store, `new ${i}`, 1_000);
  // Revisions 103 to 201 each replace a version of 1,000 bytes.
  for (let i = 0; i < 100; i++) put(store, "hot", 886);
  const view = store.openView();
  const profile = new HistoryProfile(view);
  while (!profile.step({ ...shortSlice, recordsMax: 50 }));
  const plan = (wantedBytes: number, keptBytes = 0, revisionMax = Infinity) =>
    profile.plan({ wantedBytes, keptBytes, revisionMax }).revision;
  assert.deepEqual(
    [plan(9_500), plan(1e6), plan(1e6, 50_500), plan(1e6, 0, 150), plan(1e6, 1e6)],
    [112, 201, 151, 150, -1],
  );
  compact(store, 112);
  assert.equal(store.compaction.removed, 10);
  assert.equal(store.range(codecs.RangeRequest.create({ key: utf8("hot"), revision: 112 })).ok, true);
});
