// A simulated Kubernetes for scripted snapshot tests. Its agents store, verify and delete files, and never fail. The seeds of
// test/sim/operator draw faults and crashes.

import type { ArchiveStatus } from "../../api/backup-spec.ts";
import { MemoryApi, type StoredObject } from "../../clusters/testing/memory-api.ts";
import { Violation } from "../../clusters/testing/violation.ts";
import type { ApiRequest, KubeClient } from "../../kube/client.ts";
import { kinds, type Resource } from "../../kube/objects.ts";
import type { Cluster } from "../../model/objects.ts";
import { objectsOf } from "../../model/stored.ts";
import type { ArchiveStatusCache, SnapshotPorts } from "../ports.ts";
import { reconcileRestore, reconcileSchedule, reconcileSnapshot } from "../reconcile.ts";
import { cachedArchiveStatus, reconcileArchive } from "../reconcile-archive.ts";

interface Artifact {
  isDamaged: boolean;
}

const namespace = "default";

export class SnapshotSimulation {
  readonly api = new MemoryApi();
  nowMs = Date.parse("2026-03-10T02:59:30Z");
  /** The stored artifacts, by the location that the agent is given. */
  readonly artifacts = new Map<string, Artifact>();
  /** The number of changes that the operator has requested. */
  changes = 0;
  readonly events: string[] = [];
  /** Called for every change that the operator requests. */
  onRequest: (request: ApiRequest) => void = () => {};
  cluster: Cluster;
  /** The response of every archiver to /status. */
  report: object | undefined;
  readonly #archives: ArchiveStatusCache = new Map();

  constructor(options: { readonly cluster: Cluster }) {
    this.cluster = options.cluster;
    this.api.wallMs = () => this.nowMs;
    const data = { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" };
    void this.add("secrets", { metadata: { name: "keys" }, data });
    void this.add("persistentvolumeclaims", { metadata: { name: "backups" } });
  }

  async create(plural: string, name: string, fields: object): Promise<void> {
    const group = `/apis/etcdlike.io/v1alpha1/namespaces/${namespace}/${plural}`;
    const body = { metadata: { name, namespace }, ...fields };
    await this.api.request({ method: "POST", path: group, body });
  }

  add(plural: string, body: object): Promise<unknown> {
    return this.api.request({ method: "POST", path: `/api/v1/namespaces/${namespace}/${plural}`, body });
  }

  names(plural: string): string[] {
    return this.api
      .all(plural)
      .map(({ metadata }) => metadata.name)
      .sort();
  }

  status(plural: string, name: string): Readonly<Record<string, unknown>> {
    return (this.api.get(plural, name)?.["status"] ?? {}) as Readonly<Record<string, unknown>>;
  }

  /** Alternates between reconciling everything and letting the Jobs progress, until `done` returns true. Throws at the limit. */
  async until(done: () => boolean, ticksMax = 300): Promise<void> {
    for (let tick = 0; tick < ticksMax; tick++) {
      for (let round = 0; round < 2; round++) await this.reconcile();
      if (done()) return;
      this.#tick();
    }
    const left = [...this.api.objects.values()].map((object) => [object.metadata.name, object["status"]]);
    throw new Error(`not reached: ${JSON.stringify(left)}`);
  }

  /** Reconciles every object once. */
  async reconcile(): Promise<void> {
    for (const name of this.names(kinds.schedule.plural)) await this.#reconcile(reconcileSchedule, name);
    for (const name of this.names(kinds.snapshot.plural)) await this.#reconcile(reconcileSnapshot, name);
    for (const name of this.names(kinds.restore.plural)) await this.#reconcile(reconcileRestore, name);
  }

  /** Reconciles the cluster's archive once, and returns its status. */
  async reconcileArchive(): Promise<ArchiveStatus | undefined> {
    await this.#reconcile(reconcileArchive, this.cluster.metadata.name);
    return cachedArchiveStatus(this.#archives, this.cluster);
  }

  async #reconcile(reconcile: typeof reconcileSnapshot, name: string): Promise<void> {
    await reconcile(this.#ports(), namespace, name);
  }

  #ports(): SnapshotPorts {
    const { api } = this;
    const all =
      <R extends Resource>(resource: R) =>
      () =>
        objectsOf([{ resource, all: () => api.all(resource.plural) }], resource);
    const client: KubeClient = {
      request: async (request) => {
        if (request.method === "GET") return api.request(request);
        this.onRequest(request);
        this.changes++;
        return api.request(request);
      },
      watch: () => api.watch(),
    };
    return {
      client,
      caches: {
        clusters: () => [this.cluster],
        snapshots: all(kinds.snapshot),
        schedules: all(kinds.schedule),
        restores: all(kinds.restore),
        jobs: all(kinds.job),
        pods: all(kinds.pod),
      },
      clock: { nowMs: () => this.nowMs, wallMs: () => this.nowMs, after: () => () => {} },
      settings: { memberImageRepository: "etcdlike", operator: "system/operator" },
      archives: this.#archives,
      fetchPage: async () => this.report && JSON.stringify(this.report),
      recordEvent: (_resource, { metadata }, { reason, message }) =>
        this.events.push(`${metadata.name} ${reason}: ${message}`),
    };
  }

  /** Advances time by twenty seconds. An agent starts in one tick and exits in the next. */
  #tick(): void {
    this.nowMs += 20_000;
    for (const job of this.api.all(kinds.job.plural)) {
      const pod = this.api.get(kinds.pod.plural, `${job.metadata.name}-pod`);
      if (pod === undefined) this.#startPod(job);
      else if ((pod["status"] as { phase?: string }).phase === "Running")
        this.#endPod(job, pod.metadata.name);
    }
    // Pods are deleted after their Job.
    for (const pod of this.api.all(kinds.pod.plural)) {
      if (pod.metadata.deletionTimestamp !== undefined) this.api.erase(kinds.pod.plural, pod.metadata.name);
    }
  }

