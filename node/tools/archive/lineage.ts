// Says how the ranges of an archive descend from each other, and from which base on they cover the recovery window. The
// functions are pure, and read no clock.

import { unknownCluster } from "./catalog.ts";
import type { BaseRecord } from "./format.ts";
import type { RangeState, Span } from "./spans.ts";

/** Returns the range whose history this one continues, after a gap or a restore. `ranges` are in the order of their numbers. */
function predecessorOf(ranges: readonly RangeState[], { record }: RangeState): RangeState | undefined {
  const { reason, timeline, number, clusterId, parent } = record;
  // While a volume was unmounted, another cluster may have used the same numbers.
  const isEarlier = ({ record: one }: RangeState) =>
    one.timeline === timeline && one.number < number && [clusterId, unknownCluster].includes(one.clusterId);
  if (reason === "gap") return ranges.findLast(isEarlier);
  if (parent === null || parent === "unknown") return undefined;
  const last = ranges.findLast((one) => one.record.timeline === parent.timeline);
  // A cluster that has gone on after it was copied is not replaced by the copy.
  const hasEnded = last?.record.id === parent.rangeId && coveredMsOf(last) <= parent.coveredMs;
  return hasEnded && last.record.number < number ? last : undefined;
}

/** Returns the range and its ancestors, newest first. */
export function lineOf(ranges: readonly RangeState[], newest: RangeState): readonly RangeState[] {
  const line: RangeState[] = [];
  for (let range: RangeState | undefined = newest; range !== undefined; range = predecessorOf(ranges, range))
    line.push(range);
  return line;
}

/** Returns the first range of the same history. The timeline does not tell, because it is a guess if a record of 0.2.0 is lost. */
export function startOf(ranges: readonly RangeState[], range: RangeState): RangeState {
  const line = lineOf(ranges, range);
  return line.find(({ record }) => record.reason !== "gap") ?? line.at(-1) ?? range;
}

export function coveredMsOf({ tail, spans }: RangeState): number {
  return tail?.coveredMs ?? spans.at(-1)?.coveredMs ?? 0;
}

/** A new cluster has at least two more Raft entries than revisions. A restore keeps the revision, and starts the log again. */
export function looksRestored({
  index,
  revision,
}: {
  readonly index: number;
  readonly revision: number;
}): boolean {
  return revision > index - 2;
}

export interface WindowStart {
  readonly range: RangeState;
  readonly base: BaseRecord;
  /** The ancestors of that range, oldest first. */
  readonly expired: readonly RangeState[];
}

/**
 * Returns the newest base from which on `newest` and its ancestors can be restored for a whole window, or undefined if they
 * cover less. Only the time counts during which an archiver was connected, as measured by its monotonic clock.
 */
export function windowStartOf(
  ranges: readonly RangeState[],
  newest: RangeState,
  windowMs: number,
): WindowStart | undefined {
  const line = lineOf(ranges, newest);
  let coveredMs = 0;
  for (const [i, range] of line.entries()) {
    if (overlaps(range, line[i - 1])) continue;
    for (const span of range.spans.toReversed()) {
      const sinceMs = (base: BaseRecord) => coveredMs + coveredSince(base, span);
      const base = span.bases.findLast((one) => sinceMs(one) >= windowMs);
      if (base !== undefined) return { range, base, expired: line.slice(i + 1).reverse() };
      coveredMs = sinceMs(span.bases[0] as BaseRecord);
    }
  }
  return undefined;
}

/** The counts of two archivers can meet in one span after a loss, so the times have to bear the count out. */
function coveredSince({ mark, period, coveredMs }: BaseRecord, span: Span): number {
  let passedMs = 0;
  for (const { period: own, first, last } of span.times) {
    if (own.sequence >= period.sequence)
      passedMs += last.timeMs - (own.sequence > period.sequence ? first : mark).timeMs;
  }
  return Math.max(0, Math.min(span.coveredMs - coveredMs, passedMs));
}

/** Two archivers can write two ranges of one cluster for a while, and that time must not count twice. */
function overlaps({ spans }: RangeState, later: RangeState | undefined): boolean {
  const [end, start] = [spans.at(-1)?.times.at(-1)?.last, later?.spans[0]?.times[0]?.first];
  return (
    later?.record.reason === "gap" && end !== undefined && start !== undefined && end.timeMs > start.timeMs
  );
}
