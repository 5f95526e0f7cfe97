// The backup half of the operator's simulator. It draws what users and Kubernetes do to snapshots, schedules and restores, runs
// the real reconcilers against that, and applies the remedies that their conditions name. backup-rules.ts has the rules.
import { annotations } from "../../../operator/api/group.ts";
import type { Container } from "../../../operator/clusters/testing/kubelet.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import type { RestoreRun } from "../../../operator/clusters/testing/pods.ts";
import { ApiError, type ApiRequest } from "../../../operator/kube/client.ts";
import { kinds } from "../../../operator/kube/objects.ts";
import { conditionOf } from "../../../operator/model/conditions.ts";
import { hasEnded, type Restore, type Snapshot } from "../../../operator/model/snapshot-objects.ts";
import { JobController } from "./backup-jobs.ts";
import { JobKubelet } from "./backup-kubelet.ts";
import { BackupOperator, watchedKinds } from "./backup-operator.ts";
import { BackupRules, isGood } from "./backup-rules.ts";
import {
  BackupState,
  type BackupWorld,
  clusterName,
  isDeleted,
  lastingFaults,
  ownerUidOf,
  sidecars,
  wrongEndpoint,
} from "./backup-world.ts";

export type { BackupWorld };

const clusterRef = { name: clusterName };
const s3 = { bucket: "backups", region: "us-east-1", forcePathStyle: true };
const keys = { credentialsSecretRef: { name: "backup-keys" } };
const goodDestinations = [{ s3: { ...s3, ...keys } }, { pvc: { claimName: "backups" } }] as const;
const wrongDestinations = [
  { s3: { ...s3, ...keys, endpoint: wrongEndpoint } },
  { s3: { ...s3, credentialsSecretRef: { name: "late-keys" } } },
  { s3: { ...s3, serviceAccountName: "uploader" } },
  { pvc: { claimName: "late-backups" } },
] as const;
/** Four attempts with their back-off fit into this, even if each tick takes a minute. */
const activeDeadlineSeconds = 1_800;

export class Backups {
  readonly #world: BackupWorld;
  readonly #state: BackupState;
  readonly #kubelet: JobKubelet;
  readonly #jobs: JobController;
  readonly #operator: BackupOperator;
  readonly #rules: BackupRules;
  /** The UIDs of the snapshots that could not be taken at some time because the cluster did not serve. */
  readonly #excused = new Set<string>();
  /** The UIDs of the snapshots whose failed deletion a user has retried. One retry must be enough. */
  readonly #retried = new Set<string>();
  #nameCount = 0;

