// Simulates the nodes and the scheduler. The messages are those of Kubernetes 1.34.

import { ApiError } from "../../kube/client.ts";
import type * as k8s from "../../lib/manifests.ts";
import { definedOf } from "../../model/defined.ts";
import { Admission, type Quota } from "./admission.ts";
import { containerOf, hasTerminated, isMemberPod, nodeNameOf, pvcNameOf } from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

export interface SimulatedNode {
  readonly name: string;
  isCordoned?: boolean;
  /** How many members' Pods the node has CPU for; any number by default. */
  slots?: number;
  /** Until this time, the kubelet neither starts nor stops a container. */
  lateUntilMs?: number;
  zone?: string;
  /** The label `pool`. A node without it takes any Pod. */
  pool?: string;
  /** How many of its slots the Pods of other applications have taken. */
  otherPods?: number;
  /** When the node stopped responding. */
  lostAtMs?: number | undefined;
}

/** No node has this many CPUs. */
export const tooManyCpus = "1000";

export class Nodes {
  all: SimulatedNode[] = ["a", "b", "c"].map((name) => ({ name: `node-${name}` }));
  /** Whether a PVC binds when its Pod is scheduled, and can then be used only in that zone. Each node is a zone. */
  areVolumesZonal = false;
  /** The zones of bound PVCs, by UID. */
  readonly zones = new Map<string, string>();
  /** Whether no node finds a volume for an unbound zonal PVC. */
  isStorageExhausted = false;
  /** How many Pods of other applications wait for a node. Each is as large as a member's. */
  pendingPods = 0;
  /** The resources that the operator lacks the permission to read. */
  readonly forbidden = new Set<string>();
  readonly admission: Admission;
  readonly #api: MemoryApi;

  constructor(api: MemoryApi) {
    this.#api = api;
    this.admission = new Admission(api);
  }

  get quota(): Quota {
    return this.admission.quota;
  }

  set quota(quota: Quota) {
    this.admission.quota = quota;
  }

  get usable(): readonly SimulatedNode[] {
    return this.all.filter(
      ({ isCordoned, lostAtMs, slots }) => !isCordoned && lostAtMs === undefined && slots !== 0,
    );
  }

  get hasUnscheduledPods(): boolean {
    return (
      this.pendingPods > 0 ||
      this.#api.all("pods").some((pod) => isMemberPod(pod) && nodeNameOf(pod) === undefined)
    );
  }

  /** Responds to a GET of a Node, the ResourceQuotas, the LimitRanges or the unscheduled Pods. Returns undefined for other paths. */
  read(path: string): object | undefined {
    if (path === "/api/v1/pods") return { items: this.hasUnscheduledPods ? [{}] : [] };
    const [, plural = "", name] = /\/(nodes|resourcequotas|limitranges)(?:\/(.+))?$/.exec(path) ?? [];
    if (this.forbidden.has(plural))
      throw new ApiError({ status: 403, reason: "Forbidden", message: `cannot get resource "${plural}"` });
    if (plural === "resourcequotas") return { items: this.admission.resourceQuotas };
    if (plural === "limitranges" && this.admission.limitRanges.length > 0)
      return { items: this.admission.limitRanges };
    if (plural !== "nodes") return undefined;
    const node = this.all.find((one) => one.name === name);
    if (node === undefined) throw new ApiError({ status: 404, reason: "NotFound", message: `node ${name}` });
    const taints =
      node.lostAtMs === undefined ? [] : [{ key: "node.kubernetes.io/unreachable", effect: "NoSchedule" }];
    const labelSet = definedOf({ "topology.kubernetes.io/zone": node.zone, pool: node.pool });
    return { metadata: { name, labels: labelSet }, spec: { unschedulable: node.isCordoned, taints } };
  }

