// Turns settings into one typed configuration of a member, with etcd's checks and error texts.

import { formatDuration } from "../lib/text/duration.ts";
import { redactText } from "../lib/text/redact.ts";
import type { DataVersion } from "../lib/version.ts";
import { type AuditConfig, buildAudit } from "./audit-config.ts";
import { buildDiscovery, type Discovery } from "./discovery-config.ts";
import type { FeatureGates } from "./feature-gates.ts";
import { defaultOf, reader } from "./flag-reader.ts";
import { buildLogConfig, type LogConfig } from "./log-config.ts";
import type { SameUrls } from "./same-urls.ts";
import { buildSecondaryPeers, type SecondaryPeers } from "./secondary-peers.ts";
import { ConfigError, type Notice, type Settings } from "./sources.ts";
import { buildGates, checkSupport } from "./support.ts";
import { buildClientTls, buildPeerTls, type TlsConfig } from "./tls-config.ts";
import { buildTracing, type TracingConfig } from "./tracing-config.ts";
import { type EndpointUrl, isBindable, parseGoDurationMs, parseUrls, withLowerScheme } from "./values.ts";

export type AutoCompaction =
  | { readonly mode: "periodic"; readonly retentionMs: number }
  | { readonly mode: "revision"; readonly retentionRevisions: number };

export interface InitialMember {
  readonly name: string;
  readonly url: string;
}

export interface MemberConfig {
  readonly name: string;
  readonly dataDir: string;
  /** The WAL directory; undefined when it is inside the data directory. */
  readonly walDir: string | undefined;
  readonly walSegmentBytes: number;
  /** False with --unsafe-no-fsync. A power failure then loses acknowledged writes and may corrupt the data directory. */
  readonly syncs: boolean;

  readonly listenClientUrls: readonly EndpointUrl[];
  /** The URLs for HTTP client traffic. If any are set, `listenClientUrls` serve only gRPC. */
  readonly listenClientHttpUrls: readonly EndpointUrl[];
  readonly listenMetricsUrls: readonly EndpointUrl[];
  readonly listenPeerUrls: readonly EndpointUrl[];
  readonly advertiseClientUrls: readonly string[];
  readonly initialAdvertisePeerUrls: readonly string[];
  /** The members in --initial-cluster, in the given order. They are used to bootstrap a new member. */
  readonly initialCluster: readonly InitialMember[];
  /** The discovery settings for bootstrapping; undefined when `initialCluster` lists the members. */
  readonly discovery: Discovery | undefined;
  readonly initialClusterToken: string;
  readonly initialClusterState: "new" | "existing";
  readonly learnersMax: number;
  readonly wantedDataVersion: DataVersion;
  readonly autoPromote: boolean;
  readonly quotaCountsPadding: boolean;
  readonly compactNearQuota: boolean;
  readonly leaderPriority: number;
  /** The paths of two files that are reloaded; empty if not set. */
  readonly leaderPriorityFile: string;
  readonly prefixQuotaFile: string;
  readonly exitOnClusterMismatch: boolean;
  readonly strictReconfigCheck: boolean;
  readonly strictLearnerCheck: boolean;
  readonly blockedPeerUrls: readonly string[];
  /** The name of the system that manages membership, such as an operator. Empty if any client may change it. */
  readonly membershipManager: string;
  readonly secondaryPeers: SecondaryPeers;
  readonly enableGrpcGateway: boolean;
  readonly forceNewCluster: boolean;
  /** Whether data of the v2 API is dropped instead of rejected. */
  readonly skipsV2Check: boolean;
  readonly raftReadTimeoutMs: number;
  readonly raftWriteTimeoutMs: number;

  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  readonly snapshotCount: number;
  readonly snapshotCatchupEntries: number;

  /** The backend quota; undefined if it is disabled. */
  readonly quotaBackendBytes: number | undefined;
  readonly backendBatchIntervalMs: number | undefined;
  readonly compactionBatchLimit: number;
  /** The pause between compaction batches; undefined if the flag is not set. */
  readonly compactionSleepIntervalMs: number | undefined;
  /** The automatic compaction settings; undefined if it is disabled. */
  readonly autoCompaction: AutoCompaction | undefined;

