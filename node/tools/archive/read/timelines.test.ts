import assert from "node:assert/strict";
import { test } from "node:test";
import type { RangeRecord } from "../format/records.ts";
import type { RangeState } from "./spans.ts";
import { expiringOf, fatesOf, timelineOf, tipsOf, treeOf } from "./timelines.ts";
import { windowStartOf } from "./window.ts";

const startedMs = 1_000_000;
const end = { coveredMs: 500_000, lastIndex: 10 };
const endOf = (timeline: number) => ({ timeline, rangeId: `${timeline}`, ...end });

/** Returns the only range of a timeline. */
function rangeOf(number: number, record: Partial<RangeRecord> = {}, tail?: Partial<RangeState["tail"]>) {
  const common = { number, id: `${number}`, timeline: number, clusterId: "c", reason: "restore", startedMs };
  return {
    record: { ...common, parent: null, ...record },
    tail: { ...end, completeMs: startedMs - 70_000, ...tail },
    bases: [],
    spans: [{}],
    damage: [],
  } as unknown as RangeState;
}

/** Returns the tips, and the timelines from which the retention of the last range deletes. */
function outcomeOf(...ranges: readonly RangeState[]) {
  const tree = treeOf(ranges);
  const newest = timelineOf(tree, (ranges.at(-1) as RangeState).record);
  return {
    tips: tipsOf(tree).map(({ number }) => number),
    expiring: expiringOf(tree, newest).map(({ number }) => number),
  };
}

for (const [what, tail, hasEnded] of [
  ["nothing", {}, true],
  ["idle time from before its child began", { coveredMs: 500_231 }, true],
  ["idle time from after its child began", { coveredMs: 500_231, completeMs: startedMs + 1 }, false],
  ["more idle time than one head can hold, whatever its clock says", { coveredMs: 561_000 }, false],
  ["an entry, but no time", { lastIndex: 11 }, false],
] as const) {
  test(`a parent that has gained ${what} ${hasEnded ? "is replaced" : "went on"}`, () => {
    assert.deepEqual(
      outcomeOf(rangeOf(1, {}, tail), rangeOf(2, { parent: endOf(1) })),
      hasEnded ? { tips: [2], expiring: [2, 1] } : { tips: [1, 2], expiring: [2] },
    );
  });
}

for (const [what, record, expected] of [
  ["a sibling", { parent: endOf(1) }, { tips: [2, 3], expiring: [3, 1] }],
  ["a root", {}, { tips: [2, 3], expiring: [3] }],
  ["a root that has stopped a cluster", { replaces: [endOf(2)] }, { tips: [3], expiring: [3] }],
  [
    "a sibling that has stopped a cluster",
    { parent: endOf(1), replaces: [endOf(2)] },
    { tips: [3], expiring: [3, 1] },
  ],
  [
    "a timeline of 0.6.0 that has abandoned its sibling",
    { parent: { ...endOf(1), abandoned: [endOf(2)] } },
    { tips: [3], expiring: [3, 1] },
  ],
  [
    "a timeline that was restored beside its parent",
    { parent: { ...endOf(2), concurrent: [2] } },
    { tips: [2, 3], expiring: [3] },
  ],
  [
    "a timeline whose parent 0.6.0 has guessed",
    { parent: { ...endOf(2), isUnproven: true, abandoned: [endOf(1)] } },
    { tips: [2, 3], expiring: [3] },
  ],
] as const) {
  test(`after ${what}, the tips are ${expected.tips}, and retention deletes from ${expected.expiring}`, () => {
    assert.deepEqual(outcomeOf(rangeOf(1), rangeOf(2, { parent: endOf(1) }), rangeOf(3, record)), expected);
  });
}

test("a timeline that was left without a base snapshot is no tip, and replaces nothing", () => {
  const empty = { ...rangeOf(2, { parent: endOf(1) }), spans: [] };
  assert.deepEqual(outcomeOf(rangeOf(1), empty, rangeOf(3, { parent: endOf(1) })).tips, [3]);
  assert.deepEqual(outcomeOf(rangeOf(1), empty, rangeOf(3)).tips, [1, 3]);
});

test("a parent's changes after the restored revision are abandoned, unless it went on", () => {
  const fatesWith = (parent: RangeState) => {
    const tree = treeOf([parent, rangeOf(2, { parent: { ...endOf(1), revision: 5 } })]);
    return [5, 6].map(fatesOf(tree, parent.record));
  };
  assert.deepEqual(fatesWith(rangeOf(1)), ["kept", "abandoned"]);
  assert.deepEqual(fatesWith(rangeOf(1, {}, { lastIndex: 11 })), ["kept", "unknown"]);
});

test("the time that a parent has gained since its child began does not count toward the recovery window", () => {
  const withSpan = (range: RangeState, coveredMs: number, basesMs: readonly number[]) => {
    const period = { sequence: 1 };
    const bases = basesMs.map((timeMs) => ({ period, mark: { timeMs }, coveredMs: timeMs }));
    const times = [{ period, first: { timeMs: 0 }, last: { timeMs: coveredMs } }];
    return { ...range, spans: [{ bases, times, coveredMs }] } as unknown as RangeState;
  };
  // The parent is idle and still running. Its clock has jumped back, so it cannot be told from one that has ended.
  const tail = { coveredMs: end.coveredMs + 20_000, completeMs: 0 };
  const first = withSpan(rangeOf(1, {}, tail), tail.coveredMs, [400_000, 480_000, 490_000]);
  const second = withSpan(rangeOf(2, { parent: endOf(1) }), 20_000, [0]);
  assert.equal(windowStartOf(treeOf([first, second]), second, 40_000)?.base.coveredMs, 480_000);
});
