// Tolerations that the operator adds to a Pod.
import type { Json } from "../api/schema.ts";

type JsonObject = { readonly [key: string]: Json };

/**
 * The operator learns that a node is lost when Kubernetes evicts its Pods, by default after five minutes. That is too long for
 * the first member of a restore, which the cluster waits for, and for an archiver.
 */
export function withShortPatience(tolerations: readonly JsonObject[]): readonly JsonObject[] {
  const added = ["node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready"]
    .filter((key) => !tolerations.some((one) => (one["key"] ?? key) === key))
    .map((key) => ({ key, operator: "Exists", effect: "NoExecute", tolerationSeconds: 30 }));
  return [...tolerations, ...added];
}
