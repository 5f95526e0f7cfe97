// A test harness that reconciles one simulated cluster, and can crash the operator at a chosen change.

import { basename } from "node:path/posix";
import { must } from "../../../node/common/lib.ts";
import { isFull } from "../../../node/lib/testing/mode.ts";
import type { Condition } from "../../api/conditions.ts";
import { labels, schemaRevision } from "../../api/group.ts";
import type { ApiRequest } from "../../kube/client.ts";
import { kinds } from "../../kube/objects.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { Endpoint } from "../../member/port.ts";
import { bindingType } from "../../model/bindings.ts";
import type { Cluster, Defrag, Member, Role, User } from "../../model/objects.ts";
import type { HashResult } from "../../model/observation.ts";
import type { Pod } from "../../model/pod-problems.ts";
import type { Restore, Snapshot } from "../../model/snapshot-objects.ts";
import type { OldCrd } from "../crds.ts";
import { ReconcileMemory } from "../memory.ts";
import { type ReconcilePorts, reconcile } from "../reconcile.ts";
import { SecretReader } from "../secret-reader.ts";
import type { ClusterState, Pvc } from "../state.ts";
import { type Secret, textOf } from "../tls/secrets.ts";
import { cachingPki } from "./caching-pki.ts";
import type { CrashPoint } from "./crash-points.ts";
import { checkFounderDeletion, checkPodCreation, checkPodDeletion } from "./invariants.ts";
import { hasMissingClass } from "./kubelet.ts";
import type { StoredObject } from "./memory-api.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { Violation } from "./violation.ts";

export class Crash extends Error {
  override readonly name = "Crash";
}

export interface RunOptions {
  readonly spec: object;
  readonly allowsPodTemplates?: boolean;
  /** The change at which the operator crashes, and whether that change is applied. */
  readonly crashAt?: CrashPoint;
  /** An alternative to `crashAt` that is called at every change. "before" and "after" crash the operator there. */
  readonly crash?: () => "before" | "after" | "no";
  /** Returns how many reconciles the caches lag behind. */
  readonly staleness?: () => number;
}

const defaults = {
  replicas: 3,
  version: "0.6.0",
  image: { pullPolicy: "IfNotPresent" },
  storage: { size: "1Gi", reclaimPolicy: "Delete" },
  template: { terminationGracePeriodSeconds: 30 },
  spread: { mode: "Preferred", topologyKeys: ["kubernetes.io/hostname"] },
  services: { client: { type: "ClusterIP" } },
  tls: {
    peer: { mode: "Mutual", source: "Auto" },
    client: { mode: "None", source: "Auto" },
    rotation: { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 600 },
  },
  options: {},
  updateStrategy: { type: "RollingMember" },
  healing: { replaceAfterSeconds: 60, maintenanceSeconds: 60, maxReplacementsPerHour: 20 },
  maintenance: {},
  monitoring: { scrape: "PodMonitor" },
  paused: false,
  progressDeadlineSeconds: 120,
};

/** The location of the snapshot file in restores. */
export const snapshotFile = { pvc: { claimName: "backups", path: "a.db" } };

const pki = cachingPki();
const eventsMax = 100;
/** In the short form, a simulation that has not changed for this long is only reconciled at this interval. */
const resyncSeconds = 5;

