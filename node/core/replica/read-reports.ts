// Tells log and metrics about reads that wait long for their leader, in etcd's words.

import type { Logger } from "../../lib/log.ts";
import type { Metrics } from "../../lib/metrics.ts";
import { formatDuration } from "../../lib/text/duration.ts";

export interface ReadReports {
  /** A round had no answer in time and starts again. The id is that of the round without an answer. */
  onRetry(id: bigint): void;
  /** Reads were given up because their round had no answer. */
  onTimeout(): void;
  /** Reads failed because the leader changed. */
  onLeaderChanged(): void;
  /** An answer came to a round that was given up or started again. */
  onLateAnswer(id: bigint): void;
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
    onLateAnswer(id) {
      metrics.slowReadIndexes.increment();
      logger.warn(
        "ignored out-of-date read index response; local node read indexes queueing up and waiting to be in sync with leader",
        { "received-request-id": String(id) },
      );
    },
  };
}
