// Describes an archive's ranges as a tree of timelines. "Latest", retention, `log`, `status` and `undo` all ask this tree,
// and none of them follows a record's parent. The functions are pure.

import { type Position, type Timeline, TimelineTree } from "../../../common/timelines.ts";
import { must } from "../../../lib/assert.ts";
import { type Descent, descentOf } from "../format/descent.ts";
import { headIntervalMsMax } from "../format/format.ts";
import { isLegacyRestore, unknownCluster } from "../format/legacy.ts";
import type { RangeRecord, TimelineEnd } from "../format/records.ts";
import { clockToleranceMs } from "../time.ts";
import type { RangeState } from "./spans.ts";

/** Its IDs are those of its ranges. A position is a range's number, a Raft index, and the duration that is archived. */
export interface ArchiveTimeline extends Timeline<string> {
  /** While the archive's volume was unmounted, another cluster may have taken the same number. */
  readonly number: number;
  /** Oldest first, and never empty. */
  readonly ranges: readonly RangeState[];
  readonly last: RangeState;
  readonly descent: Descent;
  /** Whether it has no base snapshot, and none is known to be lost or still to come. Such a timeline decides nothing. */
  readonly isEmpty: boolean;
}

export type Tree = TimelineTree<ArchiveTimeline>;

/** `ranges` must be sorted by number. The timelines are sorted by their last range. */
export function treeOf(ranges: readonly RangeState[]): Tree {
  const timelines = groupsOf(ranges).map((own): ArchiveTimeline => {
    const [first, last] = [own[0], own.at(-1)] as [RangeState, RangeState];
    const descent = descentOf(first.record);
    const isEmpty = last !== ranges.at(-1) && !own.some(hasContent);
    const replaces = [...positionsOf(ranges, descent.replaces, first.record), ...legacyEndsOf(ranges, first)];
    return {
      ids: own.map(({ record }) => record.id),
      ancestors: descent.kind === "root" ? [] : [descent.parent.rangeId],
      end: positionOf(last),
      replaces: isEmpty ? [] : replaces,
      number: first.record.timeline,
      ranges: own,
      last,
      descent,
      isEmpty,
    };
  });
  return new TimelineTree(timelines.sort((a, b) => a.last.record.number - b.last.record.number));
}

/** Groups the ranges that follow each other after a gap. */
function groupsOf(ranges: readonly RangeState[]): readonly (readonly RangeState[])[] {
  const groups = new Map<RangeState, RangeState[]>();
  for (const [i, range] of ranges.entries()) {
    const { reason, timeline, clusterId } = range.record;
    const isContinued = ({ record }: RangeState, position: number) =>
      position < i && record.timeline === timeline && [clusterId, unknownCluster].includes(record.clusterId);
    const before = reason === "gap" ? ranges.findLast(isContinued) : undefined;
    const group = (before && groups.get(before)) ?? [];
    group.push(range);
    groups.set(range, group);
  }
  return [...new Set(groups.values())];
}

/** Whether the range has a base snapshot, or is known to have lost a file. */
export function hasContent({ spans, damage }: RangeState): boolean {
  return spans.length + damage.length > 0;
}

/** Translates the ends that were recorded at `startedMs`. It omits those whose range is gone. */
export function positionsOf(
  ranges: readonly RangeState[],
  ends: readonly TimelineEnd[],
  { startedMs }: Pick<RangeRecord, "startedMs">,
): ArchiveTimeline["replaces"] {
  return ends.flatMap(({ rangeId, lastIndex, coveredMs }) => {
    const range = ranges.find(({ record }) => record.id === rangeId);
    if (range === undefined) return [];
    // An archiver that was paused can still add its last idle time, which is from before the record.
    const isLateHead = lastIndex !== undefined && (range.tail?.completeMs ?? Infinity) <= startedMs;
    const slackMs = isLateHead ? headIntervalMsMax : 0;
    const end = [range.record.number, lastIndex ?? endOf(range).lastIndex, coveredMs + slackMs];
    return [{ timeline: rangeId, end }];
  });
}

/** Release 0.2.0 recorded no parent. Its restores replace the range before them, but do not descend from it. */
function legacyEndsOf(ranges: readonly RangeState[], first: RangeState): ArchiveTimeline["replaces"] {
  const before = ranges.slice(0, ranges.indexOf(first)).findLast(hasContent);
  if (before === undefined || !isLegacyRestore(first, before)) return [];
  // The times are the only sign that both clusters have run at once.
  const [endMs, startMs] = [before.spans.at(-1)?.times.at(-1)?.last.timeMs, first.bases[0]?.mark.timeMs];
  if ((endMs ?? 0) > (startMs ?? 0) + clockToleranceMs) return [];
  return [{ timeline: before.record.id, end: positionOf(before) }];
}

