// The gauges that show the member's state. Each scrape reads the state once.

import { hexId, type NodeId } from "../lib/ids.ts";
import { type Family, gaugeFamily, type Labels, type Sample, valueFamily } from "./instruments.ts";

/** The member's state at one moment. */
export interface StatusReading {
  readonly memberId: NodeId;
  readonly memberIds: readonly NodeId[];
  readonly removedIds: readonly NodeId[];
  readonly alarms: readonly { readonly memberId: NodeId; readonly alarm: string }[];
  /** The etcd version that this member reports, such as "3.6.14". */
  readonly serverVersion: string;
  /** The cluster version, such as "3.6"; undefined until the members have agreed on it. */
  readonly clusterVersion: string | undefined;
  readonly hasLeader: boolean;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly isInstalling: boolean;
  readonly isDefragmenting: boolean;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  /** The last entry of the Raft log, committed or not. */
  readonly lastLogEntry: { readonly term: number; readonly index: number };
  readonly pendingProposals: number;
  /** For each stage of a write, how long it has been stalled, or 0. */
  readonly stalls: readonly { readonly stage: string; readonly stalledMs: number }[];
  readonly quotaBackendBytes: number;

  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly openReadTransactions: number;
  /** The last complete check of the store. Both are 0 until the first one has ended. */
  readonly storeCheck: { readonly endedUnixMs: number; readonly tookMs: number };

  readonly currentRevision: number;
  readonly compactRevision: number;
  /** The number of keys; undefined while they are still being counted. */
  readonly keyCount: number | undefined;
  readonly watchStreams: number;
  readonly watchers: number;
  readonly slowWatchers: number;
  readonly pendingEvents: number;
  readonly authRevision: number;
}

