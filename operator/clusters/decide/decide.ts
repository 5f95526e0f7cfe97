// Decides the single next step from an observation. The function is pure, and every decision carries its reason. Tested by tables
// (decide.test.ts) and by the seeded simulator (test/sim/operator).

import { annotations, instanceLabel, labels } from "../../api/group.ts";
import { blocksDeletion, migrationOf } from "../../model/migration.ts";
import { initialClusterOf, memberOfPeerUrl, schemeOf } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import type { RestoreOperation } from "../../model/operation.ts";
import { liveAnnotations, liveSettingsOf } from "../../render/live-settings.ts";
import { originOf } from "../../render/restore-source.ts";
import { stepsToAccounts } from "../accounts/decide/auth.ts";
import { stepToClusterBinding, stepToWriteBinding } from "../accounts/decide/bindings.ts";
import type { Action } from "../base/action.ts";
import { act, actTogether, begin, type Decision, type Step, wait } from "../base/decision.ts";
import { isStopping, waitForQuorum, withoutInterruption } from "../base/outage.ts";
import { rejectionOfStep, StepRetryQueue } from "../base/rejected-steps.ts";
import { type View, viewOf } from "../base/view.ts";
import { stepBeforeAdopting } from "../bootstrap/decide/adopt.ts";
import { stepToLatch } from "../bootstrap/decide/forming.ts";
import { startsOver } from "../bootstrap/decide/lost-seed.ts";
import { stepsToRecord, withRestoreHistory } from "../bootstrap/decide/record.ts";
import { stepOnCorruptAlarm, stepToDisarm } from "../members/decide/corruption.ts";
import { stepOnIgnoredFence, stepToFence } from "../members/decide/fence.ts";
import { stepToHeal } from "../members/decide/healing.ts";
import { newName } from "../members/decide/joining.ts";
import { withPodPreconditions } from "../members/decide/pod-preconditions.ts";
import { stepsToRecreatePods } from "../members/decide/recreating.ts";
import { withNewAttempt } from "../members/decide/retries.ts";
import {
  stepToChangeStorageClass,
  stepToCleanUp,
  stepToRemoveLeftover,
  stepToScale,
} from "../members/decide/scaling.ts";
import { stepsToSavePodsForUndo } from "../members/decide/undoing.ts";
import { stepsToReplaceBrokenPods, stepToUpdate } from "../members/decide/updating.ts";
import {
  blocksRestore,
  stepOfDeletion,
  stepOfMigration,
  stepToChangePhase,
} from "../migration/decide/migration.ts";
import { stepBeforeJoining } from "../migration/decide/migration-start.ts";
import { stepsToCopy } from "../migration/decide/secret-copies.ts";
import { selectsPreviousCluster, stepsToObjects, waitIfPeerServiceTaken } from "../objects/decide/objects.ts";
import { stepsToOwnership } from "../objects/decide/orphans.ts";
import { stepToRecoverClusterId, stepToRestore } from "../restore/decide/restore.ts";
import { statusOf } from "../status/decide/status.ts";
import { stepToDefragment } from "../storage/decide/defragment.ts";
import { checkQuotaFits } from "../storage/decide/quota.ts";
import { stepToExpandVolume } from "../storage/decide/storage.ts";
import { stepsToCertificates } from "../tls/decide/certificates.ts";
import { stepsToReclaim } from "../tls/decide/overwrites.ts";
import { stepsToStandby, withStandby } from "../tls/decide/standby.ts";
import { stepOfOperation } from "./operations.ts";

