// Decides the next step of the operation in status.operation. Each step follows from the current state alone, so a restarted
// operator or another replica continues where the last one stopped.

import type { Operation } from "../../../api/cluster-status.ts";
import { annotations } from "../../../api/group.ts";
import { must, never } from "../../../lib/assert.ts";
import { canonical } from "../../../lib/canonical.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { remedies } from "../../../model/exits.ts";
import { isOverdue } from "../../../model/time-limits.ts";
import { originOf } from "../../../render/restore-source.ts";
import { stepToRootPassword } from "../auth/auth.ts";
import { stepOfAdopt } from "../bootstrap/adopt.ts";
import { stepToFormCluster } from "../bootstrap/forming.ts";
import { stepOnLostSeed } from "../bootstrap/lost-seed.ts";
import { stepOfRestore } from "../bootstrap/restore.ts";
import { act, type Step, wait } from "../decision.ts";
import { rejectionOfStep } from "../rejected-steps.ts";
import { stepOfDefragment } from "../storage/defragment.ts";
import { needsClassChange } from "../storage/storage.ts";
import {
  hasLeft,
  hasLostVolume,
  isHealthyVoter,
  isVoter,
  type MemberView,
  mayRemove,
  mayRestart,
  mustTransferLeadership,
  needsReplacement,
  type View,
} from "../view.ts";
import { hasGoodData } from "./corruption.ts";
import { reasonToReplace } from "./healing.ts";
import {
  blocksPromotion,
  freeSlot,
  learnersOf,
  memberSpecOf,
  needsTwoLearners,
  stepToAddLearner,
  stepToCleanUpMember,
  stepToDeletePodAndVolume,
  stepToPromote,
  stepToRollBackJoin,
} from "./joining.ts";
import { podBlockerOf } from "./pod-preconditions.ts";

export function stepOfOperation(view: View, operation: Operation): Step {
  if (hasLostJoiner(view, operation)) return { kind: "Finish", isUndone: true };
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
      return never(operation.type);
  }
}

/** Whether the joining member was removed externally. Its data belongs to the removed ID, so it cannot be added again. */
function hasLostJoiner(view: View, { type, member, replacement, isAbandoned }: Operation): boolean {
  const name = type === "Add" ? member : replacement;
  const joiner = name === undefined ? undefined : find(view, name);
  return view.hasQuorum && isAbandoned !== true && joiner !== undefined && hasLeft(joiner);
}

function stepOfBootstrap(view: View, operation: Operation): Step {
  const { observation } = view;
  const { member: name, reason: why } = operation;
  const lost = stepOnLostSeed(view, operation);
  if (lost !== undefined) return lost;
  const seed = find(view, name);
  const found = originOf(observation);
  if (seed?.member === undefined) {
    // The member was deleted, but another finalizer holds its object. A new operation picks another name.
    if (observation.finalizedMemberNames.includes(name)) return { kind: "Finish" };
    if (!found.ok) return wait(found.message, "RestoreRefused");
    // The spec now asks to adopt PVCs instead, so the bootstrap is decided again.
    if (observation.cluster.spec.bootstrap?.adoptFrom !== undefined) return { kind: "Finish" };
    const spec = memberSpecOf(observation, name, 0, "Seed");
    const origin = found.origin === undefined ? {} : { restoreFrom: found.origin };
    return act({ kind: "CreateMember", name, spec: { ...spec, ...origin }, why });
  }
  const isFormed = observation.cluster.status?.clusterId !== undefined;
  const { spec } = seed.member;
  const isOutdated =
    (found.ok && canonical(found.origin ?? {}) !== canonical(spec.restoreFrom ?? {})) ||
    spec.storage.storageClassName !== observation.cluster.spec.storage.storageClassName ||
    amountOf(spec.storage.size) !== amountOf(observation.cluster.spec.storage.size);
  if (!isFormed && isOutdated && seed.probe === undefined) return stepToRollBackBootstrap(seed);
  const isAboutToRestore = !isFormed && spec.restoreFrom !== undefined && seed.pod === undefined;
  const password = isAboutToRestore ? stepToRootPassword(view) : undefined;
  return password ?? stepToFormCluster(view, seed, { isFormed, why }) ?? { kind: "Finish" };
}

