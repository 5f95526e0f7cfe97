// The Restore operation, whose source a trial restore has verified (snapshots/decide/decide-restore.ts). A new founder forms a
// cluster with another token, and so with IDs that the old members cannot join. The old PVCs are untouched, so until the founder
// runs, deleting the EtcdLikeRestore brings the old members back. `restorePhaseOf` names the phase, and each phase has one function.
// docs/internals/operator.md has the diagram.

import { must } from "../../../../node/common/lib.ts";
import { isWithin } from "../../../lib/time.ts";
import { causeOfProblem } from "../../../model/causes.ts";
import { clusterTokenOf, volumeNameOf } from "../../../model/names.ts";
import type { PodFact } from "../../../model/observation.ts";
import type { RestoreOperation } from "../../../model/operation.ts";
import { needsCurrentLogin } from "../../../model/restore-login.ts";
import type { Restore } from "../../../model/snapshot-objects.ts";
import { isUsable } from "../../../model/volumes.ts";
import { originOfRestore } from "../../../render/restore-source.ts";
import { stepToRootPassword } from "../../accounts/decide/auth.ts";
import { act, type Step, wait } from "../../base/decision.ts";
import { isStarting, lockoutOf } from "../../base/outage.ts";
import { findMember, type MemberView, type View } from "../../base/view.ts";
import { stepToAdmitClients, stepToStartFounders } from "../../bootstrap/decide/forming.ts";
import {
  isDiscarded,
  isDiscardedSeedPod,
  replacedFounderOf,
  stepToDiscard,
  stepToStartOver,
  whileDiscarding,
} from "../../bootstrap/decide/lost-seed.ts";
import { memberSpecOf, stepToCleanUpMember, stepToDeletePodAndVolume } from "../../members/decide/joining.ts";
import { hasFormed, nextRestore } from "./restore.ts";
import { reject, stepToSecureSurvivor, stepToStop } from "./survivor.ts";

/** A founder that has formed the cluster, and then does not respond for this long, no longer holds up the next restore. */
const founderTimeoutMs = 60_000;
/** How long to watch a new PVC for a provisioning warning. It may not bind until it has a Pod (WaitForFirstConsumer). */
const provisioningWaitMs = 5_000;

const phases = {
  Discarding: whileDiscarding,
  Preparing: whilePreparing,
  Stopping: whileStopping,
  Forming: whileForming,
  AdmittingClients: whileAdmittingClients,
  RollingBack: whileRollingBack,
} as const;

export function stepOfRestore(view: View, operation: RestoreOperation): Step {
  const phase = restorePhaseOf(view, operation);
  const mayReject = phase !== "AdmittingClients" && phase !== "RollingBack";
  const rejection = mayReject
    ? (stepIfSurvivorLost(view, operation) ?? stepIfSnapshotDamaged(view, operation))
    : undefined;
  return rejection ?? phases[phase](view, operation);
}

export function restorePhaseOf(view: View, operation: RestoreOperation): keyof typeof phases {
  const founder = findMember(view, operation.member);
  if (hasFormed(view, founder)) return "AdmittingClients";
  const restore = findRestore(view, operation);
  if (restore === undefined || restore.metadata.deletionTimestamp !== undefined)
    return mayHaveClients(view, founder) ? "Forming" : "RollingBack";
  if (replacedFounderOf(view, operation) !== undefined) return "Discarding";
  if (founder?.member === undefined || founder.volume === undefined || hasOtherClass(view, founder))
    return "Preparing";
  return oldPodsOf(view, operation).length > 0 ? "Stopping" : "Forming";
}

/** The founder gets its EtcdLikeMember and its PVC. The old members keep serving. */
function whilePreparing(view: View, operation: RestoreOperation): Step {
  const { member: name, reason: why } = operation;
  const founder = findMember(view, name);
  const restart = stepToStartOver(view, operation);
  if (restart !== undefined) return restart;
  if (founder?.member === undefined) return stepToCreateFounder(view, operation);
  if (!hasOtherClass(view, founder)) return act({ kind: "CreateVolume", member: name, why });
  return stepToDeletePodAndVolume(founder, why) ?? act({ kind: "DeleteMember", name, why });
}

