// Starts a member in four phases: storage, replica, peers and clients. Each phase registers how it stops, and the member
// stops in the reverse order. The caller can wrap the log store and the engine; the power-cut test injects its faults that way.

import { randomBytes } from "node:crypto";
import type { AuditLog } from "../api/audit/audit-log.ts";
import { handOffLeadership } from "../api/leadership.ts";
import { MemberApi } from "../api/member-api.ts";
import { featureGates, gatesAddedIn37 } from "../config/feature-gates.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { configLogFields, identityLogFields, urlLogFields } from "../config/shown-config.ts";
import type { LogStore } from "../core/replica/log-store.ts";
import { Replica } from "../core/replica/replica.ts";
import type { Engine } from "../lib/backend.ts";
import type { FatalError } from "../lib/fatal.ts";
import { hexId } from "../lib/ids.ts";
import type { Logger } from "../lib/log.ts";
import { SeededRandom } from "../lib/random.ts";
import { openTls } from "../network/tls/open.ts";
import { descriptorLimit } from "../observe/descriptors.ts";
import { realClock } from "../observe/real-clock.ts";
import { createMetrics, type MemberMetrics } from "../observe/registry.ts";
import { nodeAsyncDisk } from "../storage/async-disk.ts";
import { CommitHintWriter } from "../storage/commit-hint.ts";
import { openDataDir } from "../storage/data-dir.ts";
import { nodeDisk, withoutSyncs } from "../storage/disk.ts";
import { markDiverged } from "../storage/diverged-mark.ts";
import { capacityBytesOf, hasSpaceForThirdSegment } from "../storage/free-space.ts";
import { LmdbEngine } from "../storage/lmdb/engine.ts";
import { StoreFiles } from "../storage/snapshots/store-file.ts";
import { WalWriter } from "../storage/wal/wal-writer.ts";
import { openTokens } from "./auth/open-tokens.ts";
import { BcryptPasswords } from "./auth/passwords.ts";
import { requireAuthentication } from "./auth/root-user.ts";
import { openClientServers } from "./clients/client-servers.ts";
import { ConnectionLimit } from "./clients/connection-limit.ts";
import { HashMonitor } from "./corruption/hash-monitor.ts";
import { StoreChecker } from "./corruption/store-checker.ts";
import { createFailpointHooks } from "./failpoints/replica-hooks.ts";
import { MemoryPolicy } from "./memory/memory-policy.ts";
import { processMemory } from "./memory/process-memory.ts";
import { hasData, openData } from "./open-data.ts";
import { AutoPromoter } from "./peers/auto-promoter.ts";
import { serverNameOf } from "./peers/find-cluster.ts";
import { localAddressOf } from "./peers/local-address.ts";
import { peerHandlers } from "./peers/peer-requests.ts";
import { PeerSnapshots } from "./peers/peer-snapshots.ts";
import { connectToPeers, openPeerTls } from "./peers/peer-tls.ts";
import { Peers } from "./peers/peers.ts";
import { Removal } from "./peers/removal.ts";
import { VersionMonitor } from "./peers/version-monitor.ts";
import { quotaFamilies } from "./quota-metrics.ts";
import { replicaSettings } from "./replica-settings.ts";
import { createServices } from "./services.ts";
import { openSettingsFiles } from "./settings-files.ts";
import { defragmentAtStartup } from "./startup-defragmentation.ts";
import { statusReading } from "./status-reading.ts";
import { ThreadLoad, threadBusyMs } from "./thread-load.ts";
import { walWriteReporter } from "./wal-writes.ts";

