// Starts a member. Its parts are created in the order in which they depend on each other, and stopped in the reverse
// order. The caller can wrap the log store and the engine; the power-cut test injects its faults that way.

import { randomBytes } from "node:crypto";
import { alarmName } from "../api/alarm-text.ts";
import { handOffLeadership } from "../api/leadership.ts";
import { MemberApi } from "../api/member-api.ts";
import { featureGates, gatesAddedIn37 } from "../config/feature-gates.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { configLogFields } from "../config/shown-config.ts";
import type { SimpleTokens } from "../core/auth/simple-tokens.ts";
import type { LogContents, LogStore } from "../core/replica/log-store.ts";
import type { Network } from "../core/replica/options.ts";
import { Replica } from "../core/replica/replica.ts";
import type { Engine } from "../lib/backend.ts";
import type { FatalError } from "../lib/fatal.ts";
import { hexId, noNode } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import { SeededRandom } from "../lib/random.ts";
import { openTls } from "../network/tls/open.ts";
import { descriptorLimit } from "../observe/descriptors.ts";
import { realClock } from "../observe/real-clock.ts";
import { createMetrics, type MemberMetrics } from "../observe/registry.ts";
import { openDataDir } from "../storage/data-dir.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";
import { StoreFiles } from "../storage/snapshots/store-file.ts";
import { WorkerLogStore } from "../storage/wal/worker-log-store.ts";
import type { Entry } from "../wire/raft.ts";
import { openTokens } from "./auth/open-tokens.ts";
import { BcryptPasswords } from "./auth/passwords.ts";
import { openClientServers } from "./clients/client-servers.ts";
import { ConnectionLimit } from "./clients/connection-limit.ts";
import { HashMonitor } from "./corruption/hash-monitor.ts";
import { StoreChecker } from "./corruption/store-checker.ts";
import { createFailpointHooks } from "./failpoints/replica-hooks.ts";
import { replicaSizes } from "./memory/memory-budget.ts";
import { MemoryPolicy } from "./memory/memory-policy.ts";
import { processMemory } from "./memory/process-memory.ts";
import { hasData, openData } from "./open-data.ts";
import { AutoPromoter } from "./peers/auto-promoter.ts";
import { serverNameOf } from "./peers/find-cluster.ts";
import { localAddressOf } from "./peers/local-address.ts";
import { peerHandlers } from "./peers/peer-requests.ts";
import { PeerSnapshots } from "./peers/peer-snapshots.ts";
import { connectToPeers, openPeerTls } from "./peers/peer-tls.ts";
import { Peers, removedError } from "./peers/peers.ts";
import { VersionMonitor } from "./peers/version-monitor.ts";
import { quotaFamilies } from "./quota-metrics.ts";
import { createServices } from "./services.ts";
import { openSettingsFiles } from "./settings-files.ts";
import { defragmentAtStartup } from "./startup-defragmentation.ts";
import { walWriteReporter } from "./wal-writes.ts";

export interface MemberOptions {
  readonly config: MemberConfig;
  readonly log: Logger;
  /** Exits the process. */
  readonly onFatal: (error: FatalError) => never;
  readonly onUnexpected: (error: unknown) => never;
  /** Optional wrappers for the log store and the engine that the replica uses. */
  readonly wrapLog?: (log: LogStore) => LogStore;
  readonly wrapEngine?: (engine: Engine) => Engine;
}

export interface RunningMember {
  /** Resolves when everything that was acknowledged is on disk and all files and sockets are closed. */
  stop(): Promise<void>;
}

