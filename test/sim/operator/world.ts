// One seed's cluster, with its nodes, quota and spec, and the loop that advances its time and runs the operator.

import { SeededRandom } from "../../../node/lib/random.ts";
import { type ClusterSpec, defaultVersion } from "../../../operator/api/cluster-spec.ts";
import { reconcile } from "../../../operator/clusters/reconcile.ts";
import { hasData } from "../../../operator/clusters/testing/member-model.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { Crash, Run } from "../../../operator/clusters/testing/run.ts";
import type { SimulatedCluster } from "../../../operator/clusters/testing/simulated-cluster.ts";
import { ApiError } from "../../../operator/kube/client.ts";
import { canonical } from "../../../operator/lib/canonical.ts";
import { MemberError } from "../../../operator/member/port.ts";
import { releaseMin } from "../../../operator/model/releases.ts";
import { type Choices, choicesOf } from "../choices.ts";
import { backupSeedStep } from "./backup-mutants.ts";
import { Backups } from "./backups.ts";
import { Capacity } from "./capacity.ts";
import { constrain } from "./constraints.ts";
import { type Theme, themeOf } from "./themes.ts";
import { tlsSeedStep } from "./tls-mutants.ts";
import { TlsRules } from "./tls-rules.ts";

export const antiAffinity = {
  podAntiAffinity: {
    requiredDuringSchedulingIgnoredDuringExecution: [
      {
        topologyKey: "kubernetes.io/hostname",
        labelSelector: { matchLabels: { "etcdlike.io/cluster": "c" } },
      },
    ],
  },
};
export const missingImage = "typo";
/** The longest step of time. Steps start at a second, and double while nothing happens. */
const stepSecondsMax = 600;
/** A seed in which the operator comes to rest takes far fewer steps of time. */
const stepsMax = 3_000;
/** The operator takes fewer steps than this in a row, unless it is in a loop. */
const reconcilesMax = 200;

/** What the rules need to know. */
export interface Observer {
  /** Called before time advances by this much. */
  beforeTick(ms: number): void;
  /** Called when the operator has nothing more to do at this instant, and its caches are current. */
  afterReconciles(): void;
  /** Called when the operator has come to rest. */
  whenStuck(): void;
}

const laggingSeedStep = 3;

export class World {
  readonly random: SeededRandom;
  readonly oneIn: Choices["oneIn"];
  readonly pick: Choices["pick"];
  readonly run: Run;
  readonly sim: SimulatedCluster;
  readonly backups: Backups;
  /** In a quiet run, nothing fails, there is capacity for everything, and users make no mistakes. */
  readonly isQuiet: boolean;
  /** Most events of such a run concern snapshots, schedules and restores. */
  readonly isAboutBackups: boolean;
  /** Such a run has mutual TLS for peers and clients, and many of its events concern Secrets. */
  readonly isAboutTls: boolean;
  readonly theme: Theme | undefined;
  readonly counts = new Map<string, number>();
  readonly trace: (text: string) => void;
  readonly tlsRules = new TlsRules(this);
  observer: Observer | undefined;
  /** When the operator last changed something other than its heartbeat, and what that was. */
  lastWrite = { atMs: 0, what: "" };
  /** The operator crashes at one in this many changes. 0 means never. */
  crashOdds = 0;
  /** Whether the operator may be interrupted between any two of its steps. */
  isInterleaved = false;
  /** The members that the operator cannot reach. "*" stands for all. */
  readonly cutOff = new Set<string>();
  /** The password Secrets that a user has deleted, as a backup has them. */
  readonly deletedLogins = new Map<string, StoredObject>();
  /** When a node last lost its label or was cordoned. */
  nodeChangedAtMs = 0;
  readonly capacity = new Capacity(this);
  /** The ends of temporary faults. */
  #timers: { readonly atMs: number; readonly end: () => void }[] = [];
  #stepSeconds = 1;
  /** Whether the reconcile after a write runs before the caches have that write, as is usual on a real API server. */
  readonly #hasLaggingCache: boolean;
  #steps = 0;

