// Declares decisions and steps, with helpers to construct them.

import { plainLine } from "../../../node/common/lib.ts";
import { type ClusterStatus, operationReasonMax } from "../../api/cluster-status.ts";
import type { MemberObjectStatus } from "../../api/member.ts";
import type { Migration } from "../../api/migration-status.ts";
import { secondTime } from "../../lib/time.ts";
import type { AccountReport } from "../../model/accounts.ts";
import type { Cause, WaitReason } from "../../model/causes.ts";
import type { Member } from "../../model/objects.ts";
import type { Observation } from "../../model/observation.ts";
import type { Operation } from "../../model/operation.ts";
import type { Action } from "./action.ts";
import type { MemberView } from "./view.ts";

/** The new status of the cluster, and the one step that is taken next. */
export interface Decision {
  /** The new status. If it differs from the stored status, it is written before the action runs. */
  readonly status: ClusterStatus;
  readonly action: Action | undefined;
  readonly step: Step;
  /** The statuses for the EtcdLikeUser and EtcdLikeRole objects. */
  readonly accounts: readonly AccountReport[];
  /** The EtcdLikeMembers whose status is out of date. */
  readonly members: readonly { readonly member: Member; readonly status: MemberObjectStatus }[];
  /** The Events to record once the status is written. */
  readonly events: readonly ClusterEvent[];
  /** The delay until the next reconcile if nothing changes; 0 requeues immediately. */
  readonly requeueAfterMs: number;
}

export interface ClusterEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly message: string;
}

/** The next step towards the desired state. Only one step is taken at a time. `warning` becomes an Event. */
export type Step = { readonly warning?: { readonly reason: string; readonly message: string } } & StepKind;

type StepKind =
  /** Performs the action, and concurrently the `others`, which are independent of it. */
  | { readonly kind: "Act"; readonly action: Action; readonly others?: readonly Action[] }
  /** Records the operation in the status, before its first step is decided. */
  | { readonly kind: "Begin"; readonly operation: Operation }
  /** Clears status.operation. `isUndone` means that the operation was canceled, so that other work can run. */
  | { readonly kind: "Finish"; readonly isUndone?: true }
  /** Updates the record of the operation in progress. `retryAfterMs` means that a join failed, and the next waits that long. */
  | { readonly kind: "UpdateOperation"; readonly operation: Operation; readonly retryAfterMs?: number }
  /** Records the ID of the formed cluster, after which no member is ever started as a new cluster. */
  | { readonly kind: "RecordClusterId"; readonly clusterId: string; readonly clusterToken?: string }
  /** Updates status.migration. Depending on the phase, status.clusterId is set to the source cluster's ID. */
  | { readonly kind: "Migrate"; readonly migration: Migration }
  /** Rejects the restore, which then never starts. */
  | { readonly kind: "RejectRestore"; readonly name: string; readonly uid: string; readonly message: string }
  /** No action is possible now. `needsComparison` asks the reconciler to fetch all KV hashes and decide again. */
  | {
      readonly kind: "Wait";
      readonly reason: WaitReason;
      readonly message: string;
      /** Set if more is known than the reason says. */
      readonly cause?: Cause;
      readonly needsComparison?: true;
    }
  /** Nothing has to be done. */
  | { readonly kind: "Idle" };

export function act(action: Action): Step {
  return { kind: "Act", action };
}

/** Returns one step for independent actions, or undefined if there are none. */
export function actTogether([action, ...others]: readonly Action[]): Step | undefined {
  return action && { kind: "Act", action, ...(others.length > 0 && { others }) };
}

export function actionsOf(step: Step): readonly Action[] {
  return step.kind === "Act" ? [step.action, ...(step.others ?? [])] : [];
}

export function wait(message: string, reason: WaitReason = "Waiting", cause?: Cause): Step {
  return { kind: "Wait", reason, message, ...(cause && { cause }) };
}

/** Postpones planned work, which `what` describes as in "not adding a member", until the member is healthy. */
export function waitForHealth(what: string, { name, reason }: MemberView): Step {
  const cause = { code: "MemberNotHealthy", member: name } as const;
  return wait(`${what} while ${name} is not healthy: ${reason}`, "Waiting", cause);
}

type NewOperation<Each = Operation> = Each extends Operation
  ? Omit<Each, "startedAt" | "holder" | "message">
  : never;

export function begin({ nowMs, holder }: Observation, operation: NewOperation): Step {
  // The API server rejects the whole status if one string in it is too long.
  const reason = plainLine(operation.reason).slice(0, operationReasonMax);
  return { kind: "Begin", operation: { ...operation, reason, startedAt: secondTime(nowMs), holder } };
}
