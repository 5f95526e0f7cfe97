// Simulates the nodes, the scheduler and ResourceQuotas. The messages are those of Kubernetes 1.34.

import { labels } from "../../api/group.ts";
import { ApiError } from "../../kube/client.ts";
import { amountOf } from "../../lib/quantity.ts";
import { containerOf, isMemberPod, nodeNameOf, pvcNameOf } from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

export interface SimulatedNode {
  readonly name: string;
  isCordoned?: boolean;
  /** How many members' Pods the node has CPU for; any number by default. */
  slots?: number;
  /** Until this time, the kubelet neither starts nor stops a container. */
  lateUntilMs?: number;
  zone?: string;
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
  /** The limits on members' objects, each in a ResourceQuota of its own. Memory is in MiB. */
  quota: { pods?: number; persistentvolumeclaims?: number; memory?: number } = {};
  /** The resources that the operator lacks the permission to read. */
  readonly forbidden = new Set<string>();
  #rejections = 0;
  readonly #api: MemoryApi;

  constructor(api: MemoryApi) {
    this.#api = api;
    api.admit = (plural, object) => this.#admit(plural, object);
  }

  get usable(): readonly SimulatedNode[] {
    return this.all.filter(
      ({ isCordoned, lostAtMs, slots }) => !isCordoned && lostAtMs === undefined && slots !== 0,
    );
  }

  /** Responds to a GET of a Node or of the ResourceQuotas. Returns undefined for other paths. */
  read(path: string): object | undefined {
    const [, plural = "", name] = /\/(nodes|resourcequotas|limitranges)(?:\/(.+))?$/.exec(path) ?? [];
    if (this.forbidden.has(plural))
      throw new ApiError({ status: 403, reason: "Forbidden", message: `cannot get resource "${plural}"` });
    if (plural === "resourcequotas") {
      const items = this.#limits().map(([name, limit]) => ({
        metadata: { name },
        status: { hard: { [name]: textOf(name, limit) }, used: { [name]: textOf(name, this.used(name)) } },
      }));
      return { items };
    }
    if (plural !== "nodes") return undefined;
    const node = this.all.find((one) => one.name === name);
    if (node === undefined) throw new ApiError({ status: 404, reason: "NotFound", message: `node ${name}` });
    const taints =
      node.lostAtMs === undefined ? [] : [{ key: "node.kubernetes.io/unreachable", effect: "NoSchedule" }];
    const labelSet = node.zone === undefined ? {} : { "topology.kubernetes.io/zone": node.zone };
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
    const members = this.#api.all("pods").filter((one) => isMemberPod(one) && !hasTerminated(one));
    const onNode = ({ name }: SimulatedNode) => members.filter((one) => nodeNameOf(one) === name);
    const zone = this.zones.get(pvc.metadata.uid);
    const obstacleOf = (node: SimulatedNode) => {
      if (node.isCordoned === true) return "node(s) were unschedulable";
      if (node.lostAtMs !== undefined) return "node(s) had untolerated taint(s)";
      if (containerOf(pod)?.resources?.requests?.["cpu"] === tooManyCpus) return "Insufficient cpu";
      if (onNode(node).length >= (node.slots ?? Number.POSITIVE_INFINITY)) return "Insufficient cpu";
      if (this.isStorageExhausted && pvc["status"] === undefined && zone === undefined)
        return "node(s) didn't find available persistent volumes to bind";
      if (zone !== undefined && zone !== node.name)
        return "node(s) didn't match PersistentVolume's node affinity";
      if (onNode(node).length > 0 && repels(pod)) return "node(s) didn't match pod anti-affinity rules";
      return onNode(node).some(repels)
        ? "node(s) didn't satisfy existing pods anti-affinity rules"
        : undefined;
    };
    const [best] = this.all
      .filter((node) => obstacleOf(node) === undefined)
      .sort((a, b) => onNode(a).length - onNode(b).length);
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

  /** Returns how much counts against a quota. Pods that have terminated or outlived their grace period do not. */
  used(name: Limit): number {
    const isStuck = ({ metadata: { deletionTimestamp = "" } }: StoredObject) =>
      this.#api.wallMs() - Date.parse(deletionTimestamp) > 30_000;
    const plural = pluralOf(name);
    return this.#api
      .all(plural)
      .filter((one) => one.metadata.labels?.[labels.member] !== undefined)
      .filter((one) => plural !== "pods" || !(hasTerminated(one) || isStuck(one)))
      .reduce((sum, one) => sum + usageOf(name, one), 0);
  }

  #limits(): readonly (readonly [Limit, number])[] {
    return Object.entries(this.quota) as [Limit, number][];
  }

  /** Like the API server, it names only one of the exceeded quotas, and not always the same. */
  #admit(plural: string, object: StoredObject): void {
    const { metadata } = object;
    if (metadata.labels?.[labels.member] === undefined) return;
    const exceeded = this.#limits().filter(
      ([name, limit]) =>
        pluralOf(name) === plural &&
        usageOf(name, object) > 0 &&
        this.used(name) + usageOf(name, object) > limit,
    );
    if (exceeded.length === 0) return;
    const [name, limit] = exceeded[this.#rejections++ % exceeded.length] as [Limit, number];
    const [requested, used, limited] = [usageOf(name, object), this.used(name), limit].map(
      (amount) => `${name}=${textOf(name, amount)}`,
    );
    const message = `${plural} "${metadata.name}" is forbidden: exceeded quota: ${name}, requested: ${requested}, used: ${used}, limited: ${limited}`;
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  }
}

type Limit = keyof Nodes["quota"];

const pluralOf = (name: Limit) => (name === "memory" ? "pods" : name);
const textOf = (name: Limit, amount: number) => `${amount}${name === "memory" ? "Mi" : ""}`;

export function usageOf(name: Limit, object: StoredObject): number {
  return name === "memory"
    ? amountOf(containerOf(object)?.resources?.requests?.["memory"] ?? 0) / 2 ** 20
    : 1;
}

export function hasTerminated(pod: StoredObject): boolean {
  return (pod["status"] as { phase?: string } | undefined)?.phase === "Failed";
}

/** Whether the Pod has a required anti-affinity, which is taken to keep it from the nodes of other members. */
function repels(pod: StoredObject): boolean {
  const { affinity } = pod["spec"] as { affinity?: { podAntiAffinity?: Record<string, unknown> } };
  return affinity?.podAntiAffinity?.["requiredDuringSchedulingIgnoredDuringExecution"] !== undefined;
}
