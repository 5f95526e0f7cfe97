// Computes how an archive's ranges descend from each other, and which base snapshot is needed to cover the recovery
// window. The functions are pure, and read no clock.

import { groupBySharedIds } from "../../../common/lineage.ts";
import { headIntervalMsMax } from "../format/format.ts";
import { unknownCluster } from "../format/legacy.ts";
import type { BaseRecord, RangeRecord, TimelineEnd } from "../format/records.ts";
import type { RangeState, Span } from "./spans.ts";

/** Returns the range that this range continues after a gap or a restore. `ranges` must be sorted by number. */
function predecessorOf(ranges: readonly RangeState[], { record }: RangeState): RangeState | undefined {
  const { reason, timeline, number, clusterId, parent } = record;
  // While the archive's volume was unmounted, another cluster may have used the same timeline and range numbers.
  const isEarlier = ({ record: one }: RangeState) =>
    one.timeline === timeline && one.number < number && [clusterId, unknownCluster].includes(one.clusterId);
  if (reason === "gap") return ranges.findLast(isEarlier);
  if (parent === null || parent === "unknown") return undefined;
  const last = ranges.findLast((one) => one.record.timeline === parent.timeline);
  // If the original cluster kept running after the restore, the restored copy does not supersede it.
  const hasEnded =
    last !== undefined && endsAt(last, parent, record) && !parent.concurrent?.includes(parent.timeline);
  return hasEnded && last.record.number < number ? last : undefined;
}

/** Returns the part of the range's lineage that retention may delete. It ends before the first parent that is only likely. */
export function provenLineageOf(ranges: readonly RangeState[], newest: RangeState): readonly RangeState[] {
  const lineage = lineageOf(ranges, newest);
  const last = lineage.findIndex(
    ({ record: { reason, parent } }) => reason !== "gap" && typeof parent === "object" && parent?.isUnproven,
  );
  return last < 0 ? lineage : lineage.slice(0, last + 1);
}

/** Whether a timeline has not grown since `successor` recorded its end. */
function endsAt(last: RangeState, end: TimelineEnd, successor: RangeRecord): boolean {
  // An archiver's first segment can have new entries before it has counted any time.
  if (last.record.id !== end.rangeId || archivedIndexOf(last) > (end.lastIndex ?? Infinity)) return false;
  // An archiver that was paused can still add its last idle time, which is from before the successor began.
  const isLateHead =
    end.lastIndex !== undefined && (last.tail?.completeMs ?? Infinity) <= successor.startedMs;
  return archivedMsOf(last) <= end.coveredMs + (isLateHead ? headIntervalMsMax : 0);
}

export function lastRangesOf(ranges: readonly RangeState[]): readonly RangeState[] {
  return [...new Map(ranges.map((range) => [range.record.timeline, range])).values()];
}

/** Whether the archiver has started the range because it had missed entries. */
export function isAfterGap({ reason, parent }: RangeRecord): boolean {
  return reason === "gap" || (typeof parent === "object" && parent?.isAfterGap === true);
}

/** Returns the timelines whose cluster was running when the range's timeline began. */
export function concurrentTimelinesOf({ record: { parent } }: RangeState): readonly number[] {
  return (typeof parent === "object" && parent?.concurrent) || [];
}

export function endOf(last: RangeState): TimelineEnd {
  const { timeline, id: rangeId } = last.record;
  return { timeline, rangeId, coveredMs: archivedMsOf(last), lastIndex: archivedIndexOf(last) };
}

/** The limit keeps a range's record small. Only the newest of these timelines can make the latest state ambiguous. */
const abandonedMax = 32;

/**
 * Returns the last range of each timeline that a restore from `parent` leaves behind: those of its history that the restored
 * cluster is not proven to descend from.
 */
export function abandonedByRestoreOf(
  ranges: readonly RangeState[],
  parent: RangeState,
  { isProven }: { readonly isProven: boolean },
): readonly RangeState[] {
  const relativesOf = ({ record: { timeline, parent: link } }: RangeState) => {
    const ends = typeof link === "object" && link !== null ? [link, ...(link.abandoned ?? [])] : [];
    return [timeline, ...ends.map((end) => end.timeline)].map(String);
  };
  const history = groupBySharedIds(ranges, relativesOf).find((group) => group.includes(parent)) ?? [];
  const lastRanges = new Map(history.map((range) => [range.record.timeline, range]));
  for (const { record } of isProven ? provenLineageOf(ranges, parent) : [parent])
    lastRanges.delete(record.timeline);
  return [...lastRanges.values()].slice(-abandonedMax);
}

