// Derives a replica's settings from a member's flags and memory. Members, simulators and benchmarks all use this function.

import { leaseCountMaxOf } from "../api/limits/client-memory.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { defaultRecordsPerTurn } from "../core/apply/turn-budget.ts";
import { defaultCheckpointIntervalMs } from "../core/lease/lessor.ts";
import type { ReplicaSettings } from "../core/replica/options.ts";
import { fitToMemory, mebibyte } from "../lib/memory-limit.ts";
import { clientLimits, type MemoryLimits, processLimits, responseLimits } from "./memory/memory-budget.ts";

export function replicaSettings(
  config: MemberConfig,
  limits: MemoryLimits = processLimits(),
): ReplicaSettings {
  const { objects } = responseLimits(limits);
  const fit = (full: number): number => fitToMemory(full, limits.memory);
  return {
    heartbeatIntervalMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    advancesFirstElection: config.initialElectionTickAdvance,
    preVote: config.preVote,
    learnersMax: config.learnersMax,
    wantedDataVersion: config.wantedDataVersion,

    snapshotCount: config.snapshotCount,
    snapshotCatchupEntries: config.snapshotCatchupEntries,
    // The entries that are kept for slow followers may use a quarter of Raft's limit for uncommitted entries.
    catchupBytesMax: fit(64 * mebibyte),
    catchupBytesMin: 4 * mebibyte,
    keepsWindowInWal: true,
    // This covers the writes while a few gigabytes are sent.
    pinnedBytesMax: fit(512 * mebibyte),

    flushIntervalMs: config.backendBatchIntervalMs ?? 100,
    defersFlushes: config.backendBatchIntervalMs === undefined,
    // A smaller flush rewrites more index pages for each write, and a larger one delays the WAL's syncs for longer.
    flushBytesMean: config.backendBatchIntervalMs === undefined ? mebibyte : undefined,
    // Passing twice as much to the writer would block the main thread for 200 ms.
    flushBytesMax: fit(16 * mebibyte),
    // One merge round of the key index writes 16 MiB of buffered updates, or about 200,000 short keys: dozens per index
    // page with a million keys, and several with 10 million. A longer round saves page writes, but shutdown must write
    // all buffered updates in time: 80 MB of pages with a million keys, 400 MB with 10 million.
    postponing: { changesMin: 16, filterMissesMin: 1000, roundBytes: fit(16 * mebibyte) },

    requestBytesMax: config.maxRequestBytes,
    // This is slightly above the limit at proposal time, as the data may grow in between.
    responseBytesMax: objects.responseBytesMax + objects.reserveBytes,
    turnRecordsMax: defaultRecordsPerTurn,
    slowApplyMs: config.warningApplyDurationMs,
    progressNotifyIntervalMs: config.watchProgressNotifyIntervalMs,

    prioritizesRevocations: config.featureGates.PriorityRequest,
    leaseCountMax: leaseCountMaxOf(clientLimits(limits)),
    hasLeaseCheckpoints: config.featureGates.LeaseCheckpoint,
    leaseCheckpointIntervalMs: defaultCheckpointIntervalMs,

    quotaBytes: config.quotaBackendBytes ?? Infinity,
    compactsNearQuota: config.compactNearQuota,
    autoCompaction: config.autoCompaction,
    compactionBatchRecords: config.compactionBatchLimit,
    compactionPauseMs: config.compactionSleepIntervalMs,
    // A compaction keeps the revisions of these records in 32 MiB.
    passRecordsMax: fit(960_000),
  };
}
