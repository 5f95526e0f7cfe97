// The table of all flags: etcd's names and defaults, and what this member does with each flag. A flag can also be set
// by an environment variable (ETCD_ and the name in upper snake case) and by a key of the configuration file.

import { discoveryFlags } from "./discovery-flags.ts";
import { type FeatureGate, featureGates } from "./feature-gates.ts";
import { choice, type FlagSpec, flag, inert, refused } from "./flag-spec.ts";
import { securityFlags } from "./security-flags.ts";

/** Returns an older name of a flag, which has the kind, default and support of the current one. */
function older(name: string, current: FlagSpec): FlagSpec {
  return { ...current, name, aliasOf: current.name, about: `Older name of --${current.name}.` };
}

function olderGate(name: string, gate: FeatureGate): FlagSpec {
  const { default: standard, support } = featureGates[gate];
  const about = `Older form of --feature-gates=${gate}=true|false.`;
  return { name, kind: "boolean", default: String(standard), support, about, gate };
}

const otherFormat = "the store and the write-ahead log of etcdlike have no such setting";
const removedFromEtcd = "etcd accepts it and does nothing with it";

const memberFlags: readonly FlagSpec[] = [
  flag("name", "string", "default", "Name of this member."),
  flag("data-dir", "string", "", "Path of the data directory. Empty means NAME.etcd."),
  flag(
    "wal-dir",
    "string",
    "",
    "Folder of the write-ahead log. Empty means member/wal in the data directory.",
  ),
  flag(
    "snapshot-count",
    "uint",
    "10000",
    "Number of applied entries after which the member makes a new snapshot and shortens its log.",
  ),
  flag(
    "snapshot-catchup-entries",
    "uint",
    "5000",
    "Number of entries older than the snapshot that stay in memory for slow followers.",
  ),
  flag(
    "v2-deprecation",
    "string",
    "write-only",
    "With write-only-skip-check, v2 data in a snapshot of etcd 3.5 is dropped instead of rejected. Other values have no effect.",
  ),
  flag("heartbeat-interval", "uint", "100", "Milliseconds between two heartbeats of the leader."),
  flag(
    "election-timeout",
    "uint",
    "1000",
    "Milliseconds without a heartbeat after which a member starts an election.",
  ),
  flag(
    "initial-election-tick-advance",
    "boolean",
    "true",
    "Start the first election after a start earlier than --election-timeout says.",
  ),
  flag(
    "pre-vote",
    "boolean",
    "true",
    "Ask whether an election can be won before starting it, so that a returning member disturbs no leader.",
  ),
  flag(
    "quota-backend-bytes",
    "int",
    "0",
    "Size of the store in bytes at which the NOSPACE alarm stops writes. 0 means 2 GiB, a negative value no limit.",
  ),
  flag("max-txn-ops", "uint", "128", "Largest number of operations in a transaction."),
  flag("max-request-bytes", "uint", "1572864", "Largest size of a client's request in bytes."),
  flag("max-learners", "int", "1", "Largest number of learners in the cluster."),
  flag(
    "backend-batch-interval",
    "duration",
    "0s",
    "Time between two flushes of applied changes to the store's file. 0 means 100ms.",
  ),
  inert(
    "backend-batch-limit",
    "int",
    "0",
    "a flush of the store is limited by its bytes, not by a number of operations",
  ),
  flag(
    "compaction-batch-limit",
    "int",
    "0",
    "Largest number of revisions that a compaction removes without a pause. 0 means 1000.",
  ),
  flag(
    "compaction-sleep-interval",
    "duration",
    "0s",
    "Pause between two slices of a compaction. 0 means as long as the slice took, less while nobody writes, and at most 10ms.",
  ),
  choice(
    "auto-compaction-mode",
    "periodic",
    ["periodic", "revision"],
    "Whether --auto-compaction-retention is a time (periodic) or a number of revisions (revision).",
  ),
  flag(
    "auto-compaction-retention",
    "string",
    "0",
    "History that automatic compaction keeps: hours, a duration such as 30m, or a number of revisions. 0 turns it off.",
  ),
  flag(
    "watch-progress-notify-interval",
    "duration",
    "0s",
    "Time after which an idle watcher that asked for it gets a progress notification. 0 means 10m.",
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
    "Log a warning when a unary call takes longer than this.",
  ),
  flag(
    "feature-gates",
    "gates",
    "",
    "Feature gates to turn on or off, as a comma-separated list of NAME=true|false.",
  ),
  flag(
    "unsafe-no-fsync",
    "boolean",
    "false",
    "Never sync files to the disk. Unsafe: a power failure can lose or damage data.",
  ),
  flag(
    "force-new-cluster",
    "boolean",
    "false",
    "Start a new cluster that has this member only and keeps its data. For a cluster that lost its quorum.",
  ),
  refused("memory-mlock", "boolean", "false", "locking memory is not built yet"),
  flag(
    "bootstrap-defrag-threshold-megabytes",
    "uint",
    "0",
    "Defragment at the start when that many megabytes can be freed at least. 0 never does.",
  ),
  flag(
    "corrupt-check-time",
    "duration",
    "0s",
    "Time between two checks that all members have the same data. 0 turns the checks off.",
  ),
  flag(
    "compact-hash-check-time",
    "duration",
    "1m0s",
    "Time between two checks that compactions left the same data on all members.",
  ),
  inert(
    "downgrade-check-time",
    "duration",
    "5s",
    "a downgrade ends when a member of the older release becomes the leader",
  ),
];

