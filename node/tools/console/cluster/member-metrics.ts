// Reads the metrics that the Overview page needs from a member's /metrics. etcd and etcdlike use the same names.

import type { MemberTls } from "../../../common/etcd-client/member-client.ts";
import { metricsTextOf } from "../../../common/etcd-client/metrics-text.ts";

/** Counters since the member's start. */
export interface MemberMetrics {
  readonly timeMs: number;
  /** The hexadecimal ID of the member, and the start of its process. Together they identify one process. */
  readonly memberId: string | undefined;
  readonly startSeconds: number | undefined;
  readonly reads: number;
  readonly writes: number;
  /** The cumulative histogram buckets of the WAL fsync duration, in ascending order. */
  readonly walSyncs: readonly (readonly [boundSeconds: number, count: number])[];
  /** etcd 3.5 reports its quota only in the metrics, not in the Status response. */
  readonly quotaBytes: number;
  /** With `--compact-near-quota`, a file near the quota is normal. */
  readonly compactsNearQuota: boolean;
  /** Only etcdlike reports these. Unlike etcd, it goes on applying entries for a while when its own disk hangs. */
  readonly stalledStages: readonly string[];
  /** Whether the member is connected to each peer, by the peer's ID. A peer that was never connected has no entry. */
  readonly peers: ReadonlyMap<string, boolean>;
}

/** Rejects with an Error if the member does not serve its metrics at its client URL. */
export async function fetchMetrics(
  endpoint: string,
  tls: MemberTls | undefined,
  timeoutMs: number,
): Promise<MemberMetrics> {
  const text = await metricsTextOf(endpoint, tls, timeoutMs);
  const samples = (pattern: RegExp) =>
    [...text.matchAll(pattern)].map(([, label = "", value]) => [label, Number(value)] as const);
  const requests = samples(/^grpc_server_started_total\{[^}]*grpc_method="(\w+)"[^}]*\} (\S+)/gm);
  const sum = (methods: readonly string[]) =>
    requests.reduce((all, [method, count]) => all + (methods.includes(method) ? count : 0), 0);
  return {
    timeMs: performance.now(),
    memberId: samples(/^etcd_server_id\{server_id="(\w+)"\} (\S+)/gm)[0]?.[0],
    startSeconds: samples(/^process_start_time_seconds() (\S+)/gm)[0]?.[1],
    reads: sum(["Range", "RangeStream"]),
    writes: sum(["Put", "Txn", "DeleteRange"]),
    walSyncs: samples(/^etcd_disk_wal_fsync_duration_seconds_bucket\{le="([^"]+)"\} (\S+)/gm).map(
      ([bound, count]) => [bound === "+Inf" ? Number.POSITIVE_INFINITY : Number(bound), count],
    ),
    quotaBytes: samples(/^etcd_server_quota_backend_bytes() (\S+)/gm)[0]?.[1] ?? 0,
    compactsNearQuota: text.includes("\netcdlike_near_quota_steps_total{"),
    stalledStages: samples(/^etcdlike_write_stall_seconds\{stage="(\w+)"\} (\S+)/gm).flatMap(
      ([stage, seconds]) => (seconds > 0 ? stage : []),
    ),
    peers: new Map(
      samples(/^etcd_network_active_peers\{[^}]*Remote="(\w+)"[^}]*\} (\S+)/gm).map(([id, count]) => [
        id,
        count > 0,
      ]),
    ),
  };
}

export interface Rates {
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
  /** The p99 WAL fsync latency; undefined if the WAL was not synced. */
  readonly walSyncMs: number | undefined;
}

/** Computes the rates between two scrapes. Returns undefined if the member restarted in between. */
export function ratesBetween(before: MemberMetrics, after: MemberMetrics): Rates | undefined {
  const seconds = (after.timeMs - before.timeMs) / 1000;
  const syncs = after.walSyncs.map(
    ([bound, count], i) => [bound, count - (before.walSyncs[i]?.[1] ?? 0)] as const,
  );
  if (after.reads < before.reads || after.writes < before.writes || syncs.some(([, count]) => count < 0))
    return undefined;
  return {
    readsPerSecond: (after.reads - before.reads) / seconds,
    writesPerSecond: (after.writes - before.writes) / seconds,
    walSyncMs: percentile99Ms(syncs),
  };
}

/** Returns a histogram's 99th percentile, interpolated within the bucket as Prometheus does. */
function percentile99Ms(buckets: MemberMetrics["walSyncs"]): number | undefined {
  const rank = 0.99 * (buckets.at(-1)?.[1] ?? 0);
  if (rank === 0) return undefined;
  const at = buckets.findIndex(([, count]) => count >= rank);
  const [[low, below], [high, upTo]] = [buckets[at - 1] ?? [0, 0], buckets[at] ?? [0, 0]];
  return 1000 * (Number.isFinite(high) ? low + ((high - low) * (rank - below)) / (upTo - below) : low);
}
