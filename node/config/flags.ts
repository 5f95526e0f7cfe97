// The table of all flags: etcd's names and defaults, and what this member does with each flag. A flag can also be set
// by an environment variable (ETCD_ and the name in upper snake case) and by a key of the configuration file.

import { discoveryFlags } from "./discovery-flags.ts";
import { type FeatureGate, featureGates } from "./feature-gates.ts";
import { choice, type FlagSpec, flag, inert, unsupported } from "./flag-spec.ts";
import { auditFlags, observabilityFlags } from "./observability-flags.ts";
import { secondaryPeerFlags, securityFlags } from "./security-flags.ts";

/** Returns a deprecated alias, which has the kind, default and support of the current flag. */
function alias(name: string, current: FlagSpec): FlagSpec {
  return { ...current, name, aliasOf: current.name, about: `Deprecated alias of --${current.name}.` };
}

function gateAlias(name: string, gate: FeatureGate): FlagSpec {
  const { default: fallback, support } = featureGates[gate];
  const about = `Deprecated form of --feature-gates=${gate}=true|false.`;
  return { name, kind: "boolean", default: String(fallback), support, about, gate };
}

const noEquivalentReason = "etcdlike's store and WAL have no equivalent setting";
const ignoredByEtcd = "etcd also ignores it";

const memberFlags: readonly FlagSpec[] = [
  flag("name", "string", "default", "Name of this member."),
  flag("data-dir", "string", "", "Path to the data directory. If empty, NAME.etcd is used."),
  flag(
    "wal-dir",
    "string",
    "",
    "Path to a dedicated WAL directory. If empty, member/wal in the data directory is used.",
  ),
  flag(
    "snapshot-count",
    "uint",
    "10000",
    "Number of applied entries after which the member takes a snapshot and truncates its Raft log.",
  ),
  flag(
    "snapshot-catchup-entries",
    "uint",
    "5000",
    "Number of Raft entries kept in memory after a snapshot, so that slow followers can catch up.",
  ),
  flag(
    "v2-deprecation",
    "string",
    "write-only",
    "With write-only-skip-check, v2 data in a snapshot of etcd 3.5 is dropped instead of rejected. Other values have no effect.",
  ),
  flag("heartbeat-interval", "uint", "100", "Interval between the leader's heartbeats, in milliseconds."),
  flag(
    "election-timeout",
    "uint",
    "1000",
    "Time without a heartbeat, in milliseconds, after which a member starts an election.",
  ),
  flag(
    "initial-election-tick-advance",
    "boolean",
    "true",
    "Shorten the first election timeout after startup, so that a leader is elected sooner.",
  ),
  flag(
    "pre-vote",
    "boolean",
    "true",
    "Enable Raft pre-vote: a member checks that it can win an election before starting one, so that a rejoining member does not disrupt the leader.",
  ),
  flag(
    "quota-backend-bytes",
    "int",
    "0",
    "Store size in bytes at which the NOSPACE alarm is raised and writes are rejected. 0 means 2 GiB; a negative value disables the quota.",
  ),
  flag("max-txn-ops", "uint", "128", "Maximum number of operations in a transaction."),
  flag("max-request-bytes", "uint", "1572864", "Maximum size of a client request, in bytes."),
  flag("max-learners", "int", "1", "Maximum number of learners in the cluster."),
  flag(
    "backend-batch-interval",
    "duration",
    "0s",
    "Interval at which applied changes are flushed to the store's file. 0 means 100ms, up to 500ms under a light, steady load, and up to 1s while the member's main thread is busy.",
  ),
  inert(
    "backend-batch-limit",
    "int",
    "0",
    "flushes of the store are limited by size in bytes, not by the number of operations",
  ),
  flag(
    "compaction-batch-limit",
    "int",
    "0",
    "Maximum number of revisions that a compaction deletes in one batch. 0 means 1000.",
  ),
  flag(
    "compaction-sleep-interval",
    "duration",
    "0s",
    "Pause between compaction batches. With 0, a compaction takes a part of the time while clients write, and runs at full speed if a request waits for it.",
  ),
  choice(
    "auto-compaction-mode",
    "periodic",
    ["periodic", "revision"],
    "How --auto-compaction-retention is interpreted: as a duration (periodic) or as a number of revisions (revision).",
  ),
  flag(
    "auto-compaction-retention",
    "string",
    "0",
    "How much history automatic compaction keeps: a number of hours, a duration such as 30m, or a number of revisions. 0 disables automatic compaction.",
  ),
  flag(
    "watch-progress-notify-interval",
    "duration",
    "0s",
    "Interval between progress notifications to idle watchers that requested them. 0 means 10m.",
  ),
  flag(
    "warning-apply-duration",
    "duration",
    "100ms",
    "Log a warning when applying a request takes longer than this.",
  ),
  flag(
    "warning-unary-request-duration",
    "duration",
    "300ms",
    "Log a warning when a unary request takes longer than this.",
  ),
  flag(
    "feature-gates",
    "gates",
    "",
    "Comma-separated list of feature gates to enable or disable, each as NAME=true|false.",
  ),
  flag(
    "unsafe-no-fsync",
    "boolean",
    "false",
    "Disable fsync. This is unsafe: a power failure can lose or corrupt data.",
  ),
  flag(
    "force-new-cluster",
    "boolean",
    "false",
    "Start a new single-member cluster from this member's data. Use it to recover a cluster that has lost quorum.",
  ),
  unsupported("memory-mlock", "boolean", "false", "the member cannot lock its memory with mlock"),
  flag(
    "bootstrap-defrag-threshold-megabytes",
    "uint",
    "0",
    "Defragment the store at startup if that frees at least this many megabytes. 0 disables it.",
  ),
  flag(
    "corrupt-check-time",
    "duration",
    "0s",
    "Interval between corruption checks, which compare the data of all members. 0 disables them.",
  ),
  flag(
    "compact-hash-check-time",
    "duration",
    "1m0s",
    "Interval between checks that compare the compaction hashes of all members.",
  ),
  inert(
    "downgrade-check-time",
    "duration",
    "5s",
    "a downgrade completes when a member running the older release becomes the leader",
  ),
];

