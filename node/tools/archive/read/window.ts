// Computes which base snapshot is needed to cover the recovery window. The functions are pure, and read no clock.

import type { BaseRecord } from "../format/records.ts";
import type { RangeState, Span } from "./spans.ts";
import { expiringOf, type Tree, timelineOf } from "./timelines.ts";

export interface WindowStart {
  readonly range: RangeState;
  readonly base: BaseRecord;
  /** The ancestors of `range`, oldest first. */
  readonly expired: readonly RangeState[];
}

/**
 * Returns the newest base snapshot that lets `newest` and its ancestors cover a whole recovery window, or undefined if
 * they cover less. Only time during which an archiver was connected counts, measured by its monotonic clock.
 */
export function windowStartOf(tree: Tree, newest: RangeState, windowMs: number): WindowStart | undefined {
  const ranges = expiringOf(tree, timelineOf(tree, newest.record))
    .flatMap((timeline) => timeline.ranges.toReversed())
    .filter(({ record }) => record.number <= newest.record.number);
  let coveredMs = 0;
  for (const [i, range] of ranges.entries()) {
    if (overlaps(range, ranges[i - 1])) continue;
    const untilMs = parentEndMsOf(tree, ranges[i - 1]);
    for (const whole of range.spans.toReversed()) {
      const span = { ...whole, coveredMs: Math.min(whole.coveredMs, untilMs) };
      const sinceMs = (base: BaseRecord) => coveredMs + coveredSince(base, span);
      const base = span.bases.findLast((one) => sinceMs(one) >= windowMs);
      if (base !== undefined) return { range, base, expired: ranges.slice(i + 1).reverse() };
      coveredMs = sinceMs(span.bases[0] as BaseRecord);
    }
  }
  return undefined;
}

/** Returns the parent's archived duration when `child` began. What the parent has gained since may overlap with the child. */
function parentEndMsOf(tree: Tree, child: RangeState | undefined): number {
  if (child === undefined) return Infinity;
  const { ranges, descent } = timelineOf(tree, child.record);
  return ranges[0] === child && descent.kind !== "root" ? descent.parent.coveredMs : Infinity;
}

/** Returns the duration archived since a base snapshot, capped by wall-clock time: two archivers' counters may mix. */
function coveredSince({ mark, period, coveredMs }: BaseRecord, span: Span): number {
  let elapsedMs = 0;
  for (const { period: own, first, last } of span.times) {
    if (own.sequence >= period.sequence)
      elapsedMs += last.timeMs - (own.sequence > period.sequence ? first : mark).timeMs;
  }
  return Math.max(0, Math.min(span.coveredMs - coveredMs, elapsedMs));
}

/** Whether two consecutive ranges overlap in time, as with two archivers. That time must not count twice. */
function overlaps({ spans }: RangeState, later: RangeState | undefined): boolean {
  const [end, start] = [spans.at(-1)?.times.at(-1)?.last, later?.spans[0]?.times[0]?.first];
  return (
    later?.record.reason === "gap" && end !== undefined && start !== undefined && end.timeMs > start.timeMs
  );
}
