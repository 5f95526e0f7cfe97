// Wires the operator together: reflectors fill the caches and the work queue, and the leader's workers reconcile clusters.

import { randomBytes, randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type ApiAccess, createTransport } from "../node/common/kube/transport.ts";
import { createPki } from "../node/common/pki/issuer.ts";
import { type Caches, createCaches } from "./caches.ts";
import { InstalledCrds } from "./clusters/crds.ts";
import { ReconcileMemory } from "./clusters/memory.ts";
import { readCaches, readFresh, readRemainingObjects } from "./clusters/readers.ts";
import { type ReconcilePorts, reconcile } from "./clusters/reconcile.ts";
import { SecretReader } from "./clusters/secret-reader.ts";
import { tooOldOf } from "./clusters/too-old.ts";
import type { KubeClient } from "./kube/client.ts";
import { kinds } from "./kube/objects.ts";
import { pause } from "./lib/clock.ts";
import { describeError, type Logger } from "./lib/log.ts";
import { realClock as clock } from "./lib/real-clock.ts";
import { GrpcMembers } from "./member/grpc-members.ts";
import { fetchPage } from "./member/metrics-page.ts";
import { objectsOf } from "./model/stored.ts";
import {
  certificateSeriesOf,
  readySeriesOf,
  registerArchiveMetrics,
  registerClusterMetrics,
  registerSnapshotMetrics,
} from "./object-metrics.ts";
import { runController } from "./runtime/controller.ts";
import { EventRecorder } from "./runtime/events.ts";
import { fencedClient } from "./runtime/fenced-client.ts";
import { startHttpServer } from "./runtime/http-server.ts";
import { LeaderElection } from "./runtime/leader-election.ts";
import { createMetrics, type OperatorMetrics } from "./runtime/metrics.ts";
import { unsyncedRetryMs, type Watched } from "./runtime/watched.ts";
import { WorkQueue } from "./runtime/work-queue.ts";
import type { Scope } from "./scope.ts";
import type { OperatorSettings } from "./settings.ts";
import type { BackupPorts } from "./snapshots/controller.ts";

/** The liveness probe fails if a watch receives no data for this long, far beyond the reflector's own timeout. */
const watchStallMs = 300_000;
const responseAgeMaxMs = 60_000;
const crdPollMs = 5_000;

/** Runs until the signal is aborted ("stopped") or leadership is lost ("lost"). */
export async function runOperator(
  settings: OperatorSettings,
  access: ApiAccess,
  log: Logger,
  signal: AbortSignal,
): Promise<"stopped" | "lost"> {
  const queue = new WorkQueue({ clock, random: Math.random });
  let respondedAtMs = clock.nowMs();
  const client: KubeClient = createTransport(access, {
    userAgent: "etcdlike-operator",
    onResponse: (method, code) => {
      if (code > 0) respondedAtMs = clock.nowMs();
      metrics.request(method, code);
    },
  });
  const identity = `${hostname()}_${randomUUID()}`;
  const election = new LeaderElection({
    client,
    clock,
    log,
    namespace: settings.leaseNamespace,
    name: settings.leaseName,
    identity,
    onReconnect: () => {
      log.info("the API server is reachable again");
      for (const { reflector } of scope.all) reflector.retryNow();
      queue.retryNow();
      snapshots.retryNow();
    },
  });
  const { scope, snapshots } = createCaches({ client, queue, log }, settings.namespaces);
  const metrics = metricsOf(queue, scope, election);

  const shutdown = new AbortController();
  const end = () => shutdown.abort();
  signal.addEventListener("abort", end, { once: true });
  if (signal.aborted) end();
  const server = await startHttpServer({
    host: settings.listenHost,
    port: settings.listenPort,
    registry: metrics.registry,
    // Liveness ignores stalled watches while the API server is unreachable, because a restart would not help.
    live: {
      name: "watches",
      problem: () =>
        clock.nowMs() - respondedAtMs > responseAgeMaxMs ? undefined : stalledWatchError(scope.accessible),
    },
    ready: { name: "copies", problem: () => scope.problem },
  });
  const reflectorsDone = scope.run({ client, clock, log }, shutdown.signal);
  try {
    const crds = new InstalledCrds(client, clock);
    await waitForCrds(crds, log, shutdown.signal);
    if (!(await election.acquire(shutdown.signal))) return "stopped";
    log.info("leading", { identity, namespaces: settings.namespaces });
    const outcome = election.keep(shutdown.signal).finally(end);
    await lead(
      { settings, log, client, crds, identity, election, queue, scope, snapshots, metrics },
      shutdown.signal,
    );
    return await outcome;
  } finally {
    end();
    await reflectorsDone;
    await election.release();
    await server.close();
  }
}

/** What is set up before the election, and what the leader's controllers then use. */
interface LeaderContext extends Caches {
  readonly settings: OperatorSettings;
  readonly log: Logger;
  readonly client: KubeClient;
  readonly crds: InstalledCrds;
  readonly identity: string;
  readonly election: LeaderElection;
  readonly queue: WorkQueue;
  readonly metrics: OperatorMetrics;
}

