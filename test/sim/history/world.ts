// One namespace with a simulated cluster, the real reconcilers, and kubelets that run the backup agent. It knows the true history
// of each cluster from what that cluster was formed with, and never from the operator's record.

import { SeededRandom } from "../../../node/lib/random.ts";
import { fileNameOf } from "../../../node/tools/snapshot/result.ts";
import { containerOf, isFirst } from "../../../operator/clusters/testing/kubelet.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { Crash, Run } from "../../../operator/clusters/testing/run.ts";
import { Violation } from "../../../operator/clusters/testing/violation.ts";
import type { ApiRequest } from "../../../operator/kube/client.ts";
import { kinds, type Resource, resourcePath } from "../../../operator/kube/objects.ts";
import type { Snapshot } from "../../../operator/model/snapshot-objects.ts";
import { type Choices, choicesOf } from "../choices.ts";
import { BackupOperator } from "../operator/backup-operator.ts";
import {
  Bucket,
  type Command,
  listIn,
  type Output,
  type Reading,
  raisedRevisionOf,
  type Source,
  type StoredFile,
} from "./bucket.ts";
import type { Restored } from "./folder.ts";

export const stepSeconds = 5;
const plaintext = { mode: "None", source: "Auto" };
export const destination = {
  s3: {
    bucket: "backups",
    region: "us-east-1",
    forcePathStyle: true,
    credentialsSecretRef: { name: "keys" },
  },
};

/** What a first member has on its disk when it starts. */
interface Beginning {
  readonly history: number;
  readonly restored?: Partial<Restored>;
  /** The clusters whose place it takes, and the files whose state it has passed through. */
  readonly replaced: ReadonlySet<string>;
  readonly past: readonly StoredFile[];
  /** The revision at which a restored cluster starts. */
  readonly revision: number;
}

/** Clients write at this rate while a cluster has a quorum. */
const revisionsPerSecond = 20_000;

export class World {
  readonly random: SeededRandom;
  readonly oneIn: Choices["oneIn"];
  readonly pick: Choices["pick"];
  readonly run: Run;
  readonly bucket: Bucket;
  readonly counts = new Map<string, number>();
  readonly trace: (text: string) => void;
  /** The root of each cluster that has been formed, by its ID. */
  readonly histories = new Map<string, number>();
  /** The operator crashes at one in this many changes. 0 means never. */
  crashOdds = 0;
  /** The name of an EtcdLikeRestore whose member restores its data, but never starts. */
  stalledRestore: string | undefined;
  /** Called before the snapshot controller's changes. */
  checkRequest: (request: ApiRequest) => void = () => {};
  readonly #operator: BackupOperator;
  /** By the name of a first member. */
  readonly #beginnings = new Map<string, Beginning>();
  readonly #stalled = new Set<string>();
  #historyCount = 0;
  /** The revision of the newest cluster, and the highest one that any cluster of a history has handed out. */
  #revision = 1;
  readonly #highestRevisions = new Map<number, number>();

  constructor(seed: number, print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
    ({ oneIn: this.oneIn, pick: this.pick } = choicesOf(this.random));
    const spec = {
      version: "0.6.0",
      replicas: this.pick([1, 3]),
      tls: {
        peer: plaintext,
        client: plaintext,
        rotation: { renewBeforeSeconds: 3_600, caOverlapSeconds: 600 },
      },
    };
    const crash = () =>
      this.crashOdds > 0 && this.oneIn(this.crashOdds) ? this.pick(["before", "after"] as const) : "no";
    this.run = new Run({ spec, crash });
    const { sim } = this.run;
    // The revision of a restore follows the time since 2025.
    sim.nowMs = Date.UTC(2026, 10, 10, 22, 13, 20);
    const nowMs = () => sim.nowMs;
    const probeMember = sim.probeMember.bind(sim);
    sim.probeMember = async (at) => {
      const { probe, ...rest } = await probeMember(at);
      return { ...rest, probe: probe.hasResponded ? { ...probe, revision: this.#revision } : probe };
    };
    const startedMs = sim.nowMs;
    this.trace = (text) => print?.(`${String((sim.nowMs - startedMs) / 1_000).padStart(6)} ${text}`);
    this.bucket = new Bucket(nowMs);
    this.run.onEvent = (_cluster, { reason, message }) => this.note(`Event: ${reason}`, message);
    const { client } = this.run.ports();
    const request = (one: ApiRequest) => {
      if (one.method === "GET" && one.path.endsWith("/events")) return Promise.resolve({ items: [] });
      this.checkRequest(one);
      return client.request(one);
    };
    const world = { api: sim.api, client, random: this.random, nowMs, trace: this.trace };
    this.#operator = new BackupOperator(
      { ...world, isServing: () => sim.hasQuorum, recordEvent: () => {} },
      {
        client: { request, watch: client.watch },
        recordEvent: (_resource, { metadata }, { reason, message }) =>
          this.note(`Event: ${reason}`, `${metadata.name}: ${message}`),
      },
    );
    this.create(kinds.secret, "keys", { data: { AWS_ACCESS_KEY_ID: "YQ==", AWS_SECRET_ACCESS_KEY: "Yg==" } });
  }

  note(what: string, detail = ""): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.trace(`${what} ${detail}`);
  }

