// Decides the next step of the operation in status.operation. Each step follows from the current state alone, so a restarted
// operator or another replica continues where the last one stopped, and an operation can end at any step for a more urgent one.

import { never } from "../../../node/common/lib.ts";
import { migrationOf } from "../../model/migration.ts";
import type { Operation } from "../../model/operation.ts";
import type { Step } from "../base/decision.ts";
import { findMember, hasLeft, mayServe, type View } from "../base/view.ts";
import { stepOfAdopt } from "../bootstrap/decide/adopt.ts";
import { stepOfBootstrap } from "../bootstrap/decide/bootstrap.ts";
import { stepOfAdd } from "../members/decide/adding.ts";
import { mayHoldCapacityOf } from "../members/decide/capacity.ts";
import { stepOfFence } from "../members/decide/fence.ts";
import { stepToHeal, urgencies, urgencyOf } from "../members/decide/healing.ts";
import { stepOfRemove } from "../members/decide/leaving.ts";
import { stepOfReplace } from "../members/decide/replacing.ts";
import { stepOfUpdate } from "../members/decide/updating.ts";
import { stepOfRestore } from "../restore/decide/restoring.ts";
import { stepOfDefragment } from "../storage/decide/defragment.ts";

export function stepOfOperation(view: View, operation: Operation): Step {
  if (givesWay(view, operation)) return { kind: "Finish", isUndone: true };
  switch (operation.type) {
    case "Bootstrap":
      return stepOfBootstrap(view, operation);
    case "Add":
      return stepOfAdd(view, operation);
    case "Replace":
      return stepOfReplace(view, operation);
    case "Remove":
      return stepOfRemove(view, operation);
    case "Update":
      return stepOfUpdate(view, operation);
    case "Defragment":
      return stepOfDefragment(view, operation);
    case "Adopt":
      return stepOfAdopt(view, operation);
    case "Restore":
      return stepOfRestore(view, operation);
    case "Fence":
      return stepOfFence(view, operation);
    default:
      return never(operation);
  }
}

/**
 * Whether an operation that may take long ends, because another member has failed or left, or is down and keeps out the new
 * member's Pod. The new member is reused.
 */
function givesWay(view: View, operation: Operation): boolean {
  const { type, member } = operation;
  const mayTakeLong = type === "Update" || ((type === "Add" || type === "Replace") && !operation.isAbandoned);
  if (!mayTakeLong || !view.hasQuorum) return false;
  const old = type === "Replace" ? findMember(view, member) : undefined;
  const successor = type === "Replace" ? operation.replacement : undefined;
  // Only this operation knows that the PVC of the member that it has removed must be quarantined.
  if (migrationOf(view.observation.cluster) !== undefined || (old !== undefined && hasLeft(old)))
    return false;
  if (view.members.some((one) => hasLeft(one) && one.name !== successor)) return true;
  const next = stepToHeal(view);
  const other = next?.kind === "Begin" ? findMember(view, next.operation.member) : undefined;
  if (other === undefined || other.name === member) return false;
  const isMoreUrgent = urgencyOf(other) > (old === undefined ? urgencies.losingVolume : urgencyOf(old));
  const joiner = successor === undefined ? undefined : findMember(view, successor);
  return isMoreUrgent || (!mayServe(other) && joiner !== undefined && mayHoldCapacityOf(view, other, joiner));
}
