import assert from "node:assert/strict";
import { test } from "node:test";
import { comparePositions, type Timeline, TimelineTree } from "./timelines.ts";

/** `replaces` maps each replaced timeline to its recorded end. The first one is the parent. */
function timeline(id: string, end: number, replaces: Record<string, number> = {}): Timeline<string> {
  const ends = Object.entries(replaces).map(([one, at]) => ({ timeline: one, end: [at] }));
  return { ids: [id], end: [end], ancestors: Object.keys(replaces).slice(0, 1), replaces: ends };
}

const idsOf = (timelines: readonly Timeline<string>[]) => timelines.flatMap(({ ids }) => ids).join("");
const tipsOf = (timelines: readonly Timeline<string>[], from?: string) =>
  idsOf(new TimelineTree(timelines).tips(from));

test("positions compare element by element, and a longer one is newer", () => {
  const sorted = [[], [1], [1, 0], [1, 2], [1, Infinity], [2]];
  for (const [i, a] of sorted.entries())
    for (const [j, b] of sorted.entries()) assert.equal(Math.sign(comparePositions(a, b)), Math.sign(i - j));
});

test("a chain of restores has one tip, to which each of its IDs leads", () => {
  const chain = [timeline("a", 5), timeline("b", 9, { a: 5 }), timeline("c", 3, { b: 9 })];
  for (const from of [undefined, "a", "b", "c"]) assert.equal(tipsOf(chain, from), "c");
  assert.equal(tipsOf(chain.slice(1), "a"), "c");
  assert.equal(tipsOf(chain, "x"), "");
});

test("two roots, two siblings, and a parent that went on are all choices", () => {
  assert.equal(tipsOf([timeline("a", 5), timeline("b", 1)]), "ab");
  assert.equal(tipsOf([timeline("a", 5), timeline("b", 9, { a: 5 }), timeline("c", 9, { a: 5 })]), "bc");
  const drill = [timeline("a", 6), timeline("b", 9, { a: 5 })];
  assert.deepEqual([tipsOf(drill), tipsOf(drill, "a"), tipsOf(drill, "b")], ["ab", "a", "b"]);
});

test("a restore over a running cluster replaces that one too, but does not descend from it", () => {
  const [a, b, c] = [timeline("a", 5), timeline("b", 9, { a: 5 }), timeline("c", 9, { a: 5, b: 9 })];
  const tree = new TimelineTree([a, b, c]);
  assert.deepEqual(
    [idsOf(tree.tips()), idsOf(tree.replacedBy(c)), idsOf(tree.ancestryOf(c))],
    ["c", "ab", "ca"],
  );
  assert.deepEqual(
    [tree.descendsFrom(c, a), tree.descendsFrom(c, b), tree.descendsFrom(a, c)],
    [true, false, false],
  );
});

test("a parent that went on is not replaced, so retention keeps it", () => {
  const [a, b] = [timeline("a", 6), timeline("b", 9, { a: 5 })];
  assert.deepEqual(new TimelineTree([a, b]).replacedBy(b), []);
});

test("records in a circle hide no timeline", () => {
  assert.equal(tipsOf([timeline("a", 1, { b: 1 }), timeline("b", 1, { a: 1 }), timeline("c", 1)]), "abc");
});
