// Migrates from a running etcd cluster, the source. status.migration records each phase before its first step, and each step
// follows from the observation, so another operator can continue after a crash. New members join and leave by the usual
// operations. migration-start.ts has the steps before the first change. Tested by migration.long.test.ts and
// crash-safety.long.test.ts.
//
// Until the phase Removing, only the source's member list and leader are changed, and an abort undoes both.

import { must } from "../../../../node/common/lib.ts";
import { annotations, resources } from "../../../api/group.ts";
import type { MigrationSpec } from "../../../api/migration-spec.ts";
import type { Migration, SourceMember } from "../../../api/migration-status.ts";
import { isWithin, secondTime } from "../../../lib/time.ts";
import { isInPhase, isJoined, joinedPhases, migrationOf } from "../../../model/migration.ts";
import { peerUrlOf } from "../../../model/names.ts";
import { quorumOf } from "../../../model/quorum.ts";
import { awaitsHandOver } from "../../../render/aliases.ts";
import { act, begin, type Step, wait } from "../../base/decision.ts";
import {
  displayNameOf,
  hasLeft,
  isHealthyVoter,
  type MemberView,
  mayRemove,
  type View,
} from "../../base/view.ts";
import { reasonToReplace } from "../../members/decide/healing.ts";
import { blocksPromotion, learnersOf, stepToRollBackJoin } from "../../members/decide/joining.ts";
import { stepToMoveLeader } from "../../members/decide/leaving.ts";
import { stepToAdd, stepToCleanUp, withRemovalWarning } from "../../members/decide/scaling.ts";
import { finalChecksOf, ordinalOf } from "./migration-checks.ts";
import { hashCheckOf } from "./migration-hashes.ts";
import { setPhase, sourceRecordOf, stepOnFailedCheck, stepToDeleteCheckPod } from "./migration-start.ts";

/** The time allowed for kube-proxy to update its rules after a Service is taken over. */
const kubeProxySyncMs = 5_000;
/** How long clients may cache the DNS record of a removed member. The next removal waits this long. */
const dnsTtlMs = 30_000;
/** How long the deletion of a cluster waits for quorum if no new member has a Pod, as during a namespace deletion. */
const deletionTimeoutMs = 120_000;
const hourMs = 3_600_000;

/** Returns a phase change that takes precedence over everything else, including an operation in progress. */
export function stepToChangePhase(view: View): Step | undefined {
  const { observation, sources, members, hasQuorum } = view;
  const { cluster, memberList } = observation;
  const spec = migrationOf(cluster);
  const { clusterId, migration, operation } = cluster.status ?? {};
  if (spec === undefined || clusterId === undefined) return undefined;
  if (!isInPhase(cluster, ...joinedPhases)) {
    // The status was lost, and the cluster ID was recovered from the members.
    if (!hasQuorum) return undefined;
    const isOver = sources.length === 0 && members.every((one) => !hasMigrationUrl(view, one));
    return setPhase(observation, isOver ? "Completed" : "Joining", {
      clusterId,
      ...sourceRecordOf(observation, memberList),
    });
  }
  // A restore has replaced the migrated cluster with a new one, which ends the migration.
  if (migration?.clusterId !== clusterId) return setPhase(observation, "Completed");
  if (spec.goal !== "Abort" || !isInPhase(cluster, "Joining", "Paused")) return undefined;
  // If the user has removed the source's members manually, an abort would leave no cluster.
  if (!hasQuorum || sources.length === 0) return undefined;
  return operation === undefined ? setPhase(observation, "Aborting") : { kind: "Finish", isUndone: true };
}

