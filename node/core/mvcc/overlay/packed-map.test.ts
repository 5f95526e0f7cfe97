import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionFailure } from "../../../lib/assert.ts";
import { concatBytes, emptyBytes, utf8 } from "../../../lib/bytes.ts";
import { bytesOfSortKey, sortKeyOf } from "../../../lib/collections/sort-key.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { isFull } from "../../../lib/testing/mode.ts";
import { type PackedCursor, PackedMap } from "./packed-map.ts";

type Pair = readonly [key: string, value: string | null];

function textOf(value: Uint8Array | null | undefined): string | null | undefined {
  return value instanceof Uint8Array ? sortKeyOf(value) : value;
}

function pairOf(key: Uint8Array, value: Uint8Array | null): Pair {
  return [sortKeyOf(key), value === null ? null : sortKeyOf(value)];
}

function pairsOf(cursor: PackedCursor): Pair[] {
  const pairs: Pair[] = [];
  while (cursor.next()) pairs.push(pairOf(cursor.key, cursor.value));
  return pairs;
}

/** Keys share long prefixes and are prefixes of each other. With the longest keys, two records fill a page. */
function randomKey(random: SeededRandom, paddingBytes: number): Uint8Array {
  const some = (count: number) =>
    Uint8Array.from({ length: random.below(count) }, () => [0, 1, 0x80, 0xff][random.below(4)] as number);
  return concatBytes([some(3), new Uint8Array(random.below(2) * paddingBytes), some(5)]);
}

/** Null is a tombstone. */
function randomValue(random: SeededRandom, step: number): string | null {
  return random.below(8) === 0 ? null : `${step}`.repeat(random.below(10));
}

/** Takes up to `count` records, and returns them. `expected` holds all records from `start` on. */
function checkTake(map: PackedMap, start: Uint8Array, count: number, expected: readonly Pair[]): Pair[] {
  const taken: Pair[] = [];
  const next = map.take(start, count, (key, value) => taken.push(pairOf(key, value)));
  assert.deepEqual(taken, expected.slice(0, count));
  assert.equal(textOf(next), expected[count]?.[0]);
  return taken;
}

function checkCursors(
  map: PackedMap,
  range: { start: Uint8Array; end?: Uint8Array },
  fromStart: readonly Pair[],
): void {
  const expected = fromStart.filter(([key]) => range.end === undefined || key < sortKeyOf(range.end));
  assert.deepEqual(pairsOf(map.cursor(range)), expected);
  assert.deepEqual(pairsOf(map.cursor({ ...range, reverse: true })), expected.reverse());
}

test("a packed map behaves as a plain map that is sorted on every read", () => {
  let mostPages = 0;
  for (let seed = 1; seed <= (isFull ? 12 : 4); seed++) {
    const random = new SeededRandom(seed);
    const nextKey = () => randomKey(random, [0, 70, 400, 4_020][seed % 4] as number);
    const map = new PackedMap();
    const model = new Map<string, string | null>();
    const from = (start: Uint8Array) =>
      [...model].filter(([key]) => key >= sortKeyOf(start)).sort(([a], [b]) => (a < b ? -1 : 1));
    for (let step = 0; step < 2_000; step++) {
      const key = nextKey();
      const action = random.below(100);
      if (action < 75) {
        const value = randomValue(random, step);
        map.set(key, value === null ? null : bytesOfSortKey(value));
        model.set(sortKeyOf(key), value);
      } else if (action < 96) {
        assert.equal(textOf(map.delete(key)), model.get(sortKeyOf(key)));
        model.delete(sortKeyOf(key));
      } else if (action < 97) {
        for (const [one] of checkTake(map, key, random.below(60), from(key))) model.delete(one);
      } else {
        const range = random.below(3) === 0 ? { start: key } : { start: key, end: nextKey() };
        checkCursors(map, range, from(key));
      }
      const probe = nextKey();
      assert.equal(textOf(map.get(probe)), model.get(sortKeyOf(probe)), `seed ${seed}, step ${step}`);
      assert.equal(map.size, model.size);
      mostPages = Math.max(mostPages, map.pageCount);
    }
  }
  assert.ok(mostPages > 50, `${mostPages} pages`);
});

test("overwriting a key repeatedly uses only one page, and does not modify a previously returned value", () => {
  const map = new PackedMap();
  map.set(utf8("key"), utf8("first"));
  const first = map.get(utf8("key"));
  for (let i = 0; i < 5_000; i++) map.set(utf8("key"), utf8(`${i}`));
  assert.equal(textOf(first), "first");
  assert.equal(map.pageCount, 1);
});

test("pages are freed when most of their records are deleted, in either order", () => {
  const keys = Array.from({ length: 20_000 }, (_, i) => utf8(`${i}`.padStart(8, "0")));
  for (const order of [keys, keys.toReversed()]) {
    const map = new PackedMap();
    for (const key of keys) map.set(key, key);
    for (const [i, key] of order.entries()) if (i % 100 !== 0) map.delete(key);
    assert.ok(map.pageCount <= 3, `${map.pageCount} pages for ${map.size} records`);
  }
});

test("a record larger than half a page, or a write while a cursor is open, fails an assertion", () => {
  const map = new PackedMap();
  assert.throws(() => map.set(new Uint8Array(4_096), null), AssertionFailure);
  const cursor = map.cursor({ start: emptyBytes });
  map.set(utf8("key"), null);
  assert.throws(() => cursor.next(), AssertionFailure);
});
