// Reports backups of unrelated clusters at this cluster's destinations, because they make `latest` ambiguous.
import { groupBySharedIds, type HistorySummary, historyText } from "../../../../node/common/lineage.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { recordsRevision } from "../../../api/group.ts";
import { otherHistoriesMax } from "../../../api/history.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { secondTime } from "../../../lib/time.ts";
import { definedOf } from "../../../model/defined.ts";
import { type Histories, historiesOf, lineageOfCluster, lineageOfSnapshot } from "../../../model/history.ts";
import type { Observation } from "../../../model/observation.ts";
import { type Snapshot, takenMsOf } from "../../../model/snapshot-objects.ts";

/** Groups the EtcdLikeSnapshots that name this cluster. `status` is the status that the cluster is about to get. */
export function snapshotHistoriesOf({ cluster, snapshots }: Observation, status: ClusterStatus): Histories {
  const named = snapshots.filter(
    ({ metadata, spec }) =>
      spec.clusterRef.name === cluster.metadata.name && metadata.deletionTimestamp === undefined,
  );
  const oldestFirst = named.toSorted(
    (a, b) => takenMsOf(a) - takenMsOf(b) || (a.metadata.name < b.metadata.name ? -1 : 1),
  );
  return historiesOf(lineageOfCluster({ ...cluster, status }), oldestFirst);
}

export function singleHistoryConditionOf(
  observation: Observation,
  status: ClusterStatus,
): readonly ClusterConditionOf<"SingleHistory">[] {
  const type = "SingleHistory";
  const { crdRevision = recordsRevision } = observation;
  if (status.clusterId === undefined || crdRevision < recordsRevision) return [];
  const histories = snapshotHistoriesOf(observation, status);
  const found = [...otherSnapshotsOf(histories).map(historyText), ...otherTimelinesOf(status)];
  if (found.length > 0) {
    const id = status.lineage?.at(-1) ?? status.clusterId;
    const message =
      `this cluster has history ${id}, and its backups continue, but there are backups that it is not known to descend from: ` +
      `${found.slice(-otherHistoriesMax).join("; ")}. Retention keeps them, and a restore of the latest backup may ` +
      "need you to choose. If they hold your data, restore from them; otherwise delete them";
    return [{ type, isTrue: false, reason: "OtherHistory", message }];
  }
  if (histories.own.length === 0 && status.archive?.ranges === undefined) return [];
  return [
    { type, isTrue: true, reason: "OwnHistory", message: "no backup of an unrelated cluster was found" },
  ];
}

/** Combines what the last snapshot has found in each directory with the EtcdLikeSnapshots of other histories. */
function otherSnapshotsOf({ own, others }: Histories): readonly HistorySummary[] {
  const newestByDirectory = new Map(own.map((one) => [one.status?.artifact?.uri.replace(/[^/]*$/, ""), one]));
  const listed = [...newestByDirectory.values()].flatMap(({ status }) => status?.otherHistories ?? []);
  const summaries = [...others.flatMap(summaryOf), ...listed];
  return [...new Map(summaries.map((one) => [one.id, one])).values()];
}

function summaryOf(history: readonly Snapshot[]): readonly HistorySummary[] {
  const [oldest] = history;
  const newest = history.at(-1);
  if (oldest === undefined || newest === undefined) return [];
  const { revision, totalKeys } = newest.status ?? {};
  return [
    {
      id: lineageOfSnapshot(oldest).at(-1) ?? "unknown",
      snapshots: history.length,
      takenAt: secondTime(takenMsOf(newest)),
      ...definedOf({ revision, totalKeys }),
    },
  ];
}

/** Describes the timelines of the archive that no restore connects with this cluster. */
function otherTimelinesOf({ archive, clusterId, lineage = [] }: ClusterStatus): readonly string[] {
  const ranges = archive?.ranges ?? [];
  // The relation is known only once this cluster has a timeline.
  if (!ranges.some((range) => range.clusterId === clusterId)) return [];
  const lastRanges = [...new Map(ranges.map((range) => [range.timeline, range])).values()];
  const [, ...others] = groupBySharedIds([undefined, ...lastRanges], (range) =>
    range === undefined
      ? lineage
      : [range.clusterId, `timeline ${range.timeline}`, `timeline ${range.parentTimeline ?? range.timeline}`],
  );
  return others
    .flatMap((history) => history.at(-1) ?? [])
    .map(
      ({ timeline, last }) =>
        `timeline ${timeline} of the archive (until ${last.time}, revision ${last.revision})`,
    );
}