  snapshots(): readonly Snapshot[] {
    return this.run.sim.api.all(kinds.snapshot.plural) as readonly object[] as readonly Snapshot[];
  }

  fileOf({ metadata }: Snapshot): StoredFile | undefined {
    return this.bucket.files.get(`${metadata.name}-${metadata.uid}.db`);
  }

  /** Creates an object as a user would, unless it exists. */
  create(resource: Resource, name: string, fields: object, metadata: object = {}): void {
    const { api } = this.run.sim;
    if (api.get(resource.plural, name) !== undefined) return;
    const body = {
      apiVersion: resource.apiVersion,
      kind: resource.kind,
      metadata: { name, ...metadata },
      ...fields,
    };
    void api.request({ method: "POST", path: resourcePath(resource, { namespace: "default" }), body });
  }

  /** Runs everything for this long, or until `isDone` returns true. */
  async advance(seconds: number, isDone: () => boolean = () => false): Promise<void> {
    const { run } = this;
    for (let elapsed = 0; elapsed < seconds && !isDone(); elapsed += stepSeconds) {
      await run.reconcileUntilIdle();
      await this.#operator.reconcile().catch((error: unknown) => {
        if (!(error instanceof Crash)) throw error;
        run.restartOperator();
      });
      for (const job of run.sim.api.all(kinds.job.plural)) if (this.oneIn(2)) this.#runJob(job);
      const founders = run.sim.pods.all.filter(isFirst);
      for (const pod of founders) this.#runInitContainer(pod);
      run.sim.tick(stepSeconds);
      this.#recordFormation();
      this.#write();
    }
  }

  #recordFormation(): void {
    const { clusterId, entries } = this.run.sim;
    if (clusterId === "" || this.histories.has(clusterId)) return;
    const beginning = this.#beginnings.get(entries[0]?.name ?? "");
    const { history = ++this.#historyCount, revision = 1 } = beginning ?? {};
    this.bucket.replaced.set(clusterId, beginning?.replaced ?? new Set());
    this.bucket.pasts.set(clusterId, beginning?.past ?? []);
    // A simulated cluster gets its IDs only now.
    const memberId = entries[0]?.id ?? "";
    const member = { cluster: "default/c", clusterId, isUnique: true, memberId, directory: `d${memberId}` };
    if (this.bucket.mayMark) beginning?.restored?.record?.({ ...member, nowMs: this.run.sim.nowMs });
    if (this.bucket.mayMark && beginning?.restored?.record) this.bucket.refuteAbandoned(clusterId);
    this.histories.set(clusterId, history);
    this.trace(`cluster ${clusterId} has history ${history}, and starts at revision ${revision}`);
    const highest = this.#highestRevisions.get(history) ?? 0;
    if (revision <= highest)
      throw new Violation(
        `safety: a cluster starts at revision ${revision}, but its history has had ${highest}`,
      );
    this.#revision = revision;
  }

  #write(): void {
    const { clusterId, hasQuorum } = this.run.sim;
    const history = this.histories.get(clusterId);
    if (!hasQuorum || history === undefined) return;
    this.#revision += revisionsPerSecond * stepSeconds;
    this.#highestRevisions.set(history, this.#revision);
  }

  /** A Pod whose init container has failed does not start its member. */
  #runInitContainer(pod: StoredObject): void {
    const { api, pods, clusterId } = this.run.sim;
    const { name, uid, deletionTimestamp } = pod.metadata;
    const command = containerOf(pod, "initContainers");
    if (!this.#stalled.has(name)) pods.lost.delete(uid);
    if (command === undefined || deletionTimestamp !== undefined || this.#beginnings.has(name)) return;
    const isSurvivor = command.args?.[1] === "salvage";
    const { output, file, tip }: Reading = isSurvivor ? { output: {} } : this.#read(command);
    const terminated = { exitCode: output.error === undefined ? 0 : 1, message: JSON.stringify(output) };
    api.edit("pods", name, {
      status: { initContainerStatuses: [{ name: "restore", restartCount: 0, state: { terminated } }] },
    });
    if (output.error !== undefined) {
      pods.lost.add(uid);
      return;
    }
    const { bucket } = this;
    const parent = (isSurvivor ? clusterId : file?.clusterId) ?? "";
    const history = this.histories.get(parent) ?? ++this.#historyCount;
    const restoredRevision = isSurvivor ? this.#revision : file && bucket.manifestOf(file).revision;
    const revision = restoredRevision === undefined ? 1 : raisedRevisionOf(command, restoredRevision);
    const replaces = listIn(command, "ETCDLIKE_REPLACES") ?? [];
    const backup = {
      members: [],
      index: 0,
      revision: this.#revision,
      range: "",
      lineage: [],
      replaces,
      endRevision: 0,
    };
    const restored = file
      ? bucket.folder.restore({ name: file.name, tip: tip?.id, replaces })
      : isSurvivor && { backup };
    const isInPlace = api
      .all(kinds.restore.plural)
      .some((one) => Object(one["status"]).completedAt === undefined);
    const left = [parent, bucket.mayMark && tip?.clusterId, isInPlace && clusterId].filter(
      (id) => typeof id === "string",
    );
    const replaced = new Set(left.flatMap((id) => [id, ...(bucket.replaced.get(id) ?? [])]));
    const all = bucket.pastOf(parent);
    const past = file === undefined ? all : all.slice(0, all.indexOf(file) + 1);
    this.#beginnings.set(name, { history, revision, replaced, past, ...(restored && { restored }) });
    const running = this.run.cluster().status?.operation?.run;
    if (running !== undefined && running === this.stalledRestore) this.#stall(pod);
    this.note(
      isSurvivor ? "a survivor is restored" : file ? "a snapshot is restored" : "a cluster finds no backup",
    );
  }

  /** The member leaves the record of a cluster that will never form. */
  #stall({ metadata: { name, uid } }: StoredObject): void {
    const { pods, clusterId: stoppedId, nowMs } = this.run.sim;
    pods.lost.add(uid);
    const clusterId = `ab${this.#stalled.add(name).size}`;
    const { replaced = new Set<string>(), past = [], restored } = this.#beginnings.get(name) ?? {};
    if (!this.bucket.mayMark) return;
    restored?.record?.({
      cluster: "default/c",
      clusterId,
      isUnique: true,
      memberId: clusterId,
      directory: `d${clusterId}`,
      nowMs,
    });
    this.bucket.replaced.set(clusterId, replaced);
    this.bucket.pasts.set(clusterId, past);
    this.bucket.refuteAbandoned(clusterId);
    this.bucket.abandoned.set(clusterId, stoppedId);
    this.note("an abandoned restore leaves a record");
  }

  #read(command: Command): Reading {
    return this.bucket.isDown
      ? { output: { error: "the storage responded with 503" } }
      : this.bucket.read(command);
  }

  /** A Job makes one attempt. ../operator has the retries and the other faults of Jobs. */
  #runJob(job: StoredObject): void {
    if (job["status"] !== undefined) return;
    const { name, uid, labels } = job.metadata;
    const { spec } = Object(job["spec"]).template;
    const output = this.#runAgent(spec.containers[0]);
    const terminated = { exitCode: output.error === undefined ? 0 : 1, message: JSON.stringify(output) };
    const status = {
      phase: output.error === undefined ? "Succeeded" : "Failed",
      containerStatuses: [{ name: "agent", state: { terminated } }],
    };
    const ownerReferences = [{ apiVersion: "batch/v1", kind: "Job", name, uid, controller: true }];
    this.create(kinds.pod, `${name}-${uid}`, { spec, status }, { labels, ownerReferences });
    const type = output.error === undefined ? "Complete" : "Failed";
    this.run.sim.api.edit(kinds.job.plural, name, {
      status: { conditions: [{ type, status: "True", message: "" }] },
    });
  }

  #runAgent(command: Command): Output {
    const [group, task, location = ""] = command.args ?? [];
    if (group === "inspect") return { log: { lastTerm: 2, lastIndex: 1_000, commit: 1_000 } };
    if (task === "delete") {
      this.bucket.delete(fileNameOf(location));
      return {};
    }
    if (task === "verify") return this.#read(command).output;
    if (task !== "upload") throw new Violation(`the simulated agent has no command ${group} ${task}`);
    if (this.bucket.isDown) return { error: "the storage responded with 503" };
    return this.bucket.upload(command, this.#sourceOf(command));
  }

  #sourceOf({ args = [] }: Command): Source | undefined {
    const { clusterId, entries, hasQuorum } = this.run.sim;
    const endpoints = args.find((arg) => arg.startsWith("--endpoints=")) ?? "";
    const reports = entries
      .filter(({ name }) => name !== "" && endpoints.includes(`//${name}.`))
      .map(({ id, name }) => {
        const restoredFrom = this.#beginnings.get(name)?.restored?.backup;
        const origin = { directory: `d${id}`, restoredFrom };
        return { clusterId, memberId: id, members: entries.map((one) => one.id), origin };
      });
    return hasQuorum && this.histories.has(clusterId) ? { revision: this.#revision, reports } : undefined;
  }
}
