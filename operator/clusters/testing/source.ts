// Simulates a Helm-installed etcd cluster: the StatefulSet `old`, the Services `old` and `old-headless`, and a root password. It
// also simulates the peer check Pod and the snapshot Job.

import { must } from "../../../node/common/lib.ts";
import type { Migration } from "../../api/migration-status.ts";
import type { Snapshot } from "../../model/snapshot-objects.ts";
import { containerOf } from "./kubelet.ts";
import type { Source } from "./member-model.ts";
import type { StoredObject } from "./memory-api.ts";
import type { Run } from "./run.ts";
import { Violation } from "./violation.ts";

const hostOf = (ordinal: number) => `old-${ordinal}.old-headless.default.svc`;
export const peerUrlOfOld = (ordinal: number) => `http://${hostOf(ordinal)}:2380`;
export const addressOfOld = (ordinal: number) => `${hostOf(ordinal)}:2379`;

/** The part of a cluster's spec that migrates from it. */
const migratingSpec = {
  bootstrap: {
    migrateFrom: {
      endpoints: [`http://${addressOfOld(0)}`],
      credentialsSecretRef: { name: "old", passwordKey: "etcd-root-password" },
      snapshotTo: { pvc: { claimName: "backups" } },
      takeOver: { statefulSet: "old", services: ["old", "old-headless"] },
      goal: "Join",
    },
  },
  services: {
    aliases: [
      { name: "old", port: 2379 },
      { name: "old-headless", port: 2379 },
    ],
  },
};

export class OldCluster implements Source {
  version = "3.5.33";
  /** The error that the peer check Pod reports. If it is undefined, the check passes. */
  peerProblem: string | undefined;
  isSnapshotSound = true;
  /** No removal may lower the fault tolerance below this. A test lowers it when it stops members. */
  toleranceMin: number;
  readonly #run: Run;
  /** Whether a change comes from somebody other than the operator. */
  #isForeign = false;

  constructor(run: Run, count = 3) {
    this.#run = run;
    const { sim } = run;
    sim.source = this;
    for (let i = 0; i < count; i++) {
      const clientUrls = [`http://${addressOfOld(i)}`, "http://old.default.svc:2379"];
      sim.addForeign({ name: `old-${i}`, peerUrl: peerUrlOfOld(i), clientUrls }, addressOfOld(i));
    }
    this.toleranceMin = sim.tolerance;
    sim.accounts.users.set("root", { password: "secret", roles: ["root"] });
    sim.accounts.isEnabled = true;
    const spec = { selector: { app: "old" }, ports: [{ port: 2379 }, { port: 2380 }] };
    this.#create("secrets", "old", { data: { "etcd-root-password": btoa("secret") } });
    this.#create("statefulsets", "old", { spec: { replicas: count } });
    this.#create("services", "old", { spec });
    this.#create("services", "old-headless", { spec: { ...spec, clusterIP: "None" } });
    const [service, headless] = migratingSpec.services.aliases;
    const ordinals = { prefix: "old", count: Math.max(count, run.cluster().spec.replicas) };
    run.set({ ...migratingSpec, services: { aliases: [service, { ...headless, ordinals }] } });
  }