export interface MemberOptions {
  readonly config: MemberConfig;
  readonly log: Logger;
  /** The live count of the lines that `log` has suppressed, by message. */
  readonly suppressedLines?: ReadonlyMap<string, number>;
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

/** What every phase gets. */
interface Startup extends MemberOptions {
  readonly metrics: MemberMetrics;
  readonly files: ReturnType<typeof openSettingsFiles>;
  readonly connections: ConnectionLimit;
  /** Undefined if the audit log is off. */
  readonly audit: AuditLog | undefined;
  readonly stops: AsyncDisposableStack;
}

type Storage = Awaited<ReturnType<typeof openStorage>>;
type Core = ReturnType<typeof createReplica>;
type Joined = Awaited<ReturnType<typeof joinPeers>>;

/** Resolves when the member serves clients. If it rejects, the caller must exit the process. */
export async function startMember(options: MemberOptions): Promise<RunningMember> {
  const { config, log } = options;
  const metrics = memberMetrics(options);
  const stops = new AsyncDisposableStack();
  const startup: Startup = {
    ...options,
    metrics,
    files: openSettingsFiles(config),
    connections: new ConnectionLimit({ descriptorLimit: descriptorLimit(), log }),
    // It is opened first and so closed last, after the replica has failed the writes that were still waiting.
    audit: await openAudit({ config, log, metrics, stops }),
    stops,
  };
  const storage = await openStorage(startup);
  const core = createReplica(startup, storage);
  const joined = await joinPeers(startup, storage, core);
  await serveClients(startup, storage, core, joined);
  startup.stops.defer(() => log.info("closing etcd server", identityLogFields(config)));
  log.info("now serving peer/client/metrics", {
    "local-member-id": hexId(core.replica.nodeId),
    ...urlLogFields(config),
  });
  log.info("ready to serve client requests");
  return { stop: () => startup.stops.disposeAsync() };
}

/** The audit log's code is imported only when it is on. */
async function openAudit({ config, ...rest }: Pick<Startup, "config" | "log" | "metrics" | "stops">) {
  if (config.audit === undefined) return undefined;
  const { openAuditLog } = await import("./open-audit-log.ts");
  return openAuditLog({ ...rest, config: config.audit, memberName: config.name });
}

/** Locks the data directory, loads the certificates, and opens the WAL and the store. A new member bootstraps here. */
async function openStorage({ config, log, metrics, onFatal, stops }: Startup) {
  const dataDir = openDataDir(config.dataDir, log);
  stops.defer(() => {
    dataDir.unlock();
    log.info("closed etcd server", identityLogFields(config));
  });
  const clientTls = await openTls({
    config: config.clientTls,
    listenUrls: config.listenClientUrls,
    fixturesPath: `${config.dataDir}/fixtures/client`,
    log,
  });
  const peerTls = await openPeerTls(config, log);
  const connect = connectToPeers(config, peerTls, {
    localAddress: localAddressOf(config),
    serverName: hasData(config, dataDir) ? undefined : serverNameOf(config),
  });
  const data = await openData(config, dataDir, { connect, log });
  const engine = new LmdbEngine({
    memberPath: dataDir.member,
    syncs: config.syncs,
    countsPadding: config.quotaCountsPadding,
    onFatal,
    onPhases({ orderMs, fillMs, writeMs, isDirect }) {
      const { order, fill, write } = metrics.core.backendCommitPhases;
      order.observe(orderMs / 1000);
      fill.observe(fillMs / 1000);
      write.observe(writeMs / 1000);
      if (isDirect) metrics.core.directCommits.increment();
    },
  });
  // A handler may run for as long as the event loop does, even after its connection has closed. So the store is closed in
  // the last iteration of a stop: every step that is registered before this one must be synchronous.
  stops.defer(() => new Promise((resolve) => engine.close(resolve)));
  const snapshotFiles = new StoreFiles(() => engine.pages, dataDir.snap);
  return { ...data, dataDir, clientTls, peerTls, connect, engine, snapshotFiles };
}

/** Creates the replica with its ports, and checks its store. Nothing is received or applied yet. */
function createReplica(startup: Startup, storage: Storage) {
  const { config, log, metrics, files, audit, onFatal, stops } = startup;
  const { dataDir, engine, opened } = storage;
  const { contents } = opened;
  const logStore = new WalWriter({
    disk: config.syncs ? nodeDisk : withoutSyncs(nodeDisk),
    asyncDisk: nodeAsyncDisk(config.syncs),
    memberDir: dataDir.member,
    walDir: config.walDir,
    segmentBytes: config.walSegmentBytes,
    position: opened.position,
    metrics: walWriteReporter(metrics.core, log),
    onFatal,
  });
  const commitHint = new CommitHintWriter(dataDir.member, log);
  stops.defer(() => commitHint.close());
  // The store's thread starts early, because starting it under load delays requests, by seconds on a busy host.
  const engineStarted = engine.start();
  const snapshots = new PeerSnapshots({
    engine,
    snapPath: dataDir.snap,
    files: storage.snapshotFiles,
    v2Policy: { skipsV2Check: config.skipsV2Check, log },
    metrics: metrics.core,
    onFatal,
  });
  const load = new ThreadLoad(realClock, threadBusyMs, metrics.observeLag);
  stops.defer(() => load.stop());
  const removal = new Removal({ contents, clock: realClock, log, onFatal });
  const peers = new Peers({
    ...startup,
    removal,
    wasBusy: load.wasBusy,
    contents,
    metrics: metrics.attachPeers(contents.nodeId),
    snapshots,
    tls: storage.peerTls,
    connect: storage.connect,
  });
  stops.defer(() => peers.stop());
  const login = openTokens(config, log);
  const replica: Replica = new Replica({
    ...replicaSettings(config),
    keepsWindowInWal: hasSpaceForThirdSegment(
      capacityBytesOf(config.walDir ?? dataDir.wal),
      config.quotaBackendBytes,
    ),
    nodeId: contents.nodeId,
    name: config.name,
    clientUrls: config.advertiseClientUrls,
    contents,
    bootstrap: storage.first,
    log: startup.wrapLog?.(logStore) ?? logStore,
    hintCommit: (entry) => commitHint.write(entry),
    engine: startup.wrapEngine?.(engine) ?? engine,
    network: peers.transport,
    clock: realClock,
    wallMs: Date.now,
    wasBusy: load.wasBusy,
    afterInput: load.afterInput,
    leaderPriority: () => files.priority?.value ?? config.leaderPriority,
    onRemoved: () => removal.exit(),
    onLeaseExpired: audit && ((id, outcome) => audit.leaseExpired(id, outcome)),
    random: new SeededRandom(randomBytes(4).readUInt32LE()),
    logger: log,
    metrics: metrics.core,
    tokens: login.simpleTokens,
    failpoints: createFailpointHooks(),
  });
  const checker = new StoreChecker({ replica, engine, clock: realClock, log });
  checker.start();
  metrics.attachStatus(() => statusReading(replica, checker));
  replica.store.prefixes.configure(files.quotas?.value ?? []);
  if (files.quotas)
    stops.defer(files.quotas.watch(log, (quotas) => replica.store.prefixes.configure(quotas)));
  if (files.priority) stops.defer(files.priority.watch(log));
  log.info("starting an etcd server", {
    "etcd-version": replica.compatibleVersion,
    "local-member-id": hexId(replica.nodeId),
    "cluster-id": hexId(replica.clusterId),
    ...configLogFields(config),
  });
  log.info("starting etcd server", {
    "local-member-id": hexId(replica.nodeId),
    "local-server-version": replica.compatibleVersion,
    "cluster-id": hexId(replica.clusterId),
    "cluster-version": replica.members.clusterVersion?.replace(/\.0$/, "") ?? "to_be_decided",
  });
  return { replica, logStore, peers, removal, snapshots, checker, tokens: login.tokens, engineStarted };
}

/** Creates the services, which peers call too, listens for peers, and starts the replica. */
async function joinPeers(startup: Startup, storage: Storage, core: Core) {
  const { config, log, metrics, files, audit, stops } = startup;
  const { replica, peers } = core;
  const api = new MemberApi({
    replica,
    clock: realClock,
    txnOpsMax: config.maxTxnOps,
    requestBytesMax: config.maxRequestBytes,
    metrics: metrics.core,
    log,
    slowApplyMs: config.warningApplyDurationMs,
    tokens: core.tokens,
    usesCertificates: config.clientTls.requiresClientCert,
  });
  audit?.attach(api);
  const passwords = new BcryptPasswords(config.bcryptCost, log);
  const services = createServices({
    api,
    audit,
    calls: peers.calls,
    removal: core.removal,
    config,
    log,
    snapshotFiles: storage.snapshotFiles,
    passwords,
    wal: core.logStore,
  });
  const areFilesValid = (): boolean => Object.values(files).every((file) => file?.isValid !== false);
  metrics.attach(quotaFamilies(replica, services.kv.gate, areFilesValid));
  core.snapshots.attach(api);
  const hashes = new HashMonitor({
    api,
    maintenance: services.maintenance,
    calls: peers.calls,
    config,
    log,
    onDiverged: (evidence) => startup.onFatal(markDiverged(storage.dataDir.member, evidence)),
  });
  await peers.listen({ replica, member: peerHandlers({ api, ...services, hashes }) });
  for (const { id, peerUrls } of storage.existing) peers.transport.addRemote(id, peerUrls);
  // A new member has no data, so it skips the initial corruption check.
  if (replica.appliedIndex > 0) await hashes.checkBeforeServing();
  const memory = new MemoryPolicy(
    realClock,
    processMemory(() => storage.engine.pages.path),
  );
  const ready = new Promise<void>((resolve) => replica.start(resolve));
  stops.defer(() => new Promise((resolve) => replica.stop(resolve)));
  stops.defer(() => memory.stop());
  return { api, services, passwords, hashes, ready };
}

/**
 * Serves metrics and health checks at once, so that a liveness probe passes without a quorum. Once the replica has caught
 * up, it starts the monitors and listens for clients. A leader hands off its leadership before it stops serving them.
 */
async function serveClients(startup: Startup, storage: Storage, core: Core, joined: Joined): Promise<void> {
  const { config, log, stops } = startup;
  const { replica, peers, checker } = core;
  const { api, services, passwords, hashes } = joined;
  const clientServers = await openClientServers({
    ...startup,
    api,
    services,
    tls: storage.clientTls?.server,
  });
  await joined.ready;
  await core.engineStarted;
  defragmentAtStartup(replica, config.bootstrapDefragmentBytes, log);
  const versions = new VersionMonitor({ replica, calls: peers.calls, log });
  const promoter = new AutoPromoter(services.cluster, log);
  const running = [versions.run(), hashes.run(), config.autoPromote ? promoter.run() : undefined];
  if (config.rootPassword !== undefined)
    await requireAuthentication({ api, passwords, password: config.rootPassword, log });
  await clientServers.listen();
  stops.defer(async () => {
    for (const monitor of [versions, hashes, checker, promoter]) monitor.stop();
    const wasLeader = replica.isLeader;
    await handOffLeadership(api, log);
    await clientServers.stop();
    // A leader does not know that this member is stopping, and may have handed over to it meanwhile.
    if (!wasLeader && replica.isLeader) await handOffLeadership(api, log);
    await Promise.all(running);
  });
}

function memberMetrics({ config, suppressedLines }: MemberOptions): MemberMetrics {
  const { metrics, featureGates: gates } = config;
  return createMetrics({
    suppressedLines,
    isExtensive: metrics === "extensive",
    features: Object.entries(gates).map(([name, isOn]) => ({
      name,
      stage: featureGates[name as keyof typeof featureGates].stage,
      isOn,
      isAddedIn37: gatesAddedIn37.includes(name),
    })),
  });
}
