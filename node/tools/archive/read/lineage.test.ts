import assert from "node:assert/strict";
import { test } from "node:test";
import type { RangeRecord } from "../format/records.ts";
import { lineageOf, windowStartOf } from "./lineage.ts";
import type { RangeState } from "./spans.ts";

const startedMs = 1_000_000;
const end = { coveredMs: 500_000, lastIndex: 10 };

function rangeOf(record: Partial<RangeRecord>, tail?: Partial<RangeState["tail"]>): RangeState {
  return { record: { clusterId: "c", parent: null, ...record }, tail, spans: [] } as unknown as RangeState;
}

for (const [what, tail, hasEnded] of [
  ["nothing", {}, true],
  ["idle time from before its descendant began", { coveredMs: 500_231 }, true],
  ["idle time from after its descendant began", { coveredMs: 500_231, completeMs: startedMs + 1 }, false],
  ["more idle time than one head can hold, whatever its clock says", { coveredMs: 561_000 }, false],
  ["an entry, but no time", { lastIndex: 11 }, false],
] as const) {
  test(`a parent that has gained ${what} ${hasEnded ? "has ended" : "is still running"}`, () => {
    const first = rangeOf(
      { number: 1, id: "a", timeline: 1, reason: "first" },
      { ...end, completeMs: startedMs - 70_000, ...tail },
    );
    const parent = { timeline: 1, rangeId: "a", ...end };
    const second = rangeOf({ number: 2, id: "b", timeline: 2, reason: "restore", parent, startedMs });
    assert.equal(lineageOf([first, second], second).includes(first), hasEnded);
  });
}

test("the time that a parent has gained since its descendant began does not count toward the recovery window", () => {
  const withSpan = (range: RangeState, coveredMs: number, basesMs: readonly number[]) => {
    const period = { sequence: 1 };
    const bases = basesMs.map((timeMs) => ({ period, mark: { timeMs }, coveredMs: timeMs }));
    const times = [{ period, first: { timeMs: 0 }, last: { timeMs: coveredMs } }];
    return { ...range, spans: [{ bases, times, coveredMs }] } as unknown as RangeState;
  };
  // The parent is idle and still running. Its clock has jumped back, so it cannot be told from one that has ended.
  const tail = { ...end, coveredMs: end.coveredMs + 20_000, completeMs: 0 };
  const running = rangeOf({ number: 1, id: "a", timeline: 1, reason: "first" }, tail);
  const parent = { timeline: 1, rangeId: "a", ...end };
  const restored = rangeOf({ number: 2, id: "b", timeline: 2, reason: "restore", parent, startedMs });
  const first = withSpan(running, tail.coveredMs, [400_000, 480_000, 490_000]);
  const second = withSpan(restored, 20_000, [0]);
  assert.equal(windowStartOf([first, second], second, 40_000)?.base.coveredMs, 480_000);
});