export function statusFamilies(latest: () => StatusReading): readonly Family[] {
  const unlabelled: readonly (readonly [string, string, (status: StatusReading) => number])[] = [
    ["etcd_server_has_leader", "Whether the member knows a leader.", (s) => Number(s.hasLeader)],
    ["etcd_server_is_leader", "Whether the member leads.", (s) => Number(s.isLeader)],
    ["etcd_server_is_learner", "Whether the member is a learner.", (s) => Number(s.isLearner)],
    ["etcd_server_quota_backend_bytes", "Quota of the store in bytes.", (s) => s.quotaBackendBytes],
    ["etcd_server_proposals_committed_total", "Index of the last committed entry.", (s) => s.committedIndex],
    ["etcd_server_proposals_applied_total", "Index of the last applied entry.", (s) => s.appliedIndex],
    ["etcdlike_raft_last_log_term", "Term of the last entry in the Raft log.", (s) => s.lastLogEntry.term],
    ["etcdlike_raft_last_log_index", "Index of the last entry in the Raft log.", (s) => s.lastLogEntry.index],
    ["etcd_server_proposals_pending", "Proposals that have no result yet.", (s) => s.pendingProposals],
    [
      "etcd_server_snapshot_apply_in_progress_total",
      "Snapshots being applied.",
      (s) => Number(s.isInstalling),
    ],
    ["etcd_mvcc_db_total_size_in_bytes", "Size of the store's file.", (s) => s.dbSizeBytes],
    ["etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of it that hold data.", (s) => s.dbSizeInUseBytes],
    ["etcd_mvcc_db_open_read_transactions", "Open read transactions.", (s) => s.openReadTransactions],
    [
      "etcdlike_store_check_completed_timestamp_seconds",
      "When the last complete check of the store ended.",
      (s) => s.storeCheck.endedUnixMs / 1000,
    ],
    [
      "etcdlike_store_check_duration_seconds",
      "How long that check took, with its pauses.",
      (s) => s.storeCheck.tookMs / 1000,
    ],
    ["etcd_debugging_mvcc_current_revision", "The store's current revision.", (s) => s.currentRevision],
    ["etcd_debugging_mvcc_compact_revision", "The last compacted revision.", (s) => s.compactRevision],
    ["etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", (s) => s.watchStreams],
    ["etcd_debugging_mvcc_watcher_total", "Watchers.", (s) => s.watchers],
    ["etcd_debugging_mvcc_slow_watcher_total", "Watchers that are behind.", (s) => s.slowWatchers],
    ["etcd_debugging_mvcc_pending_events_total", "Events waiting to be sent.", (s) => s.pendingEvents],
    ["etcd_debugging_auth_revision", "The revision of users and roles.", (s) => s.authRevision],
    ["etcd_disk_defrag_inflight", "Whether a defragmentation runs.", (s) => Number(s.isDefragmenting)],
  ];
  const labelled: readonly (readonly [string, string, (status: StatusReading) => Labels | undefined])[] = [
    ["etcd_server_id", "The member's id, as a label.", (s) => ({ server_id: hexId(s.memberId) })],
    [
      "etcd_server_version",
      "The compatible version, as a label.",
      (s) => ({ server_version: s.serverVersion }),
    ],
    [
      "etcd_cluster_version",
      "The cluster's version, as a label.",
      (s) => (s.clusterVersion === undefined ? undefined : { cluster_version: s.clusterVersion }),
    ],
  ];
  return [
    ...unlabelled.map(([name, help, value]) => valueFamily("gauge", name, help, () => value(latest()))),
    ...labelled.map(([name, help, labelsOf]) =>
      gaugeFamily(name, help, () => {
        const labels = labelsOf(latest());
        return labels === undefined ? [] : [{ labels, value: 1 }];
      }),
    ),
    gaugeFamily("etcd_debugging_mvcc_keys_total", "Number of keys.", () => {
      const { keyCount } = latest();
      return keyCount === undefined ? [] : [{ labels: {}, value: keyCount }];
    }),
    gaugeFamily("etcd_network_known_peers", "The members: one for those there are.", () =>
      knownPeers(latest()),
    ),
    gaugeFamily("etcdlike_write_stall_seconds", "How long writes have been stalled in a stage, or 0.", () =>
      latest().stalls.map(({ stage, stalledMs }) => ({ labels: { stage }, value: stalledMs / 1000 })),
    ),
    alarmFamily(latest),
  ];
}

function knownPeers({ memberId, memberIds, removedIds }: StatusReading): readonly Sample[] {
  const sample = (id: NodeId, value: number): Sample => ({
    labels: { Local: hexId(memberId), Remote: hexId(id) },
    value,
  });
  return [...memberIds.map((id) => sample(id, 1)), ...removedIds.map((id) => sample(id, 0))];
}

/** The limit on disarmed alarms that keep their time series, since clients may raise alarms for any member ID. */
const disarmedAlarmsMax = 100;

/** The alarm gauge: 1 while an alarm is active, and 0 once it is disarmed. */
function alarmFamily(latest: () => StatusReading): Family {
  const seen = new Map<string, Labels>();
  return gaugeFamily("etcd_debugging_server_alarms", "Alarms of all members.", () => {
    const raised = new Map(
      latest().alarms.map(({ memberId, alarm }) => {
        const labels: Labels = { server_id: hexId(memberId), alarm_type: alarm };
        return [Object.values(labels).join(), labels];
      }),
    );
    for (const [key, labels] of raised) if (seen.size < disarmedAlarmsMax) seen.set(key, labels);
    return [...new Map([...seen, ...raised])].map(([key, labels]) => ({
      labels,
      value: Number(raised.has(key)),
    }));
  });
}

/** Caches the result of `read` until the next microtask, so that all metrics of one scrape share one reading. */
export function cachePerScrape<T>(read: () => T): () => T {
  let current: { readonly value: T } | undefined;
  return () => {
    if (current === undefined) {
      current = { value: read() };
      queueMicrotask(() => {
        current = undefined;
      });
    }
    return current.value;
  };
}