const listenerFlags: readonly FlagSpec[] = [
  flag(
    "listen-client-urls",
    "urls",
    "http://localhost:2379",
    "Comma-separated list of URLs to listen on for client traffic.",
  ),
  flag(
    "listen-client-http-urls",
    "urls",
    "",
    "Comma-separated list of URLs to listen on for HTTP client traffic. If set, --listen-client-urls serves only gRPC.",
  ),
  flag(
    "listen-metrics-urls",
    "urls",
    "",
    "Comma-separated list of additional URLs that serve /metrics and the health endpoints.",
  ),
  flag(
    "listen-peer-urls",
    "urls",
    "http://localhost:2380",
    "Comma-separated list of URLs to listen on for peer traffic.",
  ),
  flag(
    "max-concurrent-streams",
    "uint32",
    "4294967295",
    "Maximum number of concurrent streams on each client connection.",
  ),
  flag(
    "grpc-keepalive-min-time",
    "duration",
    "5s",
    "Minimum interval between a client's keepalive pings. A client that pings more often is disconnected.",
  ),
  flag(
    "grpc-keepalive-interval",
    "duration",
    "2h0m0s",
    "Idle time after which the member pings a client. 0 disables these pings.",
  ),
  flag(
    "grpc-keepalive-timeout",
    "duration",
    "20s",
    "Time to wait for the response to a ping before closing the connection.",
  ),
  flag(
    "socket-reuse-port",
    "boolean",
    "false",
    "Set SO_REUSEPORT on listeners, so that several processes can share a port.",
  ),
  inert("socket-reuse-address", "boolean", "false", "SO_REUSEADDR is always set on listeners"),
  flag(
    "raft-read-timeout",
    "duration",
    "5s",
    "Read timeout of peer connections: a connection is closed when the peer sends no data for this long.",
  ),
  flag(
    "raft-write-timeout",
    "duration",
    "5s",
    "Write timeout of peer connections: a connection is closed when the peer accepts no data for this long.",
  ),
  flag(
    "enable-grpc-gateway",
    "boolean",
    "true",
    "Enable the gRPC gateway, which serves the API as JSON over HTTP under /v3/.",
  ),
  flag(
    "cors",
    "words",
    "*",
    "Comma-separated list of origins allowed to make cross-origin (CORS) requests. * allows all origins.",
  ),
  flag(
    "host-whitelist",
    "names",
    "*",
    "Comma-separated list of host names accepted in HTTP requests on listeners without TLS. * allows all hosts.",
  ),
];