  readonly maxTxnOps: number;
  readonly maxRequestBytes: number;
  readonly maxConcurrentStreams: number;
  /** The minimum interval between a client's keepalive pings. Zero means no limit. */
  readonly grpcKeepaliveMinTimeMs: number;
  /** The idle time after which the member pings a client. Zero disables these pings. */
  readonly grpcKeepaliveIntervalMs: number;
  readonly grpcKeepaliveTimeoutMs: number;
  readonly socketReusePort: boolean;
  readonly corsOrigins: readonly string[];
  readonly hostWhitelist: readonly string[];

  readonly watchProgressNotifyIntervalMs: number;
  readonly warningApplyDurationMs: number;
  /** The interval of the periodic corruption check; zero disables it. */
  readonly corruptCheckTimeMs: number;
  /** The store is defragmented at startup only if that frees at least this many bytes; undefined means never. */
  readonly bootstrapDefragmentBytes: number | undefined;
  /** The interval of the compaction hash check. */
  readonly compactHashCheckTimeMs: number;
  readonly warningUnaryRequestDurationMs: number;
  readonly featureGates: FeatureGates;

  /** The value of --auth-token: the kind of tokens and its options, which may name files. */
  readonly authToken: string;
  /** The time after which an unused simple token expires; zero selects the default. */
  readonly authTokenTtlMs: number;
  readonly bcryptCost: number;
  /** If set, the member turns on authentication before it serves clients, and creates root with this password. */
  readonly rootPassword: string | undefined;

  readonly clientTls: TlsConfig;
  readonly peerTls: TlsConfig;

  readonly metrics: "basic" | "extensive";
  /** The destination of traces; undefined turns them off. */
  readonly tracing: TracingConfig | undefined;
  /** Whether /debug/pprof is served. */
  readonly enablePprof: boolean;
  readonly log: LogConfig;
  /** Undefined turns the audit log off. */
  readonly audit: AuditConfig | undefined;
  /** The file for the termination message. If undefined, /dev/termination-log is used if it exists. */
  readonly terminationLog: string | undefined;
}

const electionTimeoutMsMax = 50_000;
const quotaBytesDefault = 2 * 1024 * 1024 * 1024;
const progressIntervalMsMin = 100;
/** The minimum timeout of peer connections. etcd members send a keepalive on each stream 3 times in this period. */
const raftTimeoutMsMin = 5_000;
const hourMs = 3_600_000;

/** The cap on --max-request-bytes. A larger entry would exceed etcd's 512 MiB limit on peer messages. */
const requestBytesMax = 511 * 1024 * 1024;

function checkRequestBytes(bytes: number, notices: Notice[]): number {
  if (bytes <= requestBytesMax) return bytes;
  notices.push({
    level: "warn",
    message: "lowering --max-request-bytes to fit the maximum size of a peer message",
    fields: { "max-request-bytes": bytes, "request-bytes-max": requestBytesMax },
  });
  return requestBytesMax;
}

export interface ConfigSource {
  /** `buildConfig` adds its warnings about the settings here; the caller logs them. */
  readonly notices: Notice[];
  readonly isFile: boolean;
  readonly rootPassword?: string | undefined;
}

