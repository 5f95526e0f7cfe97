// Starts over with other founders if those of a Bootstrap or Restore cannot form the cluster. The new founders have other names,
// and therefore another cluster ID.
//
// A client can reach a founder through the headless Service before the operator has seen the cluster, so a quorum of founders may
// have acknowledged writes at any time. The operator therefore finishes every bootstrap that it can, and applies a changed spec
// afterwards. It starts over by itself only after it has discarded so many founders that never ran that the rest are no quorum, or
// if no founder has data left. Otherwise a user decides.

import { must } from "../../../../node/common/lib.ts";
import { annotations } from "../../../api/group.ts";
import { canonical } from "../../../lib/canonical.ts";
import { amountOf } from "../../../lib/quantity.ts";
import type { Cause } from "../../../model/causes.ts";
import { definedOf } from "../../../model/defined.ts";
import { foundersOf } from "../../../model/names.ts";
import type { PodFact } from "../../../model/observation.ts";
import type { BootstrapOperation, RestoreOperation } from "../../../model/operation.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOf } from "../../../render/restore-source.ts";
import { act, begin, type Step, wait } from "../../base/decision.ts";
import { isStarting } from "../../base/outage.ts";
import {
  isLosingVolume,
  type MemberView,
  nameWithNode,
  needsReplacement,
  type View,
} from "../../base/view.ts";
import { isTiedToNode } from "../../members/decide/capacity.ts";
import { isStuck, newName } from "../../members/decide/joining.ts";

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

/** Before the cluster is formed, returns the next step towards other founders, or undefined while these should form it. */
export function stepToStartOver(view: View, operation: Founding): Step | undefined {
  const founders = foundersIn(view, operation);
  const hasOtherData = operation.type === "Bootstrap" && founders.some((one) => hasOtherOrigin(view, one));
  const isFormed = founders.some(({ probe }) => probe?.isParticipating);
  if (founders.length === 0 || (isFormed && !hasOtherData)) return undefined;
  const isOutdated = operation.type === "Bootstrap" && founders.some((one) => differsFromSpec(view, one));
  const changed = "the spec was changed";
  if (operation.isPreparing === true) return isOutdated ? beginAgain(view, operation, changed) : undefined;

  const count = foundersOf(founders[0]?.member).length;
  const quorum = quorumOf(count);
  const kept = founders.filter((one) => !isDiscarded(one));
  const lost = kept.filter((one) => isLost(view, one, count));
  const canForm = kept.length - lost.length >= quorum;
  if (canForm && !isOutdated) return undefined;
  const cause = isOutdated ? changed : `${lost.map(nameWithNode).join(", ") || "a member"} was lost`;
  const { annotations: given } = view.observation.cluster.metadata;
  if (kept.length < quorum || given?.[annotations.discardFounders] === operation.member)
    return beginAgain(view, operation, cause);

  const isInTheWay = (one: MemberView) => !canForm || !isStarting(view, one) || hasOtherData;
  const [first, ...others] = kept.filter(
    (one) => (hasNeverRun(one) || isUnreported(view, one)) && isInTheWay(one),
  );
  if (first !== undefined && kept.length - 1 - others.length < quorum) return stepToDiscard(first, cause);
  if (canForm) return hasOtherData ? waitForChoiceOfData(kept) : undefined;
  const message = `the cluster may have acknowledged writes before ${lost.map(nameWithNode).join(", ")} failed`;
  if (kept.some(mayHaveData)) return wait(message, "FoundersLost");
  const warning = { reason: "FoundersLost", message: `${message}, and no member has data left` };
  return { ...beginAgain(view, operation, cause), warning };
}

/** No later operation applies another backup, so such a bootstrap is not finished. */
function waitForChoiceOfData(founders: readonly MemberView[]): Step {
  const names = founders.map(({ name }) => name).join(", ");
  const message = `spec.bootstrap.restoreFrom has changed after ${names} may have started. Revert that change to keep their data`;
  return wait(message, "RestoreRefused");
}

/** Whether the next step discards founders. Their Pods must not be replaced before, because only a first Pod shows that none has run. */
export function startsOver(view: View): boolean {
  const { operation, observation } = view;
  if (operation?.type !== "Bootstrap" || observation.cluster.status?.clusterId !== undefined) return false;
  const step = stepToStartOver(view, operation);
  return step !== undefined && step.kind !== "Wait";
}

