// Computes the metrics about the objects that the operator watches.
import type { Cluster } from "./model/objects.ts";
import type { Schedule, Snapshot } from "./model/snapshot-objects.ts";
import type { ClusterMetricValues } from "./runtime/cluster-metrics.ts";
import type { ScheduleMetricValues, SnapshotMetricValues } from "./runtime/snapshot-metrics.ts";

export function clusterMetricValues({
  metadata: { namespace, name },
  spec,
  status,
}: Cluster): ClusterMetricValues {
  return {
    namespace,
    name,
    desiredMembers: spec.replicas,
    healthyMembers: status?.readyReplicas ?? 0,
    conditions: (status?.conditions ?? []).map(({ type, reason, status: is }) => ({
      type,
      reason,
      isTrue: is === "True",
    })),
  };
}

export function scheduleMetricValues({ metadata, spec, status }: Schedule): ScheduleMetricValues {
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    cluster: spec.clusterRef.name,
    lastRunSeconds: secondsOf(status?.lastScheduleTime),
    lastSuccessSeconds: secondsOf(status?.lastSuccessfulTime),
  };
}

export function snapshotMetricValues({ metadata, spec, status }: Snapshot): SnapshotMetricValues {
  const verified = status?.conditions?.find(({ type }) => type === "Verified");
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    cluster: spec.clusterRef.name,
    isRefuted: verified?.status === "False",
  };
}

function secondsOf(time: string | undefined): number {
  return time === undefined ? 0 : Date.parse(time) / 1_000;
}
