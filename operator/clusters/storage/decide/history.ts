// Warns if a cluster's history is never compacted, because it then grows until the quota stops all writes.
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { type ClusterConditionOf, clusterReasons } from "../../../api/reasons.ts";
import { secondTime } from "../../../lib/time.ts";
import { conditionOf } from "../../../model/conditions.ts";
import { compactsNearQuota } from "../../../render/member-env.ts";
import type { View } from "../../base/view.ts";

/** Clients that compact the history do so more often than this. kube-apiserver does it every five minutes. */
const compactionOverdueMs = 3_600_000;
/** A warning needs this many more uncompacted revisions than keys. Above half the quota, `warnRevisionsHalfFull` applies. */
const warnRevisions = 10_000;
const warnRevisionsHalfFull = 100;

export function compactionRecordOf({ observation, leader }: View): Pick<ClusterStatus, "compaction"> {
  const { spec, status } = observation.cluster;
  if (spec.options.autoCompaction !== undefined || compactsNearQuota(observation.cluster)) return {};
  const before = status?.compaction;
  const revision = leader?.probe?.history?.compactRevision ?? before?.revision;
  if (revision === undefined) return {};
  return {
    compaction: revision === before?.revision ? before : { revision, since: secondTime(observation.nowMs) },
  };
}

export function historyConditionOf(view: View): readonly ClusterConditionOf<"HistoryCompacted">[] {
  const type = "HistoryCompacted";
  const { cluster, nowMs } = view.observation;
  if (cluster.spec.options.autoCompaction !== undefined) {
    return [{ type, isTrue: true, reason: "Automatic", message: "spec.options.autoCompaction is set" }];
  }
  if (compactsNearQuota(cluster)) {
    return [
      { type, isTrue: true, reason: "Automatic", message: "the members compact the history near the quota" },
    ];
  }
  const probe = view.leader?.probe;
  const { compaction } = compactionRecordOf(view);
  if (probe?.history === undefined || compaction === undefined) return lastConditionOf(view);
  const { revision, compactRevision, keyCount } = probe.history;
  const isHalfFull = probe.dbQuotaBytes > 0 && probe.dbInUseBytes > probe.dbQuotaBytes / 2;
  if (revision - compactRevision - keyCount < (isHalfFull ? warnRevisionsHalfFull : warnRevisions)) {
    return [{ type, isTrue: true, reason: "Small", message: "there is little history to compact" }];
  }
  if (compactRevision > 0 && nowMs - Date.parse(compaction.since) < compactionOverdueMs) {
    return [
      { type, isTrue: true, reason: "Compacted", message: "the history was compacted within the last hour" },
    ];
  }
  const when =
    compactRevision === 0 ? "has never been compacted" : `has not been compacted since ${compaction.since}`;
  const message =
    `the history ${when}, and will grow until the storage quota blocks all writes: set ` +
    "spec.options.autoCompaction";
  return [{ type, isTrue: false, reason: "NotCompacted", message }];
}

/** Returns the previous HistoryCompacted condition, which is kept while there is no leader. */
function lastConditionOf({ observation }: View): readonly ClusterConditionOf<"HistoryCompacted">[] {
  const type = "HistoryCompacted";
  const last = conditionOf(observation.cluster, type);
  const reason = clusterReasons[type].find((one) => one === last?.reason && one !== "Automatic");
  if (last === undefined || reason === undefined) return [];
  return [{ type, isTrue: last.status === "True", reason, message: last.message }];
}
