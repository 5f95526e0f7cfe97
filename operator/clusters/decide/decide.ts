// Decides the single next step from an observation. The function is pure, and every decision carries its reason. Tested by tables
// (decide.test.ts) and by a simulation that crashes the operator at every step (crash-safety.test.ts).

import type { Operation } from "../../api/cluster-status.ts";
import { annotations, instanceLabel, labels } from "../../api/group.ts";
import { isWithin } from "../../lib/time.ts";
import { blocksDeletion, isHibernating, migrationOf } from "../../model/migration.ts";
import { initialClusterOf, memberOfPeerUrl, schemeOf } from "../../model/names.ts";
import type { Observation } from "../../model/observation.ts";
import { withLastRestoreTime } from "../../model/restore-order.ts";
import { jwtKeyRefOf } from "../../model/secret-copies.ts";
import { isUsable } from "../../model/volumes.ts";
import { liveAnnotations, liveSettingsOf } from "../../render/live-settings.ts";
import { originOf } from "../../render/restore-source.ts";
import { lockoutOf, stepsToAccounts } from "./auth/auth.ts";
import { stepToClusterBinding, stepToWriteBinding } from "./auth/bindings.ts";
import { stepBeforeAdopting } from "./bootstrap/adopt.ts";
import { stepsToRecord, withRestoreHistory } from "./bootstrap/record.ts";
import { stepToRecoverClusterId, stepToRestore } from "./bootstrap/restore.ts";
import { act, begin, type Decision, type Step, wait } from "./decision.ts";
import { stepOnCorruptAlarm, stepToDisarm } from "./membership/corruption.ts";
import { stepOnIgnoredFence, stepToFence } from "./membership/fence.ts";
import { reasonToReplace } from "./membership/healing.ts";
import { learnersOf, newName } from "./membership/joining.ts";
import { stepOfOperation } from "./membership/operations.ts";
import { podBlockerOf, withPodPreconditions } from "./membership/pod-preconditions.ts";
import {
  stepToChangeStorageClass,
  stepToCleanUp,
  stepToRemoveUnwantedLearner,
  stepToScale,
  stepToWaitForRetry,
} from "./membership/scaling.ts";
import { blocksRestore, stepOfDeletion, stepOfMigration, stepToChangePhase } from "./migration/migration.ts";
import { stepBeforeJoining } from "./migration/migration-start.ts";
import { stepsToCertificates } from "./objects/certificates.ts";
import { selectsPreviousCluster, stepsToObjects, waitIfPeerServiceTaken } from "./objects/objects.ts";
import { stepsToOwnership } from "./objects/orphans.ts";
import { stepsToCopy } from "./objects/secret-copies.ts";
import { rejectionOfStep, StepRetryQueue } from "./rejected-steps.ts";
import { statusOf } from "./status/status.ts";
import { stepToDefragment } from "./storage/defragment.ts";
import { checkNewQuotaFits, checkQuotaFits } from "./storage/quota.ts";
import { stepToExpandVolume } from "./storage/storage.ts";
import {
  isVoter,
  lostQuorumText,
  type MemberView,
  mayRemove,
  mayRestart,
  mustTransferLeadership,
  type View,
  viewOf,
} from "./view.ts";

export function decide(observed: Observation): Decision {
  const cluster = withRestoreHistory(withLastRestoreTime(observed.cluster, observed.restores), observed);
  const view = viewOf({ ...observed, cluster });
  const postponed = new StepRetryQueue(view);
  const step = withPodPreconditions(view, nextStep(view, postponed));
  // Member repair takes priority over auth changes, so a failing change to a user never blocks a repair.
  const allowsOtherWork = postponed.allowsOtherWork(step) && !cluster.spec.paused && !blocksDeletion(cluster);
  const accounts = allowsOtherWork ? postponed.firstOf(stepsToAccounts(view)) : undefined;
  const { tried, reported } = postponed.nextAttempt(accounts ?? step);
  const binding =
    allowsOtherWork && accounts === undefined
      ? stepToWriteBinding(view, { isClusterIdle: tried.kind === "Idle" })
      : undefined;
  return statusOf(view, binding ?? tried, { reported, templateHash: view.templateHash });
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
      (isOnHold ? postponed.firstOf([stepToRecreatePod({ ...view, members }, undefined)]) : undefined) ?? step
    );
  }
  const mismatch = schemeMismatch(view);
  if (mismatch !== undefined) return wait(mismatch, "NotSafe");
  return postponed.firstOf(stepsToDependencies(view)) ?? mainStep(view, postponed);
}

/** Yields the steps for the objects that members depend on, and for those that route clients to them. */
function* stepsToDependencies(view: View): Generator<Step | undefined> {
  yield* stepsToOwnership(view);
  yield* stepsToCopy(view.observation);
  yield stepToLabel(view);
  yield* stepsToObjects(view);
  yield* stepsToCertificates(view.observation);
  yield* stepsToRecord(view);
  yield stepToClusterBinding(view);
  yield* stepsToLiveSettings(view);
}

