// Detects when this leader sends its heartbeats late, which may soon cause an election. This happens when the process
// is starved of CPU or disk I/O.

import { hexId, type NodeId } from "../../../lib/ids.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Metrics } from "../../../lib/metrics.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Message } from "../../../wire/raft.ts";

export interface HeartbeatMonitorOptions {
  readonly heartbeatIntervalMs: number;
  readonly nowMs: () => number;
  readonly logger: Logger;
  readonly metrics: Pick<Metrics, "heartbeatSendFailures">;
}

export class HeartbeatMonitor {
  readonly #options: HeartbeatMonitorOptions;
  /** When each member was last sent a heartbeat. */
  readonly #sentMs = new Map<NodeId, number>();

  constructor(options: HeartbeatMonitorOptions) {
    this.#options = options;
  }

  /** Forgets the last heartbeats, because another member may have been the leader since. */
  reset(): void {
    this.#sentMs.clear();
  }

  /** Inspects outgoing messages for heartbeats. This runs for every message. */
  observe(messages: readonly Pick<Message, "type" | "to">[]): void {
    for (const { type, to } of messages) if (type === "MsgHeartbeat") this.#observe(to);
  }

  #observe(to: NodeId): void {
    const { heartbeatIntervalMs, nowMs, logger, metrics } = this.#options;
    const sentMs = nowMs();
    const expectedMs = 2 * heartbeatIntervalMs;
    const exceededMs = sentMs - (this.#sentMs.get(to) ?? sentMs) - expectedMs;
    this.#sentMs.set(to, sentMs);
    if (exceededMs <= 0) return;
    metrics.heartbeatSendFailures.increment();
    logger.warn(
      "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
      {
        to: hexId(to),
        "heartbeat-interval": formatDuration(heartbeatIntervalMs),
        "expected-duration": formatDuration(expectedMs),
        "exceeded-duration": formatDuration(exceededMs),
      },
    );
  }
}
