// Fencing stops a member and keeps its volume, so that a user can inspect the data. The member stays a voter, so every decision
// counts its vote as missing.

import type { FenceOperation } from "../../../model/operation.ts";
import { act, begin, type Step, wait } from "../../base/decision.ts";
import { findMember, type MemberView, mayRestart, type View } from "../../base/view.ts";
import { stepToMoveLeader } from "./leaving.ts";

function needsStop({ isFenced, pod }: MemberView): boolean {
  return isFenced && pod !== undefined && !pod.isTerminating;
}

export function stepToFence(view: View): Step | undefined {
  const next = view.members.find((one) => needsStop(one) && mayRestart(view, one));
  return (
    next &&
    begin(view.observation, {
      type: "Fence",
      member: next.name,
      reason: "it is listed in spec.fencedMembers",
    })
  );
}

export function stepOfFence(view: View, { member: name, reason: why }: FenceOperation): Step {
  const fenced = findMember(view, name);
  if (fenced?.pod === undefined || fenced.pod.isTerminating) return { kind: "Finish" };
  if (!fenced.isFenced || !mayRestart(view, fenced)) return { kind: "Finish", isUndone: true };
  return stepToMoveLeader(view, fenced, why) ?? act({ kind: "DeletePod", name, uid: fenced.pod.uid, why });
}

/** Reports an entry of spec.fencedMembers that has no effect. */
export function stepOnIgnoredFence({ observation, members }: View): Step | undefined {
  for (const name of observation.cluster.spec.fencedMembers ?? []) {
    const one = members.find((each) => each.name === name);
    if (one === undefined) return wait(`spec.fencedMembers names ${name}, which is not a member`, "NotSafe");
    if (!one.isFenced || needsStop(one))
      return wait(
        `not fencing ${name}: the cluster would lose quorum, so remove it from spec.fencedMembers`,
        "NotSafe",
      );
  }
  return undefined;
}