/** Deletes a first member that was created from an outdated spec, with its PVC, so that it is created again. */
function stepToRollBackBootstrap(seed: MemberView): Step {
  const why = "the spec was changed before the cluster was formed";
  return stepToDeletePodAndVolume(seed, why) ?? act({ kind: "DeleteMember", name: seed.name, why });
}

function stepOfAdd(view: View, operation: Operation): Step {
  const { member: name, reason: why } = operation;
  const joiner = find(view, name);
  if (!isVoter(joiner)) {
    if (operation.isAbandoned === true)
      return stepToRollBackJoin(view, name, "it did not join in time") ?? retryLater();
    // A learner whose disk is lost will never catch up.
    if (isOverdue(view.observation, operation) || (joiner !== undefined && needsReplacement(joiner))) {
      return { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } };
    }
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
  const joiner = find(view, name);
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

function stepOfReplace(view: View, operation: Operation): Step {
  const { member: oldName, reason: why } = operation;
  const newName = must(operation.replacement, "a replacement has a name");
  const [old, joiner] = [find(view, oldName), find(view, newName)];
  if (joiner !== undefined && isVoter(joiner)) return stepAfterReplacing(view, joiner, old, why);

  const isRemoved = view.hasQuorum && old?.entry === undefined;
  if (!isRemoved) {
    const hasRecovered =
      old !== undefined && isHealthyVoter(old) && !mustLeave(old) && !needsClassChange(view, old);
    if (operation.isAbandoned === true) {
      return (
        stepToRollBackJoin(view, newName, "the replacement was abandoned") ??
        (hasRecovered ? { kind: "Finish" } : retryLater())
      );
    }
    // spec.storage.storageClassName changed before the replacement's PVC was bound.
    const hasWrongClass =
      joiner !== undefined && joiner.volume?.bound === undefined && needsClassChange(view, joiner);
    if (hasRecovered || hasWrongClass || isOverdue(view.observation, operation)) {
      return { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } };
    }
    if (operation.order === "RemoveFirst")
      return stepToRemove(view, must(old, "a member in the list is known"), why);
  }
  const slot = old?.member?.spec.slot ?? freeSlot(view);
  const joining = stepToReplaceCorruptLeader(view, why) ?? stepToAddLearner(view, newName, slot, why);
  if (joining !== undefined) return joining;
  const learner = must(joiner, "a learner that responds is known");
  if (!isRemoved) {
    if (!hasCaughtUp(view, learner)) return wait(`waiting for ${newName} to catch up`);
    // The only voter cannot leave before there is another.
    if (view.voters.length === 1) return stepToPromote(learner, why) ?? { kind: "Finish" };
    return stepToRemove(view, must(old, "a member in the list is known"), why);
  }
  return stepToPromote(learner, why) ?? { kind: "Finish" };
}

/** Once the new member is a voter, removes the old one from the member list, deletes its Pod and object, and quarantines its PVC. */
function stepAfterReplacing(view: View, joiner: MemberView, old: MemberView | undefined, why: string): Step {
  if (!view.hasQuorum) return wait("the member list cannot be read without quorum", "QuorumLost");
  if (old?.entry !== undefined) return stepToRemove(view, old, why);
  const settled = stepToPromote(joiner, why);
  if (settled?.kind === "Act") return settled;
  return stepToCleanUpMember(view, old, "Quarantine", why) ?? settled ?? { kind: "Finish" };
}

function stepOfRemove(view: View, { member: name, reason: why }: Operation): Step {
  if (!view.hasQuorum) return wait("removing a member requires quorum", "QuorumLost");
  const leaving = find(view, name);
  // The removal would lose quorum now, so it is canceled until the unhealthy members have recovered or been replaced.
  if (leaving?.entry !== undefined && !mayRemove(view, leaving)) return { kind: "Finish", isUndone: true };
  if (leaving?.entry !== undefined) return stepToRemove(view, leaving, why);
  return (
    stepToCleanUpMember(view, leaving, view.observation.cluster.spec.storage.reclaimPolicy, why) ?? {
      kind: "Finish",
    }
  );
}

/** Removes a member from the member list, after transferring its leadership. */
function stepToRemove(view: View, leaving: MemberView, why: string): Step {
  const entry = must(leaving.entry, "a member that leaves is in the list");
  if (!mayRemove(view, leaving)) {
    return wait(`removing ${leaving.name} would lose quorum`, "NotSafe");
  }
  return (
    stepToMoveLeader(view, leaving, why) ??
    act({ kind: "RemoveMember", member: leaving.name, id: entry.id, why })
  );
}

