// Implements the core's metrics interface, and adds etcd metrics that tools expect but that are always zero here.

import type { Etcd37Metrics, Metrics } from "../lib/metrics.ts";
import type { MetricFactory } from "./families.ts";
import { expBuckets, HistogramValue, histogramFamily } from "./instruments.ts";

const diskBuckets = expBuckets(0.001, 14);
const applyBuckets = expBuckets(0.0001, 20);

export function coreMetrics(factory: MetricFactory): Omit<Metrics, keyof Etcd37Metrics> {
  const { families, counter, gauge, histogram, outcomes } = factory;
  // etcd exports these two sums as gauges.
  const walWriteBytes = counter("etcd_disk_wal_write_bytes_total", "Bytes written to the WAL.", "gauge");
  const putBytes = counter(
    "etcd_debugging_mvcc_total_put_size_in_bytes",
    "Bytes of keys and values put.",
    "gauge",
  );
  let lastCompactionSeconds = 0;
  gauge(
    "etcd_debugging_mvcc_db_compaction_last",
    "When the last compaction ended.",
    () => lastCompactionSeconds,
  );
  const ranges = { true: new HistogramValue(applyBuckets), false: new HistogramValue(applyBuckets) };
  families.push(
    histogramFamily("etcd_server_range_duration_seconds", "Time of a range.", () =>
      Object.entries(ranges)
        .filter(([success, { hasSamples }]) => success === "true" || hasSamples)
        .map(([success, times]) => [{ success }, times] as const),
    ),
  );
  const phase = (name: string, help: string) =>
    histogram(`etcd_debugging_disk_backend_commit_${name}_duration_seconds`, help, diskBuckets);
  return {
    observeApply: outcomes(
      "etcd_server_apply_duration_seconds",
      "Time to apply an entry.",
      applyBuckets,
      (op) => ({ version: "v3", op }),
    ),
    walWriteSeconds: histogram("etcd_disk_wal_write_duration_seconds", "Time to write the WAL.", diskBuckets),
    walFsyncSeconds: histogram("etcd_disk_wal_fsync_duration_seconds", "Time to sync the WAL.", diskBuckets),
    walWriteBytes,
    backendCommitSeconds: histogram(
      "etcd_disk_backend_commit_duration_seconds",
      "Time to flush the store.",
      diskBuckets,
    ),
    backendCommitPhases: {
      order: phase("rebalance", "Time to order the changes of a flush."),
      fill: phase("spill", "Time to put the changes of a flush into pages."),
      write: phase("write", "Time to write and sync the pages of a flush."),
    },
    directCommits: counter("etcdlike_store_direct_commits_total", "Flushes that were written without LMDB."),
    backendSnapshotSeconds: histogram(
      "etcd_disk_backend_snapshot_duration_seconds",
      "Time to make the file of a snapshot.",
      expBuckets(0.01, 17),
    ),
    backendDefragSeconds: histogram(
      "etcd_disk_backend_defrag_duration_seconds",
      "Time to defragment the store.",
      expBuckets(0.1, 13),
    ),
    snapFsyncSeconds: histogram(
      "etcd_snap_fsync_duration_seconds",
      "Time to sync a .snap file.",
      diskBuckets,
    ),
    snapSaveMarshallingSeconds: histogram(
      "etcd_debugging_snap_save_marshalling_duration_seconds",
      "Time to encode a .snap file.",
      diskBuckets,
    ),
    snapSaveTotalSeconds: histogram(
      "etcd_debugging_snap_save_total_duration_seconds",
      "Time to save a .snap file.",
      diskBuckets,
    ),
    snapDbSyncSeconds: histogram(
      "etcd_snap_db_fsync_duration_seconds",
      "Time to make a received store durable.",
      diskBuckets,
    ),
    snapDbSaveTotalSeconds: histogram(
      "etcd_snap_db_save_total_duration_seconds",
      "Time to receive and save a store.",
      expBuckets(0.1, 10),
    ),
    puts: counter("etcd_mvcc_put_total", "Puts seen by this member."),
    deletes: counter("etcd_mvcc_delete_total", "Deletes seen by this member."),
    ranges: counter("etcd_mvcc_range_total", "Ranges seen by this member."),
    txns: counter("etcd_mvcc_txn_total", "Transactions seen by this member."),
    putBytes,
    hashSeconds: histogram(
      "etcd_mvcc_hash_duration_seconds",
      "Time to hash the store.",
      expBuckets(0.01, 15),
    ),
    hashRevSeconds: histogram(
      "etcd_mvcc_hash_rev_duration_seconds",
      "Time to hash the keys up to a revision.",
      expBuckets(0.01, 15),
    ),
    events: counter("etcd_debugging_mvcc_events_total", "Events sent by this member."),
    compactedKeys: counter("etcd_debugging_mvcc_db_compaction_keys_total", "Revisions compacted."),
    compactionPauseMs: histogram(
      "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
      "Length of a slice of a compaction.",
      expBuckets(1, 13),
    ),
    compactionTotalMs: histogram(
      "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
      "Length of a compaction.",
      expBuckets(100, 14),
    ),
    indexCompactionPauseMs: histogram(
      "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
      "Length of the longest slice of a compaction.",
      expBuckets(0.5, 14),
    ),
    compactionEnded() {
      lastCompactionSeconds = Math.floor(Date.now() / 1000);
    },
    leasesGranted: counter("etcd_debugging_lease_granted_total", "Leases granted."),
    leasesRevoked: counter("etcd_debugging_lease_revoked_total", "Leases revoked."),
    leasesRenewed: counter("etcd_debugging_lease_renewed_total", "Leases renewed by the leader."),
    leasesExpired: counter("etcd_debugging_server_lease_expired_total", "Leases expired."),
    leaseTtlSeconds: histogram("etcd_debugging_lease_ttl_total", "Granted lifetimes.", expBuckets(1, 24)),
    learnersPromoted: counter("etcd_server_learner_promote_successes", "Learners promoted."),
    leaderChanges: counter("etcd_server_leader_changes_seen_total", "Leader changes seen."),
    proposalsFailed: counter("etcd_server_proposals_failed_total", "Proposals that failed."),
    heartbeatSendFailures: counter("etcd_server_heartbeat_send_failures_total", "Late leader heartbeats."),
    slowApplies: counter("etcd_server_slow_apply_total", "Applies that took long."),
    slowReadIndexes: counter("etcd_server_slow_read_indexes_total", "Read barriers that took long."),
    readIndexesFailed: counter("etcd_server_read_indexes_failed_total", "Read barriers that failed."),
    rangeSeconds: ranges.true,
    failedRangeSeconds: ranges.false,
  };
}

/** Adds etcd's v2 store and gRPC proxy metrics, which dashboards expect. They are always zero in etcdlike. */
export function addZeroFamilies({ families, counter, gauge }: MetricFactory): void {
  counter("etcd_debugging_store_expires_total", "Keys of the v2 store that expired.");
  counter("etcd_debugging_store_watch_requests_total", "Watches of the v2 store.");
  counter("etcd_grpc_proxy_events_coalescing_total", "Events coalesced by a proxy.");
  for (const name of [
    "etcd_debugging_store_watchers",
    "etcd_grpc_proxy_cache_hits_total",
    "etcd_grpc_proxy_cache_keys_total",
    "etcd_grpc_proxy_cache_misses_total",
    "etcd_grpc_proxy_watchers_coalescing_total",
  ]) {
    gauge(name, "Always zero here.", () => 0);
  }
  const actions = { reads: ["getRecursive"], writes: ["create", "set", "update"] };
  for (const [what, names] of Object.entries(actions)) {
    families.push({
      name: `etcd_debugging_store_${what}_total`,
      help: `The ${what} of the v2 store.`,
      type: "counter",
      samples: () => names.map((action) => ({ labels: { action }, value: 0 })),
    });
  }
}