const clusterFlags: readonly FlagSpec[] = [
  flag(
    "initial-advertise-peer-urls",
    "urls",
    "http://localhost:2380",
    "Comma-separated list of this member's peer URLs to advertise to the other members.",
  ),
  flag(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "Comma-separated list of this member's client URLs to advertise to clients.",
  ),
  flag(
    "initial-cluster",
    "string",
    "default=http://localhost:2380",
    "Members of the cluster when this member first starts, as a comma-separated list of NAME=URL.",
  ),
  choice(
    "initial-cluster-state",
    "new",
    ["new", "existing"],
    "Use new to bootstrap a new cluster, or existing to join a running one.",
  ),
  flag(
    "initial-cluster-token",
    "string",
    "etcd-cluster",
    "Token from which the cluster ID is derived. Use a unique token for each cluster, so that members cannot join the wrong one.",
  ),
  flag(
    "strict-reconfig-check",
    "boolean",
    "true",
    "Reject membership changes that could cause a loss of quorum.",
  ),
];

const etcdlikeFlags: readonly FlagSpec[] = [
  // etcd accepts the next two settings only in the configuration file.
  flag(
    "client-cert-allowed-cn",
    "names",
    "",
    "Comma-separated list of allowed common names (CN). A client certificate must have one of them.",
  ),
  flag(
    "client-skip-client-san-verification",
    "boolean",
    "false",
    "On --listen-metrics-urls, skip checking a client's address against the subject alternative names (SAN) in its certificate.",
  ),
  choice(
    "compatible-version",
    "3.6",
    ["3.6", "3.7"],
    "The cluster version rises to 3.7 once every member has 3.7 here. A cluster whose data are at 3.7 stays there without this flag.",
  ),
  flag(
    "quota-counts-padding",
    "boolean",
    "false",
    "Count the unused space in the last page of each large value in the database size, so that the quota bounds the file on disk. By default, a value counts with its size in etcd's file.",
  ),
  flag(
    "compact-near-quota",
    "boolean",
    "false",
    "When the store nears its quota, compact the oldest history, defragment one member at a time, and disarm a NOSPACE alarm whose cause is gone. Set it on all members.",
  ),
  flag(
    "prefix-quota-file",
    "string",
    "",
    "A YAML list of storage limits, such as - {prefix: /a/, bytes: 10MiB, keys: 1000}. It is reloaded when it changes. Give all members the same list.",
  ),
  flag(
    "leader-priority",
    "uint32",
    "0",
    "The leader transfers leadership to a healthy voter with a higher priority.",
  ),
  flag(
    "leader-priority-file",
    "string",
    "",
    "A file with the leader priority, which is reloaded when it changes. While it is empty, --leader-priority applies.",
  ),
  flag(
    "auto-promote",
    "boolean",
    "false",
    "While this member is the leader, promote each learner to a voter once it has caught up.",
  ),
  flag(
    "exit-on-cluster-mismatch",
    "boolean",
    "false",
    "Exit when a peer belongs to a different cluster, instead of waiting for peers of this member's cluster.",
  ),
  flag(
    "strict-learner-check",
    "boolean",
    "true",
    "Also reject adding a learner while losing one more voter would cause a loss of quorum. Requires --strict-reconfig-check.",
  ),
  flag(
    "membership-manager",
    "string",
    "",
    "If set, reject requests to add, remove or promote a member with an error that includes this text, unless they have the header `etcdlike-membership-override: true`.",
  ),
  ...secondaryPeerFlags,
  flag(
    "termination-log",
    "string",
    "",
    "File to which the member writes the reason, as one line of JSON, when it exits with an error. If empty, /dev/termination-log is used if it exists.",
  ),
  flag(
    "wal-segment-bytes",
    "uint",
    "64000000",
    "Size in bytes at which the member starts a new WAL segment file.",
  ),
];