  constructor(seed: number, print?: (line: string) => void) {
    this.random = new SeededRandom(seed);
    ({ oneIn: this.oneIn, pick: this.pick } = choicesOf(this.random));
    this.isQuiet = this.oneIn(7);
    this.isAboutBackups = seed % backupSeedStep === 0;
    this.isAboutTls = seed % tlsSeedStep === 0 && !this.isAboutBackups && !this.isQuiet;
    this.theme = this.isQuiet || this.isAboutBackups || this.isAboutTls ? undefined : themeOf(seed);
    this.#hasLaggingCache = seed % laggingSeedStep === 0;
    const replicas = this.pick(this.isAboutBackups ? [1, 1, 3] : [1, 3, 3, 3, 3, 5]);
    const spec = {
      replicas,
      version: this.pick([defaultVersion, defaultVersion, releaseMin, releaseMin]),
      // Certificates take most of the time of a seed that has them.
      ...(!this.oneIn(25) && { tls: plaintext }),
      ...(this.isAboutTls && { tls: { ...plaintext, peer: mutual, client: mutual } }),
      ...(this.oneIn(10) && { auth: { enabled: true } }),
      storage: { size: "1Gi", reclaimPolicy: this.pick(["Retain", "Delete"]) },
      template: { terminationGracePeriodSeconds: 30, ...(this.oneIn(3) && { affinity: antiAffinity }) },
      healing: {
        replaceAfterSeconds: this.pick([120, 900]),
        maintenanceSeconds: 1_800,
        maxReplacementsPerHour: this.pick([1, 2, 2, 20]),
      },
      // No seed waits for the longest deadline, so an operator that depends on it is caught.
      progressDeadlineSeconds: this.pick([180, 600, 86_400]),
    };
    const crash = () =>
      this.crashOdds > 0 && this.oneIn(this.crashOdds) ? this.pick(["before", "after"]) : "no";
    this.run = new Run({ spec, crash, allowsPodTemplates: true });
    const { sim } = this.run;
    this.sim = sim;
    const startedMs = sim.nowMs;
    this.trace = (text) => print?.(`${String((sim.nowMs - startedMs) / 1_000).padStart(6)} ${text}`);

    const { pods } = sim;
    const nodeCount = this.isQuiet ? 7 : Math.max(3, replicas) + this.pick([0, 0, 1, 2]);
    pods.nodes.all = Array.from({ length: nodeCount }, (_, i) => ({ name: `node-${i}` }));
    pods.nodes.areVolumesZonal = this.oneIn(2) || this.theme === "capacity";
    const oneIn = (count: number) => !this.isQuiet && this.oneIn(this.theme === "capacity" ? 2 : count);
    if (oneIn(4)) pods.nodes.quota.pods = replicas + this.pick([0, 0, 1]);
    if (!this.isQuiet && this.oneIn(12))
      pods.nodes.quota.persistentvolumeclaims = replicas + this.pick([0, 1]);
    if (pods.nodes.quota.pods !== undefined && this.oneIn(2))
      pods.nodes.quota.memory = 256 * (replicas + this.pick([0, 1]));
    if (!this.isQuiet && this.oneIn(6)) for (const node of pods.nodes.all) node.slots = 1;
    if (oneIn(3)) pods.nodes.all.push({ name: "full", slots: 0 });
    // A scoped install may lack the first permission, and roles that an administrator has written may lack all.
    for (const plural of ["nodes", "resourcequotas", "limitranges"].slice(0, this.pick([0, 0, 0, 0, 1, 3])))
      pods.nodes.forbidden.add(plural);
    [pods.startMs, pods.stopMs] = [this.pick([0, 2_000, 6_000]), this.pick([0, 0, 4_000])];
    pods.missingImages.add(`${missingImage}:${spec.version}`);
    // The kubelet may see a member start before the operator has connected to it again.
    const reconnectMs = this.pick([0, 0, 3_000]);
    // A pause of the operator can shorten a client's time to reload to that of a member.
    sim.certificates.clientReadsMs = 290_000;
    sim.isStrict = this.oneIn(5);
    sim.isReachable = (name) =>
      !this.cutOff.has(name) && !this.cutOff.has("*") && sim.uptimeMsOf(name) >= reconnectMs;
    this.backups = new Backups({
      api: sim.api,
      client: this.run.ports().client,
      random: this.random,
      nowMs: () => sim.nowMs,
      clusterId: () => sim.clusterId,
      isServing: () => this.#isServing(),
      recordEvent: (type, reason, message) => this.run.onEvent(this.run.cluster(), { type, reason, message }),
      trace: this.trace,
      logOn: (pvc) =>
        hasData(sim.diskOf(pvc.replace(/^data-/, "")) ?? { dbSizeBytes: 0 })
          ? { lastTerm: 2, lastIndex: 1_000, commit: 1_000 }
          : undefined,
    });
    pods.restore = (container) => this.backups.runRestore(container);
    constrain(this);
    const { all: nodes, areVolumesZonal, forbidden } = pods.nodes;
    this.trace(
      JSON.stringify({
        isQuiet: this.isQuiet,
        areVolumesZonal,
        forbidden: [...forbidden],
        admission: pods.nodes.admission,
        nodes,
        spec: this.spec,
      }),
    );
  }