const listenerFlags: readonly FlagSpec[] = [
  flag(
    "listen-client-urls",
    "urls",
    "http://localhost:2379",
    "URLs on which this member listens for clients.",
  ),
  flag(
    "listen-client-http-urls",
    "urls",
    "",
    "URLs on which this member listens for HTTP clients. --listen-client-urls then serves gRPC only.",
  ),
  flag("listen-metrics-urls", "urls", "", "Additional URLs that serve /metrics and the health endpoints."),
  flag(
    "listen-peer-urls",
    "urls",
    "http://localhost:2380",
    "URLs on which this member listens for its peers.",
  ),
  flag(
    "max-concurrent-streams",
    "uint32",
    "4294967295",
    "Largest number of open streams on one client connection.",
  ),
  flag(
    "grpc-keepalive-min-time",
    "duration",
    "5s",
    "Shortest time between two keepalive pings of a client. A client that pings more often is disconnected.",
  ),
  flag(
    "grpc-keepalive-interval",
    "duration",
    "2h0m0s",
    "Idle time after which the member pings a client. 0 turns these pings off.",
  ),
  flag(
    "grpc-keepalive-timeout",
    "duration",
    "20s",
    "Time without an answer to a ping after which the member closes the connection.",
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
    "Time without data from a peer after which the connection to it is closed.",
  ),
  flag(
    "raft-write-timeout",
    "duration",
    "5s",
    "Time after which the connection to a peer is closed when the peer takes no data.",
  ),
  flag("enable-grpc-gateway", "boolean", "true", "Serve the API as JSON over HTTP under /v3/."),
  flag(
    "cors",
    "words",
    "*",
    "Origins from which browsers may call the HTTP endpoints (CORS), comma separated. * allows all.",
  ),
  flag(
    "host-whitelist",
    "names",
    "*",
    "Host names that HTTP requests may be addressed to while the listener has no TLS, comma separated. * allows all.",
  ),
];

const clusterFlags: readonly FlagSpec[] = [
  flag(
    "initial-advertise-peer-urls",
    "urls",
    "http://localhost:2380",
    "Peer URLs at which the other members reach this member.",
  ),
  flag(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "Client URLs that the cluster tells its clients for this member.",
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
    "new to start a new cluster, existing to join a running one.",
  ),
  flag(
    "initial-cluster-token",
    "string",
    "etcd-cluster",
    "Text from which the cluster id is computed. Give each cluster its own, so that members of two clusters never mix.",
  ),
  flag(
    "strict-reconfig-check",
    "boolean",
    "true",
    "Refuse membership changes that could cost the cluster its quorum.",
  ),
];

const observabilityFlags: readonly FlagSpec[] = [
  flag(
    "log-level",
    "string",
    "info",
    "Lowest level that is logged: debug, info, warn, error, panic or fatal.",
  ),
  flag("log-format", "string", "json", "Format of the log lines: json or console."),
  flag(
    "log-outputs",
    "words",
    "default",
    "Where log lines go, comma separated: default, stderr, stdout, paths of files, or systemd/journal alone.",
  ),
  flag("logger", "string", "zap", "Kind of logger. zap is the only one."),
  flag(
    "enable-log-rotation",
    "boolean",
    "false",
    "Put the log file aside when it is full. --log-outputs must name exactly one file.",
  ),
  flag(
    "log-rotation-config-json",
    "string",
    '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    "Size in MiB at which the log file is full, days and number of old files to keep (0 keeps all), whether their names have the local time, and whether they are compressed.",
  ),
  choice(
    "metrics",
    "basic",
    ["basic", "extensive"],
    "Detail of the metrics. extensive adds histograms of call durations.",
  ),
  flag(
    "enable-pprof",
    "boolean",
    "false",
    "Serve profiles for go tool pprof under /debug/pprof/ on the client URLs. --log-level=debug does so, too.",
  ),
  flag(
    "enable-distributed-tracing",
    "boolean",
    "false",
    "Send a span of each traced call to a collector of OpenTelemetry (OTLP over gRPC).",
  ),
  flag("distributed-tracing-address", "string", "localhost:4317", "Host and port of the collector."),
  flag("distributed-tracing-service-name", "string", "etcd", "Name of the service that the spans belong to."),
  flag(
    "distributed-tracing-instance-id",
    "string",
    "",
    "Id of this member among the instances of the service.",
  ),
  flag(
    "distributed-tracing-sampling-rate",
    "int",
    "0",
    "Number of calls of a million that begin a trace. A call that belongs to a trace is sampled as that trace is.",
  ),
];

