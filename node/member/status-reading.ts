// Reads the values of a member's status metrics.

import type { ServingReplica } from "../core/replica/replica.ts";
import { writeStages } from "../core/replica/stall-monitor.ts";
import { noNode } from "../lib/ids.ts";
import type { StatusReading } from "../observe/status.ts";
import { alarmName } from "../wire/alarm-text.ts";
import type { StoreChecker } from "./corruption/store-checker.ts";

export function statusReading(replica: ServingReplica, checker: StoreChecker): StatusReading {
  const { store, hub } = replica;
  const { sizeBytes, sizeInUseBytes } = replica.sizes;
  return {
    memberId: replica.nodeId,
    memberIds: replica.members.list().map(({ id }) => id),
    removedIds: replica.members.removedIds,
    alarms: replica.applier.alarms
      .raised()
      .map((alarm) => ({ memberId: alarm.memberID, alarm: alarmName(alarm) })),
    serverVersion: replica.compatibleVersion,
    clusterVersion: replica.members.clusterVersion?.split(".").slice(0, 2).join("."),
    hasLeader: replica.leader !== noNode,
    isLeader: replica.isLeader,
    isLearner: replica.isLearner,
    isInstalling: replica.isInstalling,
    isDefragmenting: replica.maintenance.defragmenter.isInProgress,
    committedIndex: replica.committedIndex,
    appliedIndex: replica.appliedIndex,
    lastLogEntry: replica.lastLogEntry,
    pendingProposals: replica.writes.pendingCount,
    stalls: writeStages.map((stage) => ({ stage, stalledMs: replica.stalls.stalledMs(stage) })),
    quotaBackendBytes: replica.maintenance.space.reportedQuotaBytes,
    dbSizeBytes: sizeBytes,
    dbSizeInUseBytes: sizeInUseBytes,
    openReadTransactions: store.pins.count,
    storeCheck: checker.last,
    currentRevision: store.currentRevision,
    compactRevision: store.compactRevision,
    keyCount: store.keyCount,
    watchStreams: hub.streams.size,
    watchers: hub.watcherCount,
    slowWatchers: hub.laggingCount,
    pendingEvents: [...hub.streams].reduce((sum, stream) => sum + stream.pendingEventCount, 0),
    authRevision: replica.applier.auth.revision,
  };
}
