// Records WAL write and sync latencies in metrics, and logs a warning when the disk is slow.

import type { Logger } from "../lib/log.ts";
import type { Metrics } from "../lib/metrics.ts";
import { formatDuration } from "../lib/text/duration.ts";
import type { LogMetrics } from "../storage/wal/worker-log-store.ts";

/** A sync that takes longer than this is logged, as by etcd. */
const slowSyncMs = 1000;

export function walWriteReporter(metrics: Metrics, log: Logger): LogMetrics {
  return {
    onWrite({ bytes, writeSeconds, syncSeconds, snapTimes }) {
      metrics.walWriteBytes.increment(bytes);
      metrics.walWriteSeconds.observe(writeSeconds);
      if (syncSeconds !== undefined) {
        metrics.walFsyncSeconds.observe(syncSeconds);
        if (syncSeconds * 1000 > slowSyncMs) {
          log.warn("slow fdatasync", {
            took: formatDuration(syncSeconds * 1000),
            "expected-duration": formatDuration(slowSyncMs),
          });
        }
      }
      if (snapTimes !== undefined) {
        metrics.snapFsyncSeconds.observe(snapTimes.syncSeconds);
        metrics.snapSaveMarshallingSeconds.observe(snapTimes.marshallingSeconds);
        metrics.snapSaveTotalSeconds.observe(snapTimes.totalSeconds);
      }
    },
  };
}
