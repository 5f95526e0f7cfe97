// Members that raised the alarm CORRUPT: their data differ from the others'. One is replaced only where a quorum of the
// others agrees on the same data, because the alarm alone may name members that are right.
import { quorumOf } from "../../model/quorum.ts";
import { act, type Step, wait } from "./decision.ts";
import type { MemberView, View } from "./view.ts";

/** The hash that a quorum of voters agrees on; undefined without one. */
function majorityHashOf({ observation, members, voters }: View): string | undefined {
  const votes = new Map<string, number>();
  for (const { name, entry } of members) {
    const hash = observation.hashes?.get(name);
    if (entry === undefined || entry.isLearner || hash === undefined) continue;
    votes.set(hash, (votes.get(hash) ?? 0) + 1);
  }
  return [...votes].find(([, count]) => count >= quorumOf(voters.length))?.[0];
}

/** Whether its data are known to be wrong. */
export function differsFromMajority(view: View, { name, isCorrupt }: MemberView): boolean {
  const hash = view.observation.hashes?.get(name);
  const majorityHash = majorityHashOf(view);
  return isCorrupt && majorityHash !== undefined && hash !== undefined && hash !== majorityHash;
}

/** Whether a quorum of voters holds the same data. */
export function hasMajorityHash(view: View): boolean {
  return majorityHashOf(view) !== undefined;
}

/** Whether a new member may get its data from this one. */
export function mayBeCopied(view: View, { name, member, isCorrupt }: MemberView): boolean {
  const { memberList, hashes } = view.observation;
  if (memberList?.alarms.some(({ alarm }) => alarm === "CORRUPT") !== true) return true;
  const majorityHash = majorityHashOf(view);
  if (majorityHash !== undefined) return hashes?.get(name) === majorityHash;
  // Nobody knows who is right, but whoever deletes a member gives its data up.
  return !isCorrupt && member?.metadata.deletionTimestamp === undefined;
}

/**
 * An alarm outlives its member, and as long as it stands no write is taken. Writes to members that still differ would make
 * it harder to tell who is right.
 */
export function stepToDisarm(view: View): Step | undefined {
  const { memberList, hashes } = view.observation;
  const left = memberList?.alarms.find(
    ({ alarm, memberId }) =>
      alarm === "CORRUPT" && memberId !== noMemberId && !memberList.members.some(({ id }) => id === memberId),
  );
  if (left === undefined) return undefined;
  const majorityHash = majorityHashOf(view);
  const isSame = view.members.every((one) => !isCompared(one) || hashes?.get(one.name) === majorityHash);
  if (majorityHash === undefined || !isSame) return undefined;
  const why = "the member that raised CORRUPT has left the cluster";
  return act({ kind: "DisarmCorrupt", id: left.memberId, why });
}

/** One that does not answer is compared by the members when it is back. */
function isCompared({ entry, probe }: MemberView): boolean {
  return probe !== undefined && entry?.isLearner === false;
}

/** Members raise the alarm in nobody's name when they cannot tell who is wrong. */
const noMemberId = "0";

export function stepAtCorruption(view: View): Step | undefined {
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
