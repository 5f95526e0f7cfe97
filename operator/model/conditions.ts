// Reads and builds the status conditions of custom resources.

import { plainLine } from "../../node/common/lib.ts";
import type { Condition } from "../api/conditions.ts";
import { secondTime } from "../lib/time.ts";
import type { CustomResource } from "./objects.ts";

export type WithConditions = CustomResource<unknown, { readonly conditions?: readonly Condition[] }>;

export type ConditionValue = Pick<Condition, "type" | "status" | "reason" | "message">;

export function conditionOf(object: WithConditions | undefined, type: string): Condition | undefined {
  return object?.status?.conditions?.find((one) => one.type === type);
}

/** Returns the condition to write to the object. Its lastTransitionTime only changes together with its status. */
export function nextCondition(object: WithConditions, value: ConditionValue, nowMs: number): Condition {
  const old = conditionOf(object, value.type);
  return {
    ...value,
    message: plainLine(value.message).slice(0, 4_096),
    observedGeneration: object.metadata.generation ?? 0,
    lastTransitionTime: old?.status === value.status ? old.lastTransitionTime : secondTime(nowMs),
  };
}
