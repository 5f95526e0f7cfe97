// A cause says as a code why something does not work, with the details that its advice needs. Decisions, Events and the plugin
// compare codes, never sentences. advice.ts builds the sentence last.

import type { CauseStatus } from "../api/cluster-status.ts";
import type { ProblemReason } from "../api/reasons.ts";
import { type Rejection, type RejectionReason, rejectionOfPod } from "../kube/rejection.ts";
import type { ExitReason } from "./exits.ts";
import type { Cluster } from "./objects.ts";

/** Why the operator waits. `Waiting` resolves by itself, and the other reasons need a user's attention. */
export type WaitReason =
  | "Waiting"
  | "Paused"
  | "MigrationPaused"
  | "MigrationBlocked"
  | "QuorumLost"
  | "MembersUnreachable"
  | "VolumesExist"
  | "NameTaken"
  | "NotSafe"
  | "QuorumAtRisk"
  | "QuotaTooLarge"
  | "RateLimited"
  | "NoEligibleNode"
  | "JoinFailed"
  | "DataLost"
  | "UpdateRejected"
  | "FoundersLost"
  | "CertificateProblem"
  | "ImageNotAllowed"
  | "TemplateRefused"
  | "RestoreRefused"
  | "BackupTooOld"
  | "MajorityUnclear"
  | "CredentialsMissing"
  | "LoginRefused";

/** Why a member is not healthy. It is stored in status.members. */
export type HealthCode =
  | ExitReason
  | ProblemReason
  | "NoPod"
  | "PodDeleted"
  | "PodTerminated"
  | "NotScheduled"
  | "NodeCordoned"
  | "NoAddress"
  | "Crashed"
  | "NoResponse"
  /** Its Pod is Ready, but it does not respond to the operator. */
  | "CutOff"
  | "LoginRefused"
  | "NoQuorum"
  | "NotInMemberList"
  | "OtherCluster"
  | "DataDiffers"
  | "Fenced";

/** The codes whose advice needs no details. */
export type PlainCode =
  | HealthCode
  | WaitReason
  | RejectionReason
  | "Restarting"
  | "AlarmNoSpace"
  | "AlarmCorrupt"
  | "QuotaUnknown"
  | "ResizeFailed"
  | "DeadlineExceeded"
  | "NotResponding"
  | "LearnerNotResponding";

export type Cause =
  | { readonly code: PlainCode }
  /** Planned work waits for another member. */
  | { readonly code: "MemberNotHealthy"; readonly member: string }
  /** A ResourceQuota rejects Pods that do not set `resources`, such as "limits.memory". */
  | { readonly code: "QuotaNeedsResources"; readonly resources: readonly string[] }
  /** Other members run the image that this node cannot pull. */
  | { readonly code: "ImageNotPulledOnNode"; readonly node: string }
  /** A Pod is still terminating long after its grace period. */
  | { readonly code: "PodNotDeleted"; readonly member: string; readonly node: string | undefined }
  /** The member runs as before, because `obstacle` has rejected its new Pod. */
  | {
      readonly code: "UpdateUndone";
      readonly member: string;
      readonly namespace: string;
      readonly obstacle: Cause;
    }
  /** The successor of a healthy member has no capacity. */
  | ({ readonly code: "NoCapacityForSuccessor"; readonly successor: string } & Risk)
  /** Founders cannot complete the cluster, but may have acknowledged writes. `member` is the first of them. */
  | ({ readonly code: "FoundersMayHaveData" } & Risk)
  | {
      readonly code: "QuorumInOnePlace";
      readonly place: "node" | "zone";
      readonly member: string;
      readonly namespace: string;
    };

/** An obstacle that the operator can only get around at a risk to `member`, which a user has to accept. */
export interface Risk {
  readonly obstacle: Cause;
  readonly member: string;
  readonly cluster: string;
  readonly namespace: string;
}

/** Something that a condition reports. `message` says what has happened, and has no advice. */
export interface Finding {
  readonly cause: Cause;
  readonly message: string;
  /** The member that it concerns, if the cause does not name one. */
  readonly member?: string;
}

/** A problem that Kubernetes reports about a Pod or a PVC. */
export interface Problem {
  readonly reason: ProblemReason;
  readonly message: string;
  /** Set if more is known than the reason says. */
  readonly cause?: Cause;
}

export function causeOfProblem({ reason, cause }: Problem): Cause {
  return cause ?? { code: reason };
}

/** The reason QuotaExceeded stands for everything that a ResourceQuota rejects, which needs different remedies. */
export function causeOfRejection({ reason, quota }: Rejection): Cause {
  if (quota?.kind === "NeedsResources") return { code: "QuotaNeedsResources", resources: quota.resources };
  return { code: quota?.kind === "Unknown" ? "QuotaUnknown" : reason };
}

/** Why status.archive has a message. `ArchiverFailing` and `ArchiveBlocked` may be faults of the destination. */
export type ArchiveCode = "ArchiverNotRunning" | "ArchiverFailing" | "ArchiveBlocked" | "RehearsalNotRunning";

/** Returns the cause of a Pod's rejection, of which only the API server's message was kept. */
export function causeOfRejectedPod(message: string): Cause {
  return causeOfRejection(rejectionOfPod(message));
}

/** Returns the first cause behind the condition of this type. */
export function causeOf({ status }: Cluster, type: string): CauseStatus | undefined {
  return status?.causes?.find(({ condition }) => condition === type);
}
