// Checks a Pod's constraints against a Node's labels and taints. A running Pod stays on a node that no longer meets them, but a new
// Pod is not scheduled there. Meeting them does not mean that the Pod fits, because the node may be full.

import type * as k8s from "../lib/manifests.ts";
import type { NodeFact } from "./observation.ts";

type PodSpec = NonNullable<k8s.StoredPod["spec"]>;

interface Requirement {
  readonly key?: string;
  readonly operator?: string;
  readonly values?: readonly string[];
}

/** The scheduler treats a cordon as this taint, even before a controller has added it. */
const cordonTaint = { key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" };

export function meetsConstraints(
  node: NodeFact,
  { nodeSelector = {}, tolerations = [], affinity }: PodSpec,
): boolean {
  const { name, labels } = node;
  const taints = node.isCordoned ? [...node.taints, cordonTaint] : node.taints;
  const isTolerated = (taint: NodeFact["taints"][number]) =>
    tolerations.some(
      ({ key, effect, operator, value = "" }) =>
        (key || taint.key) === taint.key &&
        (effect || taint.effect) === taint.effect &&
        (operator === "Exists" || value === (taint.value ?? "")),
    );
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  // spec.template.affinity is unvalidated user input. The API server rejects a Pod in which these are no lists.
  const areMet = (requirements: unknown, fields: NodeFact["labels"]) =>
    !Array.isArray(requirements) || requirements.every((one) => isMet(Object(one), fields));
  const matchesAffinity =
    !Array.isArray(terms) ||
    terms.some(
      (term) =>
        areMet(term?.matchExpressions, labels) && areMet(term?.matchFields, { "metadata.name": name }),
    );
  return (
    matchesAffinity &&
    taints.every(isTolerated) &&
    Object.entries(nodeSelector).every(([key, value]) => labels[key] === value)
  );
}

function isMet({ key = "", operator, values }: Requirement, labels: NodeFact["labels"]): boolean {
  const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
  const listed = [values ?? []].flat();
  switch (operator) {
    case "In":
      return value !== undefined && listed.includes(value);
    case "NotIn":
      return value === undefined || !listed.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
    case "Gt":
      return Number(value) > Number(listed[0]);
    case "Lt":
      return Number(value) < Number(listed[0]);
    default:
      return false;
  }
}