export function decide(observed: Observation): Decision {
  const restored = withRestoreHistory(observed.cluster, observed);
  const cluster = withNewAttempt(withoutInterruption(restored, observed), observed.nowMs);
  const view = viewOf({ ...observed, cluster });
  const postponed = new StepRetryQueue(view);
  const step = withStandby(view, withPodPreconditions(view, nextStep(view, postponed)));
  // Member repair takes priority over auth changes, so a failing change to a user never blocks a repair.
  const allowsOtherWork = postponed.allowsOtherWork(step) && !cluster.spec.paused && !blocksDeletion(cluster);
  const accounts = allowsOtherWork ? postponed.firstOf(stepsToAccounts(view)) : undefined;
  const { tried, reported } = postponed.nextAttempt(accounts ?? step);
  const binding =
    allowsOtherWork && accounts === undefined
      ? stepToWriteBinding(view, { isClusterIdle: tried.kind === "Idle" })
      : undefined;
  return statusOf(view, binding ?? tried, { reported, stored: observed.storedCluster ?? observed.cluster });
}

function nextStep(view: View, postponed: StepRetryQueue): Step {
  const { observation } = view;
  const { cluster } = observation;
  if (cluster.spec.paused) return wait("spec.paused is set", "Paused");
  if (blocksDeletion(cluster)) {
    const step = stepOfDeletion(view);
    // Members are kept running while the deletion is on hold, unless the garbage collector is deleting them.
    const members = view.members.filter(({ member }) => member?.metadata.deletionTimestamp === undefined);
    const isOnHold = step.kind === "Wait" && step.reason !== "Waiting";
    return (
      (isOnHold ? postponed.firstOf(stepsToRecreatePods({ ...view, members }, undefined)) : undefined) ?? step
    );
  }
  const mismatch = schemeMismatch(view);
  if (mismatch !== undefined) return wait(mismatch, "NotSafe");
  const together = cluster.status?.clusterId === undefined ? stepToCreateTogether(view) : undefined;
  return together ?? postponed.firstOf(stepsToDependencies(view)) ?? mainStep(view, postponed);
}

/** Joins the next steps, as far as each writes an object of its own. One that was rejected is retried alone. */
function stepToCreateTogether(view: View): Step | undefined {
  const kinds: readonly Action["kind"][] = ["CreateObject", "CreateAuthority", "IssueCertificate"];
  const actions: Action[] = [];
  for (const step of stepsToDependencies(view)) {
    if (step === undefined) continue;
    if (step.kind !== "Act" || !kinds.includes(step.action.kind) || rejectionOfStep(view, step) !== undefined)
      break;
    actions.push(step.action);
  }
  return actTogether(actions);
}

/** Yields the steps for the objects that members depend on, and for those that route clients to them. */
function* stepsToDependencies(view: View): Generator<Step | undefined> {
  yield* stepsToOwnership(view);
  yield* stepsToCopy(view.observation);
  yield stepToLabel(view);
  yield* stepsToObjects(view);
  yield* stepsToReclaim(view.observation);
  // The PVCs get the record of a new CA before anyone trusts it, because the status can be lost at any moment.
  yield* stepsToRecord(view);
  yield* stepsToCertificates(view.observation);
  yield* stepsToStandby(view);
  yield stepToLatch(view);
  yield stepToClusterBinding(view);
  yield* stepsToLiveSettings(view);
  yield* stepsToSavePodsForUndo(view);
}

