// Logs and counts slow or failed ReadIndex rounds, with etcd's messages.

import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { formatDuration } from "../../lib/text/duration.ts";

export interface ReadReports {
  /** Called when a ReadIndex request gets no response in time and is retried. `id` is the failed attempt's ID. */
  onRetry(id: bigint): void;
  /** Called when reads time out because their ReadIndex request got no response. */
  onTimeout(): void;
  /** Called when reads fail because the leader changed. */
  onLeaderChanged(): void;
  /** Called when a response arrives for a ReadIndex request whose round has ended. */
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
