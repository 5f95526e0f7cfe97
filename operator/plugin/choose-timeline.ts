// Chooses the timeline whose newest backup `restore --latest` restores. It never chooses between several tips. Pure.

import { timelineText } from "../../node/common/lineage.ts";
import type { RestoreSpec } from "../api/restore.ts";
import type { Cluster } from "../model/objects.ts";
import { otherTimelineTextsOf, summaryOf } from "../model/other-timelines.ts";
import { type Snapshot, takenMsOf } from "../model/snapshot-objects.ts";
import { type SnapshotTimeline, snapshotsUpTo, snapshotTimelinesOf } from "../model/timelines.ts";

export type ChosenTimeline =
  /** `snapshots` are sorted oldest first. `isOwn` says whether the cluster writes this timeline, so that its archive counts too. */
  | { readonly kind: "objects"; readonly snapshots: readonly Snapshot[]; readonly isOwn: boolean }
  /** An upload has found the timeline in its destination, and its files need not have EtcdLikeSnapshots. */
  | { readonly kind: "files"; readonly source: Partial<RestoreSpec>; readonly description: string };

/** `wanted` is the value of --timeline. Throws an Error that lists the tips if it is needed and missing, or selects none. */
export function chooseTimeline(
  cluster: Cluster,
  snapshots: readonly Snapshot[],
  wanted: string | undefined,
): ChosenTimeline {
  const timelines = snapshotTimelinesOf(cluster, snapshots);
  const { tree, running, listings } = timelines;
  const { name } = cluster.metadata;
  const ownSummary = summaryOf(timelines, running);
  const hasBackup = ownSummary !== undefined || cluster.status?.archive?.lastRecoverableTime !== undefined;
  const ownText =
    ownSummary === undefined ? `timeline ${running?.id} (the archive)` : timelineText(ownSummary);
  const texts = [
    ...(hasBackup ? [`${ownText}, which is the cluster's own`] : []),
    ...otherTimelineTextsOf(cluster, timelines, { isOwnNameOnly: wanted === undefined }),
  ];
  const objectsOf = (tip: SnapshotTimeline | undefined) =>
    ({ kind: "objects", snapshots: snapshotsUpTo(timelines, tip), isOwn: tip === running }) as const;
  if (wanted === undefined) {
    const all = tree.timelines.flatMap((one) => one.snapshots);
    if (predatesLineages(cluster, all))
      return { kind: "objects", snapshots: all.toSorted((a, b) => takenMsOf(a) - takenMsOf(b)), isOwn: true };
    if (texts.length < 2) return objectsOf(hasBackup ? running : tree.tips()[0]);
    const problem = `cluster ${name} has ${texts.length} timelines, and any of them may hold the newest data`;
    throw new Error(`${problem}, so choose one with --timeline or --snapshot: ${texts.join("; ")}`);
  }
  for (const listing of listings) {
    const found = listing.status?.otherHistories?.find(({ id }) => id === wanted);
    if (found !== undefined)
      return { kind: "files", source: latestBeside(listing, wanted), description: timelineText(found) };
  }
  const [tip, another] = tree.tips(wanted);
  if (tip !== undefined && another === undefined) return objectsOf(tip);
  const problem =
    tip === undefined ? `has no timeline "${wanted}"` : `has several timelines that continue "${wanted}"`;
  throw new Error(`cluster ${name} ${problem}; it has: ${texts.join("; ") || "none"}`);
}

/** Returns the source of a restore that chooses among the files in the snapshot's destination. */
export function latestBeside({ spec }: Snapshot, timeline?: string): Partial<RestoreSpec> {
  const identity = spec.encryption?.identitySecretRef;
  return {
    // The CRDs of 0.6.0 know only this name of the field.
    latest: { ...spec.destination, ...(timeline && { history: timeline }) },
    ...(identity && { identitySecretRef: identity }),
  };
}

/** Whether only releases before 0.6.0 have made the backups. They did not record restores, so the newest one is taken. */
function predatesLineages({ status }: Cluster, snapshots: readonly Snapshot[]): boolean {
  const hasNewArchive = status?.lineage !== undefined && status.archive !== undefined;
  return !hasNewArchive && snapshots.every((one) => one.status?.lineage === undefined);
}
