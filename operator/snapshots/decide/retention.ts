// Decides which snapshots of a schedule have expired.
import type { DamagedSnapshots } from "../../api/backup-records.ts";
import type { ScheduleSpec } from "../../api/snapshot-schedule.ts";
import { conditionOf } from "../../model/conditions.ts";
import { isGoodBackup } from "../../model/damaged-snapshots.ts";
import type { Cluster } from "../../model/objects.ts";
import { hasEnded, type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";
import { lineageOf, snapshotsUpTo, snapshotTimelinesOf } from "../../model/timelines.ts";

export interface ExpiredSnapshot {
  readonly snapshot: Snapshot;
  readonly why: string;
}

export interface RetentionContext {
  readonly nowMs: number;
  /** Only the snapshots of its timeline and of those that it has replaced count, and only they expire. */
  readonly cluster: Cluster | undefined;
  /** The other snapshots of the namespace. They never expire, but they add to what is known about the timelines. */
  readonly others?: readonly Snapshot[];
  readonly damageReports?: readonly DamagedSnapshots[];
}

/**
 * Returns the snapshots to delete, oldest first. It keeps running snapshots, the newest verified snapshot, and newer
 * snapshots that are being verified again. A failed or damaged snapshot expires when a verified snapshot of its age would.
 */
export function expired(
  snapshots: readonly Snapshot[],
  { keepLast, maxAgeSeconds }: ScheduleSpec["retention"],
  { nowMs, cluster, others = [], damageReports = [] }: RetentionContext,
): readonly ExpiredSnapshot[] {
  if (cluster?.status?.clusterId === undefined) return [];
  const ended = new Set(
    snapshots.filter(({ metadata, status }) => metadata.deletionTimestamp === undefined && hasEnded(status)),
  );
  const timelines = snapshotTimelinesOf(cluster, [...snapshots, ...others]);
  const stored = snapshotsUpTo(timelines, timelines.running).filter((one) => ended.has(one));
  const verified = stored.filter((snapshot) => isGoodBackup(snapshot, damageReports));
  const [newest, oldestKept] = [verified.at(-1), keepLast === undefined ? undefined : verified.at(-keepLast)];
  // A snapshot without a file has no place in a timeline, so its time decides.
  const places = new Map(stored.map((one, index) => [one, index]));
  const isOlder = (snapshot: Snapshot, other: Snapshot | undefined) =>
    other !== undefined &&
    (places.has(snapshot)
      ? Number(places.get(snapshot)) < Number(places.get(other))
      : takenMsOf(snapshot) < takenMsOf(other));
  const candidates = [...stored, ...ended.values().filter((one) => hasNothingToKeep(one, cluster))];
  const found = candidates.flatMap((snapshot): ExpiredSnapshot[] => {
    if (snapshot === newest || (isBeingReverified(snapshot) && !isOlder(snapshot, newest))) return [];
    if (isOlder(snapshot, oldestKept)) return [{ snapshot, why: `${keepLast} newer snapshots are verified` }];
    const isOld = maxAgeSeconds !== undefined && nowMs - takenMsOf(snapshot) > maxAgeSeconds * 1000;
    return isOld ? [{ snapshot, why: `it is older than ${maxAgeSeconds} s` }] : [];
  });
  return found.toSorted((a, b) => takenMsOf(a.snapshot) - takenMsOf(b.snapshot));
}

/** Whether the snapshot was verified once, but its latest verification has no result. */
function isBeingReverified(snapshot: Snapshot): boolean {
  return conditionOf(snapshot, "Verified")?.status === "Unknown" && snapshot.status?.revision !== undefined;
}

/** Whether the snapshot has recorded no file, and no cluster that is unrelated to this one and may have left one. */
function hasNothingToKeep({ status }: Snapshot, cluster: Cluster): boolean {
  const related = [...lineageOf(cluster.status), ...(cluster.status?.replaces ?? [])];
  const lineage = lineageOf(status);
  return (
    status?.artifact === undefined && (lineage.length === 0 || lineage.some((id) => related.includes(id)))
  );
}
