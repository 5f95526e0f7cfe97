// Decides when an Add or a Replace gives up on its new member. Each step checks the reasons first, so that nothing waits for the
// deadline of an operation that is obsolete or cannot succeed.

import { isWithin, secondTime } from "../../../lib/time.ts";
import { explain } from "../../../model/advice.ts";
import { causeOfRejection } from "../../../model/causes.ts";
import type { JoinOperation } from "../../../model/operation.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { type Step, wait } from "../../base/decision.ts";
import { lacksCapacity } from "../../base/rejected-steps.ts";
import {
  hasLeft,
  hasLostVolume,
  isLosingVolume,
  isVoter,
  type MemberView,
  needsReplacement,
  type View,
} from "../../base/view.ts";
import { isTiedToNode } from "./capacity.ts";
import { isStuck, stepToRollBackJoin } from "./joining.ts";
import { failJoin, failuresMax } from "./retries.ts";
import { stepToUpdate } from "./updating.ts";

/** The cluster autoscaler's default limit for the start of a node. */
const autoscalerMsMax = 900_000;
/** How long a new member's Pod may take to be scheduled where there is capacity for it, which includes provisioning its volume. */
const schedulingMsMax = 180_000;

/** A new member that does not vote yet. */
export interface Join {
  readonly view: View;
  readonly operation: JoinOperation;
  readonly name: string;
  /** Undefined until its EtcdLikeMember exists. */
  readonly joiner: MemberView | undefined;
  /** Whether the cluster no longer needs it. */
  readonly isObsolete: boolean;
  /** Whether a user may let the old member free capacity for it. Another new member would have no more capacity. */
  readonly awaitsCapacity?: boolean;
}

/** The reasons to give up, by priority. Each returns the step that ends the join, or undefined if it does not apply. */
const reasonsToGiveUp: readonly ((join: Join) => Step | undefined)[] = [
  ifRemovedExternally,
  ifUnwanted,
  ifBroken,
  ifUpdateMayFreeCapacity,
  ifCapacityWasFreedInVain,
  ifLate,
];

/** Returns the step that gives up on the new member, or undefined while it should still join. */
export function stepToGiveUp(join: Join): Step | undefined {
  for (const reason of reasonsToGiveUp) {
    const step = reason(join);
    if (step !== undefined) return step;
  }
  return undefined;
}

/** Removes the new member of an abandoned operation, and then ends that. */
export function stepToUndoJoin(view: View, name: string): Step {
  return stepToRollBackJoin(view, name, "its operation was abandoned") ?? { kind: "Finish" };
}

/** The member's data belongs to the removed ID, so it cannot be added again. */
function ifRemovedExternally({ joiner }: Join): Step | undefined {
  return joiner !== undefined && hasLeft(joiner) ? { kind: "Finish", isUndone: true } : undefined;
}

/** This is no failure, so the next attempt need not wait. */
function ifUnwanted({ view, operation, joiner, isObsolete }: Join): Step | undefined {
  const { metadata, spec } = joiner?.member ?? {};
  const { storageClassName } = view.observation.cluster.spec.storage;
  const hasOtherClass = spec !== undefined && spec.storage.storageClassName !== storageClassName;
  const isUnwanted =
    isObsolete ||
    metadata?.deletionTimestamp !== undefined ||
    (hasOtherClass && joiner?.volume?.bound === undefined);
  return isUnwanted ? { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } } : undefined;
}

function ifBroken({ view, operation, name, joiner }: Join): Step | undefined {
  const defect = joiner && defectOf(view, joiner);
  if (defect === undefined) return undefined;
  const message = `${name} cannot join: ${defect}`;
  const { failedJoins = 0 } = view.observation.cluster.status ?? {};
  if (failedJoins < failuresMax.broken) return failJoin(view, operation, message);
  return wait(
    `${message}. After ${failedJoins} failed attempts, delete its EtcdLikeMember to try again`,
    "JoinFailed",
  );
}

/** Returns why a new member will never catch up, where another one could. */
function defectOf(view: View, joiner: MemberView): string | undefined {
  const { pod, exitReason } = joiner;
  if (needsReplacement(joiner)) return `it exited with ${exitReason}`;
  if (hasLostVolume(joiner) || isLosingVolume(joiner)) return "its volume is lost";
  if (isStuck(view, joiner)) return "its Pod does not terminate";
  return isTiedToNode(joiner) && view.observation.nowMs - (pod?.createdMs ?? 0) > schedulingMsMax
    ? joiner.reason
    : undefined;
}

/** Updated Pods may need less capacity. The pause before the next attempt lets the update begin. */
function ifUpdateMayFreeCapacity({ view, operation, name, joiner }: Join): Step | undefined {
  if (joiner === undefined || !lacksCapacity(view, joiner)) return undefined;
  const next = stepToUpdate({ ...view, members: view.members.filter(isVoter) });
  return next?.kind === "Begin" && next.operation.type === "Update"
    ? failJoin(view, operation, `${name} does not fit, so the other members are updated first`)
    : undefined;
}

function ifCapacityWasFreedInVain({ view, operation, name, joiner }: Join): Step | undefined {
  if (operation.type !== "Replace" || operation.makesRoom !== true) return undefined;
  const isEarly = isWithin(schedulingMsMax, operation.startedAt, view.observation.nowMs);
  if (isEarly || joiner?.pod?.nodeName !== undefined) return undefined;
  return failJoin(
    view,
    operation,
    `${name} does not fit even without ${operation.member}, which starts again`,
  );
}

function ifLate({ view, operation, name, joiner, awaitsCapacity }: Join): Step | undefined {
  const { cluster, nowMs, rejections } = view.observation;
  // The last new member stays however late it is, unless a healthy member is stopped for it.
  const isLast = (cluster.status?.failedJoins ?? 0) >= failuresMax.late;
  const freesCapacity = operation.type === "Replace" && operation.makesRoom === true;
  if (!freesCapacity && (awaitsCapacity === true || isLast)) return undefined;
  // A member that has waited for a node gets the whole deadline once it has one. The kubelet reports that a moment later.
  const { pod } = joiner ?? {};
  const placedMs =
    pod?.nodeName === undefined
      ? 0
      : (pod.startedMs ?? Math.min(nowMs, (pod.createdMs ?? 0) + autoscalerMsMax));
  const startedAt = secondTime(Math.max(Date.parse(operation.startedAt), placedMs));
  if (!isOverdue(view.observation, { ...operation, startedAt })) return undefined;
  const rejection = rejections?.findLast(({ action }) => action.endsWith(` ${name}`));
  const cause =
    rejection === undefined
      ? joiner?.reason
      : explain({ message: rejection.message, cause: causeOfRejection(rejection) });
  return failJoin(view, operation, `${name} did not join in time${cause ? `: ${cause}` : ""}`);
}
