// Merges new conditions into those that a resource has. Conditions of other types stay as they are.
import type { Condition } from "../../api/conditions.ts";
import { rejectionReasons, type SnapshotReason } from "../../api/reasons.ts";
import {
  type ConditionValue,
  conditionOf,
  nextCondition,
  type WithConditions,
} from "../../model/conditions.ts";
import type { Problem } from "../../model/snapshot-objects.ts";

export type ConditionUpdate = ConditionValue & { readonly reason: SnapshotReason };

export function complete(
  status: Condition["status"],
  reason: SnapshotReason,
  message: string,
): ConditionUpdate {
  return { type: "Complete", status, reason, message };
}

export function verified(
  status: Condition["status"],
  reason: SnapshotReason,
  message: string,
): ConditionUpdate {
  return { type: "Verified", status, reason, message };
}

/** Returns the conditions field of the object's next status, which is left out while there is no condition. */
export function withConditions(
  object: WithConditions,
  updates: readonly ConditionUpdate[],
  nowMs: number,
): { readonly conditions?: readonly Condition[] } {
  const kept = (object.status?.conditions ?? []).filter(
    (one) => !updates.some(({ type }) => type === one.type),
  );
  const conditions = [...kept, ...updates.map((update) => nextCondition(object, update, nowMs))];
  return conditions.length === 0 ? {} : { conditions };
}

/** Returns the API server's last rejection of the Job, which the Complete condition keeps until a Job is created. */
export function rejectionIn(object: WithConditions): Problem | undefined {
  const reported = conditionOf(object, "Complete");
  const reason = rejectionReasons.find((one) => one === reported?.reason);
  return reported === undefined || reason === undefined ? undefined : { reason, message: reported.message };
}
