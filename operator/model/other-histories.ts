// Finds the backups of a cluster's name and destinations that belong to other histories. The status and the plugin both use it.
import { type HistorySummary, historyText } from "../../node/common/lineage.ts";
import type { ArchiveRange } from "../api/backup-spec.ts";
import { secondTime } from "../lib/time.ts";
import { definedOf } from "./defined.ts";
import { type Histories, historiesOf, lineageOfCluster, lineageOfSnapshot } from "./history.ts";
import type { Cluster } from "./objects.ts";
import { type Snapshot, takenMsOf } from "./snapshot-objects.ts";

/** Groups the EtcdLikeSnapshots that name the cluster and have a file. Each group is sorted oldest first. */
export function snapshotHistoriesOf(cluster: Cluster, snapshots: readonly Snapshot[]): Histories {
  const stored = snapshots
    .filter(
      ({ spec, status }) => spec.clusterRef.name === cluster.metadata.name && status?.artifact !== undefined,
    )
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .toSorted((a, b) => takenMsOf(a) - takenMsOf(b) || (a.metadata.name < b.metadata.name ? -1 : 1));
  return historiesOf(lineageOfCluster(cluster), stored);
}

/** Returns the newest snapshot in each directory that was able to list it. */
export function lastListingsOf({ own }: Histories): readonly Snapshot[] {
  const listings = own.filter(({ status }) => status?.otherHistories !== undefined);
  return [...new Map(listings.map((one) => [one.status?.artifact?.uri.replace(/[^/]*$/, ""), one])).values()];
}

/** Combines the EtcdLikeSnapshots of other histories with what the last listings have found, which need not have objects. */
export function otherHistoriesOf(histories: Histories): readonly HistorySummary[] {
  const listed = lastListingsOf(histories).flatMap(({ status }) => status?.otherHistories ?? []);
  const summaries = [...histories.others.flatMap((history) => summaryOf(history) ?? []), ...listed];
  return [...new Map(summaries.map((one) => [one.id, one])).values()];
}

/** Whether the history's snapshots were taken from a cluster with another namespace or name, which may still need them. */
export function isOfAnotherCluster({ metadata }: Cluster, { cluster }: HistorySummary): boolean {
  return (
    cluster !== undefined && ![metadata.name, `${metadata.namespace}/${metadata.name}`].includes(cluster)
  );
}

/** Summarizes snapshots that are sorted oldest first. Returns undefined if there are none. */
export function summaryOf(history: readonly Snapshot[]): HistorySummary | undefined {
  const [oldest] = history;
  const newest = history.findLast(({ status }) => status?.revision !== undefined) ?? history.at(-1);
  if (oldest === undefined || newest === undefined) return undefined;
  const { revision, totalKeys } = newest.status ?? {};
  return {
    id: lineageOfSnapshot(oldest).at(-1) ?? "unknown",
    snapshots: history.length,
    takenAt: secondTime(takenMsOf(newest)),
    ...definedOf({ revision, totalKeys }),
  };
}

/**
 * Returns the last range of each timeline in the archive that the cluster's own has neither descended from nor left behind. The
 * cluster's lineage does not count, because a restore of the latest state has only the archive's own records.
 */
function otherTimelinesOf(cluster: Cluster): readonly ArchiveRange[] {
  const { archive, clusterId } = cluster.status ?? {};
  const ranges = archive?.ranges ?? [];
  const replaced = new Set(
    ranges.filter((range) => range.clusterId === clusterId).map(({ timeline }) => timeline),
  );
  // The relation is known only once this cluster has a timeline.
  if (replaced.size === 0) return [];
  for (const { timeline, parentTimeline } of ranges.toReversed())
    if (replaced.has(timeline) && parentTimeline !== undefined) replaced.add(parentTimeline);
  const others = ranges.filter(
    ({ timeline, isAbandoned }) => !replaced.has(timeline) && isAbandoned !== true,
  );
  return [...new Map(others.map((range) => [range.timeline, range])).values()];
}

/** Describes each other history in the cluster's snapshots and in its archive. With `isOwnNameOnly`, those of other clusters are left out. */
export function otherHistoryTextsOf(
  cluster: Cluster,
  histories: Histories,
  { isOwnNameOnly = false } = {},
): readonly string[] {
  const timelines = otherTimelinesOf(cluster).map(
    ({ timeline, last }) =>
      `timeline ${timeline} of the archive (until ${last.time}, revision ${last.revision})`,
  );
  const summaries = otherHistoriesOf(histories).filter(
    (one) => !isOwnNameOnly || !isOfAnotherCluster(cluster, one),
  );
  return [...summaries.map(historyText), ...timelines];
}
