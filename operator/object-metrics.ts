// The metrics about the objects that the operator watches. They are computed from the caches at every scrape.

import type { Registry } from "prom-client";
import type { Clock } from "./lib/clock.ts";
import type { Cluster } from "./model/objects.ts";
import { tooOldConditionOf } from "./model/releases.ts";
import type { Schedule, Snapshot } from "./model/snapshot-objects.ts";
import { registerGauge } from "./runtime/gauge.ts";

export function registerClusterMetrics(registry: Registry, clusters: () => readonly Cluster[]): void {
  const gauge = (name: string, help: string, select: (cluster: Cluster) => number | undefined) =>
    registerGauge(registry, { name, help, labelNames: ["namespace", "cluster"] }, () =>
      clusters().map((one) => [labelsOf(one), select(one)]),
    );
  gauge(
    "etcdlike_cluster_desired_members",
    "Desired number of members (spec.replicas).",
    ({ spec }) => spec.replicas,
  );
  gauge(
    "etcdlike_cluster_healthy_members",
    "Number of healthy members. Absent while the cluster is too old for the operator.",
    (cluster) =>
      tooOldConditionOf(cluster) === undefined ? (cluster.status?.readyReplicas ?? 0) : undefined,
  );
  registerGauge(
    registry,
    {
      name: "etcdlike_cluster_condition",
      help: "1 while a condition of the cluster is True, labeled with the condition and its reason.",
      labelNames: ["namespace", "cluster", "condition", "reason"],
    },
    () => clusters().flatMap(conditionSeriesOf),
  );
}

function conditionSeriesOf(cluster: Cluster) {
  return (cluster.status?.conditions ?? []).map(
    ({ type, reason, status }) =>
      [{ ...labelsOf(cluster), condition: type, reason }, status === "True"] as const,
  );
}

export function readySeriesOf(cluster: Cluster) {
  return [labelsOf(cluster), hasCondition(cluster, "Ready", "True")] as const;
}

export function certificateSeriesOf(cluster: Cluster) {
  return (cluster.status?.certificates ?? []).map(
    ({ plane, expiresAt }) => [{ ...labelsOf(cluster), plane }, secondsOf(expiresAt)] as const,
  );
}

export function registerSnapshotMetrics(
  registry: Registry,
  schedules: () => readonly Schedule[],
  snapshots: () => readonly Snapshot[],
): void {
  const timeGauge = (name: string, help: string, field: "lastScheduleTime" | "lastSuccessfulTime") =>
    registerGauge(registry, { name, help, labelNames: ["namespace", "schedule", "cluster"] }, () =>
      schedules().map(({ metadata, spec, status }) => [
        { namespace: metadata.namespace, schedule: metadata.name, cluster: spec.clusterRef.name },
        secondsOf(status?.[field]) ?? 0,
      ]),
    );
  timeGauge(
    "etcdlike_snapshot_schedule_last_run_timestamp_seconds",
    "Time when a snapshot of the schedule was last due, as a Unix timestamp; 0 before the first.",
    "lastScheduleTime",
  );
  timeGauge(
    "etcdlike_snapshot_schedule_last_success_timestamp_seconds",
    "Time when a snapshot of the schedule was last stored, as a Unix timestamp; 0 before the first.",
    "lastSuccessfulTime",
  );
  registerGauge(
    registry,
    {
      name: "etcdlike_snapshot_refuted",
      help: "1 for a snapshot that failed verification because it is damaged.",
      labelNames: ["namespace", "snapshot", "cluster"],
    },
    () =>
      snapshots().map((one) => [
        { namespace: one.metadata.namespace, snapshot: one.metadata.name, cluster: one.spec.clusterRef.name },
        hasCondition(one, "Verified", "False"),
      ]),
  );
}

/** Registers the gauges of continuous archives. Disabling an archive removes its series. */
export function registerArchiveMetrics(
  registry: Registry,
  clusters: () => readonly Cluster[],
  clock: Pick<Clock, "wallMs">,
): void {
  const gauge = (
    suffix: string,
    help: string,
    field: keyof NonNullable<ReturnType<typeof archiveMetricValues>>,
  ) => {
    const name = `etcdlike_cluster_archive_${suffix}`;
    registerGauge(registry, { name, help, labelNames: ["namespace", "cluster"] }, () =>
      clusters().map((one) => [labelsOf(one), archiveMetricValues(one, clock.wallMs())?.[field]]),
    );
  };
  gauge(
    "lag_seconds",
    "Time since status.archive.archivedUntil, which is updated about every 15 s. Absent while the cluster is hibernated.",
    "lagSeconds",
  );
  gauge(
    "first_recoverable_timestamp_seconds",
    "Earliest time that can be restored, as a Unix timestamp.",
    "firstSeconds",
  );
  gauge(
    "last_recoverable_timestamp_seconds",
    "Latest time that can be restored, as a Unix timestamp.",
    "lastSeconds",
  );
  gauge(
    "last_gap_timestamp_seconds",
    "Time when the archiver last found a gap, as a Unix timestamp.",
    "lastGapSeconds",
  );
  gauge(
    "last_damage_timestamp_seconds",
    "Time when the archiver last found a missing or damaged file, as a Unix timestamp.",
    "lastDamageSeconds",
  );
  gauge(
    "restorable",
    "1 if the latest archived state can be restored. 0 if a file is missing or damaged, the key does not fit, or the location belongs to another cluster. Absent while that is unknown.",
    "isRestorable",
  );
  gauge("rehearsal_failed", "1 if the last rehearsal failed, and 0 if it succeeded.", "isRehearsalFailed");
}

/** Returns an archive's metrics. The lag is computed from `nowMs`, so that it keeps growing while the archiver is down. */
export function archiveMetricValues({ spec, status }: Cluster, nowMs: number) {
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
    lagSeconds:
      spec.replicas === 0 ? undefined : Math.max(0, nowMs / 1_000 - (secondsOf(archivedUntil) ?? 0)),
    firstSeconds: secondsOf(firstRecoverableTime) || undefined,
    lastSeconds: secondsOf(lastRecoverableTime) || undefined,
    lastGapSeconds: secondsOf(lastGapAt) || undefined,
    lastDamageSeconds: secondsOf(lastDamageAt) || undefined,
    isRestorable: keyProblem === undefined ? isRestorable : false,
    isRehearsalFailed: rehearsal && rehearsal.result === "Failed",
  };
}

function labelsOf({ metadata }: Cluster) {
  return { namespace: metadata.namespace, cluster: metadata.name };
}

function hasCondition(object: Cluster | Snapshot, type: string, status: "True" | "False"): boolean {
  return object.status?.conditions?.find((one) => one.type === type)?.status === status;
}

function secondsOf(time: string | undefined): number | undefined {
  return time === undefined ? undefined : Date.parse(time) / 1_000;
}
