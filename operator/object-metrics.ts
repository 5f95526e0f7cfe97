// Computes the metrics about the objects that the operator watches.

import type { Cluster } from "./model/objects.ts";
import type { Schedule, Snapshot } from "./model/snapshot-objects.ts";
import type { ArchiveMetricValues } from "./runtime/archive-metrics.ts";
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
    hasFailedVerification: verified?.status === "False",
  };
}

/** Returns an archive's metrics. The lag is computed from `nowMs`, so that it keeps growing while the archiver is down. */
export function archiveMetricValues(
  { metadata, spec, status }: Cluster,
  nowMs: number,
): ArchiveMetricValues | undefined {
  if (status?.archive === undefined) return undefined;
  const {
    enabledAt,
    archivedUntil = enabledAt,
    firstRecoverableTime,
    lastRecoverableTime,
    lastGapAt,
    lastDamageAt,
    isRestorable,
    keyProblem,
    rehearsal,
  } = status.archive;
  return {
    namespace: metadata.namespace,
    name: metadata.name,
    lagSeconds: spec.replicas === 0 ? undefined : Math.max(0, nowMs / 1_000 - secondsOf(archivedUntil)),
    firstSeconds: secondsOf(firstRecoverableTime) || undefined,
    lastSeconds: secondsOf(lastRecoverableTime) || undefined,
    lastGapSeconds: secondsOf(lastGapAt) || undefined,
    lastDamageSeconds: secondsOf(lastDamageAt) || undefined,
    isRestorable: keyProblem === undefined ? isRestorable : false,
    isRehearsalFailed: rehearsal && rehearsal.result === "Failed",
  };
}

function secondsOf(time: string | undefined): number {
  return time === undefined ? 0 : Date.parse(time) / 1_000;
}