/** Adds to the obstacle of founders that may never form the cluster the command with which a user discards them. */
export function withOfferToStartOver(view: View, obstacle: Cause): Cause {
  const { operation, observation } = view;
  const { metadata, status } = observation.cluster;
  if (operation?.type !== "Bootstrap" && operation?.type !== "Restore") return obstacle;
  const isOutdated =
    operation.type === "Bootstrap" &&
    status?.clusterId === undefined &&
    foundersIn(view, operation).some((one) => differsFromSpec(view, one));
  if (!isOutdated && obstacle.code !== "FoundersLost") return obstacle;
  const { name: cluster, namespace } = metadata;
  return { code: "FoundersMayHaveData", member: operation.member, cluster, namespace, obstacle };
}

function beginAgain(view: View, operation: Founding, cause: string): Step {
  const member = newName(view, 0);
  const reason = `starting over, because ${cause} before the cluster was formed`;
  if (operation.type === "Bootstrap")
    return begin(view.observation, { type: "Bootstrap", member, isPreparing: true, reason });
  const { run, runUid, runCreatedAt, survivor, isLossless, isSecured } = operation;
  const source = definedOf({ run, runUid, runCreatedAt, survivor, isLossless, isSecured });
  return begin(view.observation, { type: "Restore", member, ...source, reason });
}

/** Stops a founder for good, and then deletes it. Nothing waits for its Pod to terminate. */
export function stepToDiscard(one: MemberView, why: string): Step {
  const { name, pod } = one;
  if (isDiscarded(one)) return act({ kind: "DeleteMember", name, why });
  // The init container also runs for a moment on a volume that has data.
  const isEmpty = hasNeverRun(one) && (pod?.isRestoring !== true || pod.isFirst === true);
  return act({ kind: "DiscardFounder", member: name, volumeFate: isEmpty ? "Delete" : "Quarantine", why });
}

export function isDiscarded({ member }: MemberView): boolean {
  return member?.metadata.annotations?.[annotations.discarded] === "true";
}

/** Whether the founder's object, PVC or Pod shows that no member has served from its volume. */
function hasNeverRun({ member, pod, volume, probe }: MemberView): boolean {
  if (probe !== undefined) return false;
  if (volume !== undefined && volume.bound === undefined && !volume.isLost) return true;
  if (pod === undefined) return member?.metadata.annotations?.[annotations.awaitsFirstPod] === "true";
  // A restore runs, or fails, only on a volume that has no data yet.
  if (pod.isRestoring === true || pod.restoreError !== undefined) return true;
  // A kubelet may already be starting a Pod that it has not reported on, and a deletion does not prevent that.
  const cannotStart = pod.problem !== undefined || pod.nodeName === undefined;
  return pod.isFirst === true && cannotStart && pod.exit === undefined && pod.restarts === 0;
}

/** Whether the founder's node was lost before it had published an IP address, without which no peer or client finds a Pod. */
function isUnreported(view: View, one: MemberView): boolean {
  return isStuck(view, one) && one.pod?.isFirst === true && one.pod.address === undefined;
}

function mayHaveData(one: MemberView): boolean {
  const hasVolume = isUsable(one.volume) || isLosingVolume(one);
  return hasVolume && !hasNeverRun(one) && !needsReplacement(one) && one.exitReason !== "CLUSTER_MISMATCH";
}

/** A single founder gets a new PVC if it has none, because it cannot disagree with a peer. */
function isLost(view: View, one: MemberView, founderCount: number): boolean {
  return (
    isUnrecoverable(view, one) || (!isUsable(one.volume) && (founderCount > 1 || one.volume !== undefined))
  );
}

function hasOtherOrigin({ observation }: View, { member }: MemberView): boolean {
  const found = originOf(observation);
  const own = member?.spec.restoreFrom;
  return found.ok ? canonical(found.origin ?? {}) !== canonical(own ?? {}) : own === undefined;
}

function differsFromSpec(view: View, one: MemberView): boolean {
  const { storage, replicas } = view.observation.cluster.spec;
  const { member } = one;
  return (
    hasOtherOrigin(view, one) ||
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