/** Builds and checks the whole configuration. Throws ConfigError with the text that etcd would log. */
export function buildConfig(
  settings: Settings,
  { notices, isFile, rootPassword }: ConfigSource,
): MemberConfig {
  const get = reader(settings);
  checkSupport(settings, notices);
  const featureGates = buildGates(settings, notices);

  const urls = (name: string): readonly EndpointUrl[] => {
    const given = get<readonly EndpointUrl[]>(name);
    // An empty string selects the default, as in etcd.
    return given.length > 0 ? given : (defaultOf(name) as readonly EndpointUrl[]);
  };
  const listenClientUrls = urls("listen-client-urls");
  const listenClientHttpUrls = urls("listen-client-http-urls");
  const listenMetricsUrls = urls("listen-metrics-urls");
  const listenPeerUrls = urls("listen-peer-urls");
  const advertiseClient = urls("advertise-client-urls");
  const advertisePeer = urls("initial-advertise-peer-urls");
  checkUrls([listenPeerUrls, listenClientUrls, listenClientHttpUrls, listenMetricsUrls], {
    advertiseClient,
    advertisePeer,
  });
  if (listenClientHttpUrls.length === 0) {
    notices.push({
      level: "warn",
      message: "Running http and grpc server on single port. This is not recommended for production.",
      fields: {},
    });
  }

  const discovery = buildDiscovery(settings);
  const log = buildLogConfig(settings);
  const heartbeatIntervalMs = get<number>("heartbeat-interval");
  const electionTimeoutMs = get<number>("election-timeout");
  checkTimes(heartbeatIntervalMs, electionTimeoutMs);
  const compactHashCheckTimeMs = get<number>("compact-hash-check-time");
  if (compactHashCheckTimeMs <= 0) {
    const set = formatDuration(compactHashCheckTimeMs);
    throw new ConfigError(`--compact-hash-check-time must be >0 (set to ${set})`);
  }
  // As in etcd, a configuration file may set listen-client-urls without advertise-client-urls.
  if (!isFile && settings.has("listen-client-urls") && !settings.has("advertise-client-urls")) {
    throw new ConfigError("--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }

  const syncs = !get<boolean>("unsafe-no-fsync");
  if (!syncs) {
    notices.push({
      level: "warn",
      message: "fsync is disabled: a power failure can lose acknowledged writes",
      fields: { flag: "unsafe-no-fsync" },
    });
  }
  const name = get<string>("name");
  if (name === "default") {
    notices.push({
      level: "warn",
      message: "it isn't recommended to use default name, please set a value for --name",
      fields: { name },
    });
  }
  const dataDir = get<string>("data-dir");
  const walDir = get<string>("wal-dir");
  const terminationLog = get<string>("termination-log");
  const quota = get<number>("quota-backend-bytes");
  /** Returns the flag's value, or `fallback` if it is zero or negative; etcd also treats such a value as not set. */
  const positive = (flag: string, fallback: number): number => {
    const value = get<number>(flag);
    return value > 0 ? value : fallback;
  };
  const raftTimeoutMs = (flag: string): number => {
    const timeoutMs = get<number>(flag);
    if (timeoutMs >= raftTimeoutMsMin) return timeoutMs;
    const message = `${flag} increased to minimum value: ${formatDuration(raftTimeoutMsMin)}`;
    notices.push({ level: "info", message, fields: {} });
    return raftTimeoutMsMin;
  };
  const keepaliveTimeoutMs = positive("grpc-keepalive-timeout", 0);

  return {
    name,
    dataDir: dataDir === "" ? `${name}.etcd` : dataDir,
    walDir: walDir === "" ? undefined : walDir,
    walSegmentBytes: get("wal-segment-bytes"),
    syncs,
    listenClientUrls,
    listenClientHttpUrls,
    listenMetricsUrls,
    listenPeerUrls,
    advertiseClientUrls: advertiseClient.map((url) => url.text),
    initialAdvertisePeerUrls: advertisePeer.map((url) => url.text),
    initialCluster: buildInitialCluster(settings, name, advertisePeer),
    discovery,
    initialClusterToken: get("initial-cluster-token"),
    initialClusterState: get("initial-cluster-state"),
    learnersMax: get("max-learners"),
    wantedDataVersion: `${get<"3.6" | "3.7">("compatible-version")}.0`,
    autoPromote: get("auto-promote"),
    compactNearQuota: get("compact-near-quota"),
    leaderPriority: get("leader-priority"),
    leaderPriorityFile: get("leader-priority-file"),
    prefixQuotaFile: get("prefix-quota-file"),
    quotaCountsPadding: get("quota-counts-padding"),
    exitOnClusterMismatch: get("exit-on-cluster-mismatch"),
    strictReconfigCheck: get("strict-reconfig-check"),
    strictLearnerCheck: get("strict-learner-check"),
    membershipManager: get("membership-manager"),
    enableGrpcGateway: get("enable-grpc-gateway"),
    forceNewCluster: get("force-new-cluster"),
    skipsV2Check: get<string>("v2-deprecation") === "write-only-skip-check",
    raftReadTimeoutMs: raftTimeoutMs("raft-read-timeout"),
    raftWriteTimeoutMs: raftTimeoutMs("raft-write-timeout"),
    heartbeatIntervalMs,
    electionTimeoutMs,
    initialElectionTickAdvance: get("initial-election-tick-advance"),
    preVote: get("pre-vote"),
    snapshotCount: positive("snapshot-count", 10_000),
    snapshotCatchupEntries: positive("snapshot-catchup-entries", 5_000),
    quotaBackendBytes: quota < 0 ? undefined : quota === 0 ? quotaBytesDefault : quota,
    backendBatchIntervalMs: positive("backend-batch-interval", 0) || undefined,
    compactionBatchLimit: positive("compaction-batch-limit", 1000),
    compactionSleepIntervalMs: positive("compaction-sleep-interval", 0) || undefined,
    autoCompaction: buildAutoCompaction(get("auto-compaction-mode"), get("auto-compaction-retention")),
    maxTxnOps: get("max-txn-ops"),
    maxRequestBytes: checkRequestBytes(get("max-request-bytes"), notices),
    maxConcurrentStreams: positive("max-concurrent-streams", 0xffff_ffff),
    grpcKeepaliveMinTimeMs: positive("grpc-keepalive-min-time", 0),
    // Keepalive pings are off when either the interval or the timeout is zero.
    grpcKeepaliveIntervalMs: keepaliveTimeoutMs === 0 ? 0 : positive("grpc-keepalive-interval", 0),
    grpcKeepaliveTimeoutMs: keepaliveTimeoutMs,
    socketReusePort: get("socket-reuse-port"),
    corsOrigins: get<readonly string[]>("cors").map(withLowerScheme),
    hostWhitelist: get("host-whitelist"),
    watchProgressNotifyIntervalMs: Math.max(
      positive("watch-progress-notify-interval", 10 * 60_000),
      progressIntervalMsMin,
    ),
    warningApplyDurationMs: get("warning-apply-duration"),
    corruptCheckTimeMs: get("corrupt-check-time"),
    bootstrapDefragmentBytes: get<number>("bootstrap-defrag-threshold-megabytes") * 1024 * 1024 || undefined,
    compactHashCheckTimeMs,
    warningUnaryRequestDurationMs: positive("warning-unary-request-duration", 300),
    featureGates,
    authToken: get("auth-token"),
    authTokenTtlMs: get<number>("auth-token-ttl") * 1000,
    bcryptCost: get("bcrypt-cost"),
    rootPassword,
    clientTls: buildClientTls(settings),
    peerTls: buildPeerTls(settings),
    secondaryPeers: buildSecondaryPeers(settings),
    blockedPeerUrls: get<readonly EndpointUrl[]>("blocked-peer-urls").map((url) => url.text),
    metrics: get<string>("metrics") === "extensive" ? "extensive" : "basic",
    log,
    audit: buildAudit(settings, log, notices),
    tracing: buildTracing(settings),
    enablePprof: get<boolean>("enable-pprof") || log.level === "debug",
    terminationLog: terminationLog === "" ? undefined : terminationLog,
  };
}

/** Checks this member's entries in --initial-cluster. Returns an error message, or undefined if they are valid. */
export async function checkOwnMember(
  {
    name,
    initialCluster,
    initialAdvertisePeerUrls: advertised,
  }: Pick<MemberConfig, "name" | "initialCluster" | "initialAdvertisePeerUrls">,
  sameUrls: SameUrls,
): Promise<string | undefined> {
  const own = initialCluster.filter((member) => member.name === name).map((member) => member.url);
  if (own.length === 0) {
    return `couldn't find local name "${name}" in the initial cluster configuration`;
  }
  const difference = await sameUrls.difference(advertised, own);
  if (difference === undefined) return undefined;
  const sorted = [...advertised].sort();
  const named = (urls: readonly string[]): string => urls.map((url) => `${name}=${url}`).join(",");
  const notAdvertised = own.filter((url) => !advertised.includes(url));
  if (notAdvertised.length > 0) {
    return `--initial-cluster has ${named(notAdvertised)} but missing from --initial-advertise-peer-urls=${sorted.join(",")} (${difference})`;
  }
  // As in etcd, the message shows all advertised URLs under --initial-cluster, even those that the flag lacks.
  const notInCluster = sorted.filter((url) => !own.includes(url));
  if (notInCluster.length > 0) {
    return `--initial-advertise-peer-urls has ${notInCluster.join(",")} but missing from --initial-cluster=${named(sorted)}`;
  }
  return `failed to resolve ${sorted.join(",")} to match --initial-cluster=${named(sorted)} (${difference})`;
}

function checkUrls(
  listening: readonly (readonly EndpointUrl[])[],
  advertised: {
    readonly advertiseClient: readonly EndpointUrl[];
    readonly advertisePeer: readonly EndpointUrl[];
  },
): void {
  for (const urls of listening) {
    for (const url of urls) {
      if (!isBindable(url)) throw new ConfigError(`expected IP in URL for binding (${url.text})`);
    }
  }
  for (const [flag, urls] of [
    ["initial-advertise-peer-urls", advertised.advertisePeer],
    ["advertise-client-urls", advertised.advertiseClient],
  ] as const) {
    for (const url of urls) {
      if (url.host === "" && !url.scheme.startsWith("unix")) {
        throw new ConfigError(
          `--${flag} "${url.text}" must be "host:port" (unexpected empty host (${url.text}))`,
        );
      }
    }
  }
}

function checkTimes(heartbeatIntervalMs: number, electionTimeoutMs: number): void {
  if (heartbeatIntervalMs === 0) throw new ConfigError("--heartbeat-interval must be >0 (set to 0ms)");
  if (electionTimeoutMs === 0) throw new ConfigError("--election-timeout must be >0 (set to 0ms)");
  if (5 * heartbeatIntervalMs > electionTimeoutMs) {
    throw new ConfigError(
      `--election-timeout[${electionTimeoutMs}ms] should be at least as 5 times as --heartbeat-interval[${heartbeatIntervalMs}ms]`,
    );
  }
  if (electionTimeoutMs > electionTimeoutMsMax) {
    throw new ConfigError(
      `--election-timeout[${electionTimeoutMs}ms] is too long, and should be set less than ${electionTimeoutMsMax}ms`,
    );
  }
}

/**
 * Parses the retention. A bare number means hours, or revisions. In revision mode a duration counts as its number of
 * nanoseconds, as in etcd.
 */
function buildAutoCompaction(mode: string, retention: string): AutoCompaction | undefined {
  if (mode === "") throw new ConfigError("undefined auto-compaction-mode");
  if (mode !== "periodic" && mode !== "revision") {
    throw new ConfigError(`unknown auto-compaction-mode "${mode}"`);
  }
  if (retention === "") return undefined;
  const isCount = /^\+?\d+$/.test(retention);
  const duration = isCount ? undefined : parseGoDurationMs(retention);
  if (duration?.ok === false) {
    throw new ConfigError(`error parsing CompactionRetention: time: invalid duration "${retention}"`);
  }
  if (mode === "revision") {
    const retentionRevisions = duration === undefined ? Number(retention) : duration.value * 1e6;
    if (retentionRevisions < 0) throw new ConfigError(`--auto-compaction-retention=${retention} is negative`);
    return retentionRevisions === 0 ? undefined : { mode, retentionRevisions };
  }
  const retentionMs = duration === undefined ? Number(retention) * hourMs : duration.value;
  if (retentionMs < 0) throw new ConfigError(`--auto-compaction-retention=${retention} is negative`);
  return retentionMs === 0 ? undefined : { mode, retentionMs };
}

function buildInitialCluster(
  settings: Settings,
  name: string,
  advertisePeer: readonly EndpointUrl[],
): readonly InitialMember[] {
  const get = reader(settings);
  const text = get<string>("initial-cluster");
  // DNS discovery returns all members, including this one. v3 discovery needs this member in the initial cluster.
  const isFoundInDns = get<string>("discovery-srv") !== "" || get<string>("discovery-srv-name") !== "";
  if (isFoundInDns && !settings.has("initial-cluster")) return [];
  // With --name but without --initial-cluster, this member forms a single-member cluster at its advertised URLs.
  if (text === defaultOf("initial-cluster") && name !== "default") {
    return advertisePeer.map((url) => ({ name, url: url.text }));
  }
  return parseInitialCluster(text);
}

/** Returns the members of a list such as "name=url,name=url". Throws ConfigError. */
export function parseInitialCluster(text: string): readonly InitialMember[] {
  // A reason would quote a part of a password that contains a comma.
  const errorOf = (reason: string) =>
    new ConfigError(
      `error setting up initial cluster: ${redactText(text) === text ? reason : "expected NAME=URL,..., and a URL must not contain a login"}`,
    );
  const members: InitialMember[] = [];
  for (const part of text.split(",").filter((word) => word !== "")) {
    const equals = part.indexOf("=");
    const memberName = equals < 0 ? part : part.slice(0, equals);
    const url = equals < 0 ? "" : part.slice(equals + 1);
    if (memberName === "" || url === "") throw errorOf(`empty URL given for "${memberName}"`);
    const parsed = parseUrls(url);
    if (!parsed.ok) throw errorOf(parsed.error);
    members.push(...parsed.value.map(({ text }) => ({ name: memberName, url: text })));
  }
  return members;
}
