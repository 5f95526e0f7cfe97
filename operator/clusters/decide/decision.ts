// Declares a decision, and small helpers to write one down.

import { type ClusterStatus, type Operation, operationReasonMax } from "../../api/cluster-status.ts";
import type { Migration } from "../../api/migration-status.ts";
import { plainLine } from "../../lib/plain-text.ts";
import { secondTime } from "../../lib/time.ts";
import type { Observation } from "../../model/observation.ts";
import type { AccountReport } from "./accounts.ts";
import type { Action } from "./action.ts";

/** The new status of the cluster, and the one step that is taken next. */
export interface Decision {
  /** Written first, if it differs from what is there. */
  readonly status: ClusterStatus;
  readonly action: Action | undefined;
  readonly step: Step;
  /** The statuses for the objects of users and roles. */
  readonly accounts: readonly AccountReport[];
  /** When to look again if nothing changes; 0 at once. */
  readonly requeueAfterMs: number;
}

/** The next step towards what spec says. At most one thing is ever done at a time. `warning` becomes an Event. */
export type Step = { readonly warning?: { readonly reason: string; readonly message: string } } & StepKind;

type StepKind =
  /** Do this. */
  | { readonly kind: "Act"; readonly action: Action; readonly operation?: Operation }
  /** Record this before its first step is decided. */
  | { readonly kind: "Begin"; readonly operation: Operation }
  /**
   * The recorded operation is over. `retryAfterMs`: it failed, and nothing is added before. `isUndone`: it gives way to
   * others, and has changed nothing.
   */
  | { readonly kind: "Finish"; readonly retryAfterMs?: number; readonly isUndone?: true }
  /** The recorded operation goes on under this record. */
  | { readonly kind: "UpdateOperation"; readonly operation: Operation }
  /** Latch the id of the formed cluster. */
  | { readonly kind: "RecordClusterId"; readonly clusterId: string; readonly clusterToken?: string }
  /** The migration goes on under this record. Its phase says whether the source's cluster ID is latched. */
  | { readonly kind: "Migrate"; readonly migration: Migration }
  /** This restore is never begun. */
  | { readonly kind: "RejectRestore"; readonly name: string; readonly uid: string; readonly message: string }
  /** Nothing can be done now. `needsComparison`: decide again with the KV hashes of all members. */
  | {
      readonly kind: "Wait";
      readonly reason: WaitReason;
      readonly message: string;
      readonly needsComparison?: true;
    }
  /** Nothing has to be done. */
  | { readonly kind: "Idle" };

/** `Waiting` passes by itself; the others need somebody. */
export type WaitReason =
  | "Waiting"
  | "Paused"
  | "MigrationPaused"
  | "MigrationBlocked"
  | "QuorumLost"
  | "VolumesExist"
  | "NameTaken"
  | "NotSafe"
  | "QuotaTooLarge"
  | "RateLimited"
  | "NoEligibleNode"
  | "DataLost"
  | "CertificateProblem"
  | "ImageNotAllowed"
  | "TemplateRefused"
  | "RestoreRefused"
  | "MajorityUnclear"
  | "CredentialsMissing"
  | "LoginRefused";

export function act(action: Action): Step {
  return { kind: "Act", action };
}

export function wait(message: string, reason: WaitReason = "Waiting"): Step {
  return { kind: "Wait", reason, message };
}

export function begin(
  { nowMs, holder }: Observation,
  operation: Pick<Operation, "type" | "member" | "reason"> &
    Partial<
      Pick<
        Operation,
        | "replacement"
        | "order"
        | "run"
        | "runUid"
        | "runCreatedAt"
        | "isPreparing"
        | "isAbandoned"
        | "clusterId"
        | "survivor"
      >
    >,
): Step {
  // The status is refused as a whole when one text in it is too long.
  const reason = plainLine(operation.reason).slice(0, operationReasonMax);
  return { kind: "Begin", operation: { ...operation, reason, startedAt: secondTime(nowMs), holder } };
}