/** Runs the controllers of clusters and of backups until the signal is aborted. */
async function lead(context: LeaderContext, signal: AbortSignal): Promise<void> {
  const { log, client, crds, identity, queue, scope, snapshots, metrics } = context;
  const { leaseNamespace, leaseName, namespaces, workers } = context.settings;
  while (!signal.aborted && scope.problem !== undefined) await pause(clock, 50, signal);
  const shared = {
    client: fencedClient(client, context.election, clock),
    settings: { ...context.settings, operator: `${leaseNamespace}/${leaseName}` },
    fetchPage,
  };
  const source = { component: "etcdlike-operator", instance: identity };
  const recorder = new EventRecorder({ client: shared.client, clock, log, ...source });
  const members = new GrpcMembers();
  const ports: ReconcilePorts = {
    ...shared,
    members,
    pki: createPki(),
    // The password has 32 characters, none of which is special in URLs, shells or YAML.
    generatePassword: () => randomBytes(24).toString("base64url"),
    secrets: new SecretReader(client, clock),
    crds,
    clock,
    holder: identity,
    memory: new ReconcileMemory(),
    archiveOf: (cluster) => snapshots.archiveOf(cluster),
    readCached: (namespace, name) =>
      readCaches(scope.accessible, namespace, name, scope.accountsObstacleOf(namespace)),
    readFresh: (namespace, name) => readFresh(client, namespace, name),
    readRemainingObjects: (namespace, name) => readRemainingObjects(client, namespace, name),
    recordEvent: (cluster, event) => void recorder.recordEvent(kinds.cluster, cluster, event),
    onAction: ({ metadata: { namespace, name: cluster } }, { kind, why, member }, result) => {
      metrics.action(kind, result);
      log.info("action", { namespace, cluster, member, kind, why, result });
    },
  };
  const fieldsOf = (key: string) => {
    const [namespace = "", cluster = ""] = key.split("/");
    return { namespace, cluster };
  };
  const reconcileKey = async (key: string) => {
    const { namespace, cluster } = fieldsOf(key);
    if (scope.mayReconcile(namespace)) return reconcile(ports, namespace, cluster);
    // A binding Secret can enqueue a cluster in an unwatched namespace. Such a key is not requeued.
    return namespaces.length === 0 || namespaces.includes(namespace) ? unsyncedRetryMs : undefined;
  };
  const onReconcile = metrics.reconcile;
  const backupPorts: BackupPorts = {
    ...shared,
    recordEvent: (...event) => void recorder.recordEvent(...event),
    async tooOldOf({ namespace, name }) {
      const { oldCrd } = await crds.read({ isFresh: false });
      return tooOldOf({ ...ports.readCached(namespace, name), oldCrd });
    },
  };
  await Promise.all([
    snapshots.run(backupPorts, signal),
    runController({ queue, workers, clock, log, onReconcile, fieldsOf, reconcile: reconcileKey }, signal),
  ]).finally(() => members.close());
}

function metricsOf(queue: WorkQueue, scope: Scope, election: LeaderElection): OperatorMetrics {
  const clusters = () => objectsOf(scope.accessible, kinds.cluster);
  const metrics = createMetrics({
    queueDepth: () => queue.depth,
    queueAdds: () => queue.adds,
    queueRetries: () => queue.retries,
    isLeader: () => election.mayAct,
    watchSilenceSeconds: () =>
      Object.fromEntries(scope.all.map(({ name, reflector }) => [name, reflector.silenceMs / 1000])),
    namespaces: () => scope.namespaces,
    readyClusters: () => clusters().map(readySeriesOf),
    certificates: () => clusters().flatMap(certificateSeriesOf),
  });
  registerClusterMetrics(metrics.registry, clusters);
  registerSnapshotMetrics(
    metrics.registry,
    () => objectsOf(scope.accessible, kinds.schedule),
    () => objectsOf(scope.accessible, kinds.snapshot),
  );
  registerArchiveMetrics(metrics.registry, clusters, clock);
  return metrics;
}

function stalledWatchError(watched: readonly Watched[]): string | undefined {
  const silent = watched.filter(({ reflector }) => reflector.hasSynced && reflector.silenceMs > watchStallMs);
  return silent.length === 0
    ? undefined
    : `watches without recent data: ${silent.map(({ name }) => name).join(", ")}`;
}

/** Waits until the CRDs exist. Old ones do not delay the start, because the clusters' conditions have to report them. */
async function waitForCrds(crds: InstalledCrds, log: Logger, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    try {
      const { oldCrd } = await crds.read({ isFresh: true });
      if (oldCrd !== undefined) log.error("a CRD is too old, so no cluster is managed", { ...oldCrd });
      return;
    } catch (error) {
      log.error("cannot read the CRDs", { error: describeError(error) });
    }
    await pause(clock, crdPollMs, signal);
  }
}
