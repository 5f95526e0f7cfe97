// Logs and counts slow or failed ReadIndex rounds, with etcd's messages.

import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { formatDuration } from "../../lib/text/duration.ts";

export interface ReadReports {
  /** A round got no response in time and is retried. `id` identifies the attempt that got no response. */
  onRetry(id: bigint): void;
  /** Reads timed out because their round got no response. */
  onTimeout(): void;
  /** Reads failed because the leader changed. */
  onLeaderChanged(): void;
  /** A response arrived for a round that was abandoned or retried. */
  onLateResponse(id: bigint): void;
}

export function readReports({
  logger,
  metrics,
  retryMs,
  timeoutMs,
}: {
  readonly logger: Logger;
  readonly metrics: Pick<Metrics, "slowReadIndexes" | "readIndexesFailed">;
  readonly retryMs: number;
  readonly timeoutMs: number;
}): ReadReports {
  return {
    onRetry(id) {
      logger.warn("waiting for ReadIndex response took too long, retrying", {
        "sent-request-id": String(id),
        "retry-timeout": formatDuration(retryMs),
      });
    },
    onTimeout() {
      metrics.slowReadIndexes.increment();
      logger.warn("timed out waiting for read index response (local node might have slow network)", {
        timeout: formatDuration(timeoutMs),
      });
    },
    onLeaderChanged() {
      metrics.readIndexesFailed.increment();
    },
    onLateResponse(id) {
      metrics.slowReadIndexes.increment();
      logger.warn(
        "ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader",
        { "received-request-id": String(id) },
      );
    },
  };
}
