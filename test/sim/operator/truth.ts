// The part of rule 3 that needs the history of a run: what the status and the Events say after failures and restores.
import type { ClusterStatus } from "../../../operator/api/cluster-status.ts";
import { nodeNameOf } from "../../../operator/clusters/testing/kubelet.ts";
import type { World } from "./world.ts";

export class Truth {
  readonly #world: World;
  /** The cluster and its spec.replicas when it was last seen with all its voters. */
  #complete = "";
  /** Whether the survivor of the last restore was healthy, in a cluster with a quorum, when the restore began. */
  #wasServing = false;
  #wasCutOff = false;
  /** The members that a Warning has named together with DATA_LOST. */
  readonly #reported = new Set<string>();

  constructor(world: World) {
    this.#world = world;
  }

  checkEvent(type: string, reason: string, message: string): void {
    const { run, sim, counts } = this.#world;
    const { operation, members = [], lastRestore } = run.cluster().status ?? {};
    if (reason === "RestoreStarted" && !operation?.reason.startsWith("starting over"))
      this.#wasServing =
        sim.hasQuorum &&
        members.some(({ name, health }) => name === operation?.survivor && health === "Healthy");
    if (reason === "RestoreFinished" && lastRestore?.refusal === undefined) {
      if (this.#wasServing) this.#world.count("a serving cluster is restored from a survivor");
      if (sim.lostWrites > 0 && this.#wasServing)
        throw new Error(
          `rule 1: the restore of a serving cluster loses ${sim.lostWrites} acknowledged writes`,
        );
      if (
        sim.lostWrites > 0 &&
        lastRestore?.warning === undefined &&
        !counts.has("user: recreates the cluster object")
      )
        throw new Error(
          `rule 3: the restore loses ${sim.lostWrites} acknowledged writes, and does not say so`,
        );
      sim.lostWrites = 0;
    }
    if (type !== "Warning") return;
    this.#wasCutOff ||= counts.has("operator: is cut off") || counts.has("user: deletes other objects");
    if (message.includes("check the NetworkPolicies") && !this.#wasCutOff)
      throw new Error(`rule 3: a Warning blames the network: ${message}`);
    for (const [, name = ""] of message.matchAll(/(c-\d-\w+) is Failed \(DATA_LOST/g))
      this.#reported.add(name);
  }

  checkStatus({ clusterId, operation, members = [] }: ClusterStatus, fail: (text: string) => void): void {
    const { run, sim, spec } = this.#world;
    const degraded = run.condition("Degraded");
    for (const { name } of members)
      if (
        degraded?.message.includes(`${name} is Failed (DATA_LOST`) &&
        !this.#reported.has(name) &&
        run.crashes === 0
      )
        fail(`no Warning says that ${name} has lost its data`);
    const key = `${run.cluster().metadata.uid} ${run.cluster().metadata.generation} ${clusterId}`;
    const isStopping = operation?.type === "Restore" && operation.isPreparing !== true;
    if (isStopping) this.#complete = "";
    if (run.condition("Available")?.status !== "True" || isStopping) return;
    if (sim.voters.length >= spec.replicas && operation === undefined) this.#complete = key;
    if (sim.voters.length < spec.replicas && this.#complete === key && degraded?.status !== "True")
      fail(`${sim.voters.length} voters are left`);
    const pods = sim.voters.flatMap(({ name }) => sim.api.get("pods", name) ?? []);
    for (const [node, { length }] of Map.groupBy(pods, nodeNameOf)) {
      const isFatal = node !== undefined && length > 1 && sim.voters.length - length <= sim.voters.length / 2;
      if (isFatal && run.condition("SurvivesDrain")?.status !== "False") fail(`${node} holds the quorum`);
    }
  }
}
