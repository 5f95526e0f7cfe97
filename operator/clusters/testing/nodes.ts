// Simulates the nodes, the scheduler and a ResourceQuota. The messages are those of Kubernetes 1.34.
import { labels } from "../../api/group.ts";
import { ApiError } from "../../kube/client.ts";
import { containerOf, isMemberPod, nodeNameOf, pvcNameOf } from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

export interface SimulatedNode {
  readonly name: string;
  isCordoned?: boolean;
  /** When the node stopped responding. */
  lostAtMs?: number | undefined;
}

/** No node has this many CPUs. */
export const tooManyCpus = "1000";

export class Nodes {
  all: SimulatedNode[] = [{ name: "node" }];
  /** Whether a PVC binds when its Pod is scheduled, and can then be used only in that zone. Each node is a zone. */
  areVolumesZonal = false;
  /** The zones of bound PVCs, by UID. */
  readonly zones = new Map<string, string>();
  /** The ResourceQuota, as the number of members' objects of each kind. */
  quota: { pods?: number; persistentvolumeclaims?: number } = {};
  readonly #api: MemoryApi;

  constructor(api: MemoryApi) {
    this.#api = api;
    api.admit = (plural, object) => this.#admit(plural, object);
  }

  get usable(): readonly SimulatedNode[] {
    return this.all.filter(({ isCordoned, lostAtMs }) => isCordoned !== true && lostAtMs === undefined);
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

  /** Returns how many objects count against the quota. Pods that have terminated or outlived their grace period do not. */
  used(plural: keyof Nodes["quota"]): number {
    const isStuck = ({ metadata: { deletionTimestamp = "" } }: StoredObject) =>
      this.#api.wallMs() - Date.parse(deletionTimestamp) > 30_000;
    return this.#api
      .all(plural)
      .filter((one) => one.metadata.labels?.[labels.member] !== undefined)
      .filter((one) => plural !== "pods" || !(hasTerminated(one) || isStuck(one))).length;
  }

  #admit(plural: string, { metadata }: StoredObject): void {
    if (plural !== "pods" && plural !== "persistentvolumeclaims") return;
    const limit = this.quota[plural];
    if (limit === undefined || metadata.labels?.[labels.member] === undefined) return;
    const used = this.used(plural);
    if (used < limit) return;
    const amounts = `requested: ${plural}=1, used: ${plural}=${used}, limited: ${plural}=${limit}`;
    const message = `${plural} "${metadata.name}" is forbidden: exceeded quota: quota, ${amounts}`;
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  }
}

export function hasTerminated(pod: StoredObject): boolean {
  return (pod["status"] as { phase?: string } | undefined)?.phase === "Failed";
}

/** Whether the Pod has a required anti-affinity, which is taken to keep it from the nodes of other members. */
function repels(pod: StoredObject): boolean {
  const { affinity } = pod["spec"] as { affinity?: { podAntiAffinity?: Record<string, unknown> } };
  return affinity?.podAntiAffinity?.["requiredDuringSchedulingIgnoredDuringExecution"] !== undefined;
}
