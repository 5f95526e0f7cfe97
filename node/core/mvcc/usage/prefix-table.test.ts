import assert from "node:assert/strict";
import { test } from "node:test";
import { textOf, utf8 } from "../../../lib/bytes.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { PrefixTable, type PrefixUse } from "./prefix-table.ts";

type Entry = readonly [prefix: string, bytesMax: number, keysMax: number];

function tableOf(entries: readonly Entry[]): PrefixTable {
  return new PrefixTable(
    entries.map(([text, bytesMax, keysMax]) => {
      const [prefix = new Uint8Array(), suffix] = text.split("*").map((part) => utf8(part));
      return { prefix, suffix, bytesMax, keysMax };
    }),
  );
}

const entryOf = ({ prefix, quota }: PrefixUse): Entry => [textOf(prefix), quota.bytesMax, quota.keysMax];

/** The model: the entries that match a key, each with the name in place of its star. */
function matching(entries: readonly Entry[], key: string): Entry[] {
  return entries.flatMap(([text, ...limits]) => {
    const prefix = new RegExp(`^${text.replace("*", "[^/]*")}`).exec(key)?.[0];
    const isReplaced = text.includes("*") && entries.some(([other]) => other === prefix);
    return prefix === undefined || isReplaced ? [] : [[prefix, ...limits] as const];
  });
}

function lowest(entries: readonly Entry[]): Entry[] {
  return [...new Set(entries.map(([prefix]) => prefix))].sort().map((prefix) => {
    const same = entries.filter(([other]) => other === prefix);
    return [prefix, Math.min(...same.map((one) => one[1])), Math.min(...same.map((one) => one[2]))];
  });
}

test("every matching entry counts, and each prefix is listed once, however entries overlap or repeat [long]", () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = new SeededRandom(seed);
    const names = () =>
      Array.from({ length: 1 + random.below(3) }, () => ["a", "b", "ab", ""][random.below(4)]);
    const limit = () => (random.below(3) === 0 ? Infinity : random.below(100));
    const entries = Array.from({ length: 1 + random.below(12) }, (): Entry => {
      const parts = names();
      if (random.below(3) > 0) parts[random.below(parts.length)] = random.below(4) === 0 ? "a*" : "*";
      return [`/${parts.join("/")}/${random.below(5) === 0 ? "a" : ""}`, limit(), limit()];
    });
    const keys = Array.from({ length: 40 }, () => `/${[...names(), ...names()].join("/")}`);
    for (const table of [tableOf(entries), tableOf(entries.toReversed())]) {
      for (const key of keys) {
        const uses = table.usesOf(utf8(key));
        for (const use of uses) use.keys++;
        assert.deepEqual(lowest(uses.map(entryOf)), lowest(matching(entries, key)), `seed ${seed}, ${key}`);
      }
      const listed = table.uses.filter((use) => use.keys > 0);
      const expected = lowest(keys.flatMap((key) => matching(entries, key)));
      assert.deepEqual(
        listed.map((use) => [...entryOf(use), use.keys]).sort(),
        expected.map((one) => [...one, keys.filter((key) => key.startsWith(one[0])).length]).sort(),
        `seed ${seed}`,
      );
    }
  }
});

test("a pattern that has used up its names takes none from another pattern", () => {
  const table = tableOf([
    ["/jobs/*/", 1, 1],
    ["/*/x/", 2, 2],
  ]);
  const found = (key: string) => table.usesOf(utf8(key)).map(({ prefix }) => textOf(prefix));
  for (let i = 0; i < 10_000; i++) found(`/jobs/${i}/`);
  assert.deepEqual(found("/a/x/"), ["/a/x/"]);
  for (const key of ["/jobs/x/1", "/jobs/x/2"]) assert.deepEqual(found(key), ["/jobs/*/", "/jobs/x/"]);
});

test("a key with a long name counts only for the patterns that it matches", () => {
  const table = tableOf([["/*/events/", 1, 1]]);
  const counts = ["", "/pods/", "/events/"].map(
    (tail) => table.usesOf(utf8(`/${"n".repeat(300)}${tail}`)).length,
  );
  assert.deepEqual(counts, [0, 0, 1]);
});
