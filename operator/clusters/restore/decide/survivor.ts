// Stops the old members so that the survivor has every acknowledged write. Kubelets stop Pods at different times, and a quorum that
// outlives the survivor would go on acknowledging writes. So the members stop in two waves. The first leaves a bare quorum that
// includes the survivor, and from then on no write commits without it. The second follows once those Pods are gone and the
// survivor has served a linearizable read, which shows that it has the earlier writes too.

import type { OperationRecord } from "../../../api/cluster-status.ts";
import type { PodFact } from "../../../model/observation.ts";
import type { RestoreOperation } from "../../../model/operation.ts";
import { quorumOf } from "../../../model/quorum.ts";
import type { Restore } from "../../../model/snapshot-objects.ts";
import { type Candidate, chooseSurvivor } from "../../../model/survivor.ts";
import { isUsable } from "../../../model/volumes.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { findMember, isLosingVolume, isVoter, type MemberView, type View } from "../../base/view.ts";

/** How long a restore waits for the members to report their Raft log positions, and for the survivor to catch up. */
export const survivorTimeoutMs = 60_000;

/** Returns the members that have data. An unreachable member's log position comes from the restore's status. */
export function candidatesOf({ members, observation }: View, { status }: Restore): readonly Candidate[] {
  const positionOf = ({ name, probe }: MemberView) => {
    if (probe !== undefined && (probe.isParticipating || probe.lastLog !== undefined))
      return { raftIndex: probe.raftIndex, lastLog: probe.lastLog, isCurrent: probe.isParticipating };
    const { raftIndex, lastLogTerm, lastLogIndex } = status?.members?.find((one) => one.name === name) ?? {};
    const given = observation.probes[name];
    if (given?.hasResponded === false && given.isCurrent === true)
      return { raftIndex: raftIndex ?? 0, isCurrent: true };
    if (lastLogTerm === undefined || lastLogIndex === undefined)
      return { raftIndex: undefined, isCurrent: false };
    return { raftIndex, lastLog: { term: lastLogTerm, index: lastLogIndex }, isCurrent: false };
  };
  return members
    .filter((one) => one.member !== undefined && (isUsable(one.volume) || isLosingVolume(one)))
    .map((one) => ({ name: one.name, isLosingVolume: isLosingVolume(one), ...positionOf(one) }));
}

/** Returns the step that has to come before the last of the `old` Pods are deleted. */
export function stepToSecureSurvivor(
  view: View,
  operation: RestoreOperation,
  restore: Restore,
  old: readonly PodFact[],
): Step | undefined {
  const { survivor: name, isLossless, isSecured, reason: why } = operation;
  const survivor = findMember(view, name);
  if (survivor === undefined || restore.spec.survivor === undefined) return undefined;
  const { cluster, nowMs } = view.observation;
  const candidates = candidatesOf(view, restore);
  const isCurrent = (one: MemberView) => candidates.some((each) => each.name === one.name && each.isCurrent);
  if (!isCurrent(survivor) || survivor.pod?.isTerminating !== false) {
    if (isSecured === true || (isLossless !== true && old.every((pod) => pod.isTerminating)))
      return undefined;
    // The quorum may have returned or been lost since the survivor was chosen.
    const chosen = chooseSurvivor({ ...restore.spec.survivor, member: survivor.name }, candidates);
    if (chosen.ok && isLossless !== true) return undefined;
    const message = chosen.ok
      ? `${name} has stopped serving, so it may lack acknowledged writes. Create another restore`
      : chosen.message;
    if (nowMs - survivor.sinceMs < survivorTimeoutMs)
      return wait(`waiting for the survivor ${name} to catch up`);
    return reject(restore, message);
  }
  const voterCount = view.hasQuorum
    ? view.voters.length
    : (cluster.status?.votingMembers ?? view.members.length - 1);
  const partners = view.members
    .filter((one) => one !== survivor && isCurrent(one) && one.pod?.isTerminating === false)
    .toSorted((a, b) => Number(b.isLeader) - Number(a.isLeader))
    .slice(0, Math.max(0, quorumOf(voterCount) - 1 - view.sources.filter(isVoter).length));
  const first = old.filter((pod) => ![survivor, ...partners].some((one) => one.name === pod.name));
  const stopping = stepToStop(view, first, why, { keepsQuorum: true });
  if (stopping !== undefined || isSecured === true) return stopping;
  return { kind: "UpdateOperation", operation: { ...operation, isSecured: true } };
}

/** Deletes the Pods, and waits until they are gone. A member that still runs could acknowledge writes, so there is no timeout. */
export function stepToStop(
  { observation }: View,
  old: readonly PodFact[],
  why: string,
  options: { readonly keepsQuorum?: true } = {},
): Step | undefined {
  const pods = old.filter((pod) => !pod.isTerminating).map(({ name, uid }) => ({ name, uid }));
  if (pods.length > 0) return act({ kind: "DeletePods", pods, why, ...options });
  return old[0] && waitForDeletion(old[0], observation.nowMs);
}

export function reject({ metadata: { name, uid } }: Restore, message: string): Step {
  return { kind: "RejectRestore", name, uid, message };
}

/** Says what a completed restore from a survivor may have lost. */
export function lossWarningOf({ survivor, isSecured }: OperationRecord): string | undefined {
  if (survivor === undefined || isSecured === true) return undefined;
  return `${survivor} was not known to be in a quorum when it stopped, so any write that other members acknowledged without it is lost. Their PVCs are kept`;
}

/** Waits for a Pod that blocks a restore. It counts as stuck 30 s after its grace period. */
function waitForDeletion({ name, nodeName, graceEndsAtMs }: PodFact, nowMs: number): Step {
  const isStuck = nowMs - (graceEndsAtMs ?? nowMs) >= 30_000;
  const cause = isStuck ? ({ code: "PodNotDeleted", member: name, node: nodeName } as const) : undefined;
  return wait(`the restore is waiting for Pod ${name} to be deleted`, "Waiting", cause);
}