  #startPod(job: StoredObject): void {
    const { name, labels, uid } = job.metadata;
    const { apiVersion, kind } = kinds.job;
    const body = {
      metadata: {
        name: `${name}-pod`,
        labels,
        ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
      },
      status: { phase: "Running" },
    };
    void this.api.request({ method: "POST", path: `/api/v1/namespaces/${namespace}/pods`, body });
  }

  #endPod(job: StoredObject, podName: string): void {
    const spec = job["spec"] as { template: { spec: { containers: { args: string[] }[] } } };
    const [, word = "", location = "", ...flags] = spec.template.spec.containers[0]?.args ?? [];
    const message = JSON.stringify(this.#agent(word, location, flags));
    this.api.edit(kinds.pod.plural, podName, {
      status: {
        phase: "Succeeded",
        containerStatuses: [{ name: "agent", state: { terminated: { exitCode: 0, message } } }],
      },
    });
    const conditions = [{ type: "Complete", status: "True" }];
    this.api.edit(kinds.job.plural, job.metadata.name, { status: { conditions } });
  }

  #agent(word: string, location: string, flags: readonly string[]): object {
    const artifact = this.artifacts.get(location);
    const sha256 = (isDamaged: boolean) => (isDamaged ? "b" : "a").repeat(64);
    const isSound = artifact?.isDamaged !== true;
    const content = { isSound: true, revision: 7, hash: 9, totalKeys: 3, storageVersion: "3.6.0" };
    const fault = { isSound: false, reason: "DigestDiffers", message: "other bytes" };
    switch (word) {
      case "upload":
        if (artifact === undefined) this.artifacts.set(location, { isDamaged: false });
        return {
          artifact: { sizeBytes: 5, sha256: sha256(artifact?.isDamaged === true) },
          verification: isSound ? content : fault,
        };
      case "verify":
        // The checksum is only known for files that were stored here, not for those that a user has declared.
        if (location.includes("s3://") && !flags.includes(`--sha256=${sha256(false)}`)) {
          throw new Violation("a known sum is not compared");
        }
        return { verification: isSound ? content : fault };
      case "delete":
        this.artifacts.delete(location);
        return {};
      default:
        throw new Violation(`the agent knows no ${word}`);
    }
  }
}
