// Reconciles snapshots, schedules, restores and archives, with its own reflectors and queue. These reconciles change no cluster,
// so they run concurrently with those of clusters.

import { must } from "../../node/common/lib.ts";
import type { ArchiveStatus } from "../api/backup-spec.ts";
import { labels } from "../api/group.ts";
import type { KubeClient } from "../kube/client.ts";
import { type KubeObject, kinds, type Resource, resourcePath } from "../kube/objects.ts";
import { canonical } from "../lib/canonical.ts";
import type { Clock, Random } from "../lib/clock.ts";
import type { Logger } from "../lib/log.ts";
import { damageReportsOf, fileNameOf, type Witness } from "../model/damaged-snapshots.ts";
import type { Cluster } from "../model/objects.ts";
import { finishedRestoreOf } from "../model/restored-data.ts";
import type { Schedule, Snapshot } from "../model/snapshot-objects.ts";
import { objectsOf } from "../model/stored.ts";
import { clusterOfArchiveLabel } from "../render/archive.ts";
import { runController } from "../runtime/controller.ts";
import { Reflector } from "../runtime/reflector.ts";
import { unsyncedRetryMs, type Watched } from "../runtime/watched.ts";
import { WorkQueue } from "../runtime/work-queue.ts";
import { isLeftAlone, type TooOldCheck } from "./left-alone.ts";
import type { ArchiveStatusCache, SnapshotPorts } from "./ports.ts";
import { reconcileRestore, reconcileSchedule, reconcileSnapshot } from "./reconcile.ts";
import { cachedArchiveStatus, reconcileArchive } from "./reconcile-archive.ts";
import { reconcilePod } from "./reconcile-pod.ts";

const workers = 2;
/** How often the objects of a cluster that is too old are looked at again. */
const tooOldPollMs = 10_000;

/** The dependencies that the controller gets once this operator leads. */
export interface BackupPorts extends Omit<SnapshotPorts, "caches" | "clock" | "archives"> {
  readonly tooOldOf: TooOldCheck;
}

export interface SnapshotControllerOptions {
  readonly client: KubeClient;
  /** The namespaces to watch; all of them when the list is empty. */
  readonly namespaces: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Returns the clusters from the cluster controller's cache. */
  readonly clusters: () => Iterable<Cluster>;
  /** Whether a namespace's caches have synced, and it is not being deleted. Objects in other namespaces wait. */
  readonly mayReconcile: (namespace: string) => boolean;
}

export const reconcilers: Readonly<Record<string, typeof reconcileSnapshot>> = {
  [kinds.snapshot.plural]: reconcileSnapshot,
  [kinds.schedule.plural]: reconcileSchedule,
  [kinds.restore.plural]: reconcileRestore,
  [kinds.cluster.plural]: reconcileArchive,
  [kinds.pod.plural]: reconcilePod,
};

export class SnapshotController {
  readonly #options: SnapshotControllerOptions;
  readonly #queue: WorkQueue;
  readonly #archives: ArchiveStatusCache = new Map();
  readonly watched: readonly Watched[];

  constructor(options: SnapshotControllerOptions) {
    const { clock, random, namespaces } = options;
    this.#options = options;
    this.#queue = new WorkQueue({ clock, random });
    const watchedNamespaces = namespaces.length === 0 ? [undefined] : namespaces;
    const resources = [kinds.snapshot, kinds.schedule, kinds.restore, kinds.job, kinds.pod];
    this.watched = watchedNamespaces.flatMap((namespace) =>
      resources.map((resource) => this.#watch(resource, namespace)),
    );
  }

  /** Called when the API server is reachable again. The caller notifies the reflectors separately. */
  retryNow(): void {
    this.#queue.retryNow();
  }

  /** Called when a cluster appears, disappears or gets a new spec. */
  onClusterChanged({ metadata }: KubeObject): void {
    this.#queue.add(`${kinds.cluster.plural}/${metadata.namespace}/${metadata.name}`);
  }

  /** Called when a cluster's status changes. */
  onClusterStatus(before: KubeObject | undefined, now: KubeObject | undefined): void {
    this.#onDamageReported(before, now);
    for (const key of keysOfRestore(before, now, () => objectsOf(this.watched, kinds.schedule)))
      this.#queue.add(key);
  }

  /** Called when a cluster, a restore or a snapshot changes, in case it now reports damaged files. */
  #onDamageReported(before: KubeObject | undefined, now: KubeObject | undefined): void {
    for (const key of keysOfDamage(before, now, () => objectsOf(this.watched, kinds.snapshot)))
      this.#queue.add(key);
  }