const inertFlags: readonly FlagSpec[] = [
  inert("max-wals", "uint", "5", noEquivalentReason),
  inert("max-snapshots", "uint", "5", noEquivalentReason),
  inert("backend-bbolt-freelist-type", "string", "map", noEquivalentReason),
  inert("enable-v2", "boolean", "false", ignoredByEtcd),
  inert("discovery-proxy", "string", "", ignoredByEtcd),
  inert("discovery-fallback", "string", "exit", ignoredByEtcd),
  inert("proxy", "string", "off", ignoredByEtcd),
  ...[
    "cluster-active-size",
    "cluster-remove-delay",
    "cluster-sync-interval",
    "config",
    "force",
    "max-result-buffer",
    "max-retry-attempts",
    "peer-heartbeat-interval",
    "peer-election-timeout",
    "retry-interval",
    "snapshot",
    "test.coverprofile",
    "test.outputdir",
    "v",
    "vv",
  ].map((name) => inert(name, "ignored", "", ignoredByEtcd)),
];

const currentFlags: readonly FlagSpec[] = [
  ...memberFlags,
  ...listenerFlags,
  ...clusterFlags,
  ...discoveryFlags,
  ...securityFlags,
  ...observabilityFlags,
  ...etcdlikeFlags,
  ...auditFlags,
];

const experimental = [
  "corrupt-check-time",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "watch-progress-notify-interval",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "bootstrap-defrag-threshold-megabytes",
  "max-learners",
  "downgrade-check-time",
  "memory-mlock",
  "snapshot-catchup-entries",
  "peer-skip-client-san-verification",
  "enable-distributed-tracing",
  "distributed-tracing-address",
  "distributed-tracing-service-name",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
];

const aliasFlags: readonly FlagSpec[] = [
  ...currentFlags
    .filter((spec) => experimental.includes(spec.name))
    .map((spec) => alias(`experimental-${spec.name}`, spec)),
  gateAlias("experimental-initial-corrupt-check", "InitialCorruptCheck"),
  gateAlias("experimental-compact-hash-check-enabled", "CompactHashCheck"),
  gateAlias("experimental-txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),
  gateAlias("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
  gateAlias("experimental-enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
  gateAlias("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
];

const configFile: FlagSpec = flag(
  "config-file",
  "string",
  "",
  "Path to a YAML configuration file. If set, all other flags and environment variables are ignored.",
);

export const flagTable: ReadonlyMap<string, FlagSpec> = new Map(
  [configFile, ...currentFlags, ...inertFlags, ...aliasFlags].map((spec) => [spec.name, spec]),
);

export function environmentName(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll("-", "_")}`;
}

/** The flags by group, in the order in which --help and the documentation show them. */
export const flagGroups: readonly (readonly [title: string, specs: readonly FlagSpec[]])[] = [
  ["Member", [configFile, ...memberFlags]],
  ["Listeners", listenerFlags],
  ["Cluster", clusterFlags],
  ["Discovery", discoveryFlags],
  ["Security", securityFlags],
  ["Logging, metrics and tracing", observabilityFlags],
  ["Specific to etcdlike", etcdlikeFlags],
  ["Audit log, specific to etcdlike", auditFlags],
  ["Ignored flags", inertFlags],
  ["Deprecated aliases", aliasFlags],
];
