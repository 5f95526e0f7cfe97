// Detects when this leader sends its heartbeats late, which may soon cause an election. This happens when the process
// is starved of CPU or disk I/O.

import { hexId, type NodeId } from "../../../lib/ids.ts";
import { formatDuration } from "../../../lib/text/duration.ts";
import type { Message } from "../../../wire/raft.ts";
import type { ReplicaOptions } from "../options.ts";

type Options = Pick<ReplicaOptions, "heartbeatIntervalMs" | "clock" | "logger" | "metrics">;

export class HeartbeatMonitor {
  readonly #options: Options;
  /** When each member was last sent a heartbeat. */
  readonly #sentMs = new Map<NodeId, number>();

  constructor(options: Options) {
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
    const { heartbeatIntervalMs, clock, logger, metrics } = this.#options;
    const sentMs = clock.nowMs();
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
