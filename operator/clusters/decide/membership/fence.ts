// Fencing stops a member and keeps its volume, so that a user can inspect the data. The member stays a voter, so every decision
// counts its vote as missing.
import { begin, type Step, wait } from "../decision.ts";
import { type MemberView, mayRestart, type View } from "../view.ts";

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

/** Reports an entry of spec.fencedMembers that has no effect. */
export function stepOnIgnoredFence({ observation, members }: View): Step | undefined {
  for (const name of observation.cluster.spec.fencedMembers ?? []) {
    const one = members.find((each) => each.name === name);
    if (one === undefined) return wait(`spec.fencedMembers names ${name}, which is not a member`, "NotSafe");
    if (!one.isFenced || needsStop(one))
      return wait(`not fencing ${name}: the cluster would lose quorum`, "NotSafe");
  }
  return undefined;
}
