// Limits the attempts to add a member. The pause after each failure doubles. The last new member is not removed again, so that
// it joins whenever its obstacle is gone, and a user can read its log.
import { backoffMs } from "../../../../node/common/lib.ts";
import type { ClusterStatus } from "../../../api/cluster-status.ts";
import { secondTime } from "../../../lib/time.ts";
import type { Cluster } from "../../../model/objects.ts";
import { type JoinOperation, joinerOf } from "../../../model/operation.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { type Step, wait } from "../../base/decision.ts";
import { findMember, isVoter, type View } from "../../base/view.ts";

const firstPauseMs = 60_000;
const pauseMsMax = 16 * firstPauseMs;
/** The failures in a row after which a new member stays although it is late, or although it is known to be broken. */
export const failuresMax = { late: 3, broken: 8 } as const;

/** Abandons the operation, because its new member has failed to join. */
export function failJoin(
  { observation: { cluster } }: View,
  operation: JoinOperation,
  message: string,
): Step {
  return {
    kind: "UpdateOperation",
    operation: { ...operation, isAbandoned: true },
    retryAfterMs: backoffMs((cluster.status?.failedJoins ?? 0) + 1, {
      firstMs: firstPauseMs,
      maxMs: pauseMsMax,
    }),
    warning: { reason: "JoinFailed", message },
  };
}

export function stepToWaitForRetry({ observation: { cluster, nowMs } }: View): Step | undefined {
  const at = cluster.status?.retryAfter;
  if (at === undefined || nowMs >= Date.parse(at) || Date.parse(at) - nowMs > pauseMsMax) return undefined;
  return wait(`a new member did not join, and the Event JoinFailed says why; retrying after ${at}`);
}

export function retryRecordOf(view: View, step: Step): Pick<ClusterStatus, "retryAfter" | "failedJoins"> {
  const { cluster, nowMs } = view.observation;
  const { retryAfter, failedJoins = 0 } = cluster.status ?? {};
  if (step.kind === "UpdateOperation" && step.retryAfterMs !== undefined) {
    return { retryAfter: secondTime(nowMs + step.retryAfterMs), failedJoins: failedJoins + 1 };
  }
  const isOver = step.kind === "Idle" || isVoter(findMember(view, joinerOf(view.operation)));
  return {
    ...(retryAfter !== undefined && Date.parse(retryAfter) > nowMs && { retryAfter }),
    ...(failedJoins > 0 && !isOver && { failedJoins }),
  };
}

/** Returns the cluster without its failed joins and with a fresh deadline if its spec has just changed, which may have helped. */
export function withNewAttempt(cluster: Cluster, nowMs: number): Cluster {
  const { generation } = cluster.metadata;
  if (cluster.status === undefined || (cluster.status.observedGeneration ?? generation) === generation)
    return cluster;
  const { retryAfter: _at, failedJoins: _count, ...status } = cluster.status;
  const { operation } = status;
  const isJoining = operation?.type === "Add" || operation?.type === "Replace";
  if (!isJoining || !isOverdue({ cluster, nowMs }, operation)) return { ...cluster, status };
  return { ...cluster, status: { ...status, operation: { ...operation, startedAt: secondTime(nowMs) } } };
}
