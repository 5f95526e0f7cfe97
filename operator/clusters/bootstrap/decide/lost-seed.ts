// Starts over with other founders if too many are lost before the cluster is formed, or if the spec changes before they run. The
// new founders have other names, and therefore another cluster ID.
//
// The client Service has not selected the old founders, but a client can reach a Pod through the headless Service. So the PVC of
// a founder that may have run is quarantined, not deleted.

import { must } from "../../../../node/common/lib.ts";
import { canonical } from "../../../lib/canonical.ts";
import { amountOf } from "../../../lib/quantity.ts";
import { definedOf } from "../../../model/defined.ts";
import { foundersOf } from "../../../model/names.ts";
import type { PodFact } from "../../../model/observation.ts";
import type { BootstrapOperation, RestoreOperation } from "../../../model/operation.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOf } from "../../../render/restore-source.ts";
import { act, begin, type Step } from "../../base/decision.ts";
import { type MemberView, nameWithNode, needsReplacement, type View } from "../../base/view.ts";
import { isStuck, newName } from "../../members/decide/joining.ts";
import { isTiedToNode } from "../../members/decide/room.ts";

/** The minimum age of a founder that is replaced because its volume is damaged or out of reach. It limits the retry rate. */
const seedAgeMsMin = 120_000;

type Founding = BootstrapOperation | RestoreOperation;

/** Returns the members that form the cluster of this Bootstrap or Restore. */
export function foundersIn({ members }: View, { member: name }: Founding): readonly MemberView[] {
  return members.filter(({ member }) => member?.spec.role === "Seed" && foundersOf(member).includes(name));
}

/** Returns a founder of an earlier attempt of this operation, if one is left. */
export function replacedFounderOf(view: View, operation: Founding): MemberView | undefined {
  const founders = foundersIn(view, operation);
  return view.members.find((one) => isUnformedSeed(view, one, operation) && !founders.includes(one));
}

/** The founders of an earlier attempt are deleted, before the new ones are created. */
export function whileDiscarding(view: View, operation: Founding): Step {
  return stepToDiscard(must(replacedFounderOf(view, operation), "one is left"), operation.reason);
}

/** Before the cluster of a Bootstrap or Restore is formed, begins again with other founders if that is necessary. */
export function stepToStartOver(view: View, operation: Founding): Step | undefined {
  const founders = foundersIn(view, operation);
  const count = foundersOf(founders[0]?.member).length;
  const { type, isPreparing } = operation;
  const lost = founders.filter(
    (one) => isUnrecoverable(view, one) || (!isUsable(one.volume) && (count > 1 || one.volume !== undefined)),
  );
  const isLost = count > 0 && isPreparing !== true && founders.length - lost.length < quorumOf(count);
  const isRunning =
    founders.filter(({ pod }) => pod?.isIdle === false && !pod.isRestoring).length >= quorumOf(count);
  const isOutdated = type === "Bootstrap" && !isRunning && founders.some((one) => differsFromSpec(view, one));
  if ((!isLost && !isOutdated) || founders.some(({ probe }) => probe?.isParticipating)) return undefined;
  const cause = isOutdated
    ? "the spec was changed"
    : `${lost.map(nameWithNode).join(", ") || "a member"} was lost`;
  const member = newName(view, 0);
  const reason = `starting over, because ${cause} before the cluster was formed`;
  if (type === "Bootstrap") return begin(view.observation, { type, member, isPreparing: true, reason });
  const { run, runUid, runCreatedAt, survivor, isLossless, isSecured } = operation;
  const source = definedOf({ run, runUid, runCreatedAt, survivor, isLossless, isSecured });
  return begin(view.observation, { type, member, ...source, reason });
}

/** Deletes a founder. Nothing waits for its Pod to terminate. */
export function stepToDiscard({ name, pod, volume }: MemberView, why: string): Step {
  if (isUsable(volume)) {
    const cannotStart = pod?.problem !== undefined || pod?.nodeName === undefined;
    const hasNeverRun = pod?.isFirst === true && cannotStart && pod.exit === undefined && pod.restarts === 0;
    // A restore fails only on a volume that has no data yet.
    const isEmpty = volume.bound === undefined || hasNeverRun || pod?.restoreError !== undefined;
    return act(
      isEmpty
        ? { kind: "DeleteVolume", name: volume.name, why }
        : { kind: "QuarantineVolume", name: volume.name, reason: why, why },
    );
  }
  if (pod?.isTerminating === false) return act({ kind: "DeletePod", name, uid: pod.uid, why });
  return act({ kind: "DeleteMember", name, why });
}

function differsFromSpec({ observation }: View, { member }: MemberView): boolean {
  const { storage, replicas } = observation.cluster.spec;
  const found = originOf(observation);
  return (
    (found.ok && canonical(found.origin ?? {}) !== canonical(member?.spec.restoreFrom ?? {})) ||
    member?.spec.storage.storageClassName !== storage.storageClassName ||
    amountOf(member?.spec.storage.size ?? 0) !== amountOf(storage.size) ||
    (replicas > 0 && replicas < foundersOf(member).length)
  );
}

function isUnformedSeed({ observation }: View, { member }: MemberView, operation: Founding): boolean {
  if (member?.spec.role !== "Seed" || member.spec.clusterId !== undefined) return false;
  const { clusterId, clusterToken } = observation.cluster.status ?? {};
  if (operation.type === "Bootstrap") return clusterId === undefined;
  return (
    member.spec.clusterToken.endsWith(`-${operation.runUid}`) && member.spec.clusterToken !== clusterToken
  );
}

function isUnrecoverable(view: View, seed: MemberView): boolean {
  if (isStuck(view, seed)) return true;
  const { member } = seed;
  const ageMs = view.observation.nowMs - Date.parse(member?.metadata.creationTimestamp ?? "");
  if (ageMs <= seedAgeMsMin) return false;
  if (needsReplacement(seed) || seed.exitReason === "CLUSTER_MISMATCH") return true;
  // If the Pod also mounts a PVC to restore from, that PVC may be the cause, and would block a new member too.
  const origin = member?.spec.restoreFrom;
  if (origin?.survivor !== undefined || origin?.source?.pvc !== undefined) return false;
  return isTiedToNode(seed);
}

/** Whether this is the terminating Pod of a first member that never served clients. Nothing has to wait for its deletion. */
export function isDiscardedSeedPod({ isTerminating, initialClusterState, role }: PodFact): boolean {
  return isTerminating && initialClusterState === "new" && role === undefined;
}
