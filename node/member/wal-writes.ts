// Records WAL write and sync latencies in metrics, and logs a warning when the disk is slow.

import type { Logger } from "../lib/log.ts";
import type { Metrics } from "../lib/metrics.ts";
import { formatDuration } from "../lib/text/duration.ts";
import type { WalMetrics } from "../storage/wal/wal-writer.ts";

/** A sync that takes longer than this is logged, as by etcd. */
const slowSyncMs = 1000;

export function walWriteReporter(metrics: Metrics, log: Logger): WalMetrics {
  return {
    onWrite(bytes, seconds) {
      metrics.walWriteBytes.increment(bytes);
      // One system call writes and syncs.
      metrics.walWriteSeconds.observe(seconds);
      metrics.walFsyncSeconds.observe(seconds);
      if (seconds * 1000 <= slowSyncMs) return;
      log.warn("slow fdatasync", {
        took: formatDuration(seconds * 1000),
        "expected-duration": formatDuration(slowSyncMs),
      });
    },
    onSnapFile({ syncSeconds, marshallingSeconds, totalSeconds }) {
      metrics.snapFsyncSeconds.observe(syncSeconds);
      metrics.snapSaveMarshallingSeconds.observe(marshallingSeconds);
      metrics.snapSaveTotalSeconds.observe(totalSeconds);
    },
  };
}
