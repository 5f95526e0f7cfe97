// Finds the timelines beside a cluster's own that may hold its newest data. The status and the plugin both use it.
import { type TimelineSummary, timelineText } from "../../node/common/lineage.ts";
import { TimelineTree } from "../../node/common/timelines.ts";
import type { ArchiveRange } from "../api/backup-spec.ts";
import { secondTime } from "../lib/time.ts";
import { definedOf } from "./defined.ts";
import type { Cluster } from "./objects.ts";
import { takenMsOf } from "./snapshot-objects.ts";
import { positions, type SnapshotTimeline, type SnapshotTimelines, snapshotsUpTo } from "./timelines.ts";

/** Combines the other tips of the EtcdLikeSnapshots with those that the last uploads have listed, which need not have objects. */
export function otherTipsOf(timelines: SnapshotTimelines): readonly TimelineSummary[] {
  const { tree, running, listings } = timelines;
  const listed = listings.flatMap(({ status }) => status?.otherHistories ?? []);
  // An agent of 0.6.0 lists a tip under the ID of its root.
  const isListed = (tip: SnapshotTimeline) => listed.some(({ id }) => tree.tips(id).includes(tip));
  const tips = tree.tips().filter((tip) => tip !== running && !isListed(tip));
  const summaries = [...tips.flatMap((tip) => summaryOf(timelines, tip) ?? []), ...listed];
  return [...new Map(summaries.map((one) => [one.id, one])).values()];
}

/** Whether the timeline's snapshots were taken from a cluster with another namespace or name, which may still need them. */
export function isOfAnotherCluster({ metadata }: Cluster, { cluster }: TimelineSummary): boolean {
  return (
    cluster !== undefined && ![metadata.name, `${metadata.namespace}/${metadata.name}`].includes(cluster)
  );
}

/** Returns undefined if neither the timeline nor those that it has replaced have a snapshot. */
export function summaryOf(
  timelines: SnapshotTimelines,
  tip: SnapshotTimeline | undefined,
): TimelineSummary | undefined {
  const snapshots = snapshotsUpTo(timelines, tip);
  const newest = snapshots.findLast(({ status }) => status?.revision !== undefined) ?? snapshots.at(-1);
  if (tip === undefined || newest === undefined) return undefined;
  const { revision, totalKeys } = newest.status ?? {};
  return {
    id: tip.id,
    snapshots: snapshots.length,
    takenAt: secondTime(takenMsOf(newest)),
    ...definedOf({ revision, totalKeys }),
  };
}

/**
 * Returns the last range of each other tip in the archive. The cluster's lineage does not count, because a restore of the
 * latest state has only the archive's own records.
 */
function otherArchiveTipsOf({ status }: Cluster): readonly ArchiveRange[] {
  const ranges = status?.archive?.ranges ?? [];
  const isOwn = ({ clusterId }: ArchiveRange) => clusterId === status?.clusterId;
  // The relation is known only once this cluster has a timeline.
  if (!ranges.some(isOwn)) return [];
  const lastRanges = new Map(ranges.map((range) => [range.timeline, range])).values();
  const timelines = [...lastRanges].map((range) => {
    const ancestors = range.parentTimeline === undefined ? [] : [range.parentTimeline];
    const replaces = ancestors.map((timeline) => ({ timeline, end: positions.replaced }));
    const end = range.isReplaced === false ? positions.wentOn : positions.replaced;
    return { range, ids: [range.timeline], ancestors, end, replaces };
  });
  const tips = new TimelineTree(timelines).tips().map(({ range }) => range);
  return tips.filter((range) => !isOwn(range) && (range.isReplaced ?? range.isAbandoned) !== true);
}

/** Describes each other tip in the cluster's snapshots and in its archive. With `isOwnNameOnly`, those of other clusters are left out. */
export function otherTimelineTextsOf(
  cluster: Cluster,
  timelines: SnapshotTimelines,
  { isOwnNameOnly = false } = {},
): readonly string[] {
  const archived = otherArchiveTipsOf(cluster).map(
    ({ timeline, last }) =>
      `timeline ${timeline} of the archive (until ${last.time}, revision ${last.revision})`,
  );
  const summaries = otherTipsOf(timelines).filter(
    (one) => !isOwnNameOnly || !isOfAnotherCluster(cluster, one),
  );
  return [...summaries.map(timelineText), ...archived];
}