/** Returns the timelines that `newest` has recorded as left behind, and that have not grown since. */
export function abandonedTimelinesOf(ranges: readonly RangeState[], newest: RangeState): readonly number[] {
  const { parent } = newest.record;
  const ends = (typeof parent === "object" && parent?.abandoned) || [];
  return ends.flatMap((end) => {
    const last = ranges.findLast(({ record }) => record.timeline === end.timeline);
    return last !== undefined && endsAt(last, end, newest.record) ? [end.timeline] : [];
  });
}

/** Returns the range and its ancestors, newest first. */
export function lineageOf(ranges: readonly RangeState[], newest: RangeState): readonly RangeState[] {
  const lineage: RangeState[] = [];
  for (let range: RangeState | undefined = newest; range !== undefined; range = predecessorOf(ranges, range))
    lineage.push(range);
  return lineage;
}

/** Whether the newest timeline has a change, was restored without it, or is not known to be related to it. */
export type Fate = "kept" | "abandoned" | "unknown";

/** Returns a function that tells the fate of a timeline's revision. `ranges` must not be empty. */
export function fatesOf(ranges: readonly RangeState[]): (timeline: number, revision: number) => Fate {
  const lineage = lineageOf(ranges, ranges.at(-1) as RangeState);
  // The newest timeline and its ancestors, each with the last of its revisions that was kept, if that is known.
  const forks = new Map<number | undefined, number | undefined>([[lineage[0]?.record.timeline, Infinity]]);
  for (const { record } of lineage.slice(0, -1)) {
    const { parent, reason } = record;
    if (reason !== "gap" && parent !== null && parent !== "unknown")
      forks.set(parent.timeline, parent.isForced ? Infinity : parent.revision);
  }
  const concurrent = lineage.flatMap(concurrentTimelinesOf);
  const siblings = ranges
    .filter(({ record }) => !forks.has(record.timeline) && !concurrent.includes(record.timeline))
    .filter((range) => lineageOf(ranges, range).some(({ record }) => forks.has(record.timeline)))
    .map(({ record }) => record.timeline);
  return (timeline, revision) => {
    const fork = forks.get(timeline);
    if (fork !== undefined) return revision <= fork ? "kept" : "abandoned";
    return siblings.includes(timeline) ? "abandoned" : "unknown";
  };
}

/** Returns the first range of `range`'s timeline. Follows ancestry, because a lost record's timeline is only guessed. */
export function firstRangeOf(ranges: readonly RangeState[], range: RangeState): RangeState {
  const lineage = lineageOf(ranges, range);
  return lineage.find(({ record }) => record.reason !== "gap") ?? lineage.at(-1) ?? range;
}

function archivedMsOf({ tail, spans }: RangeState): number {
  return tail?.coveredMs ?? spans.at(-1)?.coveredMs ?? 0;
}

function archivedIndexOf({ tail, spans }: RangeState): number {
  return tail?.lastIndex ?? spans.at(-1)?.lastIndex ?? 0;
}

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
export function windowStartOf(
  ranges: readonly RangeState[],
  newest: RangeState,
  windowMs: number,
): WindowStart | undefined {
  const lineage = provenLineageOf(ranges, newest);
  let coveredMs = 0;
  for (const [i, range] of lineage.entries()) {
    if (overlaps(range, lineage[i - 1])) continue;
    const untilMs = parentEndMsOf(lineage[i - 1]);
    for (const whole of range.spans.toReversed()) {
      const span = { ...whole, coveredMs: Math.min(whole.coveredMs, untilMs) };
      const sinceMs = (base: BaseRecord) => coveredMs + coveredSince(base, span);
      const base = span.bases.findLast((one) => sinceMs(one) >= windowMs);
      if (base !== undefined) return { range, base, expired: lineage.slice(i + 1).reverse() };
      coveredMs = sinceMs(span.bases[0] as BaseRecord);
    }
  }
  return undefined;
}

/** Returns the parent's archived duration when `child` began. What the parent has gained since may overlap with the child. */
function parentEndMsOf(child: RangeState | undefined): number {
  const parent = child?.record.reason === "gap" ? undefined : child?.record.parent;
  return (typeof parent === "object" ? parent?.coveredMs : undefined) ?? Infinity;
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

/** Returns the records of the range and of all ranges that its data descends from, newest first. */
export function ancestryOf(ranges: readonly RangeState[], newest: RangeRecord): readonly RangeRecord[] {
  const ancestry = [newest];
  for (const { record } of ranges.toReversed()) {
    const { timeline, number, parent } = ancestry.at(-1) ?? newest;
    const isParent =
      typeof parent === "object" && parent?.timeline === record.timeline && parent.isUnproven !== true;
    if (record.number < number && (record.timeline === timeline || isParent)) ancestry.push(record);
  }
  return ancestry;
}
