import assert from "node:assert/strict";
import { test } from "node:test";
import { PolledMarks } from "./polled-marks.ts";

type Status = readonly [revision: number, commitIndex: number, appliedIndex: number];

/** The responses arrive at the times 100, 200, and so on. */
function marksAfter(...responses: readonly Status[]): PolledMarks {
  const marks = new PolledMarks();
  for (const [i, [revision, commitIndex, appliedIndex]] of responses.entries())
    marks.add({ timeMs: 100 * (i + 1), revision, commitIndex, appliedIndex });
  return marks;
}

/** Describes the final marks as "TIME: INDEX = REVISION", with ">=" for a lower bound. */
function textOf(...responses: readonly Status[]): string {
  return marksAfter(...responses)
    .within(0, 100)
    .map(
      ({ timeMs, index, revision, isLowerBound }) =>
        `${timeMs}: ${index} ${isLowerBound ? ">=" : "="} ${revision}`,
    )
    .join(", ");
}

test("one response gives no final mark", () => {
  assert.equal(textOf([5, 10, 10]), "");
});

test("a second response at the same applied index gives the exact revision, with the time of the first", () => {
  assert.equal(textOf([4, 10, 10], [5, 10, 10]), "100: 10 = 5");
  assert.equal(textOf([4, 10, 9], [4, 10, 10]), "");
  assert.equal(textOf([4, 10, 9], [4, 10, 10], [5, 10, 10]), "100: 10 = 5");
});

test("after a later commit, a mark is exact only if it was applied and the revision has not changed", () => {
  assert.equal(textOf([5, 10, 10], [5, 11, 10]), "100: 10 = 5");
  assert.equal(textOf([5, 10, 10], [6, 11, 11]), "100: 10 >= 5");
  assert.equal(textOf([5, 10, 9], [5, 11, 9]), "100: 10 >= 5");
});

test("an idle member, or a lower commit index after a restart, adds no mark", () => {
  const marks = marksAfter([5, 10, 10], [5, 10, 10], [5, 10, 10], [3, 8, 8], [5, 10, 10]);
  assert.deepEqual(marks.within(0, 100), [{ timeMs: 100, index: 10, revision: 5 }]);
  assert.ok(marks.isSettled);
});

test("a commit index from the WAL gets the revision before it as a lower bound, until Status confirms it", () => {
  const marks = marksAfter([5, 10, 10]);
  marks.addCommit({ timeMs: 200, commitIndex: 20 });
  marks.addCommit({ timeMs: 300, commitIndex: 30 });
  for (const timeMs of [400, 500]) marks.add({ timeMs, revision: 25, commitIndex: 30, appliedIndex: 30 });
  assert.deepEqual(marks.within(11, 100), [
    { timeMs: 200, index: 20, revision: 5, isLowerBound: true },
    { timeMs: 300, index: 30, revision: 25 },
  ]);
});

test("marks are found by a half-open range, and an entry has the time of the first mark that covers it", () => {
  const marks = marksAfter([5, 10, 10], [7, 12, 12], [9, 14, 14], [11, 16, 16]);
  assert.deepEqual(
    marks.within(12, 14).map(({ index }) => index),
    [12],
  );
  assert.deepEqual(
    [10, 11, 14, 15].map((index) => marks.timeOf(index)),
    [100, 200, 300, undefined],
  );
});

test("the oldest marks are dropped, so that memory stays bounded", () => {
  const marks = new PolledMarks();
  for (let i = 1; i <= 50_000; i++) marks.add({ timeMs: i, revision: i, commitIndex: i, appliedIndex: i });
  assert.ok(marks.within(0, 50_000).length <= 36_000);
  assert.equal(marks.finalIndex, 49_999);
});