function mainStep(view: View, postponed: StepRetryQueue): Step {
  const { observation } = view;
  const { status = {} } = observation.cluster;
  const phaseChange = stepToChangePhase(view);
  if (phaseChange !== undefined) return phaseChange;
  const corrected = startsOver(view) ? undefined : postponed.firstOf(stepsToReplaceBrokenPods(view));
  if (corrected !== undefined) return corrected;

  const { operation } = view;
  // A restore supersedes any operation in progress, because that operation concerns members that are about to stop.
  if (operation?.type === "Restore") {
    const step = stepOfOperation(view, operation);
    return postponed.firstOf(stepsWhileRestoreBlocked(view, operation, step)) ?? step;
  }
  const restore =
    status.clusterId === undefined || blocksRestore(view) ? undefined : stepToRestore(view, newName(view, 0));
  if (restore !== undefined) return restore;
  if (status.clusterId === undefined) {
    if (operation !== undefined) return stepOfOperation(view, operation);
    return stepBeforeBootstrap(view);
  }
  const expansion = postponed.firstOf([stepToExpandVolume(view)]);
  if (expansion !== undefined) return expansion;
  if (isStopping(view.observation)) return stepToHibernate(view);

  // Missing Pods are recreated before any planned work, because their members are down.
  const missing = postponed.firstOf(stepsToRecreatePods(view, operation));
  if (missing !== undefined) return missing;
  const disarmed = stepToDisarm(view);
  if (disarmed !== undefined) return disarmed;
  if (operation !== undefined) return stepOfOperation(view, operation);
  if (!view.hasQuorum) return waitForQuorum(view);
  const migration = migrationOf(observation.cluster);
  if (migration !== undefined) return stepToSyncPodMetadata(view) ?? stepOfMigration(view, migration);
  return (
    stepToSyncPodMetadata(view) ??
    stepToFence(view) ??
    stepToRemoveLeftover(view) ??
    postponed.firstActionable(maintenanceSteps(view)) ?? { kind: "Idle" }
  );
}

/** Yields the next operations by priority. One that has to wait does not hold up the others. */
function* maintenanceSteps(view: View): Generator<Step | undefined> {
  yield stepToHeal(view);
  yield stepToCleanUp(view);
  const corruption = stepOnCorruptAlarm(view);
  if (corruption === undefined) {
    yield stepToScale(view);
    yield stepToChangeStorageClass(view);
    yield stepToUpdate(view);
  }
  yield stepToDefragment(view);
  yield corruption;
  yield stepOnIgnoredFence(view);
}

/** Returns an error message if a member's peer URL scheme differs from the spec's, as new Pods could not reach it. */
function schemeMismatch({ observation: { cluster, memberList } }: View): string | undefined {
  if (migrationOf(cluster) !== undefined) return undefined;
  const scheme = schemeOf(cluster, "peer");
  const other = memberList?.members.find(
    ({ peerUrl }) => memberOfPeerUrl(cluster, peerUrl) !== undefined && !peerUrl.startsWith(`${scheme}://`),
  );
  if (other === undefined) return undefined;
  return `spec.tls.peer requires ${scheme}, but the cluster has a member with the peer URL ${other.peerUrl}`;
}

/** Bootstraps the cluster with its founders, which start together, unless there is any sign of an existing cluster. */
function stepBeforeBootstrap(view: View): Step {
  const { observation } = view;
  const { members, foreignMembers, cluster } = observation;
  const recovered = stepToRecoverClusterId(view);
  if (recovered !== undefined) return recovered;
  if (foreignMembers.length > 0) {
    return wait(
      `waiting for the members of a previous cluster with this name to be deleted: ${foreignMembers.join(", ")}`,
    );
  }
  const taken = waitIfPeerServiceTaken(view);
  if (taken !== undefined) return taken;
  const seed = members.find((one) => one.spec.role === "Seed");
  const tooLarge = checkQuotaFits(observation);
  if (tooLarge !== undefined) return tooLarge;
  const adoption = stepBeforeAdopting(view);
  if (adoption !== undefined) return adoption;
  const { migrateFrom } = cluster.spec.bootstrap ?? {};
  if (migrateFrom !== undefined) return stepBeforeJoining(observation, migrateFrom);
  if (seed === undefined && cluster.spec.replicas === 0) return { kind: "Idle" };
  const found = originOf(observation);
  if (seed === undefined && !found.ok) return wait(found.message, "RestoreRefused");
  return begin(observation, {
    type: "Bootstrap",
    member: seed?.metadata.name ?? newName(view, 0),
    ...(seed === undefined && { isPreparing: true }),
    reason: "starting the first members",
  });
}

