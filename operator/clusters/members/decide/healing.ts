// Decides when a failed member is replaced rather than waited for, and which replacement goes first.

import { isWithin, secondTime } from "../../../lib/time.ts";
import { remedies } from "../../../model/exits.ts";
import { begin, type Step, wait } from "../../base/decision.ts";
import { isStarting } from "../../base/outage.ts";
import {
  hasLostVolume,
  isLosingVolume,
  isVoter,
  type MemberView,
  mayRemove,
  mayServe,
  needsReplacement,
  type View,
} from "../../base/view.ts";
import { differsFromMajority, hasMajorityHash } from "./corruption.ts";
import { beginReplace } from "./joining.ts";

const hourMs = 3_600_000;

/** Begins the most urgent replacement that is allowed, or says why the most urgent one is not. */
export function stepToHeal(view: View): Step | undefined {
  const steps = view.members
    .filter(isVoter)
    .toSorted(
      (a, b) =>
        urgencyOf(b) - urgencyOf(a) ||
        Number(needsReplacement(b)) - Number(needsReplacement(a)) ||
        Number(occupiesNode(b)) - Number(occupiesNode(a)) ||
        Number(a.isLeader) - Number(b.isLeader),
    )
    .flatMap((one) => {
      const reason = reasonToReplace(view, one);
      return reason === undefined ? [] : stepToReplace(view, one, reason);
    });
  return steps.find(({ kind }) => kind === "Begin") ?? steps[0];
}

/** Whether a member that is down has a Pod on a node. Its replacement frees capacity, which other successors may need. */
function occupiesNode(one: MemberView): boolean {
  return !mayServe(one) && one.pod?.nodeName !== undefined && !one.pod.isTerminating;
}

export const urgencies = { asked: 0, losingVolume: 1, down: 2 } as const;

/** Ranks the members that are to be replaced. A member that has no vote to lose goes before one that still serves. */
export function urgencyOf(one: MemberView): number {
  if (!mayServe(one)) return urgencies.down;
  return isLosingVolume(one) ? urgencies.losingVolume : urgencies.asked;
}

function stepToReplace(view: View, one: MemberView, reason: string): Step {
  const { cluster, nowMs } = view.observation;
  if (view.voters.length === 1 && !mayServe(one)) {
    return wait(
      `cannot replace ${one.name}, the only voter: ${reason}`,
      one.pod?.isTerminating === true ? "Waiting" : "DataLost",
    );
  }
  if (hasSpareVoter(view) && mayRemove(view, one))
    return begin(view.observation, { type: "Remove", member: one.name, reason });
  if (!mayServe(one) && !mayRemove(view, one)) {
    return wait(`cannot replace ${one.name} without losing quorum: ${reason}`, "QuorumAtRisk");
  }
  const count = (cluster.status?.replacedAt ?? []).filter((at) => isWithin(hourMs, at, nowMs)).length;
  if (!isRequested(one) && count >= cluster.spec.healing.maxReplacementsPerHour) {
    return wait(
      `not replacing ${one.name}: ${count} ${count === 1 ? "member was" : "members were"} replaced in the last hour (healing.maxReplacementsPerHour)`,
      "RateLimited",
    );
  }
  return beginReplace(view, one, reason);
}

/** Whether a user has asked for the replacement, by deleting the member or the PVC that its Pod uses. */
export function isRequested(one: MemberView): boolean {
  return one.member?.metadata.deletionTimestamp !== undefined || isLosingVolume(one);
}

/** Whether the cluster has more voters than spec.replicas, so that one that leaves needs no successor. */
export function hasSpareVoter({ voters, observation: { cluster } }: View): boolean {
  return cluster.spec.replicas > 0 && voters.length > cluster.spec.replicas;
}

/** Returns why the member must be replaced, or undefined if it need not be. */
export function reasonToReplace(view: View, one: MemberView): string | undefined {
  const { nowMs, cluster } = view.observation;
  if (one.member?.metadata.deletionTimestamp !== undefined) return "its EtcdLikeMember was deleted";
  if (one.member === undefined) return "it has no EtcdLikeMember";
  if (isLosingVolume(one)) return "its PVC is being deleted";
  if (one.isFenced) return undefined;
  if (needsReplacement(one)) return `it exited with ${one.exitReason}`;
  if (hasLostVolume(one)) return "its volume is lost";
  if (differsFromMajority(view, one)) return "its KV hash differs from the one that a quorum agrees on";
  if (mayServe(one)) return undefined;
  // The alarm alone does not prove corruption. An unreachable member may be replaced if the others' KV hashes agree.
  if (one.isCorrupt && (one.probe !== undefined || !hasMajorityHash(view))) return undefined;
  // The last exit of a Pod that is being deleted says nothing about why the member stays down.
  const isReported = one.exitReason !== undefined && remedies[one.exitReason] === "Report";
  if (isReported && one.pod?.isTerminating === false) return undefined;
  // Until the scheduler has looked at a new Pod, it is unknown whether its node is in maintenance.
  if (one.pod?.nodeName === undefined && isStarting(view, one)) return undefined;
  const unhealthySeconds = (nowMs - one.sinceMs) / 1000;
  const { replaceAfterSeconds, maintenanceSeconds } = cluster.spec.healing;
  // After a drain the Pod is recreated at once, unlike on a lost node, which may have been cordoned later.
  const recreationSeconds = ((one.pod?.createdMs ?? 0) - one.sinceMs) / 1000;
  const isDrained =
    one.cause === "NodeCordoned" &&
    recreationSeconds <= cluster.spec.template.terminationGracePeriodSeconds + 90;
  const timeoutSeconds = Math.max(replaceAfterSeconds, isDrained ? maintenanceSeconds : 0);
  if (unhealthySeconds < timeoutSeconds) return undefined;
  return `it has not been healthy since ${secondTime(one.sinceMs)}: ${one.reason}`;
}