/** Returns the next step of a cluster that is deleted while its members are part of the source. */
export function stepOfDeletion(view: View): Step {
  const { observation, hasQuorum, sources } = view;
  const { cluster, orphans = [], pods, nowMs } = observation;
  const { name, deletionTimestamp = "" } = cluster.metadata;
  const release = (why: string) => act({ kind: "ReleaseCluster", name, why });
  if (orphans.some(({ kind }) => kind === resources.member.kind)) return release("its members were orphaned");
  if (!hasQuorum && pods.length === 0 && !isWithin(deletionTimeoutMs, deletionTimestamp, nowMs)) {
    const message = "the migration was not aborted: the new members are gone, and the source has no quorum";
    return { ...release(message), warning: { reason: "MigrationNotAborted", message } };
  }
  const isConfirmed = isInPhase(cluster, "Removing", "Securing") || (hasQuorum && sources.length === 0);
  if (isConfirmed || !hasQuorum) {
    return wait(
      `the deletion is on hold, because the migration cannot be aborted ${isConfirmed ? "any more" : "without quorum"}. To keep ` +
        "the members, run kubectl delete --cascade=orphan and apply the manifest again. To delete them, although the " +
        `source may depend on them, annotate the cluster with ${annotations.forceDelete}=true`,
      "MigrationBlocked",
    );
  }
  if (cluster.status?.operation !== undefined) return { kind: "Finish", isUndone: true };
  return isInPhase(cluster, "Aborting")
    ? stepOfAborting(view, "the cluster is being deleted")
    : setPhase(observation, "Aborting");
}

/** Whether a restore must wait, because it would stop members that the source's quorum depends on. */
export function blocksRestore({ observation: { cluster } }: View): boolean {
  return isJoined(cluster) && isInPhase(cluster, "Joining", "Paused", "Aborting");
}

/** Returns the next step of a migration whose cluster has a quorum and no operation in progress. */
export function stepOfMigration(view: View, spec: MigrationSpec): Step {
  const migration = must(
    view.observation.cluster.status?.migration,
    "a migration with a quorum is on record",
  );
  const cleared = stepToDeleteCheckPod(view.observation);
  if (cleared !== undefined) return cleared;
  switch (migration.phase) {
    case "Aborting":
      return stepOfAborting(view, "spec.bootstrap.migrateFrom.goal is Abort");
    case "Removing":
      return stepOfRemoving(view, spec, migration);
    case "Securing":
      return stepToSwitchPeerUrls(view);
    default:
      return stepToRecordRemovals(view, migration) ?? stepOfJoining(view, spec, migration);
  }
}

function stepOfJoining(view: View, spec: MigrationSpec, { phase }: Migration): Step {
  const { observation, sources, members } = view;
  const joining = stepToJoin(view);
  const isConfirmed = spec.goal === "Complete" || sources.length === 0;
  if (phase === "Paused") {
    if (isConfirmed || (joining !== undefined && joining.kind !== "Wait"))
      return setPhase(observation, "Joining");
    const message = "the new members have joined: set spec.bootstrap.migrateFrom.goal to Complete or Abort";
    return joining ?? wait(message, "MigrationPaused");
  }
  const leading = members.some(isHealthyVoter) ? stepToTakeLeadership(view) : undefined;
  const next = joining ?? leading;
  if (next !== undefined) return next;
  const failed = isConfirmed ? finalChecksOf(observation, spec).find(({ passed }) => !passed) : undefined;
  if (failed !== undefined)
    return wait(`not removing the source's members: ${failed.message}`, "MigrationBlocked");
  const hashes = hashCheckOf(view);
  if (hashes === undefined)
    return {
      kind: "Wait",
      reason: "Waiting",
      message: "comparing the KV hashes of all members",
      needsComparison: true,
    };
  if (!hashes.passed) return stepOnFailedCheck(hashes);
  if (!isConfirmed) return setPhase(observation, "Paused");
  // The source may have gained or replaced members since the start.
  return setPhase(observation, "Removing", {
    members: sourceRecordOf(observation, observation.memberList).members,
  });
}