  #create(plural: string, name: string, fields: object): void {
    const body = { metadata: { name }, ...fields };
    void this.#run.sim.api.request({ method: "POST", path: `/api/v1/namespaces/default/${plural}`, body });
  }

  get migration(): Migration | undefined {
    return this.#run.sim.api.get("etcdlikeclusters", "c") && this.#run.cluster().status?.migration;
  }

  get names(): readonly string[] {
    return this.#run.sim.entries
      .filter(({ peerUrl }) => peerUrl.includes(".old-headless."))
      .map(({ name }) => name);
  }

  get hasMembers(): boolean {
    return this.names.length > 0;
  }

  get replicas(): number {
    return (
      (this.#run.sim.api.get("statefulsets", "old")?.["spec"] as { replicas: number } | undefined)
        ?.replicas ?? 99
    );
  }

  /** The host names that the operator publishes below the headless Service. */
  get hostNames(): readonly string[] {
    const slice = this.#run.sim.api.get("endpointslices", "old-headless-etcdlike");
    return ((slice?.["endpoints"] ?? []) as { hostname: string }[]).map(({ hostname }) => hostname);
  }

  /** All state of the source that an aborted migration must leave unchanged. */
  get state(): string {
    const { api, entries, accounts } = this.#run.sim;
    const objects = [
      api.get("statefulsets", "old"),
      api.get("services", "old"),
      api.get("services", "old-headless"),
    ];
    return JSON.stringify([entries, objects, api.all("endpointslices"), [...accounts.users]]);
  }

  setGoal(goal: string): void {
    this.#run.set({ bootstrap: { migrateFrom: { goal } } });
  }

  reach(phase: Migration["phase"]): Promise<void> {
    return this.#run.until(() => this.migration?.phase === phase);
  }

  tick(): void {
    const { api } = this.#run.sim;
    const [exitCode, message] = [this.peerProblem === undefined ? 0 : 1, `Error: ${this.peerProblem}`];
    const containerStatuses = [{ name: "agent", state: { terminated: { exitCode, message } } }];
    if (api.get("pods", "c-check")?.["status"] === undefined)
      api.edit("pods", "c-check", { status: { containerStatuses } });
    const verified = {
      type: "Verified",
      status: this.isSnapshotSound ? "True" : "False",
      message: "restored",
    };
    for (const { metadata, status } of api.all("etcdlikesnapshots") as unknown as Snapshot[]) {
      const done = { phase: this.isSnapshotSound ? "Succeeded" : "Failed", conditions: [verified] };
      if (status === undefined) api.edit("etcdlikesnapshots", metadata.name, { status: done });
    }
    const staying = this.names.filter((name) => name !== "");
    const stopped = staying.find((name) => Number(name.slice("old-".length)) >= this.replicas);
    if (stopped !== undefined) throw new Violation(`the Pod of the member ${stopped} is scaled away`);
    const taken = staying.find((name) => this.hostNames.includes(name));
    if (taken !== undefined) throw new Violation(`the host name of the member ${taken} leads to another`);
  }

  permits(change: string): boolean {
    if (this.#isForeign) return true;
    const { api, entries } = this.#run.sim;
    const { phase = "Checking" } = this.migration ?? {};
    const snapshots = api.all("etcdlikesnapshots") as unknown as Snapshot[];
    if (!snapshots.some(({ status }) => status?.phase === "Succeeded"))
      throw new Violation(`${change} before a snapshot`);
    const leaving = entries.find(({ id }) => change === `remove ${id}`);
    if (
      leaving?.peerUrl.includes(".old-headless.") === true &&
      phase !== "Removing" &&
      phase !== "Completed"
    ) {
      throw new Violation(`${leaving.name} is removed in phase ${phase}`);
    }
    return ["Joining", "Aborting", "Removing", "Securing"].includes(phase);
  }

  /** Removes a member through a source member, as a chart's pre-upgrade hook does. */
  async remove(name: string): Promise<void> {
    const { sim } = this.#run;
    const idOf = (member: string) =>
      must(
        sim.entries.find((one) => one.name === member),
        "it is a member",
      ).id;
    const [at, leader] = [{ address: addressOfOld(0) }, sim.leaderName() ?? ""];
    this.#isForeign = true;
    if (leader === name) await sim.moveLeader({ address: this.#addressOf(leader) }, idOf("old-0"));
    await sim.remove(at, idOf(name));
    this.#isForeign = false;
  }

  #addressOf(pod: string): string {
    return (this.#run.sim.api.get("pods", pod)?.["status"] as { podIP: string } | undefined)?.podIP ?? "";
  }

  checkMembers(): void {
    if (this.#isForeign) return;
    const { sim } = this.#run;
    if (sim.tolerance < this.toleranceMin) throw new Violation(`the fault tolerance is ${sim.tolerance}`);
    const voters = sim.entries.filter(({ isLearner }) => !isLearner).length;
    const isUnconfirmed = this.#run.cluster().spec.bootstrap?.migrateFrom?.goal === "Join";
    if (isUnconfirmed && this.names.length <= voters / 2)
      throw new Violation("the source is no quorum on its own");
  }

  checkPodCreation(pod: StoredObject): void {
    const { args = [] } = containerOf(pod) ?? {};
    const needsListener = this.#run.sim.entries.some(({ peerUrl }) => peerUrl.endsWith(":2382"));
    const hasListener = args.some((arg) => arg.startsWith("--secondary-listen-peer-urls="));
    if (needsListener && !hasListener) throw new Violation(`${pod.metadata.name} cannot reach its peers`);
  }
}