/** Transfers leadership away from a leader that may be corrupt, because a learner gets its data from the leader. */
function stepToReplaceCorruptLeader(view: View, why: string): Step | undefined {
  const { leader } = view;
  return leader === undefined || hasGoodData(view, leader) ? undefined : stepToMoveLeader(view, leader, why);
}

/** If `from` is the leader, transfers leadership to the one of `candidates` with the highest priority and the newest log. */
export function stepToMoveLeader(
  view: View,
  from: MemberView,
  why: string,
  candidates: readonly MemberView[] = [...view.members, ...view.sources],
): Step | undefined {
  if (!mustTransferLeadership(view, from)) return undefined;
  const priorityOf = ({ pod }: MemberView) => Number(pod?.liveSettings?.[annotations.leaderPriority]) || 0;
  const best = candidates
    .filter((one) => one.name !== from.name && isHealthyVoter(one) && !mustLeave(one) && !one.isFenced)
    .filter((one) => hasGoodData(view, one))
    .toSorted(
      (a, b) => priorityOf(b) - priorityOf(a) || (b.probe?.raftIndex ?? 0) - (a.probe?.raftIndex ?? 0),
    )[0];
  if (best?.entry === undefined) return wait("no other voter can take over leadership", "NotSafe");
  return act({ kind: "MoveLeader", from: from.name, to: best.name, toId: best.entry.id, why });
}

function stepOfUpdate(view: View, { member: name, reason: why }: Operation): Step {
  const updated = find(view, name);
  if (updated?.member === undefined) return { kind: "Finish" };
  const { pod } = updated;
  if (updated.isFenced && updated.health !== "Healthy") return { kind: "Finish" };
  // The update ends early if the member must be replaced, for example because its Pod is stuck terminating.
  if (updated.health !== "Healthy" && reasonToReplace(view, updated) !== undefined) return { kind: "Finish" };
  if (pod === undefined) {
    if (updated.volume === undefined) return { kind: "Finish" };
    return act({ kind: "CreatePod", member: name, initialClusterState: "existing", why });
  }
  if (pod.isTerminating) return wait(`the Pod of ${name} is being deleted`);
  if (pod.templateHash !== view.templateHash(name)) {
    const replaced = act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why });
    const undone = { kind: "Finish", isUndone: true } as const;
    if (!mayRestart(view, updated) || podBlockerOf(view.observation, name) !== undefined) return undone;
    const transfer = stepToMoveLeader(view, updated, why);
    return transfer ?? (rejectionOfStep(view, replaced) === undefined ? replaced : undone);
  }
  if (updated.health === "Healthy") return { kind: "Finish" };
  return wait(`${name} is not healthy yet: ${updated.reason}`);
}

function stepOfFence(view: View, { member: name, reason: why }: Operation): Step {
  const fenced = find(view, name);
  if (fenced?.pod === undefined || fenced.pod.isTerminating) return { kind: "Finish" };
  if (!fenced.isFenced || !mayRestart(view, fenced)) return { kind: "Finish", isUndone: true };
  return stepToMoveLeader(view, fenced, why) ?? act({ kind: "DeletePod", name, uid: fenced.pod.uid, why });
}

function find(view: View, name: string): MemberView | undefined {
  return view.members.find((one) => one.name === name);
}

/** Whether the member must leave even if it is healthy now. */
function mustLeave(target: MemberView): boolean {
  if (target.member?.metadata.deletionTimestamp !== undefined) return true;
  if (needsReplacement(target) || hasLostVolume(target)) return true;
  return target.exitReason !== undefined && remedies[target.exitReason] === "Remove";
}

/** Whether the learner has reached 90% of the leader's commit index, as promotion requires. Removals wait for this. */
function hasCaughtUp(view: View, learner: MemberView): boolean {
  const leaderIndex = view.leader?.probe?.raftIndex;
  return leaderIndex !== undefined && (learner.probe?.raftIndex ?? 0) >= leaderIndex * 0.9;
}

export const retryAfterMs = 60_000;

function retryLater(): Step {
  return { kind: "Finish", retryAfterMs };
}