/** Returns the next step towards spec.replicas healthy new members, which are promoted as far as the goal allows. */
function stepToJoin(view: View): Step | undefined {
  const { observation, members, sources } = view;
  const { cluster, nowMs, memberList } = observation;
  const broken = stepToRemoveFailedMember(view);
  if (broken !== undefined) return broken;
  const [learner] = learnersOf(view);
  const isBlocked = learner?.health === "Healthy" && blocksPromotion(view);
  const unfinished =
    isBlocked && members.every(({ entry }) => entry !== undefined) ? undefined : stepToCleanUp(view);
  if (unfinished !== undefined && (!isBlocked || members.some(hasLeft))) return unfinished;
  const unhealthy = members.find(({ health, entry }) => entry !== undefined && health !== "Healthy");
  if (unhealthy !== undefined) return wait(`${unhealthy.name} is not healthy: ${unhealthy.reason}`);
  if (isBlocked || members.length >= cluster.spec.replicas) return undefined;
  const alarm = memberList?.alarms[0]?.alarm;
  if (alarm !== undefined)
    return wait(`not adding a member while the ${alarm} alarm is active`, "MigrationBlocked");
  const unreachable = sources.find((one) => !isHealthyVoter(one));
  if (unreachable !== undefined) {
    return wait(
      `not adding a member while ${displayNameOf(unreachable)} of the source is not a healthy voter`,
      "MigrationBlocked",
    );
  }
  const count = (cluster.status?.replacedAt ?? []).filter((at) => isWithin(hourMs, at, nowMs)).length;
  if (count > cluster.spec.healing.maxReplacementsPerHour) {
    return wait(
      `not adding a member: ${count} new members failed in the last hour (healing.maxReplacementsPerHour)`,
      "RateLimited",
    );
  }
  return stepToAdd(view);
}

/** Removes a failed new member before its replacement joins, because a failed member lowers the fault tolerance. */
function stepToRemoveFailedMember(view: View): Step | undefined {
  for (const one of view.members) {
    const reason = one.entry === undefined ? undefined : reasonToReplace(view, one);
    if (reason === undefined || !mayRemove(view, one)) continue;
    return begin(view.observation, { type: "Remove", member: one.name, reason });
  }
  return undefined;
}

function stepToTakeLeadership(view: View): Step | undefined {
  const leader = view.sources.find(({ isLeader }) => isLeader);
  return leader && stepToMoveLeader(view, leader, "the new members take over the leadership", view.members);
}

function stepOfAborting(view: View, why: string): Step {
  // Learners and unhealthy members are removed first.
  const [next] = view.members.toSorted((a, b) => Number(isHealthyVoter(a)) - Number(isHealthyVoter(b)));
  if (next === undefined) return setPhase(view.observation, "Aborted");
  const leader = view.members.find(({ isLeader }) => isLeader);
  if (leader !== undefined)
    return must(stepToMoveLeader(view, leader, why, view.sources), "the source has voters");
  if (!mayRemove(view, next)) return wait(`removing ${next.name} would lose quorum`, "QuorumAtRisk");
  return must(stepToRollBackJoin(view, next.name, why), "a member that is listed has something to remove");
}

function stepOfRemoving(view: View, spec: MigrationSpec, migration: Migration): Step {
  const { observation, sources } = view;
  const why = "spec.bootstrap.migrateFrom.goal is Complete";
  const handOver =
    stepToTakeServices(view, { isHeadless: false }) ??
    stepToRecordRemovals(view, migration) ??
    stepToScaleDown(view, spec, migration);
  if (handOver !== undefined) return handOver;
  // Source members that are not healthy voters are removed first, and the rest by descending StatefulSet ordinal.
  const rankOf = ({ entry }: MemberView) =>
    ordinalOf(spec.takeOver?.statefulSet ?? "", entry?.name ?? "") ?? 0;
  const [next] = sources.toSorted(
    (a, b) => Number(isHealthyVoter(a)) - Number(isHealthyVoter(b)) || rankOf(b) - rankOf(a),
  );
  if (next === undefined) return setPhase(observation, "Securing");
  const id = must(next.entry, "a member of the source is in the member list").id;
  const removal = act({
    kind: "RemoveMember",
    member: next.name,
    id,
    why: `${displayNameOf(next)} leaves: ${why}`,
  });
  if (!isHealthyVoter(next)) return removal;
  const joining = stepToJoin(view) ?? stepToTakeLeadership(view);
  if (joining !== undefined) return joining;
  if (view.healthyVoters - 1 - quorumOf(view.voters.length - 1) < (migration.faultTolerance ?? 0)) {
    return wait(
      `removing ${displayNameOf(next)} would lower the fault tolerance: raise spec.replicas`,
      "NotSafe",
    );
  }
  const { nowMs } = observation;
  const isSettling =
    isWithin(kubeProxySyncMs, migration.since, nowMs) ||
    migration.members?.some(({ leftAt }) => leftAt !== undefined && isWithin(dnsTtlMs, leftAt, nowMs)) ===
      true;
  return isSettling ? wait(`giving clients time to follow before ${displayNameOf(next)} leaves`) : removal;
}

