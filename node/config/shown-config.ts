// Formats the configuration for the startup log line, with the same field names, order and formats as etcd.

import { formatDuration } from "../lib/text/duration.ts";
import type { AutoCompaction, MemberConfig } from "./member-config.ts";
import type { EndpointUrl } from "./values.ts";

export function configLogFields(config: MemberConfig): Readonly<Record<string, unknown>> {
  return {
    name: config.name,
    "data-dir": config.dataDir,
    "wal-dir": config.walDir ?? "",
    "force-new-cluster": config.forceNewCluster,
    "heartbeat-interval": formatDuration(config.heartbeatIntervalMs),
    "election-timeout": formatDuration(config.electionTimeoutMs),
    "initial-election-tick-advance": config.initialElectionTickAdvance,
    "snapshot-count": config.snapshotCount,
    "snapshot-catchup-entries": config.snapshotCatchupEntries,
    ...urlLogFields(config),
    cors: config.corsOrigins,
    "host-whitelist": config.hostWhitelist,
    "initial-cluster": config.initialCluster
      .map(({ name, url }) => `${name}=${url}`)
      .sort()
      .join(),
    "initial-cluster-state": config.initialClusterState,
    "initial-cluster-token": config.initialClusterToken,
    "quota-backend-bytes": config.quotaBackendBytes ?? -1,
    "max-request-bytes": config.maxRequestBytes,
    "max-concurrent-streams": config.maxConcurrentStreams,
    "pre-vote": config.preVote,
    "initial-corrupt-check": config.featureGates.InitialCorruptCheck,
    "corrupt-check-time-interval": formatDuration(config.corruptCheckTimeMs),
    "compact-check-time-interval": formatDuration(config.compactHashCheckTimeMs),
    "auto-compaction-mode": config.autoCompaction?.mode ?? "periodic",
    "auto-compaction-retention": formatDuration(retentionMs(config.autoCompaction)),
    "max-learners": config.learnersMax,
    // etcd reports only these two values, regardless of the flag.
    "v2-deprecation": config.skipsV2Check ? "write-only-skip-check" : "write-only",
  };
}

export function urlLogFields(config: MemberConfig): Readonly<Record<string, unknown>> {
  return {
    "initial-advertise-peer-urls": config.initialAdvertisePeerUrls,
    "listen-peer-urls": texts(config.listenPeerUrls),
    "advertise-client-urls": config.advertiseClientUrls,
    "listen-client-urls": texts(config.listenClientUrls),
    "listen-metrics-urls": texts(config.listenMetricsUrls),
  };
}

/** Returns the fields of etcd's lines about its shutdown. */
export function identityLogFields(config: MemberConfig): Readonly<Record<string, unknown>> {
  return {
    name: config.name,
    "data-dir": config.dataDir,
    "advertise-peer-urls": config.initialAdvertisePeerUrls,
    "advertise-client-urls": config.advertiseClientUrls,
  };
}

function texts(urls: readonly EndpointUrl[]): readonly string[] {
  return urls.map(({ text }) => text);
}

/** etcd stores a revision count as a duration of that many nanoseconds. */
function retentionMs(compaction: AutoCompaction | undefined): number {
  if (compaction === undefined) return 0;
  return compaction.mode === "periodic" ? compaction.retentionMs : compaction.retentionRevisions / 1e6;
}