/** Flags that etcd does not have. */
const ownFlags: readonly FlagSpec[] = [
  // etcd has these two only in the configuration file.
  flag(
    "client-cert-allowed-cn",
    "names",
    "",
    "Common names of which a client certificate must have one, comma separated.",
  ),
  flag(
    "client-skip-client-san-verification",
    "boolean",
    "false",
    "Do not check on --listen-metrics-urls that a client connects from an address that its certificate names.",
  ),
  flag(
    "auto-promote",
    "boolean",
    "false",
    "While this member leads, promote each learner to a voter once it has caught up.",
  ),
  flag(
    "exit-on-cluster-mismatch",
    "boolean",
    "false",
    "Exit when a peer belongs to another cluster than this member, instead of waiting for peers of the same cluster.",
  ),
  flag(
    "strict-learner-check",
    "boolean",
    "true",
    "Refuse to add even a learner while the loss of one more voter would cost the quorum. Needs --strict-reconfig-check.",
  ),
  flag(
    "termination-log",
    "string",
    "",
    "File to which a member that exits with an error writes the reason, as one line of JSON. Empty means /dev/termination-log if that file exists.",
  ),
  flag(
    "wal-segment-bytes",
    "uint",
    "64000000",
    "Size in bytes at which a new file of the write-ahead log is begun.",
  ),
];

const inertFlags: readonly FlagSpec[] = [
  inert("max-wals", "uint", "5", otherFormat),
  inert("max-snapshots", "uint", "5", otherFormat),
  inert("backend-bbolt-freelist-type", "string", "map", otherFormat),
  inert("enable-v2", "boolean", "false", removedFromEtcd),
  inert("discovery-proxy", "string", "", removedFromEtcd),
  inert("discovery-fallback", "string", "exit", removedFromEtcd),
  inert("proxy", "string", "off", removedFromEtcd),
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
  ].map((name) => inert(name, "ignored", "", removedFromEtcd)),
];

const currentFlags: readonly FlagSpec[] = [
  ...memberFlags,
  ...listenerFlags,
  ...clusterFlags,
  ...discoveryFlags,
  ...securityFlags,
  ...observabilityFlags,
  ...ownFlags,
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

const olderFlags: readonly FlagSpec[] = [
  ...currentFlags
    .filter((spec) => experimental.includes(spec.name))
    .map((spec) => older(`experimental-${spec.name}`, spec)),
  olderGate("experimental-initial-corrupt-check", "InitialCorruptCheck"),
  olderGate("experimental-compact-hash-check-enabled", "CompactHashCheck"),
  olderGate("experimental-txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),
  olderGate("experimental-enable-lease-checkpoint", "LeaseCheckpoint"),
  olderGate("experimental-enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
  olderGate("experimental-stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
];

const configFile: FlagSpec = flag(
  "config-file",
  "string",
  "",
  "YAML file with the configuration. All other flags and environment variables are then ignored.",
);

export const flagTable: ReadonlyMap<string, FlagSpec> = new Map(
  [configFile, ...currentFlags, ...inertFlags, ...olderFlags].map((spec) => [spec.name, spec]),
);

export function environmentName(flagName: string): string {
  return `ETCD_${flagName.toUpperCase().replaceAll("-", "_")}`;
}

/** Every flag once, in the order in which --help and the documentation show them. */
export const flagGroups: readonly (readonly [title: string, specs: readonly FlagSpec[]])[] = [
  ["Member", [configFile, ...memberFlags]],
  ["Listeners", listenerFlags],
  ["Cluster", clusterFlags],
  ["Discovery", discoveryFlags],
  ["Security", securityFlags],
  ["Logs and metrics", observabilityFlags],
  ["Own options", ownFlags],
  ["Accepted without effect", inertFlags],
  ["Older names", olderFlags],
];
