// Spreads the members' Pods, so that the failure of one node or zone does not cost the quorum.

import { labels } from "../api/group.ts";
import type * as k8s from "../lib/manifests.ts";
import type { Cluster } from "../model/objects.ts";

const highestWeight = 100;

/** Returns the fields of a Pod's spec that follow from spec.spread. They are part of the template's hash. */
export function spreadOf({
  metadata,
  spec: { spread },
}: Cluster): Pick<k8s.PodSpec, "topologySpreadConstraints"> {
  if (spread.mode === "None") return {};
  return {
    topologySpreadConstraints: spread.topologyKeys.map((topologyKey) => ({
      maxSkew: 1,
      topologyKey,
      whenUnsatisfiable: spread.mode === "Required" ? "DoNotSchedule" : "ScheduleAnyway",
      labelSelector: { matchLabels: { [labels.cluster]: metadata.name } },
    })),
  };
}

/**
 * Adds scheduling constraints to the Pod of member `name`. They are not in the Pod template hash, so they restart no member.
 *
 * A replacement is scheduled while the old member's Pod still exists. If that Pod counted, all nodes would look equally full, and
 * two of three members could end up on one node. The scheduler also ignores preferred spread constraints on nodes that lack one
 * of the topology keys, such as nodes without zones, so the preference is repeated as an anti-affinity.
 */
export function withPlacement(
  spec: k8s.PodSpec,
  { metadata, spec: { spread }, status }: Cluster,
  name: string,
): k8s.PodSpec {
  if (spread.mode === "None") return spec;
  const replaced = status?.operation?.replacement === name ? status.operation.member : undefined;
  const withoutReplaced = (selector: k8s.LabelSelector): k8s.LabelSelector => {
    if (replaced === undefined) return selector;
    const exclusion = { key: labels.member, operator: "NotIn", values: [replaced] };
    return { ...selector, matchExpressions: [...listOf(selector.matchExpressions), exclusion] };
  };
  const topologySpreadConstraints = listOf(spec.topologySpreadConstraints).map((constraint) =>
    constraint.labelSelector === undefined
      ? constraint
      : { ...constraint, labelSelector: withoutReplaced(constraint.labelSelector ?? {}) },
  );
  if (spread.mode === "Required") return { ...spec, topologySpreadConstraints };
  const labelSelector = withoutReplaced({ matchLabels: { [labels.cluster]: metadata.name } });
  const terms = spread.topologyKeys.map((topologyKey) => ({
    weight: highestWeight,
    podAffinityTerm: { topologyKey, labelSelector },
  }));
  const own = spec.affinity?.podAntiAffinity;
  const preferred = [...listOf(own?.preferredDuringSchedulingIgnoredDuringExecution), ...terms];
  const podAntiAffinity = { ...own, preferredDuringSchedulingIgnoredDuringExecution: preferred };
  return { ...spec, topologySpreadConstraints, affinity: { ...spec.affinity, podAntiAffinity } };
}

/** These fields are unvalidated user input. A value that is not a list is treated as one item. */
function listOf<T>(value: readonly T[] | undefined): readonly T[] {
  return [value ?? []].flat();
}
