// What a user can do about a member that does not run. The conditions and the kubectl plugin both give this advice.

/** Keyed by the reason of a Pod's problem, of a rejected request, or of a member's exit. */
export const adviceFor: Readonly<Record<string, string>> = {
  Unschedulable:
    "add or uncordon a node, lower spec.template.resources, or relax spec.spread and the affinity in spec.template",
  VolumeNotBound: "check the StorageClass in spec.storage, and the PVC's Events",
  ImagePullBackOff: "correct spec.version or spec.image",
  InitContainerFailed:
    "read the log of that init container, and correct it in spec.template.pod or in the webhook that adds it",
  OOMKilled: "raise the memory limit in spec.template.resources",
  QuotaExceeded:
    "raise the namespace's ResourceQuota, lower spec.template.resources, or delete quarantined PVCs",
  LimitRange: "set spec.template.resources within the namespace's LimitRange",
  NotAllowed: "give the operator the RBAC permission that is named, for example by upgrading its chart",
  NotResponding: "read its log, and revert any change of the spec that caused this",
  DISK_FULL: "raise spec.storage.size",
  CLUSTER_MISMATCH: "delete its EtcdLikeMember, because its volume has the data of another cluster",
  UNKNOWN_ENTRY: "set spec.version back to the newer version",
  ADDRESS_SPACE_FULL: "raise the address space limit of the node's container runtime",
};

export const adviceSeparator = ". To fix this, ";

/** Appends the advice for the reason to a message, if there is any. */
export function withAdvice(message: string, reason: string | undefined): string {
  const advice = adviceFor[reason ?? ""];
  return advice === undefined ? message : `${message.replace(/\.$/, "")}${adviceSeparator}${advice}`;
}

/** The status.members reason of a member that passes its readiness probe but does not respond to the operator starts with this. */
export const cutOffReason = "its Pod is Ready, but the operator cannot reach it";
export const cutOffAdvice =
  "if this lasts, check the NetworkPolicies and the network between the operator and the members";
