// The rules that are checked while a seed runs. simulation.ts lists them. The simulated members and Pods check the rest of
// rule 1 themselves, at each request.
import type { ClusterStatus } from "../../../operator/api/cluster-status.ts";
import type { StoredObject } from "../../../operator/clusters/testing/memory-api.ts";
import { tooLittleCpu } from "../../../operator/clusters/testing/pods.ts";
import type { ApiRequest } from "../../../operator/kube/client.ts";
import type { ObjectMeta } from "../../../operator/kube/objects.ts";
import { volumeNameOf } from "../../../operator/model/names.ts";
import { problemsOf } from "../../../operator/plugin/status/problems.ts";
import {
  checkDrain,
  checkScaleIn,
  checkStop,
  checkWaitForNode,
  isTiedToUnusableNode,
} from "./placement-rules.ts";
import { isBadPod } from "./remedies.ts";
import { Truth } from "./truth.ts";
import { isHeartbeat, type Observer, type World } from "./world.ts";

/** The operator samples the members' health, so its times may differ from the true ones by this much. */
const samplingMs = 25_000;

export class Rules implements Observer {
  readonly #world: World;
  readonly #truth: Truth;
  /** By member name, for how long it has been down while the others had quorum. */
  readonly #downMs = new Map<string, number>();
  /** When the operator removed each member that it replaced without being asked to. */
  readonly #healedAtMs: number[] = [];
  /** The members whose early removal the operator has announced. */
  readonly #announced = new Set<string>();
  /** By name, the serving voters that the operator has stopped and that have no Pod again, with the admission of that time. */
  readonly #stopped = new Map<string, { readonly pod: StoredObject; readonly admission: string }>();

  constructor(world: World) {
    this.#world = world;
    this.#truth = new Truth(world);
    const { run, sim } = world;
    const { beforeChange } = sim.api;
    sim.api.beforeChange = (request) => {
      beforeChange(request);
      this.#beforeChange(request);
    };
    sim.beforeCall = (what) => {
      if (what.startsWith("remove ")) this.#checkRemoval(what.slice("remove ".length));
      world.trace(`requests: ${what}`);
    };
    run.onEvent = (_, { type, reason, message }) => {
      world.trace(`${type} ${reason}: ${message}`);
      world.count(`Event: ${reason}`);
      if (type === "Warning" && world.isQuiet)
        throw new Error(`rule 4: Warning ${reason} without a fault: ${message}`);
      const [name = ""] = /c-\d-\w+/.exec(message) ?? [];
      this.#truth.checkEvent(type, reason, message);
      if (type === "Warning" && reason === "RemovingHealthyMember") this.#announced.add(name);
      const rejected = /(pods|persistentvolumeclaims) "(\S+)" is forbidden/.exec(message);
      if (
        reason === "QuotaExceeded" &&
        message.includes("has no Pod") &&
        sim.api.get(rejected?.[1] ?? "", rejected?.[2] ?? "")
      )
        throw new Error(`rule 3: a quota is said to reject ${rejected?.[2]}, which exists`);
      if (reason === "ReplaceStarted" && message.includes("has not been healthy since"))
        this.#checkTimeout(name);
    };
  }

  /** Checks a request that changes an object, before the API server applies it. */
  #beforeChange(request: ApiRequest): void {
    const world = this.#world;
    const { method, path, query, body } = request;
    if (method === "POST" && path.endsWith("/pods")) world.capacity.noteRequest(body as StoredObject);
    if (query?.["dryRun"] !== undefined) return;
    const last = path.split("/").at(-1) ?? "";
    if (method === "DELETE") this.#beforeDeletion(path, last);
    const { status, metadata } = (body ?? {}) as { status?: ClusterStatus; metadata?: Partial<ObjectMeta> };
    if (path.includes("/secrets") && method !== "DELETE")
      world.tlsRules.beforeWrite(metadata?.name ?? last, metadata?.resourceVersion);
    if (path.endsWith("/c/status") && status !== undefined) {
      if (!isHeartbeat(world.run.cluster().status, status)) this.#noteWrite(summaryOf(status));
      return;
    }
    const name = metadata?.name ?? "";
    if (method === "POST" && !this.#admitCreation(last, name, body as StoredObject)) return;
    const resource = path.split("/").slice(path.startsWith("/api/") ? 5 : 6);
    this.#noteWrite(`${method} ${resource.join("/")} ${name}`);
  }

