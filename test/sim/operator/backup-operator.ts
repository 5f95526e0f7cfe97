// Runs the real reconcilers as the snapshot controller does: for the keys that a change in a cache concerns, and after the delay
// that a reconcile asks for. Each cache can lag behind the API server.

import { must } from "../../../node/lib/assert.ts";
import { labels } from "../../../operator/api/group.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import { kinds, type Resource } from "../../../operator/kube/objects.ts";
import { objectsOf } from "../../../operator/model/stored.ts";
import { keysOf, keysOfDamage, keysOfRestore, reconcilers } from "../../../operator/snapshots/controller.ts";
import type { SnapshotPorts } from "../../../operator/snapshots/ports.ts";
import { type BackupWorld, clusterName, namespace } from "./backup-world.ts";

export const watchedKinds = [kinds.snapshot, kinds.schedule, kinds.restore, kinds.job, kinds.pod] as const;

/** More reconciles than this without the time advancing are a hot loop. */
const reconcilesMax = 2_000;

type OperatorWorld = Omit<BackupWorld, "clusterId">;

export class BackupOperator {
  /** The ServiceAccounts that the chart value snapshotServiceAccounts allows. */
  readonly serviceAccounts: string[] = [];
  readonly #world: OperatorWorld;
  readonly #ports: SnapshotPorts;
  readonly #caches = new Map<string, readonly StoredObject[]>();
  /** When each stale cache catches up, by the plural of its kind. */
  readonly #staleUntilMs = new Map<string, number>();
  readonly #dueMs = new Map<string, number>();
  #version = "";
  /** The cluster as the operator last saw it. */
  #cluster: StoredObject | undefined;

  constructor(world: OperatorWorld, given: Pick<SnapshotPorts, "client" | "recordEvent">) {
    this.#world = world;
    const cache =
      <R extends Resource>(resource: R) =>
      () =>
        objectsOf([{ resource, all: () => this.cached(resource) }], resource);
    const cluster = () => world.api.get(kinds.cluster.plural, clusterName);
    const nowMs = () => world.nowMs();
    const snapshotServiceAccounts = this.serviceAccounts;
    this.#ports = {
      ...given,
      caches: {
        clusters: () =>
          objectsOf([{ resource: kinds.cluster, all: () => [cluster() ?? []].flat() }], kinds.cluster),
        ...{ snapshots: cache(kinds.snapshot), schedules: cache(kinds.schedule) },
        ...{ restores: cache(kinds.restore), jobs: cache(kinds.job), pods: cache(kinds.pod) },
      },
      clock: { nowMs, wallMs: nowMs, after: () => () => {} },
      // The same operator reconciles the cluster, whatever name the world gives it.
      get settings() {
        const { operator = "" } = (cluster()?.["status"] ?? {}) as { operator?: string };
        return { memberImageRepository: "etcdlike", operator, snapshotServiceAccounts };
      },
      archives: new Map(),
      fetchPage: async () => undefined,
    };
  }

  get hasStaleCache(): boolean {
    return this.#staleUntilMs.size > 0;
  }

  cached({ plural }: Resource): readonly StoredObject[] {
    return this.#caches.get(plural) ?? [];
  }

  freeze({ plural }: Resource, untilMs: number): void {
    this.#staleUntilMs.set(plural, untilMs);
  }

  thaw(): void {
    this.#staleUntilMs.clear();
    this.#version = "";
  }

  async reconcile(): Promise<void> {
    const nowMs = this.#world.nowMs();
    for (let count = 0; count < reconcilesMax; count++) {
      this.#watch(nowMs);
      const key = this.#nextKey(nowMs);
      if (key === undefined) return;
      this.#dueMs.delete(key);
      const [plural = "", , name = ""] = key.split("/");
      try {
        const delayMs = await must(reconcilers[plural], "a key has a reconciler")(
          this.#ports,
          namespace,
          name,
        );
        if (delayMs !== undefined) this.#dueMs.set(key, nowMs + Math.max(1, delayMs));
      } catch (error) {
        // The restarted operator lists everything again.
        this.#caches.clear();
        this.thaw();
        throw error;
      }
    }
    throw new Violation(`quiet: the reconciles of ${[...this.#dueMs.keys()]} do not end`);
  }

  #nextKey(nowMs: number): string | undefined {
    for (const [key, dueMs] of this.#dueMs) if (dueMs <= nowMs) return key;
    return undefined;
  }

  #watch(nowMs: number): void {
    const { api } = this.#world;
    for (const [plural, untilMs] of this.#staleUntilMs) {
      if (untilMs > nowMs) continue;
      this.#staleUntilMs.delete(plural);
      this.#version = "";
    }
    if (this.#version === api.version) return;
    this.#version = api.version;
    const cluster = api.get(kinds.cluster.plural, clusterName);
    for (const key of keysOfDamage(this.#cluster, cluster, this.#ports.caches.snapshots))
      this.#dueMs.set(key, nowMs);
    for (const key of keysOfRestore(this.#cluster, cluster, this.#ports.caches.schedules))
      this.#dueMs.set(key, nowMs);
    this.#cluster = cluster;
    for (const resource of watchedKinds) {
      if (this.#staleUntilMs.has(resource.plural)) continue;
      const before = this.cached(resource);
      const all = api.all(resource.plural);
      const now =
        resource === kinds.pod ? all.filter(({ metadata }) => metadata.labels?.[labels.snapshot]) : all;
      this.#caches.set(resource.plural, now);
      // MemoryApi replaces an object with each write, so identity shows what has changed.
      const changed = [
        ...before.filter((one) => !now.includes(one)),
        ...now.filter((one) => !before.includes(one)),
      ];
      for (const object of changed) for (const key of keysOf(resource, object)) this.#dueMs.set(key, nowMs);
      for (const object of changed.filter((one) => now.includes(one))) {
        const earlier = before.find(({ metadata }) => metadata.uid === object.metadata.uid);
        for (const key of keysOfDamage(earlier, object, this.#ports.caches.snapshots))
          this.#dueMs.set(key, nowMs);
      }
    }
  }
}