/** All old members are stopped, and their last Pod is confirmed gone. */
function whileStopping(view: View, operation: RestoreOperation): Step {
  const old = oldPodsOf(view, operation);
  const founder = founderOf(view, operation);
  const hasRunningPods = old.some((pod) => !pod.isTerminating);
  return (
    stepToStartOver(view, operation) ??
    (founder.pod === undefined ? stepToRootPassword(view) : undefined) ??
    (hasRunningPods ? stepBeforeStopping(view, restoreOf(view, operation), founder) : undefined) ??
    stepToCheckSurvivor(view, operation) ??
    must(stepToStop(view, old, operation.reason), "an old Pod is left")
  );
}

/** The founder restores the data and starts, and its cluster ID is recorded. */
function whileForming(view: View, operation: RestoreOperation): Step {
  const founder = founderOf(view, operation);
  // The founder has started before the rollback could stop it.
  if (operation.isAbandoned === true) {
    const { isAbandoned: _, ...resumed } = operation;
    return { kind: "UpdateOperation", operation: resumed };
  }
  return (
    stepToStartOver(view, operation) ??
    (founder.pod === undefined ? stepToRootPassword(view) : undefined) ??
    stepToCheckSurvivor(view, operation) ??
    stepToStartFounders(view, [founder], { mayCreateVolumes: true, why: operation.reason })
  );
}

/** The client Service selects the founder. Then the old PVCs are quarantined, and the old objects are deleted. */
function whileAdmittingClients(view: View, operation: RestoreOperation): Step {
  const founder = founderOf(view, operation);
  const step = stepToAdmitClients(view, [founder], operation.reason);
  const isLost = founder.probe === undefined && view.observation.nowMs - founder.sinceMs > founderTimeoutMs;
  const yields = step?.kind === "Wait" && isLost && nextRestore(view) !== undefined;
  if (step !== undefined && !yields) return step;
  return stepToQuarantineOldMembers(view, founder.name, operation.reason) ?? { kind: "Finish" };
}

/** The EtcdLikeRestore was deleted. Only the old Pods are gone, so removing the founder lets them be recreated. */
function whileRollingBack(view: View, operation: RestoreOperation): Step {
  const why = "the restore was abandoned before the new cluster was formed";
  if (operation.isAbandoned !== true)
    return { kind: "UpdateOperation", operation: { ...operation, isAbandoned: true } };
  const founder = findMember(view, operation.member);
  if (founder?.member === undefined) return { kind: "Finish" };
  // The founder gets a Pod only after all old Pods are gone. From then on it may have run without the operator seeing it.
  const hasOldPods = oldPodsOf(view, operation).length > 0;
  const isEmpty = founder.pod === undefined && (operation.isPreparing === true || hasOldPods);
  if (!isEmpty && isUsable(founder.volume) && !isDiscarded(founder))
    return withWarningOfLoss(founder, stepToDiscard(founder, why));
  const fate = isUsable(founder.volume) ? "Delete" : "Quarantine";
  return stepToCleanUpMember(view, founder, fate, why) ?? { kind: "Finish" };
}

/** A founder's PVC is quarantined if it may have served, and the old members do not have what it has acknowledged. */
function withWarningOfLoss({ name }: MemberView, step: Step): Step {
  if (step.kind !== "Act" || step.action.kind !== "DiscardFounder" || step.action.volumeFate === "Delete")
    return step;
  const message = `${name} may have acknowledged writes before its restore was abandoned. The old members start again without them, and the PVC ${volumeNameOf(name)} is quarantined`;
  return { ...step, warning: { reason: "RestoredMemberDiscarded", message } };
}

/** Whether the founder runs. A client can reach it through the headless Service, so it is too late for a rollback. */
function mayHaveClients(view: View, founder: MemberView | undefined): boolean {
  if (founder?.pod === undefined || founder.pod.isTerminating) return false;
  const { isReady, isIdle, isRestoring } = founder.pod;
  return (
    founder.probe !== undefined || isReady || (isIdle === false && !isRestoring && isStarting(view, founder))
  );
}

function findRestore({ observation }: View, { runUid }: RestoreOperation): Restore | undefined {
  return observation.restores.find(({ metadata }) => metadata.uid === runUid);
}

function restoreOf(view: View, operation: RestoreOperation): Restore {
  return must(findRestore(view, operation), "a restore without its object is rolled back");
}

function founderOf(view: View, { member }: RestoreOperation): MemberView {
  return must(findMember(view, member), "the founder exists after the phase Preparing");
}

function oldPodsOf({ observation }: View, { member }: RestoreOperation): readonly PodFact[] {
  return observation.pods.filter((pod) => pod.name !== member && !isDiscardedSeedPod(pod));
}