function stepToHibernate(view: View): Step {
  const running = view.members.filter((one) => one.pod !== undefined && !one.pod.isTerminating);
  const last = running.toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader))[0];
  if (last?.pod !== undefined) {
    return act({
      kind: "DeletePod",
      name: last.name,
      uid: last.pod.uid,
      why: "spec.replicas is 0: stopping all members",
    });
  }
  return { kind: "Idle" };
}

/** Recreates missing Pods of the old voters while a restore is blocked, as they serve until the restore stops them. */
function stepsWhileRestoreBlocked(view: View, operation: RestoreOperation, step: Step): Iterable<Step> {
  // `isPreparing` may already be cleared although the old Pods still run, if the new Pod's dry run was rejected.
  const isLastStep = step.kind === "Act" && step.action.kind === "DeletePods";
  if ((operation.isPreparing !== true && !isLastStep) || view.observation.cluster.spec.replicas === 0)
    return [];
  const next = withPodPreconditions(view, step);
  const needsUser = next.kind === "Wait" && next.reason !== "Waiting";
  if (!needsUser && rejectionOfStep(view, next) === undefined) return [];
  const members = view.members.filter(({ name, entry }) => name !== operation.member && !entry?.isLearner);
  return stepsToRecreatePods({ ...view, members }, undefined);
}

/** Corrects the labels of adopted objects: Pods get this cluster's UID, and PVCs lose the instance label that early operators set. */
function stepToLabel(view: View): Step | undefined {
  const { observation, members } = view;
  const marked = observation.volumes.find(
    (volume) => volume.hasInstanceLabel === true && !volume.isTerminating,
  );
  if (marked !== undefined) {
    const why = `Argo CD would prune the PVC because of its label ${instanceLabel}`;
    return act({ kind: "UnlabelVolume", name: marked.name, why });
  }
  const { uid } = observation.cluster.metadata;
  const other = members.find(
    ({ member, pod }) =>
      member !== undefined && pod !== undefined && !pod.isTerminating && pod.clusterUid !== uid,
  );
  // Pods are not relabeled while a Service selects the previous cluster's UID, as it would lose its endpoints.
  if (other === undefined || selectsPreviousCluster(view)) return undefined;
  const why = `its label ${labels.clusterUid} was ${other.pod?.clusterUid ?? "missing"}`;
  return act({ kind: "UpdatePod", name: other.name, clusterUid: uid, why });
}

/** Updates the settings that members reload. A priority stays as it is while the zones are unknown. */
function* stepsToLiveSettings({ observation, members }: View): Generator<Step> {
  for (const { name, member, pod } of members) {
    if (member === undefined || pod === undefined || pod.isTerminating) continue;
    const wanted = liveSettingsOf(observation, name);
    const outdated = liveAnnotations
      .filter((key) => key !== annotations.leaderPriority || observation.zones !== undefined)
      .find((key) => wanted[key] !== pod.liveSettings?.[key]);
    if (outdated === undefined) continue;
    const liveSettings = { [outdated]: wanted[outdated] ?? null };
    yield act({
      kind: "UpdatePod",
      name,
      liveSettings,
      why: `its annotation ${outdated} does not match the spec`,
    });
  }
}

/** Updates the Pods' role labels, so that the client Service selects only voters, and their copy of the member list. */
function stepToSyncPodMetadata(view: View): Step | undefined {
  const { cluster, memberList } = view.observation;
  if (memberList === undefined) return undefined;
  const initialCluster = initialClusterOf(cluster, memberList.members);
  for (const { name, pod, entry } of view.members) {
    if (pod === undefined || entry === undefined || pod.isTerminating) continue;
    const role = entry.isLearner ? "learner" : "voter";
    if (pod.role !== role) {
      return act({
        kind: "UpdatePod",
        name,
        role,
        why: `its label ${labels.role} was ${pod.role ?? "missing"}`,
      });
    }
    if (pod.initialCluster !== initialCluster) {
      const why = "the member needs the current member list in case it loses its data";
      return act({ kind: "UpdatePod", name, initialCluster, why });
    }
  }
  return undefined;
}
