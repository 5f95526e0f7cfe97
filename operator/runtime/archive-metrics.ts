// Reports the state of continuous archives as gauges. Disabling an archive removes its series.
import { Gauge, type Registry } from "prom-client";

/** Times are Unix time in seconds. A gauge has no series for a value that is undefined. */
export interface ArchiveMetricValues {
  readonly namespace: string;
  readonly name: string;
  readonly lagSeconds: number | undefined;
  readonly firstSeconds: number | undefined;
  readonly lastSeconds: number | undefined;
  readonly lastGapSeconds: number | undefined;
  readonly lastDamageSeconds: number | undefined;
  readonly isRestorable: boolean | undefined;
  readonly isRehearsalFailed: boolean | undefined;
}

export function registerArchiveMetrics(registry: Registry, read: () => readonly ArchiveMetricValues[]): void {
  const gauge = (
    name: string,
    help: string,
    select: (values: ArchiveMetricValues) => number | boolean | undefined,
  ) =>
    new Gauge({
      name: `etcdlike_cluster_archive_${name}`,
      help,
      labelNames: ["namespace", "cluster"],
      registers: [registry],
      collect() {
        this.reset();
        for (const values of read()) {
          const value = select(values);
          if (value !== undefined)
            this.set({ namespace: values.namespace, cluster: values.name }, Number(value));
        }
      },
    });
  gauge(
    "lag_seconds",
    "Time since status.archive.archivedUntil, which is updated about every 15 s. Absent while the cluster is hibernated.",
    (one) => one.lagSeconds,
  );
  gauge(
    "first_recoverable_timestamp_seconds",
    "Earliest time that can be restored, as a Unix timestamp.",
    (one) => one.firstSeconds,
  );
  gauge(
    "last_recoverable_timestamp_seconds",
    "Latest time that can be restored, as a Unix timestamp.",
    (one) => one.lastSeconds,
  );
  gauge(
    "last_gap_timestamp_seconds",
    "Time when the archiver last found a gap, as a Unix timestamp.",
    (one) => one.lastGapSeconds,
  );
  gauge(
    "last_damage_timestamp_seconds",
    "Time when the archiver last found a missing or damaged file, as a Unix timestamp.",
    (one) => one.lastDamageSeconds,
  );
  gauge(
    "restorable",
    "1 if the latest archived state can be restored. 0 if a file is missing, the key does not fit, or the location belongs to another cluster. Absent while that is unknown.",
    (one) => one.isRestorable,
  );
  gauge(
    "rehearsal_failed",
    "1 if the last rehearsal failed, and 0 if it succeeded.",
    (one) => one.isRehearsalFailed,
  );
}