export async function startMember(options: MemberOptions): Promise<RunningMember> {
  const { config, log } = options;
  const files = openSettingsFiles(config);
  const dataDir = openDataDir(config.dataDir, log);
  const tls = {
    client: await openTls({
      config: config.clientTls,
      listenUrls: config.listenClientUrls,
      fixturesPath: `${config.dataDir}/fixtures/client`,
      log,
    }),
    peer: await openPeerTls(config, log),
  };
  const connect = connectToPeers(config, tls.peer, {
    localAddress: localAddressOf(config),
    serverName: hasData(config, dataDir) ? undefined : serverNameOf(config),
  });
  const { opened, existing, first } = await openData(config, dataDir, { connect, log });
  const metrics = createMetrics({
    isExtensive: config.metrics === "extensive",
    features: Object.entries(config.featureGates).map(([name, isOn]) => ({
      name,
      stage: featureGates[name as keyof typeof featureGates].stage,
      isOn,
      isAddedIn37: gatesAddedIn37.includes(name),
    })),
  });
  // Says whether this member leads a single-member cluster. It is assigned below, once the replica exists.
  let isAlone = (): boolean => false;
  const logStore = new WorkerLogStore({
    isAlone: () => isAlone(),
    memberDir: dataDir.member,
    walDir: config.walDir,
    segmentBytes: config.walSegmentBytes,
    syncs: config.syncs,
    position: opened.position,
    metrics: walWriteReporter(metrics.core, log),
    onFatal: options.onFatal,
  });
  const engine = new LmdbEngine({
    memberPath: dataDir.member,
    syncs: config.syncs,
    countsPadding: config.quotaCountsPadding,
    onFatal: options.onFatal,
    onPhases({ orderMs, fillMs, writeMs, isDirect }) {
      const { order, fill, write } = metrics.core.backendCommitPhases;
      order.observe(orderMs / 1000);
      fill.observe(fillMs / 1000);
      write.observe(writeMs / 1000);
      if (isDirect) metrics.core.directCommits.increment();
    },
  });
  // Threads start early, because starting one under load delays requests, by seconds on a busy host.
  const threadsStarted = Promise.all([logStore.started, engine.start()]);
  const { contents } = opened;
  const snapshotFiles = new StoreFiles(() => engine.pages, dataDir.snap);
  const snapshots = new PeerSnapshots({
    engine,
    snapPath: dataDir.snap,
    files: snapshotFiles,
    v2Policy: { skipsV2Check: config.skipsV2Check, log },
    metrics: metrics.core,
    onFatal: options.onFatal,
  });
  const connections = new ConnectionLimit({ descriptorLimit: descriptorLimit(), log });
  const peers = new Peers({
    config,
    contents,
    metrics: metrics.attachPeers(contents.nodeId),
    log,
    snapshots,
    tls: tls.peer,
    connections,
    connect,
    onFatal: options.onFatal,
    onUnexpected: options.onUnexpected,
  });
  const login = openTokens(config, log);
  const replica = createReplica(options, metrics, {
    tokens: login.simpleTokens,
    contents,
    bootstrap: first,
    log: options.wrapLog?.(logStore) ?? logStore,
    engine: options.wrapEngine?.(engine) ?? engine,
    network: peers.transport,
    leaderPriority: () => files.priority?.value ?? config.leaderPriority,
  });
  const checker = new StoreChecker({ replica, engine, clock: realClock, log });
  checker.start();
  replica.store.prefixes.configure(files.quotas?.value ?? []);
  files.quotas?.watch(log, (quotas) => replica.store.prefixes.configure(quotas));
  files.priority?.watch(log);
  isAlone = () => replica.isLeader && replica.members.count === 1;
  logIdentity(config, replica, log);
  const api = new MemberApi({
    replica,
    clock: realClock,
    txnOpsMax: config.maxTxnOps,
    requestBytesMax: config.maxRequestBytes,
    quotaBytes: config.quotaBackendBytes ?? 0,
    metrics: metrics.core,
    log,
    slowApplyMs: config.warningApplyDurationMs,
    tokens: login.tokens,
    usesCertificates: config.clientTls.requiresClientCert,
  });
  metrics.attachStatus(() => statusReading(replica, config, checker));
  const passwords = new BcryptPasswords(config.bcryptCost, log);
  const walPath = config.walDir ?? dataDir.wal;
  const services = createServices({
    api,
    calls: peers.calls,
    config,
    log,
    snapshotFiles,
    passwords,
    walPath,
  });
  const areFilesValid = (): boolean => Object.values(files).every((file) => file?.isValid !== false);
  metrics.attach(quotaFamilies(replica, services.kv.gate, areFilesValid));
  snapshots.attach(api);
  await peers.listen({ replica, member: peerHandlers({ api, ...services }) });
  for (const { id, peerUrls } of existing) peers.transport.addRemote(id, peerUrls);
  const hashes = new HashMonitor({ api, maintenance: services.maintenance, calls: peers.calls, config, log });
  // A new member has no data, so it skips the initial corruption check.
  if (replica.appliedIndex > 0) await hashes.checkBeforeServing();
  const memory = new MemoryPolicy(
    realClock,
    processMemory(() => engine.pages.path),
  );
  await new Promise<void>((resolve) => replica.start(resolve));
  await threadsStarted;
  defragmentAtStartup(replica, config.bootstrapDefragmentBytes, log);
  const versions = new VersionMonitor({ replica, calls: peers.calls, log });
  const promoter = new AutoPromoter(services.cluster, log);
  const running = [versions.run(), hashes.run(), config.autoPromote ? promoter.run() : undefined];
  const clientServers = await openClientServers({
    config,
    log,
    onUnexpected: options.onUnexpected,
    api,
    services,
    metrics,
    tls: tls.client?.server,
    connections,
  });
  log.info("ready to serve client requests");
  return {
    async stop() {
      versions.stop();
      hashes.stop();
      checker.stop();
      promoter.stop();
      const wasLeader = replica.isLeader;
      await handOffLeadership(api, log);
      await clientServers.stop();
      // A leader does not know that this member is stopping, and may have handed over to it meanwhile.
      if (!wasLeader && replica.isLeader) await handOffLeadership(api, log);
      await Promise.all(running);
      memory.stop();
      await new Promise<void>((resolve) => replica.stop(resolve));
      await peers.stop();
      dataDir.unlock();
      log.info("closed etcd server", { name: config.name, "data-dir": config.dataDir });
    },
  };
}

