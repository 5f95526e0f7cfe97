// A ResourceQuota rejects a replacement Pod while the old Pods still count against it. The rejection has the new Pod's true usage,
// but only of the exceeded resources of one quota. The other quotas are checked with the Pod as it is rendered, to which admission
// may add more. If the Pod is then rejected after all, the member starts again as it was (previous-pod.ts).

import type { QuotaVerdict } from "../kube/rejection.ts";
import type * as k8s from "../lib/manifests.ts";
import { milliValueOf } from "../lib/quantity.ts";
import type { PodFact } from "./observation.ts";

type PodSpec = NonNullable<k8s.StoredPod["spec"]>;
type Container = NonNullable<PodSpec["containers"]>[number];

interface Replacement {
  readonly wanted: PodSpec;
  readonly leaving: readonly Pick<PodFact, "spec" | "phase">[];
  readonly verdict: QuotaVerdict & { readonly kind: "Exceeded" };
}

/**
 * Whether every quota admits `wanted` once the `leaving` Pods are gone. False if the verdict is not from one of these quotas, for
 * example from an OpenShift ClusterResourceQuota.
 */
export function fitsQuotas(
  quotas: readonly k8s.StoredQuota[],
  { wanted, leaving, verdict }: Replacement,
): boolean {
  if (!quotas.some(({ metadata }) => metadata.name === verdict.name)) return false;
  const counted = leaving.flatMap(({ spec = {}, phase }) =>
    phase === "Failed" || phase === "Succeeded" ? [] : spec,
  );
  // A Pod without resources of its own may get them from a LimitRange, as the old one may have.
  const isBestEffort = [wanted, ...counted].every(hasNoResources);
  const figures = new Map(
    Object.entries(verdict.requested).map(([name, amount]) => [fullNameOf(name), milliValueOf(amount)]),
  );
  return quotas
    .filter(
      (quota) => quota.metadata.name === verdict.name || isInScope(quota, wanted, isBestEffort) !== false,
    )
    .every((quota) => {
      const { hard = {}, used = {} } = quota.status ?? {};
      const freeing = counted.filter((one) => isInScope(quota, one, hasNoResources(one)) === true);
      return Object.entries(hard).every(([name, limit]) => {
        const needed = Math.max(figures.get(fullNameOf(name)) ?? 0, usageOf(wanted, name));
        const freed = freeing.reduce((sum, one) => sum + usageOf(one, name), 0);
        return needed === 0 || milliValueOf(used[name] ?? 0) - freed + needed <= milliValueOf(limit);
      });
    });
}

/** A quota's "cpu" means "requests.cpu". */
function fullNameOf(resource: string): string {
  return /^(requests|limits)\./.test(resource) ? resource : `requests.${resource}`;
}

function hasNoResources(pod: PodSpec): boolean {
  return ["cpu", "memory"].every((name) => usageOf(pod, name) === 0);
}

interface ScopeTerm {
  readonly scopeName?: string;
  readonly operator?: string;
  readonly values?: readonly string[];
}

/** Returns undefined if that depends on a scope that this release does not know. */
function isInScope({ spec }: k8s.StoredQuota, pod: PodSpec, isBestEffort: boolean): boolean | undefined {
  const terms: readonly ScopeTerm[] = [
    ...(spec?.scopes ?? []).map((scopeName) => ({ scopeName })),
    ...(spec?.scopeSelector?.matchExpressions ?? []),
  ];
  const matches = terms.map((term) => matchesScope(term, pod, isBestEffort));
  if (matches.includes(false)) return false;
  return matches.includes(undefined) ? undefined : true;
}

function matchesScope(
  { scopeName, operator = "Exists", values }: ScopeTerm,
  pod: PodSpec,
  isBestEffort: boolean,
) {
  switch (scopeName) {
    case "BestEffort":
      return isBestEffort;
    case "NotBestEffort":
      return !isBestEffort;
    case "Terminating":
      return pod.activeDeadlineSeconds !== undefined;
    case "NotTerminating":
      return pod.activeDeadlineSeconds === undefined;
    case "PriorityClass": {
      const { priorityClassName = "" } = pod;
      const isListed = values?.includes(priorityClassName) ?? priorityClassName !== "";
      return isListed === (operator === "In" || operator === "Exists");
    }
    case "CrossNamespacePodAffinity":
      return hasCrossNamespaceAffinity(pod);
    case "VolumeAttributesClass":
      return false;
    default:
      return undefined;
  }
}

function hasCrossNamespaceAffinity({ affinity }: PodSpec): boolean {
  const terms = [affinity?.podAffinity, affinity?.podAntiAffinity].flatMap((one) => [
    ...(one?.requiredDuringSchedulingIgnoredDuringExecution ?? []),
    ...(one?.preferredDuringSchedulingIgnoredDuringExecution ?? []).map(
      ({ podAffinityTerm }) => podAffinityTerm,
    ),
  ]);
  return terms.some((term) => term?.namespaceSelector !== undefined || (term?.namespaces ?? []).length > 0);
}

/** Returns a Pod's quota usage of one resource in milli-units: the sum over its containers, or an init container's if larger. */
function usageOf(pod: PodSpec, name: string): number {
  if (name === "pods" || name === "count/pods") return milliValueOf(1);
  const [, kind = "requests", resource = ""] = /^(?:(requests|limits)\.)?(.+)$/.exec(name) ?? [];
  // A limit without a request is also the request.
  const of = ({ resources = {} }: Pick<Container, "resources">) =>
    milliValueOf(resources[kind as "requests" | "limits"]?.[resource] ?? resources.limits?.[resource] ?? 0);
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
