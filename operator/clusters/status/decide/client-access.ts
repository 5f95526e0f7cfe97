// Reports in the status which clients may connect.
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { clientAccessOf, wasOpenBeforeAdoption } from "../../../model/client-access.ts";
import { clusterTokenOf } from "../../../model/names.ts";
import type { Step } from "../../base/decision.ts";
import type { View } from "../../base/view.ts";

/**
 * Returns status.accessFrom, the default for spec.access. The field is set when a cluster is bootstrapped, or adopts
 * members that restricted client access. Clusters that predate spec.access lack the field.
 */
export function accessRecordOf({ observation }: View, step: Step): Pick<ClusterStatus, "accessFrom"> {
  const { cluster } = observation;
  const begun = step.kind === "Begin" ? step.operation.type : undefined;
  const takesOver =
    begun === "Adopt" || (step.kind === "RecordClusterId" && step.clusterToken !== clusterTokenOf(cluster));
  const isLimited = begun === "Bootstrap" || (takesOver && !wasOpenBeforeAdoption(observation));
  const isNew = cluster.status?.clusterId === undefined && isLimited;
  return isNew || cluster.status?.accessFrom !== undefined ? { accessFrom: "OwnNamespace" } : {};
}

export function accessConditionOf({ observation }: View): ClusterConditionOf<"AccessLimited"> {
  const type = "AccessLimited";
  const { from } = clientAccessOf(observation);
  if (from === "Unmanaged") {
    return {
      type,
      isTrue: false,
      reason: from,
      message: "only your own NetworkPolicies restrict client access",
    };
  }
  if (from !== "Anywhere") {
    return {
      type,
      isTrue: true,
      reason: from,
      message: "client access is restricted if the network plugin enforces NetworkPolicies",
    };
  }
  const needs = observation.cluster.spec.tls.client.mode === "Mutual" ? ", with a client certificate" : "";
  const message = `Pods in all namespaces may connect${needs}; set spec.access to restrict access`;
  return { type, isTrue: false, reason: from, message };
}
