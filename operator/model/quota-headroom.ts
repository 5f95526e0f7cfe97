// A ResourceQuota rejects the dry run of a replacement Pod while the old Pods still count against it. The figures in the error
// message show whether the Pod fits once they are gone.
import { milliValueOf } from "../lib/quantity.ts";

type Amounts = Readonly<Record<string, string | number>>;

interface Resources {
  readonly requests?: Amounts;
  readonly limits?: Amounts;
}

/** The parts of a Pod's spec that quotas count. */
export interface PodResources {
  readonly resources?: Resources;
  readonly overhead?: Amounts;
  readonly containers?: readonly { readonly resources?: Resources }[];
  readonly initContainers?: readonly { readonly resources?: Resources; readonly restartPolicy?: string }[];
}

/** Whether the Pod fits once the `leaving` Pods are gone. False if the rejection message contains no amounts. */
export function fitsQuotaWithout(leaving: readonly PodResources[], rejection: string): boolean {
  const [, requested, used, limited] =
    /exceeded quota: .*, requested: (\S+), used: (\S+), limited: (\S+)/.exec(rejection) ?? [];
  if (requested === undefined || used === undefined || limited === undefined) return false;
  const [before, limits] = [parseAmounts(used), parseAmounts(limited)];
  return [...parseAmounts(requested)].every(([name, amount]) => {
    const freed = leaving.reduce((sum, pod) => sum + quotaUsageOf(pod, name), 0);
    return (before.get(name) ?? 0) - freed + amount <= (limits.get(name) ?? 0);
  });
}

/** Parses a list of NAME=QUANTITY pairs into a map from resource name to milli-units. */
function parseAmounts(list: string): ReadonlyMap<string, number> {
  const pairs = [...list.matchAll(/([^,=]+)=([^,=]+)/g)];
  return new Map(pairs.map(([, name = "", amount = ""]) => [name, milliValueOf(amount)]));
}

/** Returns a Pod's quota usage of one resource: the sum over its containers, or an init container's if larger. */
function quotaUsageOf(pod: PodResources, name: string): number {
  if (name === "pods" || name === "count/pods") return milliValueOf(1);
  const [, kind = "requests", resource = ""] = /^(?:(requests|limits)\.)?(.+)$/.exec(name) ?? [];
  const of = ({ resources = {} }: { readonly resources?: Resources }) =>
    milliValueOf(resources[kind as keyof Resources]?.[resource] ?? 0);
  let sidecars = 0;
  let peak = 0;
  for (const container of pod.initContainers ?? []) {
    if (container.restartPolicy === "Always") sidecars += of(container);
    peak = Math.max(peak, sidecars + (container.restartPolicy === "Always" ? 0 : of(container)));
  }
  const total = (pod.containers ?? []).reduce((sum, container) => sum + of(container), sidecars);
  const own = of(pod) > 0 ? of(pod) : Math.max(peak, total);
  return own + milliValueOf(pod.overhead?.[resource] ?? 0);
}
