// A ResourceQuota rejects a replacement Pod while the old Pods still count against it. A rejection names only one of the exceeded
// quotas, so whether the Pod fits once the old ones are gone is computed from all quotas of the namespace.
import type * as k8s from "../lib/manifests.ts";
import { milliValueOf } from "../lib/quantity.ts";

type PodSpec = NonNullable<k8s.StoredPod["spec"]>;
type Container = NonNullable<PodSpec["containers"]>[number];

/**
 * Whether every quota admits `wanted` once the `leaving` Pods are gone. False if `rejection` is not from one of these quotas, for
 * example from an OpenShift ClusterResourceQuota.
 */
export function fitsQuotas(
  quotas: readonly k8s.StoredQuota[],
  {
    wanted,
    leaving,
    rejection,
  }: { readonly wanted: PodSpec; readonly leaving: readonly PodSpec[]; readonly rejection: string },
): boolean {
  if (!quotas.some(({ metadata }) => rejection.includes(`exceeded quota: ${metadata.name},`))) return false;
  const pod = asAdmitted(wanted, leaving[0] ?? {});
  return quotas
    .filter((quota) => isInScope(pod, quota))
    .every((quota) => {
      const { hard = {}, used = {} } = quota.status ?? {};
      const counted = leaving.filter((one) => isInScope(one, quota));
      return Object.entries(hard).every(([name, limit]) => {
        const needed = usageOf(pod, name);
        const freed = counted.reduce((sum, one) => sum + usageOf(one, name), 0);
        return needed === 0 || milliValueOf(used[name] ?? 0) - freed + needed <= milliValueOf(limit);
      });
    });
}

/** Adds what admission has added to the `old` Pod: default resources, sidecars and a priority class. */
function asAdmitted(wanted: PodSpec, old: PodSpec): PodSpec {
  const merged = (own: readonly Container[] = [], before: readonly Container[] = []) => [
    ...own.map((container) => {
      const { requests, limits } = container.resources ?? {};
      const defaults = before.find(({ name }) => name === container.name)?.resources;
      // A limit without a request is also the request.
      const resources = {
        requests: { ...defaults?.requests, ...limits, ...requests },
        limits: { ...defaults?.limits, ...limits },
      };
      return { ...container, resources };
    }),
    ...before.filter(({ name }) => !own.some((one) => one.name === name)),
  ];
  const containers = merged(wanted.containers, old.containers);
  return { ...old, ...wanted, containers, initContainers: merged(wanted.initContainers, old.initContainers) };
}

function isInScope(pod: PodSpec, { spec }: k8s.StoredQuota): boolean {
  const isBestEffort = ["cpu", "memory"].every((name) => usageOf(pod, name) === 0);
  const terms = [
    ...(spec?.scopes ?? []).map((scopeName) => ({ scopeName })),
    ...(spec?.scopeSelector?.matchExpressions ?? []),
  ];
  return terms.every(
    ({
      scopeName,
      operator = "Exists",
      values,
    }: {
      scopeName?: string;
      operator?: string;
      values?: readonly string[];
    }) => {
      if (scopeName === "BestEffort" || scopeName === "NotBestEffort")
        return isBestEffort === (scopeName === "BestEffort");
      if (scopeName !== "PriorityClass") return scopeName === "NotTerminating";
      const { priorityClassName = "" } = pod;
      return (
        (values?.includes(priorityClassName) ?? priorityClassName !== "") ===
        (operator === "In" || operator === "Exists")
      );
    },
  );
}

/** Returns a Pod's quota usage of one resource in milli-units: the sum over its containers, or an init container's if larger. */
function usageOf(pod: PodSpec, name: string): number {
  if (name === "pods" || name === "count/pods") return milliValueOf(1);
  const [, kind = "requests", resource = ""] = /^(?:(requests|limits)\.)?(.+)$/.exec(name) ?? [];
  const of = ({ resources = {} }: Pick<Container, "resources">) =>
    milliValueOf(resources[kind as "requests" | "limits"]?.[resource] ?? 0);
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
