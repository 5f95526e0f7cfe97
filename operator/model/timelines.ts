// Describes a cluster's EtcdLikeSnapshots as timelines, and asks the tree which of them the running cluster has replaced. The
// operator cannot read the storage, so it learns from each upload which timelines there may still hold the newest data.
import type { Lineage } from "../../node/common/lineage.ts";
import { type Timeline, TimelineTree } from "../../node/common/timelines.ts";
import type { ClusterStatus } from "../api/cluster-status.ts";
import type { Cluster } from "./objects.ts";
import { type Snapshot, takenMsOf } from "./snapshot-objects.ts";

/** The fields with which the status of a cluster or a snapshot records its descent. */
type Descent = Pick<ClusterStatus, "clusterId" | "lineage" | "replaces">;

/** Returns an empty lineage for a cluster that is not formed, and for a snapshot whose cluster is not known. */
export function lineageOf({ clusterId, lineage }: Descent = {}): Lineage {
  if (clusterId === undefined) return lineage ?? [];
  return lineage?.[0] === clusterId ? lineage : [clusterId, ...(lineage ?? [])];
}

/** The operator learns only whether a timeline went on after it was replaced, so it needs two positions. */
export const positions = { replaced: [0], wentOn: [1] } as const;

export interface SnapshotTimeline extends Timeline<string> {
  readonly id: string;
  readonly snapshots: readonly Snapshot[];
}

export interface SnapshotTimelines {
  readonly tree: TimelineTree<SnapshotTimeline>;
  /** The timeline that the cluster writes. It is undefined until the cluster is formed. */
  readonly running: SnapshotTimeline | undefined;
  /** The running timeline's last snapshot in each directory that it could list. */
  readonly listings: readonly Snapshot[];
}

/** Uses those snapshots that name the cluster and have a file. */
export function snapshotTimelinesOf(cluster: Cluster, snapshots: readonly Snapshot[]): SnapshotTimelines {
  const { metadata, status = {} } = cluster;
  const stored = snapshots
    .filter((one) => one.spec.clusterRef.name === metadata.name && one.status?.artifact !== undefined)
    .filter((one) => one.metadata.deletionTimestamp === undefined)
    .toSorted(byTime);
  const groups = Map.groupBy(stored, timelineIdOf);
  const last = stored.findLast((one) => one.status?.clusterId === status.clusterId);
  const runningId = status.clusterId && (last?.status?.timeline ?? status.clusterId);
  const own = groups.get(runningId ?? "") ?? [];
  if (runningId !== undefined) {
    // The running timeline comes last, whatever the times say.
    groups.delete(runningId);
    groups.set(runningId, own);
  }
  const listings = [...new Map(own.filter(hasListing).map((one) => [directoryOf(one), one])).values()];
  const listedIds = listings.flatMap((one) => one.status?.otherHistories ?? []).map(({ id }) => id);
  const records = [...groups].map(([id, group]) => ({
    id,
    snapshots: group,
    descent: id === runningId ? status : (group.at(-1)?.status ?? {}),
  }));
  const tree = new TimelineTree(
    records.map((record, index) => ({
      id: record.id,
      ids: [record.id],
      snapshots: record.snapshots,
      ancestors: lineageOf(record.descent).slice(1),
      end: record.id === runningId || listedIds.includes(record.id) ? positions.wentOn : positions.replaced,
      replaces: replacedIdsOf(record.descent, records.slice(0, index)).map((timeline) => ({
        timeline,
        end: positions.replaced,
      })),
    })),
  );
  return { tree, running: runningId === undefined ? undefined : tree.find(runningId), listings };
}

interface TimelineRecord {
  readonly id: string;
  readonly snapshots: readonly Snapshot[];
  readonly descent: Descent;
}

function replacedIdsOf(descent: Descent, earlier: readonly TimelineRecord[]): readonly string[] {
  const lineage = lineageOf(descent);
  const recorded = [...lineage.slice(1), ...(descent.replaces ?? [])];
  // A cluster has several timelines after a migration or a rollback of its volumes. The upload lists one that still counts.
  const isRecorded = ({ descent: { clusterId = "" } }: TimelineRecord) =>
    clusterId === descent.clusterId || recorded.includes(clusterId);
  // Release 0.6.0 did not record which cluster a restore had stopped. For its snapshots, a common ancestor is enough.
  const isLegacyRelative = (other: TimelineRecord) =>
    other.snapshots.every(({ status }) => status?.timeline === undefined) &&
    lineageOf(other.descent).some((id) => lineage.includes(id));
  return [
    ...recorded,
    ...earlier.filter((one) => isRecorded(one) || isLegacyRelative(one)).map(({ id }) => id),
  ];
}

/** Returns the snapshots of a timeline and of those that it has replaced, oldest first. */
export function snapshotsUpTo(
  { tree }: SnapshotTimelines,
  tip: SnapshotTimeline | undefined,
): readonly Snapshot[] {
  if (tip === undefined) return [];
  const replaced = tree.replacedBy(tip).flatMap(({ snapshots }) => snapshots);
  return [...oldestFirst(replaced), ...oldestFirst(tip.snapshots)];
}

/**
 * Sorts by time, but never puts a snapshot before one of its timeline with a lower revision. That needs an upload that has
 * listed its directory, because only such an upload starts a new timeline when the revision falls.
 */
function oldestFirst(snapshots: readonly Snapshot[]): readonly Snapshot[] {
  const byRevision = snapshots.toSorted(
    (a, b) => (a.status?.revision ?? 0) - (b.status?.revision ?? 0) || byTime(a, b),
  );
  const latestMs = new Map<string | Snapshot, number>();
  const placed = byRevision.map((snapshot) => {
    const { timeline, revision } = snapshot.status ?? {};
    const isComparable = hasListing(snapshot) && timeline !== undefined && revision !== undefined;
    const key = isComparable ? `${timeline} ${directoryOf(snapshot)}` : snapshot;
    const timeMs = Math.max(takenMsOf(snapshot), latestMs.get(key) ?? 0);
    latestMs.set(key, timeMs);
    return { snapshot, timeMs };
  });
  return placed.sort((a, b) => a.timeMs - b.timeMs).map(({ snapshot }) => snapshot);
}

export function timelineIdOf({ status }: Snapshot): string {
  return status?.timeline ?? status?.clusterId ?? "unknown";
}

function hasListing({ status }: Snapshot): boolean {
  return status?.otherHistories !== undefined;
}

function directoryOf({ status }: Snapshot): string | undefined {
  return status?.artifact?.uri.replace(/[^/]*$/, "");
}

function byTime(a: Snapshot, b: Snapshot): number {
  return takenMsOf(a) - takenMsOf(b) || (a.metadata.name < b.metadata.name ? -1 : 1);
}
