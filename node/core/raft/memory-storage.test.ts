import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionFailure } from "../../lib/assert.ts";
import { utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import type { Entry } from "../../wire/raft.ts";
import { emptyConfState } from "./conf-state.ts";
import { noLimit } from "./entry-size.ts";
import { MemoryStorage } from "./memory-storage.ts";

function entries(term: number, start: number, end: number): Entry[] {
  return Array.from({ length: end - start }, (_, at) => {
    return { type: "EntryNormal", term, index: start + at, data: utf8("") };
  });
}

test("an append replaces the existing entries from its first index on", () => {
  const storage = new MemoryStorage();
  storage.append(entries(1, 1, 6));
  storage.append(entries(2, 4, 5));
  assert.deepEqual(storage.entries(1, 5, noLimit), [...entries(1, 1, 4), ...entries(2, 4, 5)]);
  assert.equal(storage.lastIndex(), 4);
  assert.throws(() => storage.append(entries(2, 6, 7)), AssertionFailure);
});

test("a compaction keeps the term of the last compacted entry", () => {
  const storage = new MemoryStorage();
  storage.append([...entries(1, 1, 4), ...entries(2, 4, 6)]);
  assert.equal(storage.compact(3), "ok");
  assert.equal(storage.compact(3), "compacted");
  assert.equal(storage.firstIndex(), 4);
  assert.equal(storage.term(2), undefined);
  assert.equal(storage.term(3), 1);
  assert.equal(storage.term(5), 2);
  assert.equal(storage.term(6), undefined);
  assert.equal(storage.entries(3, 5, noLimit), undefined);
  assert.throws(() => storage.compact(6), AssertionFailure);
});

test("an append ignores entries that are already compacted", () => {
  const storage = new MemoryStorage();
  storage.append(entries(1, 1, 6));
  storage.compact(4);
  storage.append(entries(1, 2, 5));
  assert.equal(storage.lastIndex(), 5);
  storage.append(entries(1, 3, 8));
  assert.deepEqual(storage.entries(5, 8, noLimit), entries(1, 5, 8));
});

test("createSnapshot and applySnapshot accept only a snapshot that is newer than the current snapshot", () => {
  const storage = new MemoryStorage();
  storage.append(entries(1, 1, 6));
  assert.deepEqual(storage.createSnapshot(4, { data: utf8("state") }), {
    data: utf8("state"),
    metadata: { confState: emptyConfState, index: 4, term: 1 },
  });
  assert.equal(storage.createSnapshot(4, { data: utf8("") }), "outOfDate");
  assert.equal(storage.lastIndex(), 5);
  const received = { data: utf8("other"), metadata: { confState: emptyConfState, index: 9, term: 3 } };
  assert.equal(storage.applySnapshot(received), "ok");
  assert.equal(storage.applySnapshot(received), "outOfDate");
  assert.equal(storage.firstIndex(), 10);
  assert.equal(storage.lastIndex(), 9);
  assert.equal(storage.term(9), 3);
});

test("tracks the size of the retained entries across appends, overwrites and compactions", () => {
  const storage = new MemoryStorage();
  const sized = (index: number, bytes: number): Entry => {
    return { type: "EntryNormal", term: 1, index, data: new Uint8Array(bytes) };
  };
  storage.append([sized(1, 10), sized(2, 20), sized(3, 30), sized(4, 40)]);
  assert.equal(storage.bytes, 100);
  assert.equal(storage.compactIndexFor(100), 0);
  assert.equal(storage.compactIndexFor(99), 1);
  assert.equal(storage.compactIndexFor(70), 2);
  assert.equal(storage.compactIndexFor(39), 4);
  storage.append([sized(3, 1)]);
  assert.equal(storage.bytes, 31);
  storage.compact(1);
  assert.equal(storage.bytes, 21);
  assert.equal(storage.compactIndexFor(21), 1);
  assert.equal(storage.compactIndexFor(0), 3);
  const metadata = { index: 9, term: 2, confState: emptyConfState };
  storage.applySnapshot({ data: utf8("x"), metadata });
  assert.equal(storage.bytes, 0);
  assert.equal(storage.compactIndexFor(0), 9);
});

test("entries packed into memory blocks read back unchanged, even after the blocks are reused", () => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = new SeededRandom(seed);
    const [packing, plain] = [new MemoryStorage(), new MemoryStorage()];
    const between = (low: number, high: number) => low + random.below(high - low + 1);
    const read: (readonly Entry[] | undefined)[][] = [];
    let committed = 0;
    for (let term = 1; term <= 150; term++) {
      const first = between(committed + 1, plain.lastIndex() + 1);
      const appended = Array.from({ length: between(1, 8) }, (_, i): Entry => {
        const bytesMax = [1, 100, 100, 9_000, 70_000, 300_000][random.below(6)] as number;
        const data = new Uint8Array(random.below(bytesMax));
        for (let at = 0; at < data.length; at += 61) data[at] = random.below(256);
        return {
          type: random.below(9) === 0 ? "EntryConfChange" : "EntryNormal",
          term,
          index: first + i,
          data,
        };
      });
      for (const storage of [packing, plain]) storage.append(appended);
      committed = between(committed, plain.lastIndex());
      if (random.below(3) === 0) {
        const index = between(plain.firstIndex() - 1, committed);
        assert.equal(packing.compact(index), plain.compact(index));
      }
      packing.pack(between(Math.max(0, committed - 3), committed));
      const start = between(plain.firstIndex() - 1, plain.lastIndex());
      const end = between(start, plain.lastIndex() + 1);
      const bytesMax = random.below(2) === 0 ? noLimit : random.below(200_000);
      read.push([packing, plain].map((storage) => storage.entries(start, end, bytesMax)));
      const [actual, expected] = [packing, plain].map((storage) => [
        ...[storage.firstIndex(), storage.lastIndex(), storage.bytes, storage.compactIndexFor(bytesMax)],
        ...[start - 1, start, end].map((index) => storage.term(index)),
      ]);
      assert.deepEqual(actual, expected, `seed ${seed}, term ${term}`);
    }
    for (const [actual, expected] of read) assert.deepEqual(actual, expected, `seed ${seed}`);
  }
});
