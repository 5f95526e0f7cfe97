// Reports in the status who may connect.
import type { ClusterStatus } from "../../api/cluster-status.ts";
import type { ClusterVerdictOf } from "../../api/reasons.ts";
import { clusterTokenOf } from "../../model/names.ts";
import { isTakenOverOpen, reachOf } from "../../model/reach.ts";
import type { Step } from "./decision.ts";
import type { View } from "./view.ts";

/**
 * Recorded with the first operation of a cluster, or when it takes over members that one of its name left behind, unless
 * these were open to everybody: clusters without it are older than the limit.
 */
export function reachRecordOf({ observation }: View, step: Step): Pick<ClusterStatus, "accessFrom"> {
  const { cluster } = observation;
  const begun = step.kind === "Begin" ? step.operation.type : undefined;
  const takesOver =
    begun === "Adopt" || (step.kind === "Latch" && step.clusterToken !== clusterTokenOf(cluster));
  const isLimited = begun === "Bootstrap" || (takesOver && !isTakenOverOpen(observation));
  const isNew = cluster.status?.clusterId === undefined && isLimited;
  return isNew || cluster.status?.accessFrom !== undefined ? { accessFrom: "OwnNamespace" } : {};
}

export function reachVerdict({ observation }: View): ClusterVerdictOf<"AccessLimited"> {
  const type = "AccessLimited";
  const { from } = reachOf(observation);
  if (from === "Unmanaged") {
    return {
      type,
      holds: false,
      reason: from,
      message: "only your own NetworkPolicies restrict client access",
    };
  }
  if (from !== "Anywhere") {
    return {
      type,
      holds: true,
      reason: from,
      message: "client access is restricted if the network plugin enforces NetworkPolicies",
    };
  }
  const needs = observation.cluster.spec.tls.client.mode === "Mutual" ? ", with a client certificate" : "";
  const message = `Pods in all namespaces may connect${needs}; set spec.access to restrict access`;
  return { type, holds: false, reason: from, message };
}
