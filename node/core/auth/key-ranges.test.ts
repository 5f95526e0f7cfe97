import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyBytes, utf8 } from "../../lib/bytes.ts";
import { SeededRandom } from "../../lib/random.ts";
import { KeyRanges, type RequestRange } from "./key-ranges.ts";

const fromKey = "\0";

function named(key: string, rangeEnd = ""): RequestRange {
  return { key: utf8(key), rangeEnd: utf8(rangeEnd) };
}

function covers(granted: readonly RequestRange[], key: string, rangeEnd = ""): boolean {
  return new KeyRanges(granted).covers(utf8(key), utf8(rangeEnd));
}

test("a grant covers exactly its key range", () => {
  const one = [named("b")];
  assert.ok(covers(one, "b"));
  assert.ok(covers(one, "b", "b\0"));
  for (const [key, end] of [
    ["a"],
    ["b\0"],
    ["b", "b\0\0"],
    ["b", "c"],
    ["b", fromKey],
    ["a", "b"],
  ] as const) {
    assert.ok(!covers(one, key, end), `${key} to ${end}`);
  }
  const range = [named("b", "d")];
  for (const [key, end] of [["b"], ["c\xff"], ["b", "d"], ["c", "d"]] as const)
    assert.ok(covers(range, key, end));
  for (const [key, end] of [["d"], ["b", "d\0"], ["a", "d"], ["b", fromKey]] as const) {
    assert.ok(!covers(range, key, end), `${key} to ${end}`);
  }
  const rest = [named("b", fromKey)];
  assert.ok(covers(rest, "b", fromKey) && covers(rest, "zz") && !covers(rest, "a", fromKey));
  assert.ok(!new KeyRanges([]).covers(utf8("a"), emptyBytes));
});

test("a range whose end is below its start is permitted if its start key is permitted", () => {
  for (const granted of [named("b", "d"), named("b", fromKey)]) {
    assert.ok(covers([granted], "b", "a") && covers([granted], "c", "a") && covers([granted], "c", "b"));
    assert.ok(!covers([granted], "a", "A"));
  }
});

test("adjacent grants cover a request together, but grants with a gap do not", () => {
  assert.ok(covers([named("c", "e"), named("a", "c")], "a", "e"));
  assert.ok(covers([named("a", "d"), named("b"), named("c", fromKey)], "a", fromKey));
  assert.ok(covers([named("a"), named("a\0")], "a", "a\0\0"));
  assert.ok(!covers([named("a", "b"), named("b\0", "e")], "a", "e"));
});

test("a range is permitted when every key in it is permitted", () => {
  const random = new SeededRandom(3);
  const letters = "abcdefgh";
  const draw = (): RequestRange => {
    const start = random.below(letters.length);
    const kind = random.below(4);
    if (kind === 0) return named(letters.charAt(start));
    if (kind === 1 && random.below(4) === 0) return named(letters.charAt(start), fromKey);
    return named(letters.charAt(start), String.fromCharCode(97 + start + 1 + random.below(4)));
  };
  // Add one key between each pair of letters, and one after the last letter.
  const keys = [...letters, "i", "j", "k", "l", "m"].flatMap((letter) => [letter, `${letter}m`]);
  const has = ({ key, rangeEnd }: RequestRange, wanted: string): boolean => {
    const [start, end] = [Buffer.from(key).toString(), Buffer.from(rangeEnd).toString()];
    if (end === "") return wanted === start;
    return wanted >= start && (end === fromKey || wanted < end);
  };
  for (let round = 0; round < 400; round++) {
    const granted = Array.from({ length: random.below(5) }, draw);
    const wanted = draw();
    const expected = keys.every((key) => !has(wanted, key) || granted.some((one) => has(one, key)));
    const text = JSON.stringify({ granted, wanted });
    const isOpen = wanted.rangeEnd.length === 1 && wanted.rangeEnd[0] === 0;
    const hasOpen = granted.some(({ rangeEnd }) => rangeEnd.length === 1 && rangeEnd[0] === 0);
    const got = new KeyRanges(granted).covers(wanted.key, wanted.rangeEnd);
    assert.equal(got, expected && (!isOpen || hasOpen), text);
  }
});