export class Run {
  readonly sim = new SimulatedCluster();
  /** The number of changes that the operator has requested so far. */
  changes = 0;
  crashes = 0;
  /** The most recent Events. */
  readonly events: string[] = [];
  readonly warnings: string[] = [];
  readonly fences: { readonly address: string; readonly atMs: number }[] = [];
  holder = 0;
  hashOf: (member: string) => HashResult = () => ({ hash: "right" });
  /** An installed CRD that is too old. */
  oldCrd: OldCrd | undefined;
  /** Why users and roles cannot be listed. */
  accountsObstacle: string | undefined;
  fetchPage: ReconcilePorts["fetchPage"] = async () => undefined;
  /** The cluster's DNS, which knows the host names in the operator's EndpointSlices. */
  resolve = (host: string): readonly string[] => {
    const [hostname, service] = host.split(".");
    const { endpoints = [] } = (this.sim.api.get("endpointslices", `${service}-etcdlike`) ??
      {}) as Partial<k8s.EndpointSlice>;
    return endpoints.flatMap((one) => (one.hostname === hostname ? one.addresses : []));
  };
  /** The caches that have stopped following the API server, with their content. */
  frozen: Partial<ClusterState> = {};
  onEvent: ReconcilePorts["recordEvent"] = () => {};
  readonly #options: RunOptions;
  #memory = new ReconcileMemory();
  #secrets = this.#newSecretReader();
  readonly #history: ClusterState[] = [];
  #passwords = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    void this.#declare({ ...defaults, ...options.spec });
    this.sim.api.beforeChange = (request) => {
      // Only the operator's create requests name a field manager.
      const isExternal = request.method === "POST" && request.query === undefined;
      if (request.query?.["dryRun"] !== undefined || isExternal) return;
      if (request.method === "DELETE") this.#checkDeletion(request.path);
      else this.#checkWrite(request);
    };
  }

  #checkWrite({ method, path, body }: ApiRequest): void {
    const { sim } = this;
    if (path.includes("/secrets")) {
      const secret = body as Secret;
      sim.certificates.checkSecretWrite(secret.metadata.name ?? basename(path), secret);
    }
    if (method !== "POST" || !path.endsWith("/pods")) return;
    // With a stale cache, the operator cannot know of a deleted Secret. The Pod then waits for the new one.
    if (this.frozen.secrets === undefined) sim.certificates.checkPodCreation(body as StoredObject);
    checkPodCreation(sim, body as StoredObject);
  }

  #checkDeletion(path: string): void {
    const { sim } = this;
    const name = basename(path);
    if (path.includes("/pods/")) {
      const { metadata, spec, status } = this.cluster();
      const isDeleted = metadata.deletionTimestamp !== undefined;
      const isDiscarded =
        status?.operation?.type === "Restore" || status?.clusterId === undefined || isDeleted;
      checkPodDeletion(sim, name, isDiscarded ? "Discard" : spec.replicas === 0 ? "Hibernate" : "None");
    }
    if (path.includes("/etcdlikemembers/")) checkFounderDeletion(sim, name);
    if (
      path.includes("/persistentvolumeclaims/") &&
      sim.api.get("persistentvolumeclaims", name) !== undefined
    )
      sim.checkVolumeDeletion(name);
  }

  cluster(): Cluster {
    return this.sim.api.get("etcdlikeclusters", "c") as unknown as Cluster;
  }

  set(spec: object): void {
    this.sim.api.edit("etcdlikeclusters", "c", {
      spec,
      metadata: { generation: (this.cluster().metadata.generation ?? 0) + 1 },
    });
  }

  /** Creates an EtcdLikeRestore whose snapshot is already verified. */
  async restore(name: string, from: object = { source: snapshotFile }): Promise<void> {
    const at = new Date(this.sim.nowMs).toISOString();
    const verifiedCondition = {
      type: "Verified",
      status: "True",
      reason: "Restored",
      message: "",
      lastTransitionTime: at,
    };
    await this.sim.api.request({
      method: "POST",
      path: "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikerestores",
      body: {
        kind: "EtcdLikeRestore",
        metadata: { name },
        spec: { clusterRef: { name: "c" }, consent: "c", ...from, bumpRevision: 1_000 },
        status: { phase: "Verifying", conditions: [verifiedCondition] },
      },
    });
  }

  /** Each member has acknowledged one more write than the one that was fenced before it. */
  async fenceWrites({ address }: Endpoint): Promise<number> {
    return 100 + this.fences.push({ address, atMs: this.sim.nowMs });
  }

  /** Creates an EtcdLikeDefrag for all members. */
  async defragment(name: string): Promise<void> {
    await this.sim.api.request({
      method: "POST",
      path: "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikedefrags",
      body: {
        kind: "EtcdLikeDefrag",
        metadata: { name },
        spec: {
          clusterRef: { name: "c" },
          rule: { all: true, minReclaim: "32Mi" },
          memberTimeoutSeconds: 3_600,
        },
      },
    });
  }

  /** Creates an object that references the cluster, such as an EtcdLikeUser. */
  async declare(plural: string, name: string, spec: object): Promise<void> {
    const path = `/apis/etcdlike.io/v1alpha1/namespaces/default/${plural}`;
    const body = { metadata: { name }, spec: { clusterRef: { name: "c" }, ...spec } };
    await this.sim.api.request({ method: "POST", path, body });
  }

  condition(type: string): Condition | undefined {
    return this.cluster().status?.conditions?.find((one) => one.type === type);
  }

  annotate(annotations: Readonly<Record<string, string>>): void {
    this.sim.api.edit("etcdlikeclusters", "c", { metadata: { annotations } });
  }

  /** Runs the `kubectl annotate` command in the Progressing condition. Throws if it has none. */
  followAdvice(): void {
    const { message = "" } = this.condition("Progressing") ?? {};
    const command = /kubectl annotate (elc|pod) (\S+) -n default (?:--overwrite )?(\S+?)(?:=(\S+)|-)$/.exec(
      message,
    );
    const [, kind, name = "", key = "", value = null] = must(command ?? undefined, "a command is named", {
      message,
    });
    this.sim.api.edit(kind === "pod" ? "pods" : "etcdlikeclusters", name, {
      metadata: { annotations: { [key]: value } },
    });
  }

  /** Returns tls.crt of every Secret. */
  certificates(): ReadonlyMap<string, string> {
    const secrets = this.sim.api.all("secrets").filter((secret) => (secret as Secret).type !== bindingType);
    return new Map(secrets.map((secret) => [secret.metadata.name, textOf(secret, "tls.crt") ?? ""]));
  }

  #declare(spec: object): Promise<unknown> {
    return this.sim.api.request({
      method: "POST",
      path: "/apis/etcdlike.io/v1alpha1/namespaces/default/etcdlikeclusters",
      body: { kind: "EtcdLikeCluster", metadata: { name: "c" }, spec },
    });
  }

  /** Deletes the cluster, waits until only its PVCs are left, and recreates it. */
  async recreate(): Promise<void> {
    const { api } = this.sim;
    const { spec } = this.cluster();
    api.erase("etcdlikeclusters", "c");
    await this.until(() => ["etcdlikemembers", "pods"].every((plural) => api.all(plural).length === 0));
    await this.#declare(spec);
  }

  /** Deletes the cluster and recreates it at once, as `kubectl replace --force` does. */
  async replace(): Promise<void> {
    const { spec } = this.cluster();
    this.sim.api.erase("etcdlikeclusters", "c");
    this.sim.forgetCluster();
    await this.#declare(spec);
  }

  /** Deletes the cluster with `--cascade=orphan` and recreates it. */
  async recreateWithOrphans(): Promise<void> {
    const { spec, metadata } = this.cluster();
    const { api } = this.sim;
    for (const [key, object] of [...api.objects]) {
      const { ownerReferences: owners = [] } = object.metadata;
      const left = owners.filter(({ uid }) => uid !== metadata.uid);
      const [plural = "", name = ""] = key.split("/");
      if (left.length < owners.length) api.edit(plural, name, { metadata: { ownerReferences: left } });
    }
    api.erase("etcdlikeclusters", "c");
    await this.#declare(spec);
  }

  isReady(): boolean {
    const { status, metadata } = this.cluster();
    const ready = status?.conditions?.find((one) => one.type === "Ready");
    return ready?.status === "True" && status?.observedGeneration === metadata.generation;
  }

  /** Alternates between reconciling and advancing the simulation by a second, until `done` returns true or the limit is reached. */
  async until(done: () => boolean, ticksMax = 600): Promise<void> {
    const reconcile = this.#reconciler();
    for (let tick = 0; tick < ticksMax; tick++) {
      await reconcile();
      if (done()) return;
      this.sim.tick();
    }
    const status = this.sim.api.get("etcdlikeclusters", "c")?.["status"];
    throw new Error(`not reached within ${ticksMax} s; status ${JSON.stringify(status, null, 1)}`);
  }

  /** Runs the operator and the simulation for this many seconds. */
  async runFor(seconds: number): Promise<void> {
    const reconcile = this.#reconciler();
    for (let second = 0; second < seconds; second++) {
      await reconcile();
      this.sim.tick();
    }
  }

  /** Returns a function to call once a second, which reconciles if that is due. */
  #reconciler(): () => Promise<void> {
    const version = () => `${this.sim.api.version}/${this.changes}`;
    let seen = "";
    let idleSeconds = 0;
    return async () => {
      const isIdle = version() === seen && ++idleSeconds > resyncSeconds;
      if (isFull || !isIdle || idleSeconds % resyncSeconds === 0) await this.reconcileUntilIdle();
      if (version() !== seen) [seen, idleSeconds] = [version(), 0];
    };
  }

  /** Whether further reconciles at the same instant leave the cluster object unchanged. */
  async isStable(): Promise<boolean> {
    await this.reconcileUntilIdle();
    const { resourceVersion } = this.cluster().metadata;
    for (let round = 0; round < 5; round++) await this.reconcileUntilIdle();
    return this.cluster().metadata.resourceVersion === resourceVersion;
  }

  async reconcileUntilIdle(): Promise<void> {
    for (let i = 0; i < 100; i++) {
      if (this.#options.staleness !== undefined) this.#history.push(this.state());
      try {
        if ((await reconcile(this.ports(), "default", "c")) !== 0) return;
      } catch (error) {
        if (error instanceof Violation) throw error;
        if (error instanceof Crash) this.restartOperator();
        else if (!(error instanceof Error) || error.name === "AssertionFailure") throw error;
        else return;
      }
    }
    throw new Error("a hundred passes in one second");
  }

  restartOperator(): void {
    this.crashes++;
    this.holder++;
    this.frozen = {};
    this.#memory = new ReconcileMemory();
    this.#secrets = this.#newSecretReader();
  }

  #newSecretReader(): SecretReader {
    return new SecretReader(this.sim.api, { nowMs: () => this.sim.nowMs });
  }

  ports(): ReconcilePorts {
    const { api } = this.sim;
    const guard = async <T>(change: () => Promise<T>): Promise<T> => {
      const { crashAt, crash } = this.#options;
      const isHere = crashAt?.change === this.changes++;
      const when = isHere ? (crashAt.isDone ? "after" : "before") : (crash?.() ?? "no");
      if (when === "no") return change();
      if (when === "after") {
        await change().catch((error: unknown) => {
          if (error instanceof Violation) throw error;
        });
      }
      throw new Crash();
    };
    const { sim } = this;
    return {
      client: {
        request: async (request) => {
          if (request.query?.["fieldSelector"] === `metadata.name=${snapshotFile.pvc.claimName}`) {
            return { items: [{ metadata: { name: snapshotFile.pvc.claimName } }] };
          }
          const simulated = request.method === "GET" ? sim.pods.nodes.read(request.path) : undefined;
          if (simulated !== undefined) return simulated;
          const about = /involvedObject.name=([^,]+)/.exec(request.query?.["fieldSelector"] ?? "")?.[1];
          const pvc = about === undefined ? undefined : api.get("persistentvolumeclaims", about);
          if (pvc !== undefined && hasMissingClass(pvc)) {
            return {
              items: [{ type: "Warning", message: 'storageclass.storage.k8s.io "missing" not found' }],
            };
          }
          return request.method === "GET" ? api.request(request) : guard(() => api.request(request));
        },
        watch: () => api.watch(),
      },
      members: {
        probeMember: (at) => sim.probeMember(at),
        resolve: async (host) => this.resolve(host),
        addLearner: (at, peerUrl) => guard(() => sim.addLearner(at, peerUrl)),
        promote: (at, id) => guard(() => sim.promote(at, id)),
        remove: (at, id) => guard(() => sim.remove(at, id)),
        updatePeerUrl: (at, id, peerUrl) => guard(() => sim.updatePeerUrl(at, id, peerUrl)),
        moveLeader: (at, toId) => guard(() => sim.moveLeader(at, toId)),
        defragment: (at) => guard(() => sim.defragment(at)),
        disarm: (at, id, alarm) => guard(() => sim.disarm(at, id, alarm)),
        fenceWrites: (at) => guard(() => this.fenceWrites(at)),
        hashKv: (at) => sim.hashKv(at),
        hashAll: async (_, members) => new Map([...members.keys()].map((name) => [name, this.hashOf(name)])),
        readAuth: async (at) => sim.accounts.read(at),
        changeAuth: (at, change, password) => guard(async () => sim.accounts.change(at, change, password)),
      },
      pki,
      generatePassword: () => `password-${++this.#passwords}`,
      secrets: this.#secrets,
      crds: { read: async () => ({ revision: schemaRevision, oldCrd: this.oldCrd }) },
      fetchPage: this.fetchPage,
      clock: {
        nowMs: () => sim.nowMs,
        wallMs: () => sim.nowMs,
        after(delayMs, callback) {
          sim.nowMs += delayMs;
          queueMicrotask(callback);
          return () => {};
        },
      },
      holder: `operator-${this.holder}`,
      settings: {
        memberImageRepository: "etcdlike",
        operator: "system/operator",
        allowsPodTemplates: this.#options.allowsPodTemplates === true,
      },
      memory: this.#memory,
      readCached: () => {
        const age = this.#options.staleness?.() ?? 0;
        const state = this.#history[Math.max(0, this.#history.length - 1 - age)] ?? this.state();
        return { ...state, ...this.frozen };
      },
      readFresh: async () => this.state(),
      readRemainingObjects: async () => this.state(),
      recordEvent: (cluster, { type, reason, message }) => {
        this.onEvent(cluster, { type, reason, message });
        if (type === "Warning") this.warnings.push(`${reason}: ${message}`);
        if (this.events.push(`${reason}: ${message}`) > eventsMax) this.events.shift();
      },
      onAction: () => {},
    };
  }

  state(): ClusterState {
    const { api } = this.sim;
    // Stored objects are replaced, never changed.
    const of = <T>(plural: string) => api.all(plural) as unknown as T[];
    // The operator finds these kinds by this label alone.
    const ofLabel = <T>(plural: string) =>
      api.all(plural).filter(({ metadata }) => metadata.labels?.[labels.cluster] === "c") as unknown as T[];
    const others = [kinds.service, kinds.disruptionBudget, kinds.networkPolicy].flatMap((kind) =>
      ofLabel<StoredObject>(kind.plural).map((object) => ({ ...object, kind: kind.kind })),
    );
    const { accountsObstacle } = this;
    const areListed = accountsObstacle === undefined;
    return {
      cluster: api.get("etcdlikeclusters", "c") as unknown as Cluster | undefined,
      members: of<Member>("etcdlikemembers"),
      defrags: of<Defrag>("etcdlikedefrags"),
      users: areListed ? of<User>("etcdlikeusers") : [],
      roles: areListed ? of<Role>("etcdlikeroles") : [],
      ...(areListed ? {} : { accountsObstacle }),
      snapshots: of<Snapshot>("etcdlikesnapshots"),
      restores: of<Restore>("etcdlikerestores"),
      pods: ofLabel<Pod>("pods"),
      volumes: ofLabel<Pvc>("persistentvolumeclaims"),
      secrets: ofLabel<Secret>("secrets").filter(({ metadata }) => metadata.namespace === "default"),
      deliveries: ofLabel<Secret>("secrets").filter(({ metadata }) => metadata.namespace !== "default"),
      others,
    };
  }
}