  /** Returns undefined until this operator has reconciled the cluster's archive. */
  archiveOf(cluster: Cluster): ArchiveStatus | undefined {
    return cachedArchiveStatus(this.#archives, cluster);
  }

  /** Runs until the signal is aborted. The caches must have synced before it is called. */
  async run(ports: BackupPorts, signal: AbortSignal): Promise<void> {
    const { clock, log, clusters, mayReconcile } = this.#options;
    const all =
      <R extends Resource>(kind: R) =>
      () =>
        objectsOf(this.watched, kind);
    const caches = {
      clusters,
      snapshots: all(kinds.snapshot),
      schedules: all(kinds.schedule),
      restores: all(kinds.restore),
      jobs: all(kinds.job),
      pods: all(kinds.pod),
    };
    const given = { ...ports, caches, clock, archives: this.#archives };
    await runController(
      {
        queue: this.#queue,
        workers,
        clock,
        log,
        fieldsOf: (key) => {
          const [kind, namespace, name] = key.split("/");
          return { kind, namespace, name };
        },
        reconcile: async (key) => {
          const [kind = "", namespace = "", name = ""] = key.split("/");
          if (!mayReconcile(namespace)) return unsyncedRetryMs;
          if (await isLeftAlone(given, kind, { namespace, name })) return tooOldPollMs;
          const reconcile = must(reconcilers[kind], "a key begins with a kind that is worked on", { key });
          return reconcile(given, namespace, name);
        },
      },
      signal,
    );
  }

  #watch(resource: Resource, namespace: string | undefined): Watched {
    const { client, clock, random, log } = this.#options;
    const isJobOrPod = resource.kind === kinds.job.kind || resource.kind === kinds.pod.kind;
    const reflector = new Reflector<KubeObject>({
      client,
      path: resourcePath(resource, { namespace }),
      ...(isJobOrPod ? { labelSelector: labels.snapshot } : {}),
      clock,
      random,
      log,
      onChange: ({ before, now }) => {
        const object = now ?? before;
        if (object !== undefined) for (const key of keysOf(resource, object)) this.#queue.add(key);
        this.#onDamageReported(before, now);
      },
    });
    const where = namespace === undefined ? "" : ` in ${namespace}`;
    return {
      resource,
      namespace,
      name: `${resource.plural}${isJobOrPod ? " of snapshots" : ""}${where}`,
      reflector,
      all: () => reflector.all(),
    };
  }
}

/** Returns the keys of the objects that a change concerns, as PLURAL/NAMESPACE/NAME. */
export function keysOf(resource: Resource, { metadata }: KubeObject): readonly string[] {
  const key = (kind: Resource, name: string) => `${kind.plural}/${metadata.namespace ?? ""}/${name}`;
  if (resource.kind === kinds.schedule.kind) return [key(kinds.schedule, metadata.name)];
  if (resource.kind === kinds.restore.kind) return [key(kinds.restore, metadata.name)];
  if (resource.kind !== kinds.snapshot.kind) {
    const name = metadata.labels?.[labels.snapshot];
    if (name === undefined) return [];
    const cluster = clusterOfArchiveLabel(name);
    // The label may name a snapshot, a restore or a cluster's archive, so a key for each is returned.
    return [
      key(kinds.snapshot, name),
      key(kinds.restore, name),
      ...(resource.kind === kinds.pod.kind ? [key(kinds.pod, metadata.name)] : []),
      ...(cluster === undefined ? [] : [key(kinds.cluster, cluster)]),
    ];
  }
  const schedule = metadata.labels?.[labels.schedule];
  const own = key(kinds.snapshot, metadata.name);
  return schedule === undefined ? [own] : [own, key(kinds.schedule, schedule)];
}

/** Returns the keys of the schedules of a cluster whose restore has just finished, or was just rolled back. */
export function keysOfRestore(
  before: KubeObject | undefined,
  now: KubeObject | undefined,
  schedules: () => Iterable<Schedule>,
): readonly string[] {
  const [known, current] = ([before, now] as readonly (Cluster | undefined)[]).map(
    (one) => `${finishedRestoreOf(one)?.clusterId ?? ""}${one?.status?.rolledBackAt ?? ""}`,
  );
  if (current === "" || current === known) return [];
  const { namespace, name } = now?.metadata ?? {};
  return [...schedules()]
    .filter(({ metadata, spec }) => metadata.namespace === namespace && spec.clusterRef.name === name)
    .flatMap((schedule) => keysOf(kinds.schedule, schedule));
}

/** Returns the keys of the snapshots whose files an object has just reported as damaged. */
export function keysOfDamage(
  before: KubeObject | undefined,
  now: KubeObject | undefined,
  snapshots: () => Iterable<Snapshot>,
): readonly string[] {
  const [known, report] = [before, now].map((object) => damageReportsOf([(object ?? {}) as Witness])[0]);
  if (report === undefined || canonical(report) === canonical(known)) return [];
  const namespace = now?.metadata.namespace;
  return [...snapshots()]
    .filter((one) => one.metadata.namespace === namespace && report.files.includes(fileNameOf(one) ?? ""))
    .map(({ metadata }) => `${kinds.snapshot.plural}/${namespace}/${metadata.name}`);
}
