// Reports the other timelines at this cluster's destinations, because they make `latest` ambiguous.
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import type { Observation } from "../../../model/observation.ts";
import { isOfAnotherCluster, otherTimelineTextsOf, otherTipsOf } from "../../../model/other-timelines.ts";
import { snapshotTimelinesOf } from "../../../model/timelines.ts";

const describedMax = 10;

/** `status` is the status that the cluster is about to get. The condition is absent until a destination has been listed. */
export function otherTimelinesConditionOf(
  { cluster: stored, snapshots }: Observation,
  status: ClusterStatus,
): readonly ClusterConditionOf<"SingleHistory">[] {
  const type = "SingleHistory";
  if (status.clusterId === undefined) return [];
  const cluster = { ...stored, status };
  const timelines = snapshotTimelinesOf(cluster, snapshots);
  const others = otherTimelineTextsOf(cluster, timelines);
  if (others.length > 0) {
    const isShared = otherTipsOf(timelines).some((one) => isOfAnotherCluster(cluster, one));
    const advice = isShared
      ? "Another cluster has used this folder. If it still exists, give one of the two another prefix"
      : "Otherwise delete them, or a restore of the latest backup will ask you to choose";
    const message =
      `either this cluster (timeline ${timelines.running?.id}) or another timeline may hold your newest data: ` +
      `${others.slice(0, describedMax).join("; ")}. Its own backups continue, and retention keeps the others. ` +
      `If those hold it, restore from them. ${advice}`;
    return [{ type, isTrue: false, reason: "OtherHistory", message }];
  }
  const isArchived = status.archive?.ranges?.some(({ clusterId }) => clusterId === status.clusterId) === true;
  if (timelines.listings.length === 0 && !isArchived) return [];
  return [{ type, isTrue: true, reason: "OwnHistory", message: "no other timeline may hold newer data" }];
}
