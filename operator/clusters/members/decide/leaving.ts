// The steps by which a member leaves: it hands over leadership, and is removed from the member list.

import { must } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import { remedies } from "../../../model/exits.ts";
import { migrationOf } from "../../../model/migration.ts";
import type { RemoveOperation } from "../../../model/operation.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { waitForQuorum } from "../../base/outage.ts";
import {
  findMember,
  hasLostVolume,
  isHealthyVoter,
  isVoter,
  type MemberView,
  mayRemove,
  mayServe,
  mustTransferLeadership,
  needsReplacement,
  type View,
} from "../../base/view.ts";
import { hasGoodData } from "./corruption.ts";
import { hasSpareVoter } from "./healing.ts";
import { fateOfVolume, stepToCleanUpMember } from "./joining.ts";

export function stepOfRemove(view: View, { member: name, reason: why }: RemoveOperation): Step {
  if (!view.hasQuorum) return waitForQuorum(view);
  const { cluster } = view.observation;
  const leaving = findMember(view, name);
  if (leaving?.entry === undefined) {
    const fate = fateOfVolume(view, leaving, cluster.spec.storage.reclaimPolicy);
    return stepToCleanUpMember(view, leaving, fate, why) ?? { kind: "Finish" };
  }
  // The removal is canceled if it has become unsafe, or if spec.replicas was raised again.
  const isNeeded =
    isVoter(leaving) && mayServe(leaving) && !hasSpareVoter(view) && migrationOf(cluster) === undefined;
  if (isNeeded || !mayRemove(view, leaving)) return { kind: "Finish", isUndone: true };
  return stepToRemove(view, leaving, why);
}

/** Removes a member from the member list, after transferring its leadership. */
export function stepToRemove(view: View, leaving: MemberView, why: string): Step {
  const entry = must(leaving.entry, "a member that leaves is in the list");
  if (!mayRemove(view, leaving)) {
    return wait(`removing ${leaving.name} would lose quorum`, "QuorumAtRisk");
  }
  return (
    stepToMoveLeader(view, leaving, why) ??
    act({ kind: "RemoveMember", member: leaving.name, id: entry.id, why })
  );
}

/** Transfers leadership away from a leader that may be corrupt, because a learner gets its data from the leader. */
export function stepToReplaceCorruptLeader(view: View, why: string): Step | undefined {
  const { leader } = view;
  return leader === undefined || hasGoodData(view, leader) ? undefined : stepToMoveLeader(view, leader, why);
}

/** If `from` is the leader, transfers leadership to the one of `candidates` that stays, with the highest priority and the newest log. */
export function stepToMoveLeader(
  view: View,
  from: MemberView,
  why: string,
  candidates: readonly MemberView[] = [...view.members, ...view.sources],
): Step | undefined {
  if (!mustTransferLeadership(view, from)) return undefined;
  const priorityOf = ({ pod }: MemberView) => Number(pod?.liveSettings?.[annotations.leaderPriority]) || 0;
  const isLeaving = (one: MemberView) => Number(mustLeave(one) || one.isFenced);
  const best = candidates
    .filter((one) => one.name !== from.name && isHealthyVoter(one))
    .filter((one) => hasGoodData(view, one))
    .toSorted(
      (a, b) =>
        isLeaving(a) - isLeaving(b) ||
        priorityOf(b) - priorityOf(a) ||
        (b.probe?.raftIndex ?? 0) - (a.probe?.raftIndex ?? 0),
    )[0];
  if (best?.entry === undefined) return wait("no other voter can take over leadership", "QuorumAtRisk");
  return act({ kind: "MoveLeader", from: from.name, to: best.name, toId: best.entry.id, why });
}

/** Whether the member must leave even if it is healthy now. */
export function mustLeave(target: MemberView): boolean {
  if (target.member?.metadata.deletionTimestamp !== undefined) return true;
  if (needsReplacement(target) || hasLostVolume(target)) return true;
  return target.exitReason !== undefined && remedies[target.exitReason] === "Remove";
}