function mainStep(view: View, postponed: StepRetryQueue): Step {
  const { observation } = view;
  const { status = {} } = observation.cluster;
  const phaseChange = stepToChangePhase(view);
  if (phaseChange !== undefined) return phaseChange;
  const corrected = postponed.firstOf(stepsToReplaceBrokenPods(view));
  if (corrected !== undefined) return corrected;

  const operation = status.operation;
  // A restore supersedes any operation in progress, because that operation concerns members that are about to stop.
  if (operation?.type === "Restore") {
    const step = stepOfOperation(view, operation);
    return postponed.firstOf([stepWhileRestoreBlocked(view, operation, step)]) ?? step;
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
  if (isHibernating(observation.cluster)) return stepToHibernate(view);

  // Missing Pods are recreated before any planned work, because their members are down.
  const missing = stepToRecreatePod(view, operation);
  if (missing !== undefined) return missing;
  const disarmed = stepToDisarm(view);
  if (disarmed !== undefined) return disarmed;
  if (operation !== undefined) return stepOfOperation(view, operation);
  const lockout = lockoutOf(observation);
  if (lockout !== undefined) return wait(lockout, "LoginRefused");
  if (!view.hasQuorum)
    return wait(`cannot make changes without quorum: ${lostQuorumText(view)}`, "QuorumLost");
  const migration = migrationOf(observation.cluster);
  if (migration !== undefined) return stepToSyncPodMetadata(view) ?? stepOfMigration(view, migration);
  return (
    stepToSyncPodMetadata(view) ??
    stepToFence(view) ??
    stepToRemoveUnwantedLearner(view) ??
    stepToHeal(view) ??
    stepToCleanUp(view) ??
    postponed.firstActionable(maintenanceSteps(view)) ?? { kind: "Idle" }
  );
}

/** Yields the steps that apply once the cluster has all its members. */
function* maintenanceSteps(view: View): Generator<Step | undefined> {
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

/** Bootstraps the cluster with its first member, unless there is any sign of an existing cluster. */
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
    reason: "bootstrapping the cluster with its first member",
  });
}

/** Immediately replaces outdated Pods that are not running, because the new spec may fix them. */
function* stepsToReplaceBrokenPods({ observation, members, templateHash }: View): Generator<Step> {
  const { spec, status } = observation.cluster;
  if (spec.updateStrategy.type === "OnDelete" && status?.clusterId !== undefined) return;
  for (const { name, member, pod } of members) {
    if (member === undefined || pod?.isIdle !== true || pod.isTerminating) continue;
    // A Pod that mounts the original JWT Secret instead of the cluster's copy cannot restart once the original is gone.
    const isCurrent =
      pod.templateHash === templateHash(name) &&
      pod.jwtSecret === jwtKeyRefOf(observation.cluster)?.secretName;
    if (isCurrent || podBlockerOf(observation, name) !== undefined) continue;
    const why = "its Pod is not running and does not match the spec";
    yield act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why });
  }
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

/** Recreates a missing or terminated Pod on the same volume, which is enough to recover from most failures. */
function stepToRecreatePod(view: View, operation: Operation | undefined): Step | undefined {
  for (const one of view.members) {
    // A member that is being removed also gets its Pod back, because it is a voter until it leaves the member list.
    if (one.member === undefined || one.isFenced) continue;
    // Without quorum the member list is unknown, so every member gets a Pod, which may restore the quorum.
    if (view.hasQuorum && operation !== undefined && isManagedByOperation(operation, one.name)) continue;
    const { pod, volume } = one;
    if (pod !== undefined && !pod.isTerminating && (pod.phase === "Failed" || pod.phase === "Succeeded")) {
      const why = `its Pod terminated with phase ${pod.phase}`;
      return act({ kind: "DeletePod", name: one.name, uid: pod.uid, why });
    }
    const isRemoved = view.hasQuorum && one.entry === undefined;
    if (pod === undefined && isUsable(volume) && !isRemoved && one.member.spec.initialCluster !== undefined) {
      const why = "the member has no Pod";
      return act({ kind: "CreatePod", member: one.name, initialClusterState: "existing", why });
    }
  }
  return undefined;
}