  get spec(): ClusterSpec {
    return this.run.cluster().spec;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  /** Records that something has happened from outside the operator, so that time passes slowly again. */
  note(what: string, detail = ""): void {
    this.count(what);
    this.trace(`* ${what} ${detail}`);
    this.#stepSeconds = 1;
  }

  after(seconds: number, end: () => void): void {
    this.#timers.push({ atMs: this.sim.nowMs + seconds * 1_000, end });
  }

  endTemporaryFaults(): void {
    for (const { end } of this.#timers.splice(0)) end();
  }

  /** Runs the operator and everything else for this long, or until `isDone` returns true. */
  async advance(seconds: number, isDone: () => boolean = () => false): Promise<void> {
    const { sim } = this;
    const endMs = sim.nowMs + seconds * 1_000;
    do {
      const written = this.lastWrite;
      await this.#reconcile();
      await this.#attempt(() => this.backups.reconcile());
      if (isDone()) return;
      if (written !== this.lastWrite) this.#stepSeconds = 1;
      if (++this.#steps > stepsMax)
        throw new Error(`rule 4: the operator keeps writing: ${this.lastWrite.what}`);
      const untilMs = Math.min(endMs, ...this.#timers.map(({ atMs }) => atMs));
      const stepSeconds = Math.max(1, Math.min(this.#stepSeconds, (untilMs - sim.nowMs) / 1_000));
      this.observer?.beforeTick(stepSeconds * 1_000);
      const { version } = sim.api;
      sim.tick(stepSeconds);
      this.backups.tick();
      this.#stepSeconds = version === sim.api.version ? Math.min(stepSecondsMax, this.#stepSeconds * 2) : 2;
      for (const timer of this.#timers.filter(({ atMs }) => atMs <= sim.nowMs)) {
        this.#timers = this.#timers.filter((one) => one !== timer);
        timer.end();
        this.#stepSeconds = 1;
      }
    } while (sim.nowMs < endMs);
  }

  /** Whether the operator can see a healthy member, which a snapshot needs. */
  #isServing(): boolean {
    const { sim } = this;
    const stays = (name: string) => sim.api.get("pods", name)?.metadata.deletionTimestamp === undefined;
    return (
      sim.hasQuorum && sim.voters.some(({ id, name }) => sim.runs(id) && sim.isReachable(name) && stays(name))
    );
  }

  async #reconcile(): Promise<void> {
    const { run } = this;
    const isStale = Object.keys(run.frozen).length > 0;
    const limit = isStale || (this.isInterleaved && this.oneIn(2)) ? 1 + this.random.below(3) : reconcilesMax;
    for (let count = 0; count < limit; count++) {
      const before = this.#hasLaggingCache ? run.state() : undefined;
      const requeueMs = await this.#attempt(() => reconcile(run.ports(), "default", "c"));
      if (requeueMs === "failed") return;
      if (requeueMs === 0 && before !== undefined) {
        const early = { ...run.ports(), readCached: () => before };
        if ((await this.#attempt(() => reconcile(early, "default", "c"))) === "failed") return;
      }
      if (requeueMs === 0) continue;
      if (!isStale) this.observer?.afterReconciles();
      return;
    }
    if (limit === reconcilesMax) throw new Error(`rule 4: the operator is in a loop: ${this.lastWrite.what}`);
  }

  /** Handles a failed reconcile as the controller does. Any error other than a failed request is a bug. */
  async #attempt<T>(work: () => Promise<T>): Promise<T | "failed"> {
    try {
      return await work();
    } catch (error) {
      if (error instanceof Crash) this.run.restartOperator();
      else if (!(error instanceof ApiError || error instanceof MemberError)) throw error;
      this.trace(`the reconcile fails: ${error.name} ${error.message}`);
      return "failed";
    }
  }
}

const mutual = { mode: "Mutual", source: "Auto" };
const plaintext = {
  peer: { mode: "None", source: "Auto" },
  client: { mode: "None", source: "Auto" },
  rotation: { renewBeforeSeconds: 30 * 86_400, caOverlapSeconds: 600 },
};

/** Whether two statuses differ only in the operator's heartbeat. */
export function isHeartbeat(before: object | undefined, after: object): boolean {
  return (
    canonical({ ...before, lastProbeTime: "", replacedAt: [] }) ===
    canonical({ ...after, lastProbeTime: "", replacedAt: [] })
  );
}
