// Merges new conditions into those that a resource has. Conditions of other types stay as they are.
import type { Condition } from "../../api/conditions.ts";
import { rejectionReasons } from "../../api/reasons.ts";
import { plainLine } from "../../lib/plain-text.ts";
import { secondTime } from "../../lib/time.ts";
import type { Problem } from "../../model/snapshot-objects.ts";

export function withConditions(
  before: readonly Condition[] = [],
  updates: readonly Pick<Condition, "type" | "status" | "reason" | "message">[],
  { nowMs, generation }: { readonly nowMs: number; readonly generation: number | undefined },
): readonly Condition[] {
  const changed = updates.map((update): Condition => {
    const old = before.find(({ type }) => type === update.type);
    return {
      ...update,
      message: plainLine(update.message).slice(0, 4_096),
      observedGeneration: generation ?? 0,
      lastTransitionTime: old?.status === update.status ? old.lastTransitionTime : secondTime(nowMs),
    };
  });
  const types = new Set(updates.map(({ type }) => type));
  return [...before.filter(({ type }) => !types.has(type)), ...changed];
}

/** Returns the API server's last rejection of the Job, which the Complete condition keeps until a Job is created. */
export function rejectionIn(
  status: { readonly conditions?: readonly Condition[] } | undefined,
): Problem | undefined {
  const reported = status?.conditions?.find(({ type }) => type === "Complete");
  const reason = rejectionReasons.find((one) => one === reported?.reason);
  return reported === undefined || reason === undefined ? undefined : { reason, message: reported.message };
}
