// Simulates the admission of members' Pods and PVCs: LimitRanges, webhooks and ResourceQuotas. The messages are those of
// Kubernetes 1.34.

import { labels } from "../../api/group.ts";
import { ApiError } from "../../kube/client.ts";
import { amountOf } from "../../lib/quantity.ts";
import { containerOf, hasTerminated, isMemberPod } from "./kubelet.ts";
import type { MemoryApi, StoredObject } from "./memory-api.ts";

/** The limits on members' objects, each in a ResourceQuota of its own. Memory is in MiB. */
export interface Quota {
  pods?: number;
  persistentvolumeclaims?: number;
  memory?: number;
}

type Limit = keyof Quota;

/** The PriorityClass that the scope PriorityClass selects. */
export const highPriority = "high";

export class Admission {
  quota: Quota = {};
  /** The scope of the quota on memory. */
  memoryScope: "NotBestEffort" | "PriorityClass" | "CrossNamespacePodAffinity" | undefined;
  /** The memory request that a LimitRange gives to a container without one, in MiB. */
  defaultMib: number | undefined;
  /** A webhook raises smaller memory requests to this many MiB. */
  minimumMib: number | undefined;
  /** A webhook that does not support dry runs denies the Pods whose JSON has this text. */
  deniedText: string | undefined;
  #rejections = 0;
  readonly #api: MemoryApi;

  constructor(api: MemoryApi) {
    this.#api = api;
    api.mutate = (plural, object) =>
      plural === "pods" && isMemberPod(object) ? this.mutated(object) : object;
    api.admit = (plural, object, isDryRun) => this.#admit(plural, object, isDryRun === true);
  }

  get resourceQuotas(): readonly object[] {
    return this.#limits().map(([name, limit]) => {
      const scopeName = name === "memory" ? this.memoryScope : undefined;
      const term =
        scopeName === "PriorityClass" ? { operator: "In", values: [highPriority] } : { operator: "Exists" };
      const used = this.#usageOf(name, this.counted(pluralOf(name)));
      return {
        metadata: { name },
        spec: scopeName && { scopeSelector: { matchExpressions: [{ scopeName, ...term }] } },
        status: { hard: { [name]: textOf(name, limit) }, used: { [name]: textOf(name, used) } },
      };
    });
  }

  get limitRanges(): readonly object[] {
    if (this.defaultMib === undefined) return [];
    const limits = [{ type: "Container", defaultRequest: { memory: `${this.defaultMib}Mi` } }];
    return [{ metadata: { name: "defaults" }, spec: { limits } }];
  }

  mutated(pod: StoredObject): StoredObject {
    const container = containerOf(pod);
    const mib = Math.max(mibOf(pod) || (this.defaultMib ?? 0), this.minimumMib ?? 0);
    if (container === undefined || mib === mibOf(pod)) return pod;
    const { resources } = container;
    const changed = {
      ...container,
      resources: { ...resources, requests: { ...resources?.requests, memory: `${mib}Mi` } },
    };
    const spec = pod["spec"] as { containers: readonly object[] };
    return {
      ...pod,
      spec: { ...spec, containers: spec.containers.map((one) => (one === container ? changed : one)) },
    };
  }

  /** Returns the members' objects that count against a quota. Pods that have terminated or outlived their grace period do not. */
  counted(plural: string): readonly StoredObject[] {
    const isStuck = ({ metadata: { deletionTimestamp = "" } }: StoredObject) =>
      this.#api.wallMs() - Date.parse(deletionTimestamp) > 30_000;
    return this.#api
      .all(plural)
      .filter((one) => one.metadata.labels?.[labels.member] !== undefined)
      .filter((one) => plural !== "pods" || !(hasTerminated(one) || isStuck(one)));
  }

  /** Returns the quotas that the object exceeds beside `others`. */
  exceededBy(plural: string, object: StoredObject, others: readonly StoredObject[]) {
    return this.#limits().filter(
      ([name, limit]) =>
        pluralOf(name) === plural &&
        this.#usageOf(name, [object]) > 0 &&
        this.#usageOf(name, [...others, object]) > limit,
    );
  }

  isDenied(pod: StoredObject): boolean {
    return this.deniedText !== undefined && JSON.stringify(pod).includes(this.deniedText);
  }

  #limits(): readonly (readonly [Limit, number])[] {
    return Object.entries(this.quota) as [Limit, number][];
  }

  #usageOf(name: Limit, objects: readonly StoredObject[]): number {
    if (name !== "memory") return objects.length;
    return objects.filter((pod) => this.#isInScope(pod)).reduce((sum, pod) => sum + mibOf(pod), 0);
  }

  #isInScope(pod: StoredObject): boolean {
    const spec = pod["spec"] as { priorityClassName?: string; affinity?: object };
    if (this.memoryScope === "PriorityClass") return spec.priorityClassName === highPriority;
    return (
      this.memoryScope !== "CrossNamespacePodAffinity" ||
      JSON.stringify(spec.affinity ?? {}).includes('"namespaces"')
    );
  }

  /** Like the API server, it names only one of the exceeded quotas, and not always the same. */
  #admit(plural: string, object: StoredObject, isDryRun: boolean): void {
    const { metadata } = object;
    if (metadata.labels?.[labels.member] === undefined) return;
    if (plural === "pods" && this.deniedText !== undefined && (isDryRun || this.isDenied(object))) {
      const verdict = isDryRun ? "does not support dry run" : "denied the request";
      throw new ApiError({
        status: 400,
        reason: "BadRequest",
        message: `admission webhook "policy" ${verdict}`,
      });
    }
    const others = this.counted(plural);
    const exceeded = this.exceededBy(plural, object, others);
    if (exceeded.length === 0) return;
    const [name, limit] = exceeded[this.#rejections++ % exceeded.length] as [Limit, number];
    const [requested, used, limited] = [
      this.#usageOf(name, [object]),
      this.#usageOf(name, others),
      limit,
    ].map((amount) => `${name}=${textOf(name, amount)}`);
    const message = `${plural} "${metadata.name}" is forbidden: exceeded quota: ${name}, requested: ${requested}, used: ${used}, limited: ${limited}`;
    throw new ApiError({ status: 403, reason: "Forbidden", message });
  }
}

const pluralOf = (name: Limit) => (name === "memory" ? "pods" : name);
const textOf = (name: Limit, amount: number) => `${amount}${name === "memory" ? "Mi" : ""}`;

function mibOf(pod: StoredObject): number {
  return amountOf(containerOf(pod)?.resources?.requests?.["memory"] ?? 0) / 2 ** 20;
}
