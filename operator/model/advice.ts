// What a user can do about a member that does not run. The conditions and the kubectl plugin both give this advice.

const pod =
  "correct the Secret, command or setting that is named, in spec.template or in the webhook that adds it";
const policy = "change spec.template so that the policy admits the object, or exempt the namespace";

/** Keyed by the reason of a Pod's problem, of a rejected request, of a wait, or of a member's exit. */
export const adviceFor: Readonly<Record<string, string>> = {
  Unschedulable:
    "add or uncordon a node, provide volumes of the StorageClass, lower spec.template.resources, or relax spec.spread and the affinity in spec.template",
  SchedulingGated: "find the controller that owns the gates, such as a queue, and let it admit the Pod",
  ResizeFailed: "check the storage driver's limits and free space, or lower spec.storage.size again",
  VolumeNotBound: "check the StorageClass in spec.storage, and the PVC's Events",
  ImagePullBackOff: "correct spec.version or spec.image",
  InitContainerFailed:
    "read the log of that init container, and correct it in spec.template.pod or in the webhook that adds it",
  OOMKilled: "raise the memory limit in spec.template.resources",
  QuotaExceeded:
    "raise the namespace's ResourceQuota, lower spec.template.resources, or delete quarantined PVCs",
  LimitRange: "set spec.template.resources within the namespace's LimitRange",
  NotAllowed: "give the operator the RBAC permission that is named, for example by upgrading its chart",
  CreateContainerConfigError: pod,
  CreateContainerError: pod,
  RunContainerError: pod,
  SecurityPolicy: policy,
  WebhookRefused: policy,
  PolicyRefused: policy,
  PriorityClassNotFound: "create that PriorityClass, or change spec.template.priorityClassName",
  NameTaken: "delete or rename the other object, or give the cluster another name",
  NamespaceTerminating: "create the cluster in another namespace",
  Refused: "revert the change of the spec that the rejected value comes from",
  QuorumAtRisk: "bring back the members that the Degraded condition names",
  RateLimited: "wait, raise that limit, or delete the EtcdLikeMember to replace it now",
  DataLost: "bring its volume back, or create an EtcdLikeRestore",
  DeadlineExceeded: "read that member's log, or raise spec.progressDeadlineSeconds if it is only slow",
  NotResponding: "read its log, and revert any change of the spec that caused this",
  // A learner's Pod is never Ready, so a learner that hangs looks like one that the operator cannot reach.
  LearnerNotResponding:
    "read its log, and revert any change of the spec that caused this. If it runs, check that the operator can connect to it",
  DISK_FULL: "raise spec.storage.size",
  CLUSTER_MISMATCH: "delete its EtcdLikeMember, because its volume has the data of another cluster",
  UNKNOWN_ENTRY: "set spec.version back to the newer version",
  ADDRESS_SPACE_FULL: "raise the address space limit of the node's container runtime",
};

export const adviceSeparator = ". To fix this, ";

/** Appends the advice for the reason to a message, if there is any and the message has none. */
export function withAdvice(message: string, reason: string | undefined): string {
  const advice = adviceFor[reason ?? ""];
  return advice === undefined || message.includes(adviceSeparator)
    ? message
    : `${message.replace(/\.$/, "")}${adviceSeparator}${advice}`;
}

/** The status.members reason of a member that passes its readiness probe but does not respond to the operator starts with this. */
export const cutOffReason = "its Pod is Ready, but the operator cannot reach it";
export const cutOffAdvice =
  "if this lasts, check the NetworkPolicies and the network between the operator and the members";
