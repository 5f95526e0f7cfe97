// Computes the Progressing condition: what the operator is doing, or why it cannot continue.

import type { ClusterStatus } from "../../../api/cluster-status.ts";
import type { ClusterConditionOf } from "../../../api/reasons.ts";
import { adviceOn } from "../../../model/advice.ts";
import { causeOfProblem, causeOfRejection, type Finding } from "../../../model/causes.ts";
import { migrationOf } from "../../../model/migration.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { isBackgroundAction } from "../../base/action-table.ts";
import type { Step } from "../../base/decision.ts";
import { isStopping } from "../../base/outage.ts";
import { rejectionOfStep } from "../../base/rejected-steps.ts";
import type { View } from "../../base/view.ts";
import { withOfferToStartOver } from "../../bootstrap/decide/lost-seed.ts";
import { withOfferToFreeCapacity } from "../../members/decide/capacity.ts";
import { type Explained, reportOf } from "./findings.ts";

const operationReasons = {
  Bootstrap: "Bootstrapping",
  Add: "ScalingOut",
  Replace: "ReplacingMember",
  Remove: "ScalingIn",
  Update: "Updating",
  Defragment: "Defragmenting",
  Adopt: "Adopting",
  Restore: "Restoring",
  Fence: "Fencing",
} as const;

type Progressing = Explained<ClusterConditionOf<"Progressing">>;

export function progressingOf(view: View, step: Step, { operation }: ClusterStatus): Progressing {
  const type = "Progressing";
  const obstacle = obstacleOf(view, step);
  if (obstacle !== undefined) {
    const cause = withOfferToStartOver(view, withOfferToFreeCapacity(view, obstacle.cause));
    return { type, isTrue: false, reason: obstacle.reason, ...reportOf({ ...obstacle, cause }) };
  }
  const waiting = step.kind === "Wait" ? step : undefined;
  if (operation !== undefined && !(step.kind === "Idle" && isStopping(view.observation))) {
    const message = `${operation.type} ${operation.member}: ${waiting?.message ?? operation.reason}`;
    const cause = waiting?.cause;
    // A defragmentation has its own timeout per member.
    if (!isOverdue(view.observation, operation) || operation.type === "Defragment")
      return {
        type,
        isTrue: true,
        reason: operationReasons[operation.type],
        ...reportOf({ message, cause }),
      };
    const reason = "DeadlineExceeded";
    const hasAdvice = cause !== undefined && adviceOn(cause) !== undefined;
    return {
      type,
      isTrue: false,
      reason,
      ...reportOf({ message, cause: hasAdvice ? cause : { code: reason } }),
    };
  }
  if (step.kind === "Migrate") {
    return {
      type,
      isTrue: true,
      reason: "Migrating",
      message: `the migration is in phase ${step.migration.phase}`,
    };
  }
  if (step.kind === "Wait" && step.reason === "Waiting") {
    const reason = migrationOf(view.observation.cluster) === undefined ? "Waiting" : "Migrating";
    return { type, isTrue: true, reason, ...reportOf(step) };
  }
  // The next reconcile follows immediately, and may begin the next operation.
  if (step.kind === "Finish")
    return { type, isTrue: true, reason: "Acting", message: "an operation has finished" };
  if (step.kind === "Act" && isBackgroundAction(step.action)) {
    return { type, isTrue: false, reason: "Idle", message: step.action.why };
  }
  if (step.kind === "Act") return { type, isTrue: true, reason: "Acting", message: step.action.why };
  return { type, isTrue: false, reason: "Idle", message: "" };
}

/** Returns what keeps the operator from continuing until a user acts, if anything does. */
export function obstacleOf(view: View, step: Step): (Finding & Pick<Progressing, "reason">) | undefined {
  const rejected = rejectionOfStep(view, step);
  if (step.kind === "Act" && rejected !== undefined) {
    const message = `${step.action.why}: ${rejected.message}`;
    return { reason: rejected.reason, message, cause: causeOfRejection(rejected) };
  }
  if (step.kind !== "Wait" || step.reason === "Paused") return undefined;
  const { reason, message, cause = { code: reason } } = step;
  if (reason === "MigrationPaused" || reason === "UpdateRejected") return { reason, message, cause };
  if (reason !== "Waiting") return { reason: "Blocked", message, cause };
  const { name, problem } = view.members.find((one) => one.problem !== undefined) ?? {};
  if (problem === undefined) return undefined;
  return { reason: problem.reason, message: `${name}: ${problem.message}`, cause: causeOfProblem(problem) };
}
