// The Add operation, which adds one member. A single voter grows by two of them, whose learners are promoted together.

import { must } from "../../../../node/common/lib.ts";
import type { AddOperation } from "../../../model/operation.ts";
import { type Step, wait } from "../../base/decision.ts";
import { waitForQuorum } from "../../base/outage.ts";
import { findMember, isVoter, type View } from "../../base/view.ts";
import { stepToGiveUp, stepToUndoJoin } from "./giving-up.ts";
import {
  blocksPromotion,
  freeSlot,
  hasCaughtUp,
  learnersOf,
  needsTwoLearners,
  stepToAddLearner,
  stepToPromote,
} from "./joining.ts";
import { mustLeave, stepToReplaceCorruptLeader } from "./leaving.ts";

export function stepOfAdd(view: View, operation: AddOperation): Step {
  if (!view.hasQuorum) return waitForQuorum(view);
  const { member: name, reason: why } = operation;
  const joiner = findMember(view, name);
  if (!isVoter(joiner)) {
    if (operation.isAbandoned === true) return stepToUndoJoin(view, name);
    const isObsolete = view.members.filter(isVoter).length >= view.observation.cluster.spec.replicas;
    const end = stepToGiveUp({ view, operation, name, joiner, isObsolete });
    if (end !== undefined) return end;
    // This operation was started to add a second learner, which is no longer needed.
    if (joiner?.entry === undefined && view.learners.length > 0 && !needsTwoLearners(view)) {
      return { kind: "Finish", isUndone: true };
    }
    const joining =
      stepToReplaceCorruptLeader(view, why) ?? stepToStart(view, name, why) ?? stepToAwaitBothLearners(view);
    if (joining !== undefined) return joining;
    if (joiner !== undefined && blocksPromotion(view)) {
      return hasCaughtUp(view, joiner) ? { kind: "Finish" } : wait(`waiting for ${name} to catch up`);
    }
  }
  // The second learner is promoted immediately after the first.
  const second =
    isVoter(joiner) && view.voters.length === 2
      ? learnersOf(view).find((one) => hasCaughtUp(view, one))
      : undefined;
  return stepToPromote(second ?? must(joiner, "a member that joins is known"), why) ?? { kind: "Finish" };
}

/**
 * Returns the next step until the learner responds. With two learners, both are added before either gets a Pod, because a
 * starting member must know the complete member list. They then start together.
 */
function stepToStart(view: View, name: string, why: string): Step | undefined {
  const joiner = findMember(view, name);
  const own = stepToAddLearner(view, name, joiner?.member?.spec.slot ?? freeSlot(view), why);
  if (!needsTwoLearners(view) || joiner?.entry === undefined) return own;
  const other = learnersOf(view).find((one) => one.name !== name);
  if (other === undefined) return joiner.pod === undefined ? { kind: "Finish" } : own;
  if (own?.kind === "Act" || other.member === undefined || mustLeave(other)) return own;
  const step = stepToAddLearner(view, other.name, other.member.spec.slot, why);
  return step?.kind === "Act" ? step : own;
}

/** Delays a promotion until two learners have caught up. The second learner is added by a separate Add operation. */
function stepToAwaitBothLearners(view: View): Step | undefined {
  if (!needsTwoLearners(view)) return undefined;
  const learners = learnersOf(view).filter(({ probe }) => probe !== undefined);
  if (learners.length < 2) return { kind: "Finish" };
  const behind = learners.find((one) => !hasCaughtUp(view, one));
  return behind === undefined
    ? undefined
    : wait(`waiting for ${behind.name} to catch up; both learners are promoted together`);
}