/** Takes over the source's next Service. Headless Services come last, because its members use them for peer DNS. */
function stepToTakeServices(
  { observation }: View,
  { isHeadless }: { readonly isHeadless: boolean },
): Step | undefined {
  const alias = observation.cluster.spec.services.aliases?.find(
    (one) => awaitsHandOver(observation, one) && (isHeadless || one.ordinals === undefined),
  );
  const uid = alias && observation.objects[`Service/${alias.name}`]?.uid;
  if (alias === undefined || uid === undefined) return undefined;
  return act({
    kind: "TakeOverService",
    name: alias.name,
    uid,
    why: `takeOver.services names Service ${alias.name}`,
  });
}

function stepToRecordRemovals({ observation, sources }: View, migration: Migration): Step | undefined {
  const isGone = ({ peerUrls, leftAt }: SourceMember) =>
    leftAt === undefined && !sources.some(({ entry }) => peerUrls.includes(entry?.peerUrl ?? ""));
  if (migration.members?.some(isGone) !== true) return undefined;
  const leftAt = secondTime(observation.nowMs);
  const members = migration.members.map((one) => (isGone(one) ? { ...one, leftAt } : one));
  const step = { kind: "Migrate", migration: { ...migration, members } } as const;
  const names = migration.members.filter(isGone).map(({ name }) => name);
  return migration.phase === "Removing" ? step : withRemovalWarning(step, names);
}

/** Scales down the source's StatefulSet, before the start scripts of removed members try to rejoin. */
function stepToScaleDown(
  { observation: { source } }: View,
  { takeOver }: MigrationSpec,
  { members = [] }: Migration,
): Step | undefined {
  const [name, found] = [takeOver?.statefulSet, source?.statefulSet];
  if (
    name === undefined ||
    typeof found !== "object" ||
    found.deletesVolumes ||
    found.controller !== undefined
  )
    return undefined;
  const staying = members.filter(({ leftAt }) => leftAt === undefined);
  const replicas = Math.max(0, ...staying.map((one) => (ordinalOf(name, one.name) ?? found.replicas) + 1));
  if (found.replicas <= replicas) return undefined;
  return act({
    kind: "ScaleStatefulSet",
    name,
    uid: found.uid,
    replicas,
    why: "a member of the source has left",
  });
}

/** Switches members to their final peer URLs. They listen at both URLs, so no member has to restart. */
function stepToSwitchPeerUrls(view: View): Step {
  const { observation } = view;
  const handOver = stepToTakeServices(view, { isHeadless: true });
  if (handOver !== undefined) return handOver;
  const next = view.members.find((one) => hasMigrationUrl(view, one));
  if (next?.entry === undefined) return setPhase(observation, "Completed");
  const peerUrl = peerUrlOf(observation.cluster, next.name);
  const why = "peer traffic moves to the settings of spec.tls.peer";
  return act({ kind: "UpdatePeerUrl", member: next.name, id: next.entry.id, peerUrl, why });
}

function hasMigrationUrl({ observation: { cluster } }: View, { name, entry }: MemberView): boolean {
  return entry !== undefined && entry.peerUrl !== peerUrlOf(cluster, name);
}
