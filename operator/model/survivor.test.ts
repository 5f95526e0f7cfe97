import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, chooseSurvivor } from "./survivor.ts";

/** `log`: term and index of its last entry. */
function member(name: string, committed?: number, log?: readonly [number, number]): Candidate {
  const lastLog = log === undefined ? undefined : { term: log[0], index: log[1] };
  return { name, raftIndex: committed, lastLog, isCurrent: false };
}

const cases: readonly {
  readonly title: string;
  readonly left: readonly Candidate[];
  /** Undefined when the choice is refused. */
  readonly chosen: string | undefined;
  /** Who is refused when it is named, and what the refusal says of the members. */
  readonly rejected: Readonly<Record<string, RegExp>>;
}[] = [
  {
    title: "what a member acknowledged to the leader counts before it knows it as committed",
    left: [member("a", 20, [2, 25]), member("b", 21, [2, 21])],
    chosen: "a",
    rejected: { b: /b is behind a.*a: log up to term 2, index 25, b: log up to term 2, index 21/ },
  },
  {
    title: "a long log of an earlier leader is behind a short one of a later leader",
    left: [member("a", 20, [2, 90]), member("b", 20, [3, 22])],
    chosen: "b",
    rejected: { a: /a is behind b/ },
  },
  {
    title: "equal logs are as good as each other",
    left: [member("a", 20, [2, 25]), member("b", 25, [2, 25])],
    chosen: "a",
    rejected: {},
  },
  {
    title: "a member of an older release counts by what it knows as committed",
    left: [member("old", 21), member("new", 20, [2, 25])],
    chosen: "new",
    rejected: { old: /old: committed up to index 21, end of its log unknown/ },
  },
  {
    title: "and is taken when that is more than the others have",
    left: [member("new", 20, [2, 25]), member("old", 26)],
    chosen: "old",
    rejected: { new: /new is behind old/ },
  },
  {
    title: "one that nobody could ask is not passed over, and is behind all others",
    left: [member("a"), member("b", 3, [1, 3])],
    chosen: undefined,
    rejected: { a: /a does not report where its log ends, but b does/ },
  },
  {
    title: "an empty disk is no choice",
    left: [member("a", 0, [0, 0]), member("b", 3, [1, 3])],
    chosen: "b",
    rejected: { a: /a is behind b.*a: an empty disk/ },
  },
  {
    title: "a quorum has everything, whatever a member that was cut off from it holds",
    left: [member("a", 20, [2, 90]), { ...member("b", 30), isCurrent: true }],
    chosen: "b",
    rejected: { a: /a is behind b.*b: index 30, with a quorum/ },
  },
];

for (const { title, left, chosen, rejected } of cases) {
  test(title, () => {
    const automatic = chooseSurvivor({}, left);
    assert.equal(automatic.ok ? automatic.member : undefined, chosen);
    for (const { name } of left) {
      const choice = chooseSurvivor({ member: name }, left);
      assert.equal(choice.ok, rejected[name] === undefined, name);
      if (!choice.ok) assert.match(choice.message, rejected[name] ?? /^$/);
      assert.equal(chooseSurvivor({ member: name, acceptBehind: name }, left).ok, true);
    }
  });
}