  constructor(world: BackupWorld) {
    this.#world = world;
    const state = new BackupState(world);
    const kubelet = new JobKubelet(state);
    const jobs = new JobController(state, kubelet);
    const operator = new BackupOperator(world, {
      client: { request: (request) => this.#serve(request), watch: (request) => world.client.watch(request) },
      recordEvent: (_resource, about, { type, reason, message }) => {
        this.#rules.checkEvent(about as StoredObject, type, reason);
        const text = `${about.metadata.name}: ${message}`;
        // A snapshot of a cluster that does not serve deserves its Warning, even in a run without faults.
        const isExcused = this.#excused.has(about.metadata.uid ?? "") || !world.isServing();
        // So does a restore that was created in the moment in which its snapshot expired.
        if (type === "Warning" && (isExcused || message.endsWith("is being deleted")))
          world.trace(`${type} ${reason} ${text}`);
        else world.recordEvent(type, reason, text);
      },
    });
    [this.#state, this.#kubelet, this.#jobs, this.#operator] = [state, kubelet, jobs, operator];
    this.#rules = new BackupRules({ state, kubelet, jobs, operator });
  }

  /** Draws a user action that is no mistake. */
  request(): void {
    const state = this.#state;
    this.#provide("backup-keys", "backups");
    const restored = state
      .restores()
      .flatMap(({ spec, status }) => (hasEnded(status) ? [] : spec.snapshotRef?.name));
    const idle = state.snapshots().filter((one) => isGood(one) && !restored.includes(one.metadata.name));
    const good = state.pick(idle)?.metadata.name;
    const destination = state.pick(goodDestinations);
    const choice = this.#world.random.below(6);
    if (choice < 2) this.#schedule(destination);
    else if (choice < 4 || good === undefined) this.#snapshot(destination);
    else if (choice === 4) this.#act(`deletes snapshot ${good}`, () => state.delete(kinds.snapshot, good));
    else this.#verifyAgain(good);
  }

  /** Draws a fault or a mistake. A fault needs something to hit, so it may come with a request. */
  disturb(): void {
    const state = this.#state;
    const { api, random } = this.#world;
    const untilMs = this.#world.nowMs() + 1_000 * random.below(state.pick([30, 200, 2_500]));
    if (api.all(kinds.job.plural).length === 0 || state.oneIn(3)) this.request();
    const pod = state.pick(state.pods());
    const lastingFault = () => {
      const fault = state.pick(lastingFaults);
      this.#world.trace(`${fault} until ${new Date(untilMs).toISOString()}`);
      state.faultEndsMs.set(fault, untilMs);
    };
    const wrongDestination = () => {
      const destination = state.pick(wrongDestinations);
      if (state.oneIn(2)) this.#snapshot(destination);
      else this.#schedule(destination);
    };
    const injection = () => {
      state.sidecar = state.pick(sidecars);
      this.#world.trace(`new Pods get the sidecar: ${state.sidecar}`);
    };
    const deletion = () => {
      const resource = state.pick([kinds.snapshot, ...watchedKinds]);
      const all = resource === kinds.pod ? state.pods() : api.all(resource.plural);
      for (const { metadata } of state.oneIn(3) ? all : [state.pick(all) ?? []].flat())
        this.#act(`deletes ${resource.kind} ${metadata.name}`, () => state.delete(resource, metadata.name));
    };
    const staleCache = () => {
      const resource = state.pick(watchedKinds);
      this.#world.trace(`the cache of ${resource.plural} is stale`);
      this.#operator.freeze(resource, Math.min(untilMs, this.#world.nowMs() + 120_000));
    };
    const eviction = () => pod && this.#kubelet.evict(pod);
    const lostNode = () => {
      if (pod === undefined) return;
      this.#world.trace(`the node of ${pod.metadata.name} is lost`);
      this.#kubelet.runOf(pod).isOnLostNode = true;
    };
    const damage = () => {
      const [location, file] = state.pick([...state.files]) ?? [];
      if (file === undefined) return;
      this.#world.trace(`${location} is damaged`);
      file.isDamaged = true;
    };
    const oldSite = () => {
      const id = state.pick(state.timelines.ancestorsOf(this.#world.clusterId()));
      if (id === undefined) return void this.restore();
      this.#world.trace(`the old site of cluster ${id} returns, and uploads a snapshot`);
      state.timelines.goOn(id);
      this.#schedule(state.pick(goodDestinations));
    };
    const readOnlyRestore = () => {
      state.faultEndsMs.set("a restore cannot write its record", untilMs + 60_000);
      this.restore();
    };
    const lostKeys = () => this.#act("deletes Secret backup-keys", () => api.erase("secrets", "backup-keys"));
    state.pick([
      lastingFault,
      lastingFault,
      lastingFault,
      wrongDestination,
      wrongDestination,
      injection,
      injection,
      deletion,
      deletion,
      deletion,
      staleCache,
      eviction,
      lostNode,
      damage,
      lostKeys,
      oldSite,
      oldSite,
      readOnlyRestore,
    ])();
  }

  /** Creates an in-place restore from a good snapshot. Returns false if there is none. */
  restore(): boolean {
    const snapshot = this.#state.pick(this.#state.snapshots().filter(isGood));
    if (snapshot === undefined) return false;
    const [name, snapshotRef] = [`back-${++this.#nameCount}`, { name: snapshot.metadata.name }];
    const spec = { clusterRef, consent: clusterName, snapshotRef, bumpRevision: 1e9, activeDeadlineSeconds };
    this.#act(`restores ${snapshotRef.name} as ${name}`, () =>
      this.#state.create(kinds.restore, { name }, { spec }),
    );
    return true;
  }

  /** Runs the init container of a restore. */
  runRestore(container: Container): RestoreRun | undefined {
    return this.#state.timelines.restore(container);
  }

  async reconcile(): Promise<void> {
    if (this.#isUnused()) return;
    await this.#operator.reconcile();
    this.#rules.checkReactions();
  }

  tick(): void {
    if (this.#isUnused()) return;
    if (!this.#world.isServing())
      for (const { metadata, status } of this.#state.snapshots())
        if (!hasEnded(status)) this.#excused.add(metadata.uid);
    this.#kubelet.tick();
    this.#jobs.tick();
    this.#rules.checkFiles();
  }

  /** Ends all faults, and keeps the schedules from creating or expiring snapshots as time passes. */
  calm(): void {
    this.#state.faultEndsMs.clear();
    this.#kubelet.recoverNodes();
    this.#operator.thaw();
    for (const { metadata } of this.#state.schedules())
      this.#world.api.edit(kinds.schedule.plural, metadata.name, {
        spec: { suspend: true, retention: { maxAgeSeconds: null } },
      });
  }

  /** Returns what has not reached its end yet, and applies the remedies that the conditions name. */
  unsettled(): string | undefined {
    const { api } = this.#world;
    const objects = [...this.#state.snapshots(), ...this.#state.restores()];
    for (const object of objects) this.#applyRemedy(object);
    const waiting = objects.find((object) => !this.#hasSettled(object));
    if (waiting !== undefined)
      return `${waiting.metadata.name}: ${JSON.stringify(waiting.status?.conditions)}`;
    const jobs = api.all(kinds.job.plural);
    // The Job of a failed snapshot is kept for its log, even if a sidecar keeps it active.
    const failed = objects
      .filter(({ status }) => status?.phase === "Failed")
      .map(({ metadata }) => metadata.uid);
    const active = jobs.find(
      (job) => this.#jobs.runOf(job).finishedMs === undefined && !failed.includes(ownerUidOf(job) ?? ""),
    );
    if (active !== undefined) return `Job ${active.metadata.name} is active`;
    // The TTL controller would delete these an hour later, which would look like a write of the operator.
    for (const { metadata } of jobs) api.erase(kinds.job.plural, metadata.name);
    const [pod] = this.#state.pods();
    return jobs.length > 0 ? "finished Jobs are left" : pod && `Pod ${pod.metadata.name} is left`;
  }

  #hasSettled(object: Snapshot | Restore): boolean {
    if (isDeleted(object))
      return !this.#world.isServing() && conditionOf(object, "Complete")?.reason === "SnapshotInUse";
    if (!hasEnded(object.status)) {
      const isAccepted = conditionOf(object, "Verified") !== undefined;
      const reason = conditionOf(object, "Complete")?.reason ?? "";
      return !this.#world.isServing() && (isAccepted || reason.startsWith("ClusterNot"));
    }
    const request = object.metadata.annotations?.[annotations.verify];
    return request === undefined || request === (object as Snapshot).status?.verifyRequest;
  }

  #applyRemedy(object: Snapshot | Restore): void {
    const { name, uid } = object.metadata;
    const state = this.#state;
    for (const { reason, message } of object.status?.conditions ?? []) {
      const secret = /(?:Secret |secret ")([a-z-]+-keys)/.exec(message)?.[1];
      const pvc = /(?:PersistentVolumeClaim |persistentvolumeclaim ")([a-z-]*backups)/.exec(message)?.[1];
      this.#provide(secret, pvc);
      const allowed = this.#operator.serviceAccounts;
      if (reason === "ServiceAccountNotAllowed" && allowed.length === 0) allowed.push("uploader");
      if (reason === "SnapshotNotUsable" && !hasEnded(object.status))
        this.#act(`deletes restore ${name}`, () => state.delete(kinds.restore, name));
      const job = this.#world.api.get(
        kinds.job.plural,
        /delete Job (\S+) to try again/.exec(message)?.[1] ?? "",
      );
      if (job === undefined || ownerUidOf(job) !== uid || this.#jobs.runOf(job).failure === undefined)
        continue;
      if (this.#retried.has(uid)) continue;
      this.#retried.add(uid);
      if (message.includes("remove the finalizer") && state.oneIn(3)) {
        this.#rules.keepFileOf(uid);
        this.#act(`removes the finalizer of ${name}`, () =>
          this.#world.api.erase(kinds.snapshot.plural, name),
        );
      } else this.#act(`deletes Job ${job.metadata.name}`, () => state.delete(kinds.job, job.metadata.name));
    }
  }

  /** Passes a request of the operator on, unless admission rejects it. MemoryApi has no Events, so they are served here. */
  async #serve(request: ApiRequest): Promise<unknown> {
    const { method, path, query } = request;
    const state = this.#state;
    if (method === "GET" && path.endsWith("/events")) {
      const name = /involvedObject.name=([^,]+)/.exec(query?.["fieldSelector"] ?? "")?.[1] ?? "";
      const job = this.#world.api.get(kinds.job.plural, name);
      const message = job && this.#jobs.runOf(job).event;
      return { items: message === undefined ? [] : [{ type: "Warning", reason: "FailedCreate", message }] };
    }
    const isRejected =
      (method === "POST" && path.endsWith("/jobs") && state.has("a quota rejects Jobs")) ||
      (method === "PATCH" && path.includes("/pods/") && state.has("a policy rejects changes to Pods"));
    if (isRejected) throw new ApiError({ status: 403, reason: "Forbidden", message: "exceeded quota: q" });
    if (method !== "GET") this.#rules.checkRequest(request);
    return this.#world.client.request(request);
  }

  /** Whether there is nothing to simulate, as in most ticks of most seeds. */
  #isUnused(): boolean {
    return this.#nameCount === 0 && this.#world.api.all(kinds.restore.plural).length === 0;
  }

  #snapshot(destination: object): void {
    // A few names are used again, so that a new snapshot can meet the Jobs of a deleted one.
    const name = `one-${++this.#nameCount % 4}`;
    const deletionPolicy = this.#state.oneIn(4) ? "Retain" : "Delete";
    const spec = { clusterRef, destination, deletionPolicy, activeDeadlineSeconds };
    this.#act(`creates ${name}: ${JSON.stringify(spec)}`, () =>
      this.#state.create(kinds.snapshot, { name }, { spec }),
    );
  }

  /** Creates the schedule, or changes its destination. */
  #schedule(destination: object): void {
    const [state, name] = [this.#state, "often"];
    this.#nameCount++;
    state.correctedMs.set(name, this.#world.nowMs());
    const spec = {
      ...{
        clusterRef,
        schedule: state.pick(["*/3 * * * *", "*/15 * * * *"]),
        // Naming a zone makes a seed several times slower, and these schedules are the same in every zone.
        timeZone: "",
        suspend: false,
      },
      concurrencyPolicy: state.pick(["Forbid", "Forbid", "Replace", "Allow"]),
      template: { destination, deletionPolicy: "Delete", activeDeadlineSeconds },
      retention: state.pick([{ keepLast: 1 }, { keepLast: 2 }, { maxAgeSeconds: 300 }]),
    };
    this.#act(`applies schedule ${name}: ${JSON.stringify(spec)}`, () => {
      state.create(kinds.schedule, { name }, { spec });
      this.#world.api.edit(kinds.schedule.plural, name, { spec: { template: { destination: null } } });
      this.#world.api.edit(kinds.schedule.plural, name, { spec: { template: { destination } } });
    });
  }

  #verifyAgain(name: string): void {
    const metadata = { annotations: { [annotations.verify]: String(++this.#nameCount) } };
    this.#act(`asks to verify ${name}`, () =>
      this.#world.api.edit(kinds.snapshot.plural, name, { metadata }),
    );
  }

  #provide(secret: string | undefined, pvc: string | undefined): void {
    const data = { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" };
    if (secret !== undefined) this.#state.create(kinds.secret, { name: secret }, { data });
    if (pvc !== undefined)
      this.#state.create(kinds.pvc, { name: pvc }, { spec: {}, status: { phase: "Bound" } });
  }

  #act(what: string, action: () => void): void {
    this.#world.trace(`a user ${what}`);
    action();
  }
}
