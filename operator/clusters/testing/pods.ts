// Simulates the life of the members' Pods and PVCs: binding, scheduling, starts, probes, evictions and deletions.
import { labels } from "../../api/group.ts";
import type * as k8s from "../../lib/manifests.ts";
import type { Certificates } from "./certificates.ts";
import {
  type Container,
  containerOf,
  endRestore,
  failToPull,
  hasMissingClass,
  hasTerminated,
  isFirst,
  isMemberPod,
  isReady,
  nodeNameOf,
  provision,
  pvcNameOf,
  pvcNamesOf,
  type RestoreResult,
  setContainer,
  setReady,
} from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";
import { Nodes } from "./nodes.ts";

/** The member processes, which are identified by their Pod's UID. */
export interface Processes {
  /** Starts the member on the PVC's disk. Returns the exit reason if it does not stay up. */
  start(pod: StoredObject, pvcUid: string): string | undefined;
  stop(podUid: string): void;
  isRunning(podUid: string): boolean;
  /** Whether the member passes its readiness probe. */
  isServing(podUid: string): boolean;
  eraseDisk(pvcUid: string): void;
}

/** One run of the restore init container. `record` is called once the member has started, and so has a cluster ID. */
export interface RestoreRun {
  readonly result: RestoreResult;
  record?(): void;
}

/** With this CPU limit, a container runs but the member never starts. */
export const tooLittleCpu = "1m";
export const tooLittleMemory = "8Mi";
/** A Pod stays Ready for this long after its member or node has failed. */
export const readinessLagMs = 20_000;
const evictionMs = 300_000;

export class Pods {
  readonly nodes: Nodes;
  /** The snapshot files on PVCs that fail to restore. */
  readonly damagedFiles = new Set<string>();
  /** Runs the restore init container. By default it succeeds without a result. */
  restore: (container: Container) => RestoreRun | undefined = () => undefined;
  /** The images that cannot be pulled. */
  readonly missingImages = new Set<string>();
  /** PVCs that request more than this stay unbound. */
  volumeBytesMax = Number.POSITIVE_INFINITY;
  /** The UIDs of Pods that no kubelet runs or deletes, although their node is not known to be lost. */
  readonly lost = new Set<string>();
  /** How long a container runs before its member responds, and how long a Pod takes to terminate. */
  startMs = 0;
  stopMs = 0;
  /** By Pod UID, the time before which its container runs without a response from the member. */
  readonly silentUntilMs = new Map<string, number>();
  /** By member name, how much longer than `startMs` its Pods take to start. */
  readonly extraStartMs = new Map<string, number>();
  /** By Pod UID, when the member last passed its readiness probe. */
  readonly #servedAtMs = new Map<string, number>();
  /** The UIDs of the Pods whose restore has succeeded. */
  readonly #restored = new Set<string>();
  readonly #addresses = new Map<string, string>();
  readonly #api: MemoryApi;
  readonly #certificates: Certificates;
  readonly #processes: Processes;

  constructor(api: MemoryApi, certificates: Certificates, processes: Processes) {
    this.#api = api;
    this.#certificates = certificates;
    this.#processes = processes;
    this.nodes = new Nodes(api);
  }

  get all(): readonly StoredObject[] {
    return this.#api.all("pods").filter(isMemberPod);
  }

