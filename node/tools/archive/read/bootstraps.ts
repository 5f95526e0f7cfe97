// A cluster from `archive bootstrap` has no timeline until its archiver has stored a base snapshot. Until then, the command's
// record stands for it, so that a second loss brings back the restored state, and not the writes that the restore has undone.

import { type Timeline, TimelineTree } from "../../../common/timelines.ts";
import { headIntervalMsMax } from "../format/format.ts";
import type { BootstrapRecord } from "../format/records.ts";
import type { Overview } from "./overview.ts";
import { type ArchiveTimeline, endOf, hasContent, positionsOf } from "./timelines.ts";

/** An archiver's late writes cover less time than this, so more shows that its cluster is running. */
const resumedMs = 2 * headIntervalMsMax;

/** Returns the newest record, unless a timeline has followed it, or its cluster has not taken the old one's place after all. */
export function openBootstrapOf({ bootstrap, ranges }: Overview): Overview["bootstrap"] {
  if (bootstrap === undefined || bootstrap instanceof Error) return bootstrap;
  if (ranges.some((range) => range.record.number > bootstrap.lastRange && hasContent(range)))
    return undefined;
  const hasResumed = bootstrap.tips.some(({ rangeId, coveredMs }) => {
    const range = ranges.find(({ record }) => record.id === rangeId);
    return range !== undefined && endOf(range).coveredMs > coveredMs + resumedMs;
  });
  return hasResumed ? undefined : bootstrap;
}

/** Returns the timelines that may hold newer data than the record's cluster. */
export function rivalsOf({ tree, ranges }: Overview, record: BootstrapRecord): readonly ArchiveTimeline[] {
  const timelines = tree.timelines.filter((timeline) => timeline.ranges.some(hasContent));
  const restored = {
    ids: [],
    ancestors: [],
    end: [],
    replaces: positionsOf(ranges, record.replaces, record),
  };
  const tips = new TimelineTree<Timeline<string>>([...timelines, restored]).tips();
  return timelines.filter((timeline) => tips.includes(timeline));
}