/** Recreates missing Pods of the old members while a restore is blocked, as they serve until the restore stops them. */
function stepWhileRestoreBlocked(view: View, operation: Operation, step: Step): Step | undefined {
  // `isPreparing` may already be cleared although the old Pods still run, if the new Pod's dry run was rejected.
  const isStopping = step.kind === "Act" && step.action.kind === "DeletePods";
  if ((operation.isPreparing !== true && !isStopping) || view.observation.cluster.spec.replicas === 0)
    return undefined;
  const next = withPodPreconditions(view, step);
  const needsUser = next.kind === "Wait" && next.reason !== "Waiting";
  if (!needsUser && rejectionOfStep(view, next) === undefined) return undefined;
  const members = view.members.filter(({ name }) => name !== operation.member);
  return stepToRecreatePod({ ...view, members }, undefined);
}

/** Whether the operation manages this member's Pod. A Replace leaves the old member's Pod alone, as it may recover. */
function isManagedByOperation(operation: Operation, name: string): boolean {
  if (operation.type === "Defragment" || operation.type === "Adopt") return false;
  return name === (operation.type === "Replace" ? operation.replacement : operation.member);
}

/** Migrates labels from older operators: adds the cluster UID to Pods, and removes the instance label from PVCs. */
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

function stepToHeal(view: View): Step | undefined {
  const { observation } = view;
  const { cluster, nowMs } = observation;
  const voters = view.members.filter(isVoter);
  const order = (one: MemberView) => (one.health === "Healthy" ? 2 : one.health === "Failed" ? 0 : 1);
  const candidates = voters
    .map((one) => ({ one, reason: reasonToReplace(view, one) }))
    .filter((each): each is { one: MemberView; reason: string } => each.reason !== undefined)
    .toSorted((a, b) => order(a.one) - order(b.one));
  const [first] = candidates;
  if (first === undefined) return undefined;
  const { one, reason } = first;
  if (view.voters.length === 1 && one.health !== "Healthy") {
    return wait(`cannot replace ${one.name}, the only voter: ${reason}`, "DataLost");
  }
  if (view.voters.length > 1 && !mayRemove(view, one)) {
    return wait(`cannot replace ${one.name} without losing quorum: ${reason}`, "NotSafe");
  }
  const count = (cluster.status?.replacedAt ?? []).filter((at) => isWithin(hourMs, at, nowMs)).length;
  const isRequested = one.member?.metadata.deletionTimestamp !== undefined;
  if (!isRequested && count >= cluster.spec.healing.maxReplacementsPerHour) {
    return wait(
      `not replacing ${one.name}: ${count} ${count === 1 ? "member was" : "members were"} replaced in the last hour (healing.maxReplacementsPerHour)`,
      "RateLimited",
    );
  }
  return (
    stepToWaitForRetry(view) ??
    begin(observation, {
      type: "Replace",
      member: one.name,
      // An existing learner is reused, because it may be left over from a Replace whose status.operation was lost.
      replacement: learnersOf(view)[0]?.name ?? newName(view, one.member?.spec.slot ?? 0),
      order: "LearnerFirst",
      reason,
    })
  );
}

const hourMs = 3_600_000;

function stepToUpdate(view: View): Step | undefined {
  const { spec } = view.observation.cluster;
  const outdated = view.members
    .filter((one) => one.pod !== undefined && one.pod.templateHash !== view.templateHash(one.name))
    .toSorted(
      (a, b) =>
        Number(a.health === "Healthy") - Number(b.health === "Healthy") ||
        Number(a.isLeader) - Number(b.isLeader),
    )[0];
  if (outdated?.pod === undefined || spec.updateStrategy.type === "OnDelete") return undefined;
  const incompatible = view.members.find((one) => one.exitReason === "UNKNOWN_ENTRY");
  if (incompatible !== undefined && incompatible.name !== outdated.name) {
    return wait(`rolling update is stopped: ${incompatible.name} exited with UNKNOWN_ENTRY`, "NotSafe");
  }
  const unhealthy = view.members.find((one) => one.health !== "Healthy" && one.name !== outdated.name);
  if (unhealthy !== undefined)
    return wait(`not updating ${outdated.name} while ${unhealthy.name} is not healthy: ${unhealthy.reason}`);
  const obstacle = podBlockerOf(view.observation, outdated.name);
  if (obstacle !== undefined) {
    return wait(`not updating ${outdated.name}: ${obstacle.message}`, obstacle.reason);
  }
  const tooLarge = checkNewQuotaFits(view.observation, outdated);
  if (tooLarge !== undefined) return tooLarge;
  if (!mayRestart(view, outdated)) return wait(`restarting ${outdated.name} would lose quorum`, "NotSafe");
  const { name, pod } = outdated;
  const reason = "its Pod does not match the spec";
  const replaced = act({ kind: "DeletePod", name, uid: pod.uid, isReplaced: true, why: reason });
  // A rejected Pod replacement is retried without an Update operation, unless leadership must be transferred first.
  const skipsOperation =
    rejectionOfStep(view, replaced) !== undefined && !mustTransferLeadership(view, outdated);
  return skipsOperation ? replaced : begin(view.observation, { type: "Update", member: name, reason });
}
