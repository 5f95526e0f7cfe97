// Default options for replicas in tests: no logging, no metrics, and timers that are not expected to fire.

import { silentLogger } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { silentMetrics } from "../../../lib/silent-metrics.ts";
import type { ReplicaOptions } from "../options.ts";

type Given = "nodeId" | "contents" | "log" | "engine" | "network" | "onRemoved" | "clock";

export function quietOptions(): Omit<ReplicaOptions, Given> {
  return {
    bootstrap: [],
    name: "m1",
    clientUrls: [],
    learnersMax: 2,
    startMs: 0,
    random: new SeededRandom(1),
    logger: silentLogger,
    heartbeatIntervalMs: 100,
    electionTicks: 10,
    advancesFirstElection: false,
    preVote: true,
    snapshotCount: 1_000_000,
    snapshotCatchupEntries: 5000,
    flushIntervalMs: 100,
    flushBytesMax: 1 << 20,
    requestBytesMax: 1 << 20,
    compactionBatchRecords: 1000,
    compactionPauseMs: 10,
    progressNotifyIntervalMs: 600_000,
    hasLeaseCheckpoints: false,
    autoCompaction: undefined,
    slowApplyMs: 1_000_000,
    metrics: silentMetrics,
  };
}
