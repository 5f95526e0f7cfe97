// Handles the CORRUPT alarm, which means that the members' data differs. A member is only replaced if a quorum of the others has
// the same KV hash, because the alarm alone may name members whose data is correct.
import { quorumOf } from "../../../model/quorum.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import type { MemberView, View } from "../../base/view.ts";

/** Returns the KV hash that a quorum of voters has, or undefined if there is none. */
function majorityHashOf({ observation, members, voters }: View): string | undefined {
  const votes = new Map<string, number>();
  for (const { name, entry } of members) {
    const hash = observation.hashes?.get(name);
    if (entry === undefined || entry.isLearner || hash === undefined) continue;
    votes.set(hash, (votes.get(hash) ?? 0) + 1);
  }
  return [...votes].find(([, count]) => count >= quorumOf(voters.length))?.[0];
}

/** Whether the member has a CORRUPT alarm and its KV hash differs from the majority's. */
export function differsFromMajority(view: View, { name, isCorrupt }: MemberView): boolean {
  const hash = view.observation.hashes?.get(name);
  const majorityHash = majorityHashOf(view);
  return isCorrupt && majorityHash !== undefined && hash !== undefined && hash !== majorityHash;
}

/** Whether a quorum of voters has the same KV hash. */
export function hasMajorityHash(view: View): boolean {
  return majorityHashOf(view) !== undefined;
}

/** Whether this member's data is trusted enough to seed a new member, given any CORRUPT alarm. */
export function hasGoodData(view: View, { name, member, isCorrupt }: MemberView): boolean {
  const { memberList, hashes } = view.observation;
  if (memberList?.alarms.some(({ alarm }) => alarm === "CORRUPT") !== true) return true;
  const majorityHash = majorityHashOf(view);
  if (majorityHash !== undefined) return hashes?.get(name) === majorityHash;
  // Without a majority hash, any member is trusted unless the alarm names it or a user has deleted it.
  return !isCorrupt && member?.metadata.deletionTimestamp === undefined;
}

/**
 * Disarms the CORRUPT alarm of a removed member, which would block writes forever. All KV hashes must match first,
 * because new writes would make it harder to tell which member is correct.
 */
export function stepToDisarm(view: View): Step | undefined {
  const { memberList, hashes } = view.observation;
  const staleAlarm = memberList?.alarms.find(
    ({ alarm, memberId }) =>
      alarm === "CORRUPT" && memberId !== noMemberId && !memberList.members.some(({ id }) => id === memberId),
  );
  if (staleAlarm === undefined) return undefined;
  const majorityHash = majorityHashOf(view);
  const isSame = view.members.every((one) => !isCompared(one) || hashes?.get(one.name) === majorityHash);
  if (majorityHash === undefined || !isSame) return undefined;
  const why = "the member that raised CORRUPT has left the cluster";
  return act({ kind: "DisarmCorrupt", id: staleAlarm.memberId, why });
}

/** Whether the member's KV hash is compared. An unreachable voter is left to the cluster's periodic corruption check. */
function isCompared({ entry, probe }: MemberView): boolean {
  return probe !== undefined && entry?.isLearner === false;
}

/** The member ID in a CORRUPT alarm when the cluster cannot tell which member is corrupt. */
const noMemberId = "0";

export function stepOnCorruptAlarm(view: View): Step | undefined {
  const { memberList, hashes } = view.observation;
  if (memberList?.alarms.some(({ alarm }) => alarm === "CORRUPT") !== true) return undefined;
  const majorityHash = majorityHashOf(view);
  const other = view.members.find(({ name }) => (hashes?.get(name) ?? majorityHash) !== majorityHash);
  if (majorityHash !== undefined && other !== undefined) {
    const remedy =
      `the data of ${other.name} differs from the quorum's, but the alarm does not name it: delete ` +
      "its EtcdLikeMember to replace it";
    return wait(`CORRUPT alarm is active; ${remedy}`, "NotSafe");
  }
  const unreachable = view.members.find((one) => isCompared(one) && !hashes?.has(one.name));
  if (unreachable !== undefined)
    return wait(`CORRUPT alarm is active; waiting for the KV hash of ${unreachable.name}`);
  if (majorityHash !== undefined) {
    const remedy = "all responding members have the same KV hash: disarm it with etcdctl alarm disarm";
    return wait(`CORRUPT alarm is active; ${remedy}`, "NotSafe");
  }
  const message = "the members' KV hashes differ and no quorum agrees on one, so no member is replaced";
  return wait(message, "MajorityUnclear");
}