  /** Whether the PVC's volume was lost with its node. */
  isOnDeletedNode(pvc: string): boolean {
    const zone = this.zones.get(this.#api.get("persistentvolumeclaims", pvc)?.metadata.uid ?? "");
    return zone !== undefined && !this.all.some(({ name }) => name === zone);
  }

  nodeOf(pod: StoredObject): SimulatedNode | undefined {
    return this.all.find(({ name }) => name === nodeNameOf(pod));
  }

  /** Returns the node with the fewest members among those that fit, or the scheduler's message. */
  place(pod: StoredObject): SimulatedNode | string {
    const none = `0/${this.all.length} nodes are available:`;
    const pvc = this.#api.get("persistentvolumeclaims", pvcNameOf(pod));
    const claim = `${none} persistentvolumeclaim "${pvcNameOf(pod)}"`;
    if (pvc === undefined) return `${claim} not found.`;
    if (pvc.metadata.deletionTimestamp !== undefined) return `${claim} is being deleted.`;
    const others = this.#api.all("pods").filter((one) => isMemberPod(one) && !hasTerminated(one));
    const obstacleOf = (node: SimulatedNode) => this.obstacleOn(node, { pod, pvc, others });
    const [best] = this.all
      .filter((node) => obstacleOf(node) === undefined)
      .sort((a, b) => podsOn(a, others).length - podsOn(b, others).length);
    if (best !== undefined) {
      if (this.areVolumesZonal) this.zones.set(pvc.metadata.uid, best.name);
      return best;
    }
    const obstacles = this.all.map(obstacleOf);
    const counted = [...new Set(obstacles)].map(
      (one) => `${obstacles.filter((each) => each === one).length} ${one}`,
    );
    return `${none} ${counted.sort().join(", ")}.`;
  }

  /** Returns the scheduler's reason why the node does not take the Pod beside `others`. Without a PVC, the Pod gets a new one. */
  obstacleOn(node: SimulatedNode, { pod, pvc, others }: Placement): string | undefined {
    const neighbors = podsOn(node, others);
    const zone = this.zones.get(pvc?.metadata.uid ?? "");
    if (node.isCordoned === true) return "node(s) were unschedulable";
    if (node.lostAtMs !== undefined) return "node(s) had untolerated taint(s)";
    if (!isInPool(node, pod)) return "node(s) didn't match Pod's node affinity/selector";
    if (containerOf(pod)?.resources?.requests?.["cpu"] === tooManyCpus) return "Insufficient cpu";
    if (neighbors.length + (node.otherPods ?? 0) >= (node.slots ?? Number.POSITIVE_INFINITY))
      return "Insufficient cpu";
    if (this.isStorageExhausted && pvc?.["status"] === undefined && zone === undefined)
      return "node(s) didn't find available persistent volumes to bind";
    if (zone !== undefined && zone !== node.name)
      return "node(s) didn't match PersistentVolume's node affinity";
    if (neighbors.length > 0 && repels(pod)) return "node(s) didn't match pod anti-affinity rules";
    return neighbors.some(repels) ? "node(s) didn't satisfy existing pods anti-affinity rules" : undefined;
  }

  /** Schedules the Pending Pods of other applications, which have waited longer than any member's. */
  placeOtherPods(): void {
    if (this.pendingPods === 0) return;
    const members = this.#api.all("pods").filter((one) => isMemberPod(one) && !hasTerminated(one));
    for (const node of this.usable) {
      const { slots = Number.POSITIVE_INFINITY, otherPods = 0 } = node;
      if (this.pendingPods === 0 || podsOn(node, members).length + otherPods >= slots) continue;
      node.otherPods = otherPods + 1;
      this.pendingPods--;
    }
  }
}

interface Placement {
  readonly pod: StoredObject;
  readonly pvc: StoredObject | undefined;
  readonly others: readonly StoredObject[];
}

function podsOn({ name }: SimulatedNode, pods: readonly StoredObject[]): readonly StoredObject[] {
  return pods.filter((one) => nodeNameOf(one) === name);
}

/** Whether the node is in the pool that the Pod requires, by its selector or its affinity. */
export function isInPool({ pool }: SimulatedNode, pod: StoredObject): boolean {
  const { nodeSelector, affinity } = pod["spec"] as k8s.PodSpec;
  const [term] =
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const required = nodeSelector?.["pool"] ?? term?.matchExpressions?.[0]?.values?.[0];
  return pool === undefined || required === undefined || required === pool;
}

/** Whether the Pod has a required anti-affinity, which is taken to keep it from the nodes of other members. */
function repels(pod: StoredObject): boolean {
  const { affinity } = pod["spec"] as { affinity?: { podAntiAffinity?: Record<string, unknown> } };
  return affinity?.podAntiAffinity?.["requiredDuringSchedulingIgnoredDuringExecution"] !== undefined;
}
