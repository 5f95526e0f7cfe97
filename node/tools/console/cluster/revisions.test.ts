import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../lib/random.ts";
import { type RevisionSample, revisionGapsOf } from "./revisions.ts";

type Row = readonly [revision: number, commitIndex: number, appliedIndex: number];

const seriesOf = (member: string, rows: readonly Row[]) => ({
  member,
  samples: rows.map(([revision, commitIndex, appliedIndex]) => ({ revision, commitIndex, appliedIndex })),
});

const twice = (row: Row): readonly Row[] => [row, row];

const cases: readonly { what: string; a: readonly Row[]; b: readonly Row[]; gap: number }[] = [
  { what: "idle members that agree", a: twice([5, 9, 9]), b: twice([5, 9, 9]), gap: 0 },
  { what: "idle members that differ", a: twice([7, 9, 9]), b: twice([5, 9, 9]), gap: 2 },
  { what: "a member that lags", a: twice([7, 9, 9]), b: twice([5, 7, 7]), gap: 0 },
  { what: "a member that lacks more than its lag", a: twice([8, 9, 9]), b: twice([5, 7, 7]), gap: 1 },
  { what: "a later index with an earlier revision", a: twice([7, 9, 9]), b: twice([6, 20, 20]), gap: 1 },
  { what: "an entry that is being applied", a: twice([6, 10, 9]), b: twice([5, 9, 9]), gap: 0 },
  { what: "a snapshot that the applied index lacks", a: twice([90, 99, 9]), b: twice([5, 9, 9]), gap: 0 },
  {
    what: "a revision that was read before later entries were applied",
    a: twice([8, 12, 12]),
    b: [
      [5, 9, 9],
      [5, 12, 12],
    ],
    gap: 0,
  },
];

for (const { what, a, b, gap } of cases)
  test(`the proven gap is ${gap} for ${what}`, () => {
    assert.deepEqual(
      revisionGapsOf([seriesOf("a", a), seriesOf("b", b)]),
      gap === 0 ? [] : [{ member: "b", ahead: ["a"], revisionCount: gap }],
    );
  });

test("members with one history have no gap, however their Status requests overlap with entries", () => {
  const random = new SeededRandom(104);
  for (let run = 0; run < 500; run++) {
    const revisions = [1];
    for (let index = 1; index < 400; index++) revisions.push((revisions.at(-1) ?? 0) + random.below(2));
    const samplesOfMember = (): RevisionSample[] => {
      let appliedIndex = random.below(20);
      return Array.from({ length: 20 }, () => {
        appliedIndex += random.below(3);
        // The entry after the applied index may already have its revision.
        const revisionIndex = appliedIndex + random.below(2);
        appliedIndex += random.below(3);
        const commitIndex = revisionIndex + random.below(3);
        return { revision: revisions[revisionIndex] ?? assert.fail(), commitIndex, appliedIndex };
      });
    };
    const all = ["a", "b", "c"].map((member) => ({ member, samples: samplesOfMember() }));
    assert.deepEqual(revisionGapsOf(all), []);
  }
});
