// Reports the state of backups as gauges. When a snapshot or schedule is gone, its series are gone, too.
import { Gauge, type Registry } from "prom-client";

export interface ScheduleMetricValues {
  readonly namespace: string;
  readonly name: string;
  readonly cluster: string;
  /** The time of the last run, and below of the last success, in Unix seconds; 0 if there was none. */
  readonly lastRunSeconds: number;
  readonly lastSuccessSeconds: number;
}

export interface SnapshotMetricValues {
  readonly namespace: string;
  readonly name: string;
  readonly cluster: string;
  /** True when a verification found the snapshot damaged or gone. */
  readonly hasFailedVerification: boolean;
}

export function registerSnapshotMetrics(
  registry: Registry,
  schedules: () => readonly ScheduleMetricValues[],
  snapshots: () => readonly SnapshotMetricValues[],
): void {
  const registers = [registry];
  const perSchedule = (name: string, help: string, select: (values: ScheduleMetricValues) => number) =>
    new Gauge({
      name,
      help,
      labelNames: ["namespace", "schedule", "cluster"],
      registers,
      collect() {
        this.reset();
        for (const one of schedules()) {
          this.set({ namespace: one.namespace, schedule: one.name, cluster: one.cluster }, select(one));
        }
      },
    });
  perSchedule(
    "etcdlike_snapshot_schedule_last_run_timestamp_seconds",
    "Time when a snapshot of the schedule was last due, as a Unix timestamp; 0 before the first.",
    (one) => one.lastRunSeconds,
  );
  perSchedule(
    "etcdlike_snapshot_schedule_last_success_timestamp_seconds",
    "Time when a snapshot of the schedule was last stored, as a Unix timestamp; 0 before the first.",
    (one) => one.lastSuccessSeconds,
  );
  new Gauge({
    name: "etcdlike_snapshot_refuted",
    help: "1 for a snapshot that failed verification because it is damaged.",
    labelNames: ["namespace", "snapshot", "cluster"],
    registers,
    collect() {
      this.reset();
      for (const { namespace, name, cluster, hasFailedVerification } of snapshots()) {
        this.set({ namespace, snapshot: name, cluster }, hasFailedVerification ? 1 : 0);
      }
    },
  });
}
