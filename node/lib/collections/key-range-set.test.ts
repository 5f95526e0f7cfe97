import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../random.ts";
import { KeyRangeSet } from "./key-range-set.ts";

test("contains exactly the keys of its ranges", () => {
  const random = new SeededRandom(1);
  const keys = Array.from({ length: 40 }, (_, i) => String.fromCharCode(64 + i));
  const pick = (): string => keys[random.below(keys.length)] as string;
  for (let round = 0; round < 300; round++) {
    const [cover, other] = [new KeyRangeSet(), new KeyRangeSet()];
    const ranges = Array.from({ length: random.below(8) }, () => ({
      start: pick(),
      end: random.below(20) === 0 ? undefined : pick(),
    }));
    for (const { start, end } of ranges) (random.below(2) === 0 ? cover : other).add(start, end);
    const single = pick();
    (random.below(2) === 0 ? cover : other).addKey(single);
    ranges.push({ start: single, end: `${single}\0` });
    cover.absorb(other);
    for (const key of keys) {
      const expected = ranges.some(({ start, end }) => key >= start && (end === undefined || key < end));
      assert.equal(cover.has(key), expected, `${key} in ${JSON.stringify(ranges)}`);
    }
  }
});

test("stays correct after each of many short ranges is added in random order", () => {
  const random = new SeededRandom(2);
  const keyOf = (n: number): string => String(n).padStart(5, "0");
  const cover = new KeyRangeSet();
  const covered = new Set<number>();
  for (let i = 0; i < 5_000; i++) {
    const [start, length] = [random.below(20_000), random.below(4)];
    cover.add(keyOf(start), keyOf(start + length));
    for (let n = start; n < start + length; n++) covered.add(n);
    for (const n of [start, start + length, random.below(20_000)])
      assert.equal(cover.has(keyOf(n)), covered.has(n));
  }
});