  at(address: string): StoredObject | undefined {
    const ip = address.split(":")[0];
    return this.all.find(({ metadata }) => this.#addresses.get(metadata.uid) === ip);
  }

  isLost(pod: StoredObject): boolean {
    return this.lost.has(pod.metadata.uid) || this.nodes.nodeOf(pod)?.lostAtMs !== undefined;
  }

  tick(): void {
    const api = this.#api;
    this.nodes.placeOtherPods();
    for (const pod of this.all) {
      const { name, uid, deletionTimestamp } = pod.metadata;
      if (this.isLost(pod)) {
        this.#processes.stop(uid);
        this.#certificates.unmount(pod);
        const isEvicted = api.wallMs() - (this.nodes.nodeOf(pod)?.lostAtMs ?? Number.NaN) >= evictionMs;
        if (isEvicted) api.delete("pods", name);
      } else if (api.wallMs() < (this.nodes.nodeOf(pod)?.lateUntilMs ?? 0)) continue;
      else if (deletionTimestamp !== undefined) {
        this.#processes.stop(uid);
        if (api.wallMs() - Date.parse(deletionTimestamp) >= this.stopMs) api.erase("pods", name);
      } else if (!this.#processes.isRunning(uid) && !hasTerminated(pod)) this.#start(pod);
    }
    for (const { metadata } of api.all("pods").filter((pod) => !isMemberPod(pod))) {
      const isOfJob = metadata.ownerReferences?.[0]?.kind === "Job";
      if (metadata.deletionTimestamp !== undefined && !isOfJob) api.erase("pods", metadata.name);
    }
    for (const pvc of api.all("persistentvolumeclaims")) {
      const { name, uid, deletionTimestamp, labels: labelSet } = pvc.metadata;
      const waits = this.nodes.areVolumesZonal && labelSet?.[labels.member] && !this.nodes.zones.has(uid);
      if (!waits) provision(api, pvc, this.volumeBytesMax);
      // Only a scheduled Pod protects a PVC.
      const isUsed = () =>
        this.all.some((pod) => pvcNamesOf(pod).includes(name) && nodeNameOf(pod) !== undefined);
      if (deletionTimestamp === undefined || isUsed()) continue;
      this.#processes.eraseDisk(uid);
      api.erase("persistentvolumeclaims", name);
    }
  }

  /** Runs the readiness probes. */
  probe(): void {
    const nowMs = this.#api.wallMs();
    for (const pod of this.all) {
      const { uid } = pod.metadata;
      if (this.#processes.isServing(uid)) this.#servedAtMs.set(uid, nowMs);
      const passes = nowMs - (this.#servedAtMs.get(uid) ?? 0) < readinessLagMs;
      if (passes !== isReady(pod)) setReady(this.#api, pod, passes);
    }
  }

  /** The kubelet evicts the Pod, as under memory pressure. Its object stays, with the phase Failed. */
  fail(pod: StoredObject): void {
    this.#processes.stop(pod.metadata.uid);
    this.#exit(pod, { exitCode: 137 });
    this.#api.edit("pods", pod.metadata.name, { status: { phase: "Failed" } });
  }

  /** Requests an eviction, as a drain does. Returns false if the PodDisruptionBudget forbids it. */
  evict(pod: StoredObject): boolean {
    if (!this.mayEvict(pod)) return false;
    this.#api.delete("pods", pod.metadata.name);
    return true;
  }

  /** Follows the API server's rules for an eviction. */
  mayEvict(pod: StoredObject): boolean {
    const [budget] = this.#api.all("poddisruptionbudgets");
    const { selector, unhealthyPodEvictionPolicy, ...spec } = (budget?.["spec"] ??
      {}) as k8s.PodDisruptionBudget["spec"];
    const roles = selector?.matchExpressions?.[0]?.values ?? ["voter"];
    const isSelected = ({ metadata }: StoredObject) => roles.includes(metadata.labels?.[labels.role] ?? "");
    const isRunning = (pod["status"] as { phase?: string } | undefined)?.phase === "Running";
    if (budget === undefined || !isSelected(pod) || !isRunning || pod.metadata.deletionTimestamp) return true;
    const desired = Number(spec.minAvailable);
    const healthy = this.all.filter(
      (one) => isSelected(one) && isReady(one) && !one.metadata.deletionTimestamp,
    ).length;
    const isMet = healthy >= desired && desired > 0;
    return healthy > desired || (!isReady(pod) && (isMet || unhealthyPodEvictionPolicy === "AlwaysAllow"));
  }

  #start(pod: StoredObject): void {
    const api = this.#api;
    const { name, uid } = pod.metadata;
    const pvc = api.get("persistentvolumeclaims", pvcNameOf(pod));
    if (nodeNameOf(pod) === undefined && !this.#schedule(pod, pvc)) return;
    if (pvc?.["status"] === undefined || !this.#certificates.mount(pod, api.wallMs())) return;
    // The kubelet mounts no PVC that is being deleted, but it restarts a container whose Pod has the mount.
    if (pvc.metadata.deletionTimestamp !== undefined && !this.#addresses.has(uid)) return;
    const { image = "", resources } = containerOf(pod) ?? {};
    if (this.missingImages.has(image)) {
      failToPull(api, pod, image);
      return;
    }
    if (!this.#addresses.has(uid)) {
      this.#addresses.set(uid, `10.0.0.${this.#addresses.size + 1}`);
      this.silentUntilMs.set(uid, api.wallMs() + this.startMs + (this.extraStartMs.get(name) ?? 0));
      api.edit("pods", name, { status: { phase: "Running", podIP: this.#addresses.get(uid) } });
    }
    const damaged = [...this.damagedFiles].find((file) => JSON.stringify(pod["spec"]).includes(`/${file}"`));
    const agent = isFirst(pod) && !this.#restored.has(uid) ? containerOf(pod, "initContainers") : undefined;
    const restore: RestoreRun | undefined =
      damaged === undefined ? agent && this.restore(agent) : { result: { error: `${damaged} is damaged` } };
    if (restore?.result.error !== undefined) endRestore(api, pod, restore.result);
    else if (resources?.limits?.["memory"] === tooLittleMemory)
      this.#exit(pod, { exitCode: 137, reason: "OOMKilled" });
    else if (resources?.limits?.["cpu"] === tooLittleCpu || api.wallMs() < (this.silentUntilMs.get(uid) ?? 0))
      setContainer(api, pod, { running: {} });
    else {
      const reason = this.#processes.start(pod, pvc.metadata.uid);
      if (restore !== undefined && reason === undefined) {
        this.#restored.add(uid);
        restore.record?.();
        endRestore(api, pod, restore.result);
      }
      if (reason === undefined) setContainer(api, pod, { running: {} });
      else this.#exit(pod, { exitCode: 1, message: JSON.stringify({ reason }) });
    }
  }

  #schedule(pod: StoredObject, pvc: StoredObject | undefined): boolean {
    const isBinding = pvc !== undefined && pvc["status"] === undefined;
    const isUnbound = isBinding && (!this.nodes.areVolumesZonal || hasMissingClass(pvc));
    const found = isUnbound
      ? "0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims."
      : this.nodes.place(pod);
    const unschedulable = { type: "PodScheduled", status: "False", reason: "Unschedulable", message: found };
    this.#api.edit(
      "pods",
      pod.metadata.name,
      typeof found === "string"
        ? { status: { conditions: [unschedulable] } }
        : {
            spec: { nodeName: found.name },
            status: { conditions: [], startTime: new Date(this.#api.wallMs()).toISOString() },
          },
    );
    return typeof found !== "string";
  }

  #exit(pod: StoredObject, terminated: object): void {
    this.#servedAtMs.delete(pod.metadata.uid);
    setContainer(this.#api, pod, { terminated });
  }
}
