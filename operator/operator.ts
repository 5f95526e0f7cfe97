// Wires the operator together: reflectors fill the caches and the work queue, and the leader's workers reconcile clusters.

import { randomBytes, randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { labels } from "./api/group.ts";
import { AuthCaches } from "./auth-caches.ts";
import { accountKinds, CrdRevision, problemOfCrds } from "./clusters/crds.ts";
import { ReconcileMemory } from "./clusters/memory.ts";
import {
  clusterKeyOf,
  isFoundByLabel,
  ownedKinds,
  readCaches,
  readFresh,
  readRemainingObjects,
} from "./clusters/readers.ts";
import { type ReconcilePorts, reconcile } from "./clusters/reconcile.ts";
import { SecretReader } from "./clusters/secret-reader.ts";
import type { ApiAccess } from "./kube/access.ts";
import type { KubeClient } from "./kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "./kube/objects.ts";
import { createTransport } from "./kube/transport.ts";
import { pause } from "./lib/clock.ts";
import type { Logger } from "./lib/log.ts";
import { realClock } from "./lib/real-clock.ts";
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
import { createPki } from "./pki/issuer.ts";
import { runController } from "./runtime/controller.ts";
import { EventRecorder } from "./runtime/events.ts";
import { fencedClient } from "./runtime/fenced-client.ts";
import { startHttpServer } from "./runtime/http-server.ts";
import { LeaderElection } from "./runtime/leader-election.ts";
import { createMetrics } from "./runtime/metrics.ts";
import { Reflector } from "./runtime/reflector.ts";
import { unsyncedRetryMs, type Watched } from "./runtime/watched.ts";
import { WorkQueue } from "./runtime/work-queue.ts";
import { type NamespaceCaches, Scope } from "./scope.ts";
import type { OperatorSettings } from "./settings.ts";
import { SnapshotController } from "./snapshots/controller.ts";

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
  const clock = realClock;
  const queue = new WorkQueue({ clock, random: Math.random });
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
  let respondedAtMs = clock.nowMs();
  const client = createTransport(access, {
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
  const snapshots: SnapshotController = new SnapshotController({
    client,
    namespaces: settings.namespaces,
    clock,
    random: Math.random,
    log,
    clusters,
    mayReconcile: (namespace) => scope.mayReconcile(namespace),
  });
  const cachesIn = (namespace: string | undefined): NamespaceCaches => {
    const cachesFor = (resources: readonly Resource[]) =>
      resources.map((resource) => createCache({ client, queue, log, namespace, resource, snapshots }));
    const snapshotCaches = snapshots.watched.filter((one) => one.namespace === namespace);
    const paths = accountKinds.map((kind) => resourcePath(kind, { namespace }));
    return {
      namespace,
      watched: [...cachesFor([kinds.cluster, ...ownedKinds, kinds.defrag]), ...snapshotCaches],
      accounts: new AuthCaches({ client, clock, log, paths, createCaches: () => cachesFor(accountKinds) }),
      self: namespace === undefined ? undefined : namespaceCacheOf(client, log, namespace),
    };
  };
  const scope: Scope = new Scope(
    (settings.namespaces.length === 0 ? [undefined] : settings.namespaces).map(cachesIn),
  );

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
  const members = new GrpcMembers();
  let outcome: "stopped" | "lost" = "stopped";
  try {
    await waitForCrds(client, log, shutdown.signal);
    if (await election.acquire(shutdown.signal)) {
      log.info("leading", { identity, namespaces: settings.namespaces });
      const leaseRenewal = election.keep(shutdown.signal).then((how) => {
        outcome = how;
        end();
      });
      while (!shutdown.signal.aborted && scope.problem !== undefined) await pause(clock, 50, shutdown.signal);
      const fenced = fencedClient(client, election, clock);
      const recorder = new EventRecorder({
        client: fenced,
        clock,
        log,
        component: "etcdlike-operator",
        instance: identity,
      });
      const memberSettings = { ...settings, operator: `${settings.leaseNamespace}/${settings.leaseName}` };
      const ports: ReconcilePorts = {
        client: fenced,
        members,
        pki: createPki(),
        // The password has 32 characters, none of which is special in URLs, shells or YAML.
        generatePassword: () => randomBytes(24).toString("base64url"),
        secrets: new SecretReader(client, clock),
        crdRevision: new CrdRevision(client, clock),
        clock,
        holder: identity,
        settings: memberSettings,
        memory: new ReconcileMemory(),
        fetchPage,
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
      const snapshotsDone = snapshots.run(
        {
          client: fenced,
          settings: memberSettings,
          fetchPage,
          recordEvent: (resource, about, event) => void recorder.recordEvent(resource, about, event),
        },
        shutdown.signal,
      );
      await runController(
        {
          queue,
          workers: settings.workers,
          clock,
          log,
          onReconcile: metrics.reconcile,
          fieldsOf: (key) => {
            const [namespace, cluster] = key.split("/");
            return { namespace, cluster };
          },
          reconcile: async (key) => {
            const [namespace = "", name = ""] = key.split("/");
            if (scope.mayReconcile(namespace)) return reconcile(ports, namespace, name);
            // A binding Secret can enqueue a cluster in an unwatched namespace. Such a key is not requeued.
            const isInScope = settings.namespaces.length === 0 || settings.namespaces.includes(namespace);
            return isInScope ? unsyncedRetryMs : undefined;
          },
        },
        shutdown.signal,
      );
      await Promise.all([leaseRenewal, snapshotsDone]);
    }
  } finally {
    end();
    await reflectorsDone;
    await election.release();
    members.close();
    await server.close();
  }
  return outcome;
}

function createCache(of: {
  readonly client: KubeClient;
  readonly queue: WorkQueue;
  readonly log: Logger;
  readonly namespace: string | undefined;
  readonly resource: Resource;
  readonly snapshots: SnapshotController;
}): Watched {
  const { client, queue, log, namespace, resource, snapshots } = of;
  const reflector = new Reflector<KubeObject>({
    client,
    path: resourcePath(resource, { namespace }),
    ...(isFoundByLabel(resource) ? { labelSelector: labels.cluster } : {}),
    clock: realClock,
    random: Math.random,
    log,
    onChange: ({ before, now }) => {
      const object = now ?? before;
      const key = object === undefined ? undefined : clusterKeyOf(resource, object);
      if (key !== undefined) queue.add(key);
      const isNewSpec =
        before?.metadata.generation !== now?.metadata.generation ||
        before?.metadata.uid !== now?.metadata.uid;
      if (object !== undefined && resource.kind === kinds.cluster.kind && isNewSpec)
        snapshots.onClusterChanged(object);
    },
  });
  return {
    resource,
    namespace,
    name: `${resource.plural}${namespace === undefined ? "" : ` in ${namespace}`}`,
    reflector,
    all: () => reflector.all(),
  };
}

/** The field selector lets an RBAC rule with resourceNames allow the watch. */
function namespaceCacheOf(client: KubeClient, log: Logger, name: string): Reflector<KubeObject> {
  const selected = { path: resourcePath(kinds.namespace), fieldSelector: `metadata.name=${name}` };
  return new Reflector({ client, log, ...selected, clock: realClock, random: Math.random, onChange() {} });
}

function stalledWatchError(watched: readonly Watched[]): string | undefined {
  const silent = watched.filter(({ reflector }) => reflector.hasSynced && reflector.silenceMs > watchStallMs);
  return silent.length === 0
    ? undefined
    : `watches without recent data: ${silent.map(({ name }) => name).join(", ")}`;
}

/** Waits until the installed CRDs have all fields that this operator depends on. */
async function waitForCrds(client: KubeClient, log: Logger, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const found = await problemOfCrds(client);
    if (found === undefined) return;
    log.error("a CRD does not match this version of the operator", { ...found });
    await pause(realClock, crdPollMs, signal);
  }
}