function positionOf(range: RangeState): Position {
  const { lastIndex, coveredMs } = endOf(range);
  return [range.record.number, lastIndex, coveredMs];
}

/** Returns the present end of the timeline whose last range this is. */
export function endOf({ record, tail, spans }: RangeState): Required<TimelineEnd> {
  const { coveredMs = 0, lastIndex = 0 } = tail ?? spans.at(-1) ?? {};
  return { timeline: record.timeline, rangeId: record.id, coveredMs, lastIndex };
}

/** Returns the highest revision that the timeline is known to have reached. */
export function endRevisionOf({ ranges }: ArchiveTimeline): number {
  const revisionOf = ({ tail, spans }: RangeState) =>
    Math.max(tail?.lastMark?.revision ?? 0, spans.at(-1)?.lastRevision ?? 0);
  return Math.max(...ranges.map(revisionOf));
}

/** The limit keeps a record small. */
const replacedMax = 32;

/**
 * Returns the ends to record for a cluster that takes the place of these timelines. They include what those have replaced,
 * which would otherwise become a tip again when they expire.
 */
export function endsOfReplaced(tree: Tree, replaced: readonly ArchiveTimeline[]): readonly TimelineEnd[] {
  const all = new Set(replaced.flatMap((one) => [one, ...tree.replacedBy(one)]));
  const inOrder = tree.timelines.filter((one) => all.has(one));
  return inOrder.slice(-replacedMax).map(({ last }) => endOf(last));
}

export function timelineOf(tree: Tree, { id }: RangeRecord): ArchiveTimeline {
  return must(tree.find(id), "every range has a timeline");
}

export function timelinesOfClusters(tree: Tree, clusterIds: readonly string[]): readonly ArchiveTimeline[] {
  return tree.timelines.filter(({ last }) => clusterIds.includes(last.record.clusterId));
}

/** Whether one of the ranges names the member's data directory. A member of etcd reports none. */
export function recordsDirectory(
  ranges: readonly RangeState[],
  { memberId, directory }: { readonly memberId: string; readonly directory: string | undefined },
): boolean {
  return ranges.some(({ record }) => record.members.includes(`${memberId}:${directory}`));
}

/** Returns the timelines that may hold the newest data. */
export function tipsOf(tree: Tree): readonly ArchiveTimeline[] {
  return tree.tips().filter(({ isEmpty }) => !isEmpty);
}

/** Returns the number of the timeline's parent, which may have expired. */
export function parentNumberOf({ descent }: ArchiveTimeline): number | undefined {
  return descent.kind === "root" ? undefined : descent.parent.timeline;
}

/** Returns the timeline and its ancestors, nearest first, as far as each is replaced by its child. Retention deletes only these. */
export function expiringOf(tree: Tree, timeline: ArchiveTimeline): readonly ArchiveTimeline[] {
  const ancestry = tree.ancestryOf(timeline);
  const last = ancestry.findIndex((one, i) => !tree.replacedBy(one).some((old) => old === ancestry[i + 1]));
  return last < 0 ? ancestry : ancestry.slice(0, last + 1);
}

/** Returns the timelines that a tip has replaced without descending from them. */
export function abandonedOf(tree: Tree): readonly ArchiveTimeline[] {
  return tipsOf(tree).flatMap((tip) => tree.replacedBy(tip).filter((one) => !tree.descendsFrom(tip, one)));
}

/** Returns the last revision of `other` that `timeline` has too. Undefined if it is no ancestor, or that is not recorded. */
export function sharedRevisionOf(
  tree: Tree,
  { timeline, other }: { readonly timeline: ArchiveTimeline; readonly other: ArchiveTimeline },
): number | undefined {
  if (timeline === other) return Infinity;
  const descent = tree.ancestryOf(timeline).find((one) => tree.parentOf(one) === other)?.descent;
  if (descent?.kind === "forced") return Infinity;
  return descent?.kind === "restored" ? descent.revision : undefined;
}

/** Whether the newest tip has a change, was restored without it, or is not known to be related to it. */
export type Fate = "kept" | "abandoned" | "unknown";

/** Returns a function that tells the fate of each revision of a range. */
export function fatesOf(tree: Tree, range: RangeRecord): (revision: number) => Fate {
  const [timeline, other] = [must(tipsOf(tree).at(-1), "a tree has a tip"), timelineOf(tree, range)];
  const shared = sharedRevisionOf(tree, { timeline, other });
  if (shared === undefined && tree.descendsFrom(timeline, other)) return () => "unknown";
  const fateOfRest = tree.replacedBy(timeline).includes(other) ? "abandoned" : "unknown";
  return (revision) => (revision <= (shared ?? 0) ? "kept" : fateOfRest);
}

export function lastRangesOf(ranges: readonly RangeState[]): readonly RangeState[] {
  return [...new Map(ranges.map((range) => [range.record.timeline, range])).values()];
}
