// Decides which snapshots of a schedule have expired.
import type { Lineage } from "../../../node/common/lineage.ts";
import type { DamagedSnapshots } from "../../api/history.ts";
import type { ScheduleSpec } from "../../api/snapshot-schedule.ts";
import { conditionOf } from "../../model/conditions.ts";
import { historiesOf, isGoodBackup, lineageOfSnapshot } from "../../model/history.ts";
import { hasEnded, type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";

export interface ExpiredSnapshot {
  readonly snapshot: Snapshot;
  readonly why: string;
}

export interface RetentionContext {
  readonly nowMs: number;
  /** The lineage of the running cluster. Only snapshots of its history count, and only they expire. */
  readonly lineage: Lineage;
  readonly damageReports?: readonly DamagedSnapshots[];
}

/**
 * Returns the snapshots to delete, oldest first. It keeps running snapshots, the newest verified snapshot, and newer
 * snapshots that are being verified again. A failed or damaged snapshot expires when a verified snapshot of its age would.
 */
export function expired(
  snapshots: readonly Snapshot[],
  { keepLast, maxAgeSeconds }: ScheduleSpec["retention"],
  { nowMs, lineage, damageReports = [] }: RetentionContext,
): readonly ExpiredSnapshot[] {
  if (lineage.length === 0) return [];
  const ended = [...historiesOf(lineage, snapshots).own, ...snapshots.filter(hasNothingToKeep)]
    .filter(({ metadata, status }) => metadata.deletionTimestamp === undefined && hasEnded(status))
    .toSorted((a, b) => takenMsOf(b) - takenMsOf(a) || (a.metadata.name < b.metadata.name ? 1 : -1));
  const verified = ended.filter((snapshot) => isGoodBackup(snapshot, damageReports));
  const newest = verified[0];
  const oldestKept = keepLast === undefined ? undefined : verified[keepLast - 1];
  const found = ended.flatMap((snapshot): ExpiredSnapshot[] => {
    if (snapshot === newest) return [];
    const isNewer = newest === undefined || takenMsOf(snapshot) >= takenMsOf(newest);
    if (isNewer && isBeingReverified(snapshot)) return [];
    if (oldestKept !== undefined && takenMsOf(snapshot) < takenMsOf(oldestKept)) {
      return [{ snapshot, why: `${keepLast} newer snapshots are verified` }];
    }
    const isOld = maxAgeSeconds !== undefined && nowMs - takenMsOf(snapshot) > maxAgeSeconds * 1000;
    return isOld ? [{ snapshot, why: `it is older than ${maxAgeSeconds} s` }] : [];
  });
  return found.reverse();
}

/** Whether the snapshot was verified once, but its latest verification has no result. */
function isBeingReverified(snapshot: Snapshot): boolean {
  return conditionOf(snapshot, "Verified")?.status === "Unknown" && snapshot.status?.revision !== undefined;
}

/** Whether the snapshot has recorded neither a file nor a cluster, as when it failed before 0.6.0. */
function hasNothingToKeep(snapshot: Snapshot): boolean {
  return snapshot.status?.artifact === undefined && lineageOfSnapshot(snapshot).length === 0;
}
