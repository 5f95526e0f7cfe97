// Turns a cause into advice. The conditions, the Events and the kubectl plugin all get their advice here.

import { annotations } from "../api/group.ts";
import type { Cause, PlainCode, Risk } from "./causes.ts";

const pod =
  "correct the Secret, command or setting that is named, in spec.template or in the webhook that adds it";
const policy = "change spec.template so that the policy admits the object, or exempt the namespace";

/** A code that is missing here has no advice, or its message says what to do. */
const plainAdvice: { readonly [Code in PlainCode]?: string } = {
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
  QuotaUnknown: "wait for Kubernetes to count the quota's usage, or check that kube-controller-manager runs",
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
  BackupTooOld:
    "check whether a newer backup exists elsewhere. To accept this one, raise or remove spec.bootstrap.restoreFrom.maxAgeSeconds",
  FoundersLost: "bring back their nodes and volumes",
  UpdateRejected: "remove what has rejected the Pod, or revert the change of the spec",
  DataLost: "bring its volume back, or create an EtcdLikeRestore",
  DeadlineExceeded: "read that member's log, or raise spec.progressDeadlineSeconds if it is only slow",
  CutOff: "check the NetworkPolicies and the network between the operator and the members",
  NotResponding: "read its log, and revert any change of the spec that caused this",
  // A learner's Pod is never Ready, so a learner that hangs looks like one that the operator cannot reach.
  LearnerNotResponding:
    "read its log, and revert any change of the spec that caused this. If it runs, check that the operator can connect to it",
  DISK_FULL: "raise spec.storage.size",
  CLUSTER_MISMATCH: "delete its EtcdLikeMember, because its volume has the data of another cluster",
  UNKNOWN_ENTRY: "set spec.version back to the newer version",
  ADDRESS_SPACE_FULL: "raise the address space limit of the node's container runtime",
};

/** Returns what a user can do about the cause, as a clause that begins with a verb. */
export function adviceOn(cause: Cause): string | undefined {
  switch (cause.code) {
    case "MemberNotHealthy":
      return undefined;
    case "QuotaNeedsResources":
      return `set ${cause.resources.join(" and ")} in spec.template.resources (for backups, in agentResources), or add a LimitRange with defaults`;
    case "ImageNotPulledOnNode":
      return `check that node ${cause.node} can reach the registry, and that spec.image.pullSecrets is valid. Other members run this image`;
    case "PodNotDeleted":
      return `check ${cause.node === undefined ? "its node" : `node ${cause.node}`}. If it is lost, make sure that it is powered off, and run: kubectl delete pod ${cause.member} --force`;
    case "UpdateUndone":
      return `${adviceOn(cause.obstacle) ?? "remove the obstacle"}. The update continues when the spec or the rejecting quota changes, or after: kubectl annotate pod ${cause.member} -n ${cause.namespace} ${annotations.rejectedUpdate}-`;
    case "NoCapacityForSuccessor":
      return offer(
        cause,
        `let the operator stop ${cause.member}, at the risk that another Pod takes its capacity and neither member runs`,
        `${annotations.freeCapacityFor}=${cause.successor}`,
      );
    case "FoundersMayHaveData":
      return offer(
        cause,
        "start over, and lose any write that these members have acknowledged",
        `${annotations.discardFounders}=${cause.member}`,
      );
    case "QuorumInOnePlace":
      return `make sure that another ${cause.place} has free capacity, and move a member with "kubectl delete elm ${cause.member} -n ${cause.namespace} --wait=false"`;
    default:
      return plainAdvice[cause.code];
  }
}

/** Returns the safe remedy, if there is one, and then the command that accepts the risk. */
function offer({ obstacle, cluster, namespace }: Risk, risk: string, annotation: string): string {
  const safe = adviceOn(obstacle);
  const risky = `${risk}: kubectl annotate elc ${cluster} -n ${namespace} --overwrite ${annotation}`;
  return safe === undefined ? risky : `${safe}. Or ${risky}`;
}

/** Returns the advice for the reason of a condition, if it has any. */
export function adviceOnReason(reason: string): string | undefined {
  return Object.hasOwn(plainAdvice, reason) ? adviceOn({ code: reason as PlainCode }) : undefined;
}

/** Builds the sentence: what has happened, and then the advice on its cause, if there is any. */
export function explain({
  message,
  cause,
}: {
  readonly message: string;
  readonly cause?: Cause | undefined;
}): string {
  const advice = cause && adviceOn(cause);
  return advice === undefined ? message : `${message.replace(/\.$/, "")}. To fix this, ${advice}`;
}