  #beforeDeletion(path: string, name: string): void {
    const world = this.#world;
    if (path.includes("/etcdlikemembers/")) world.capacity.noteDeletion(name);
    if (!path.includes("/pods/") || !checkStop(world, name)) return;
    const pod = world.sim.api.get("pods", name) as StoredObject;
    this.#stopped.set(name, { pod, admission: this.#admissionText() });
  }

  /**
   * Throws if admission rejects the object, and returns false for a Secret that exists. Neither counts as a write, because
   * a rejected creation is retried for as long as it is needed.
   */
  #admitCreation(plural: string, name: string, object: StoredObject): boolean {
    const { api } = this.#world.sim;
    api.admit(plural, api.mutate(plural, object));
    if (plural === "pods") this.#stopped.delete(name);
    return plural !== "secrets" || api.get("secrets", name) === undefined;
  }

  #noteWrite(what: string): void {
    this.#world.lastWrite = { atMs: this.#world.sim.nowMs, what };
    this.#world.trace(what);
  }

  beforeTick(ms: number): void {
    const { sim, cutOff, capacity } = this.#world;
    capacity.noteVoters();
    if (!sim.hasQuorum) return;
    for (const { id, name } of sim.voters) {
      // The operator cannot know of a recovery that it does not see.
      const isSeen = cutOff.size === 0 && !this.#world.isInterleaved;
      // A terminating Pod has left the Services, even if a late kubelet has not stopped it yet.
      const isUp = sim.runs(id) && sim.api.get("pods", name)?.metadata.deletionTimestamp === undefined;
      if (isUp && isSeen) this.#downMs.delete(name);
      else if (!isUp) this.#downMs.set(name, (this.#downMs.get(name) ?? 0) + ms);
    }
  }

  whenStuck(): void {
    const { sim, spec } = this.#world;
    const { admission } = sim.pods.nodes;
    for (const [name, { pod, admission: before }] of this.#stopped) {
      const isWanted =
        sim.voters.some((one) => one.name === name && sim.hasLastingCopy(one)) && !spec.fencedMembers;
      const mayStart =
        !spec.paused && spec.replicas > 0 && this.#world.run.cluster().status?.operation?.type !== "Restore";
      const fits =
        admission.exceededBy("pods", admission.mutated(pod), admission.counted("pods")).length === 0;
      if (
        isWanted &&
        mayStart &&
        sim.api.get("pods", name) === undefined &&
        (fits || before === this.#admissionText())
      )
        throw new Error(`rule 1: ${name} was stopped while it was healthy, and does not get a Pod again`);
    }
  }

  #admissionText(): string {
    return JSON.stringify(this.#world.sim.pods.nodes.admission);
  }

  #checkTimeout(name: string): void {
    const downMs = this.#downMs.get(name) ?? 0;
    if (downMs + samplingMs < this.#world.spec.healing.replaceAfterSeconds * 1_000)
      throw new Error(
        `rule 4: ${name} is replaced after it was down for ${downMs / 1_000} s beside a quorum`,
      );
  }

  #checkRemoval(id: string): void {
    const { sim, run, spec } = this.#world;
    const leaving = sim.voters.find((one) => one.id === id);
    const { type, replacement = "" } = run.cluster().status?.operation ?? {};
    if (leaving === undefined || sim.rejectsChanges) return;
    const { name } = leaving;
    const isDeleted = (plural: string, name: string) => sim.api.get(plural, name)?.metadata.deletionTimestamp;
    const isRequested =
      isDeleted("etcdlikemembers", name) ?? isDeleted("persistentvolumeclaims", volumeNameOf(name));
    if (type === "Replace" && isRequested === undefined) this.#healedAtMs.push(sim.nowMs);
    if (type === "Remove" && sim.voters.length > spec.replicas) checkScaleIn(this.#world, name);
    const successor = sim.entries.find(({ peerUrl }) => peerUrl.includes(`/${replacement}.`));
    const isSpare = type === "Replace" ? successor?.isLearner === false : sim.voters.length > spec.replicas;
    const pod = sim.api.get("pods", name);
    // With too little CPU, a member looks like one that hangs on its disk. A Pod that is tied to a node never gets to fail.
    const isSpecAtFault =
      pod !== undefined &&
      isBadPod(pod) &&
      !JSON.stringify(pod).includes(`"${tooLittleCpu}"`) &&
      !isTiedToUnusableNode(this.#world, pod);
    const isStarted = successor !== undefined && sim.runs(successor.id);
    if (
      isSpecAtFault &&
      sim.hasLastingCopy(leaving) &&
      !isSpare &&
      !isStarted &&
      !sim.isStrict &&
      !this.#world.counts.has("member: rejects membership changes")
    )
      throw new Error(`rule 1: ${name} is removed for a mistake in the spec, which its successor shares`);
    if (!sim.runs(id) || isDeleted("pods", name) || isSpare || !sim.isReachable(name)) return;
    if (isDeleted("persistentvolumeclaims", volumeNameOf(name)) === undefined)
      throw new Error(`rule 1: the healthy ${name} is removed before its successor votes`);
    if (isStarted)
      throw new Error(`rule 1: the healthy ${name} is removed although its successor could vote first`);
    if (!this.#announced.has(name) && run.crashes === 0)
      throw new Error(`rule 1: the healthy ${name} is removed without a successor or a Warning`);
  }

  afterReconciles(): void {
    const { run, sim } = this.#world;
    const cluster = run.cluster();
    const { spec, status } = cluster;
    const fail = (text: string) => {
      throw new Error(`rule 3: ${text}: ${summaryOf(status ?? {})}`);
    };
    const { status: available, reason = "" } = run.condition("Available") ?? {};
    if (status?.clusterId === undefined) return;
    this.#truth.checkStatus(status, fail);
    checkWaitForNode(this.#world);
    checkDrain(this.#world);
    if (this.#world.isAboutTls) this.#world.tlsRules.afterReconciles();
    if (available === "True" && !sim.hasQuorum) fail("Available without a quorum");
    const facts = { nowMs: sim.nowMs, cluster, snapshots: [], schedules: [], restores: [] };
    const problems = problemsOf({ ...facts, nodeProblems: new Map(), listErrors: new Map() });
    const isRestoring = status.operation?.type === "Restore";
    const staying = sim.voters.filter(
      ({ id, name }) => sim.runs(id) && !sim.api.get("pods", name)?.metadata.deletionTimestamp,
    );
    if (staying.length > sim.voters.length / 2 && spec.replicas > 0 && !isRestoring) {
      const texts = [
        ...(status.conditions ?? []).map(({ message }) => message),
        ...problems.flatMap(({ advice }) => advice),
      ];
      if (available === "False") fail(`${reason}, but the cluster serves`);
      if (texts.some((text) => /EtcdLikeRestore|etcdlike restore/.test(text))) fail("a restore is advised");
      if (problems.some(({ severity }) => severity === "Critical")) fail("the plugin reports an outage");
    }
    if (available !== "True" && !problems.some(({ code }) => code === reason || code === "Restoring"))
      fail(`the plugin does not report ${reason}`);
    const isSound = sim.voters.every((one) => sim.runs(one.id) && sim.hasLastingCopy(one));
    if (run.isReady() && !(isSound && (spec.paused || sim.voters.length === spec.replicas))) fail("Ready");
    const atRisk = staying.find((one) => !sim.hasLastingCopy(one));
    if (atRisk !== undefined && !isRestoring && status.members?.some(({ name }) => name === atRisk.name)) {
      if (run.condition("Degraded")?.status !== "True") fail(`the PVC of ${atRisk.name} is being deleted`);
      if (!problems.some(({ severity }) => severity !== "Notice")) fail("the plugin overlooks a deleted PVC");
    }
    const healed = this.#healedAtMs.filter((atMs) => sim.nowMs - atMs <= 3_600_000).length;
    const isLimited = run.condition("Progressing")?.message.includes("maxReplacementsPerHour") === true;
    if (isLimited && healed < spec.healing.maxReplacementsPerHour && run.crashes === 0)
      throw new Error(`rule 4: the rate limit applies after ${healed} automatic replacements`);
  }
}

export function summaryOf({ conditions = [], members = [], operation }: ClusterStatus): string {
  const shown = conditions
    .filter(
      ({ type, reason }) =>
        ["Available", "Progressing", "Degraded"].includes(type) ||
        (type === "Ready" && /Auth|Secret|Object|Version/.test(reason)),
    )
    .map(({ status, reason, message }) => `${reason}${status === "True" ? "" : `=${status}`} (${message})`);
  const health = members.map(({ name, role = "", health }) => `${name} ${role.slice(0, 4)} ${health}`);
  return `status [${operation?.type ?? ""}] ${health.join(", ")} | ${shown.join(" | ")}`;
}
