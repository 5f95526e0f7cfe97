import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { TimeMarks } from "./time-marks.ts";

test("the state at a whole second is exact for hours, and memory is bounded", () => {
  const random = new SeededRandom(1);
  const marks = new TimeMarks();
  const all: { timeMs: number; index: number; revision: number }[] = [];
  for (let timeMs = 0, index = 1; timeMs < 5 * 3_600_000; timeMs += random.below(300), index++) {
    all.push({ timeMs, index, revision: index >> 1 });
    marks.note(timeMs, index, index >> 1);
  }
  for (let i = 0; i < 200; i++) {
    const recentMs = 5 * 3_600_000 - 100 * random.below(6_000);
    for (const timeMs of [1000 * (3_600 + random.below(14_400)), recentMs]) {
      assert.deepEqual(
        marks.at(timeMs),
        all.findLast((mark) => mark.timeMs <= timeMs),
      );
    }
  }
  assert.equal(marks.at(60_000), undefined);
  const kept = marks.within(0, Number.MAX_SAFE_INTEGER);
  assert.ok(kept.length < 22_000);
  assert.ok(
    kept.every(
      (mark, i) => mark.index > (kept[i - 1]?.index ?? 0) && mark.timeMs === all[mark.index - 1]?.timeMs,
    ),
  );
});

test("an entry keeps the time at which it was applied, and a clock that is set back shows no later write", () => {
  const marks = new TimeMarks();
  for (const [timeMs, index] of [
    [1_000, 1],
    [5_000, 1],
    [9_000, 2],
    [3_000, 3],
  ] as const)
    marks.note(timeMs, index, index);
  assert.deepEqual(
    marks.within(1, 3).map(({ timeMs }) => timeMs),
    [1_000, 9_000],
  );
  assert.equal(marks.at(4_000)?.index, 1);
});
