import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../lib/random.ts";
import { TimeMarks } from "./time-marks.ts";

function marksWithClock() {
  const clock = { monotonicMs: 0, offsetMs: 0 };
  const marks = new TimeMarks(
    () => clock.monotonicMs + clock.offsetMs,
    () => clock.monotonicMs,
  );
  const note = (monotonicMs: number, index: number, revision = index) => {
    clock.monotonicMs = monotonicMs;
    marks.note(index, revision);
  };
  return { clock, marks, note };
}

test("the applied index and revision can be looked up for every whole second of the last hours, with bounded memory", () => {
  const random = new SeededRandom(1);
  const { marks, note } = marksWithClock();
  const all: { timeMs: number; index: number; revision: number }[] = [];
  for (let timeMs = 0, index = 1; timeMs < 5 * 3_600_000; timeMs += random.below(300), index++) {
    all.push({ timeMs, index, revision: index >> 1 });
    note(timeMs, index, index >> 1);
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

test("reports the time at which an entry was applied", () => {
  const { marks, note } = marksWithClock();
  note(1_010, 1);
  note(1_020, 2);
  note(5_000, 2);
  note(9_000, 3);
  assert.deepEqual(
    marks.within(1, 4).map(({ timeMs }) => timeMs),
    [1_010, 1_020, 9_000],
  );
  assert.deepEqual(
    [1, 2, 3, 4].map((revision) => marks.timeOf(revision)),
    [undefined, 1_020, 9_000, undefined],
  );
});

for (const offsetMs of [-86_400_000, -3_000, 3_000, 86_400_000]) {
  test(`after a temporary clock jump of ${offsetMs} ms, earlier times can no longer be mapped to a revision`, () => {
    const { clock, marks, note } = marksWithClock();
    note(100_000, 1);
    note(110_000, 2);
    clock.offsetMs = offsetMs;
    note(120_000, 3);
    clock.offsetMs = 0;
    note(130_000, 4);
    assert.deepEqual(
      [115_000, 125_000, 135_000].map((timeMs) => marks.at(timeMs)?.revision),
      [undefined, undefined, 4],
    );
    assert.deepEqual([marks.oldest?.index, marks.resetCount], [3, 2]);
  });
}
