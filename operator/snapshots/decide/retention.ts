// Decides which snapshots of a schedule have expired.
import type { ScheduleSpec } from "../../api/snapshot-schedule.ts";
import { conditionOf } from "../../model/conditions.ts";
import { hasEnded, type Snapshot, takenMsOf } from "../../model/snapshot-objects.ts";

export interface ExpiredSnapshot {
  readonly snapshot: Snapshot;
  readonly why: string;
}

/**
 * Returns the snapshots to delete, oldest first. It keeps running snapshots, the newest verified snapshot, and newer
 * snapshots that are being verified again. A failed snapshot expires when a verified snapshot of its age would.
 */
export function expired(
  snapshots: readonly Snapshot[],
  { keepLast, maxAgeSeconds }: ScheduleSpec["retention"],
  nowMs: number,
): readonly ExpiredSnapshot[] {
  const ended = snapshots
    .filter(({ metadata, status }) => metadata.deletionTimestamp === undefined && hasEnded(status))
    .toSorted((a, b) => takenMsOf(b) - takenMsOf(a) || (a.metadata.name < b.metadata.name ? 1 : -1));
  const verified = ended.filter((snapshot) => conditionOf(snapshot, "Verified")?.status === "True");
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