function createReplica(
  { config, log, onFatal }: MemberOptions,
  metrics: MemberMetrics,
  parts: {
    readonly contents: LogContents;
    readonly bootstrap: readonly Entry[];
    readonly log: LogStore;
    readonly engine: Engine;
    readonly network: Network;
    readonly tokens: SimpleTokens | undefined;
    readonly leaderPriority: () => number;
  },
): Replica {
  const { nodeId } = parts.contents;
  return new Replica({
    ...parts,
    nodeId,
    name: config.name,
    clientUrls: config.advertiseClientUrls,
    onRemoved: () => onFatal(removedError(parts.contents)),
    learnersMax: config.learnersMax,
    clock: realClock,
    startMs: Date.now(),
    wallMs: Date.now,
    random: new SeededRandom(randomBytes(4).readUInt32LE()),
    logger: log,
    heartbeatIntervalMs: config.heartbeatIntervalMs,
    electionTicks: Math.floor(config.electionTimeoutMs / config.heartbeatIntervalMs),
    advancesFirstElection: config.initialElectionTickAdvance,
    preVote: config.preVote,
    snapshotCount: config.snapshotCount,
    snapshotCatchupEntries: config.snapshotCatchupEntries,
    flushIntervalMs: config.backendBatchIntervalMs ?? 100,
    wasBusy: config.backendBatchIntervalMs === undefined ? busyCheck() : undefined,
    ...replicaSizes(),
    requestBytesMax: config.maxRequestBytes,
    compactionBatchRecords: config.compactionBatchLimit,
    compactionPauseMs: config.compactionSleepIntervalMs,
    progressNotifyIntervalMs: config.watchProgressNotifyIntervalMs,
    wantedDataVersion: config.wantedDataVersion,
    prioritizesRevocations: config.featureGates.PriorityRequest,
    hasLeaseCheckpoints: config.featureGates.LeaseCheckpoint,
    autoCompaction: config.autoCompaction,
    quotaBytes: config.quotaBackendBytes,
    compactsNearQuota: config.compactNearQuota,
    slowApplyMs: config.warningApplyDurationMs,
    metrics: metrics.core,
    failpoints: createFailpointHooks(),
  });
}

function statusReading(
  replica: Replica,
  config: MemberConfig,
  checker: StoreChecker,
): Parameters<MemberMetrics["attachStatus"]>[0] extends () => infer R ? R : never {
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
    isDefragmenting: replica.isDefragmenting,
    committedIndex: replica.committedIndex,
    appliedIndex: replica.appliedIndex,
    lastLogEntry: replica.lastLogEntry,
    pendingProposals: replica.pendingProposals,
    quotaBackendBytes: config.quotaBackendBytes ?? 0,
    dbSizeBytes: sizeBytes,
    dbSizeInUseBytes: sizeInUseBytes,
    openReadTransactions: store.pinCount,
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

function logIdentity(config: MemberConfig, replica: Replica, log: Logger): void {
  log.info("starting an etcd server", {
    "etcd-version": replica.compatibleVersion,
    "local-member-id": hexId(replica.nodeId),
    "cluster-id": hexId(replica.clusterId),
    ...configLogFields(config),
  });
}

/** Returns a function that says whether the main thread was busy for half of the time over its last few calls. */
function busyCheck(): () => boolean {
  let last = performance.eventLoopUtilization();
  let average = 0;
  return () => {
    const before = last;
    last = performance.eventLoopUtilization();
    average += ((performance.eventLoopUtilization(last, before).utilization || 0) - average) / 4;
    return average >= 0.5;
  };
}
