import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, chooseSurvivor } from "./survivor.ts";

/** `log` has the term and index of the member's last entry. */
function member(name: string, committed?: number, log?: readonly [number, number]): Candidate {
  const lastLog = log === undefined ? undefined : { term: log[0], index: log[1] };
  return { name, raftIndex: committed, lastLog, isCurrent: false };
}

const cases: readonly {
  readonly title: string;
  readonly left: readonly Candidate[];
  /** Undefined if no member is chosen automatically. */
  readonly chosen: string | undefined;
  /** The members that are rejected when they are named, with the expected message. */
  readonly rejected: Readonly<Record<string, RegExp>>;
}[] = [
  {
    title: "prefers the longer log to the higher commit index",
    left: [member("a", 20, [2, 25]), member("b", 21, [2, 21])],
    chosen: "a",
    rejected: { b: /b is behind a.*a: log up to term 2, index 25, b: log up to term 2, index 21/ },
  },
  {
    title: "prefers a higher last term to a longer log",
    left: [member("a", 20, [2, 90]), member("b", 20, [3, 22])],
    chosen: "b",
    rejected: { a: /a is behind b/ },
  },
  {
    title: "accepts either of two equal logs",
    left: [member("a", 20, [2, 25]), member("b", 25, [2, 25])],
    chosen: "a",
    rejected: {},
  },
  {
    title: "chooses no member automatically while one is unreachable, and rejects that one",
    left: [member("a"), member("b", 3, [1, 3])],
    chosen: undefined,
    rejected: { a: /a does not report where its log ends, but b does/ },
  },
  {
    title: "never chooses an empty disk",
    left: [member("a", 0, [0, 0]), member("b", 3, [1, 3])],
    chosen: "b",
    rejected: { a: /a is behind b.*a: an empty disk/ },
  },
  {
    title: "prefers a member with quorum to a partitioned member with a longer log",
    left: [member("a", 20, [2, 90]), { ...member("b", 30), isCurrent: true }],
    chosen: "b",
    rejected: { a: /a is behind b.*b: index 30, with a quorum/ },
  },
];

for (const { title, left, chosen, rejected } of cases) {
  test(title, () => {
    const chooseAutomatically = chooseSurvivor({}, left);
    assert.equal(chooseAutomatically.ok ? chooseAutomatically.member : undefined, chosen);
    for (const { name } of left) {
      const choice = chooseSurvivor({ member: name }, left);
      assert.equal(choice.ok, rejected[name] === undefined, name);
      if (!choice.ok) assert.match(choice.message, rejected[name] ?? /^$/);
      assert.equal(chooseSurvivor({ member: name, acceptBehind: name }, left).ok, true);
    }
  });
}

test("requires acceptBehind if a member whose PVC is being deleted is ahead of the survivor", () => {
  const left = [{ ...member("a", 30, [2, 30]), isLosingVolume: true }, member("b", 20, [2, 20])];
  for (const target of [{}, { member: "b" }]) {
    const choice = chooseSurvivor(target, left);
    assert.match(choice.ok ? "" : choice.message, /b may lack writes of a, whose PVC is being deleted/);
  }
  assert.equal(chooseSurvivor({ member: "a", acceptBehind: "a" }, left).ok, false);
  assert.deepEqual(chooseSurvivor({ member: "b", acceptBehind: "b" }, left), { ok: true, member: "b" });
  assert.deepEqual(chooseSurvivor({}, [...left, member("c", 30, [2, 30])]), { ok: true, member: "c" });
});