/** Whether the founder's PVC is not bound yet, and the spec names another StorageClass by now. */
function hasOtherClass({ observation: { cluster } }: View, { member, volume }: MemberView): boolean {
  const { storageClassName } = cluster.spec.storage;
  return volume?.bound === undefined && member?.spec.storage.storageClassName !== storageClassName;
}

function stepIfSurvivorLost(view: View, operation: RestoreOperation): Step | undefined {
  const { survivor, member } = operation;
  if (survivor === undefined || isUsable(findMember(view, survivor)?.volume)) return undefined;
  // A founder that runs has the volume mounted, or has copied the data.
  const founder = findMember(view, member);
  if (founder?.pod?.isIdle === false || founder?.probe !== undefined) return undefined;
  return reject(restoreOf(view, operation), `the volume of ${survivor} was lost`);
}

/** Another check may find the snapshot damaged after the trial restore. The old members are then not stopped for it. */
function stepIfSnapshotDamaged(view: View, operation: RestoreOperation): Step | undefined {
  const restore = findRestore(view, operation);
  if (
    restore?.spec.snapshotRef === undefined ||
    !oldPodsOf(view, operation).some((pod) => !pod.isTerminating)
  )
    return undefined;
  const found = originOfRestore(restore, view.observation);
  return !found.ok && found.isFinal ? reject(restore, found.message) : undefined;
}

function stepToCheckSurvivor(view: View, operation: RestoreOperation): Step | undefined {
  if (founderOf(view, operation).pod !== undefined) return undefined;
  return stepToSecureSurvivor(view, operation, restoreOf(view, operation), oldPodsOf(view, operation));
}

function stepToCreateFounder(view: View, operation: RestoreOperation): Step {
  const { observation } = view;
  const { member: name, reason: why } = operation;
  const restore = restoreOf(view, operation);
  const found = originOfRestore(restore, observation, operation.survivor);
  // The snapshot was deleted or found damaged after its verification. Waiting for it would keep the members from being healed.
  if (!found.ok && restore.spec.snapshotRef !== undefined) return reject(restore, found.message);
  if (!found.ok) return wait(found.message, found.isFinal ? "RestoreRefused" : "Waiting");
  const { clusterId: _, ...spec } = memberSpecOf(observation, name, 0, "Seed");
  const clusterToken = `${clusterTokenOf(observation.cluster)}-${restore.metadata.uid}`;
  return act({ kind: "CreateMember", name, spec: { ...spec, clusterToken, restoreFrom: found.origin }, why });
}

/** Delays stopping the old members while the new member would fail to start or would reject the operator's login. */
function stepBeforeStopping(view: View, restore: Restore, { member, volume }: MemberView): Step | undefined {
  const { observation } = view;
  const lockout = needsCurrentLogin(observation.cluster, restore) ? lockoutOf(observation) : undefined;
  if (lockout !== undefined) return wait(lockout, "LoginRefused");
  if (volume?.problem !== undefined) {
    const message = `the new PVC ${volume.name} is not bound: ${volume.problem.message}`;
    return wait(message, "RestoreRefused", causeOfProblem(volume.problem));
  }
  // Without quorum the cluster is already unavailable, so stopping the old members needs no further checks.
  if (!view.hasQuorum) return undefined;
  for (const { name, pod, problem } of view.members) {
    const isStuckPod = pod?.problem !== undefined && pod.problem.reason !== "OOMKilled";
    if (!isStuckPod || pod.templateHash !== view.templateHash(name)) continue;
    const message = `the new member could not start, just like ${name}: ${pod.problem.message}`;
    return wait(message, "RestoreRefused", causeOfProblem(problem ?? pod.problem));
  }
  const mayBeProvisioning = isWithin(
    provisioningWaitMs,
    member?.metadata.creationTimestamp ?? "",
    observation.nowMs,
  );
  return volume?.bound === undefined && mayBeProvisioning
    ? wait("waiting for the new PVC to be provisioned")
    : undefined;
}

/** Quarantines each old member's PVC, and then deletes the EtcdLikeMember, which owns its Pod. */
function stepToQuarantineOldMembers(view: View, seed: string, why: string): Step | undefined {
  for (const { name, member, volume } of view.members) {
    if (member === undefined || name === seed) continue;
    if (volume !== undefined && !volume.isQuarantined && !volume.isTerminating) {
      return act({ kind: "QuarantineVolume", name: volume.name, reason: why, why });
    }
    return act({ kind: "DeleteMember", name, why });
  }
  return undefined;
}
