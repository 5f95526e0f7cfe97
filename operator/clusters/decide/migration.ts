// Migrates from a running etcd cluster, the source. status.migration records each phase before its first step, and each step
// follows from the observation, so another operator can continue after a crash. New members join and leave by the usual
// operations. migration-start.ts has the steps before the first change. Tested by migration.test.ts and crash-safety.test.ts.
//
// Until the phase Removing, only the source's member list and leader are changed, and an abort undoes both.
import { annotations, resources } from "../../api/group.ts";
import type { MigrationSpec } from "../../api/migration-spec.ts";
import type { Migration, SourceMember } from "../../api/migration-status.ts";
import { must } from "../../lib/assert.ts";
import { isWithin, secondTime } from "../../lib/time.ts";
import { isInPhase, isJoined, joinedPhases, migrationOf } from "../../model/migration.ts";
import { peerUrlOf } from "../../model/names.ts";
import { quorumOf } from "../../model/quorum.ts";
import { awaitsHandOver } from "../../render/aliases.ts";
import { act, begin, type Step, wait } from "./decision.ts";
import { reasonToReplace } from "./healing.ts";
import { holdsPromotion, learnersOf, stepToRollBackJoin } from "./joining.ts";
import { finalChecksOf, ordinalOf } from "./migration-checks.ts";
import { hashCheckOf } from "./migration-hashes.ts";
import { enter, sourceRecordOf, stepAtFailure, stepToDeleteCheckPod } from "./migration-start.ts";
import { stepToMoveLeader } from "./operations.ts";
import { stepToAdd, stepToCleanUp, withRemovalWarning } from "./scaling.ts";
import { hasLeft, isHealthyVoter, knownNameOf, type MemberView, mayRemove, type View } from "./view.ts";

/** kube-proxy needs a moment to follow a Service that was taken over. */
const serviceSettleMs = 5_000;
/** Clients may cache the address of a member's host name this long. They can use the other names meanwhile. */
const nameSettleMs = 30_000;
/** A deletion waits this long for quorum once no new member has a Pod, as in a namespace that is being deleted. */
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
    return enter(observation, isOver ? "Completed" : "Joining", {
      clusterId,
      ...sourceRecordOf(observation, memberList),
    });
  }
  // A restore has formed another cluster.
  if (migration?.clusterId !== clusterId) return enter(observation, "Completed");
  if (spec.goal !== "Abort" || !isInPhase(cluster, "Joining", "Paused")) return undefined;
  // If the user has removed the source's members manually, an abort would leave no cluster.
  if (!hasQuorum || sources.length === 0) return undefined;
  return operation === undefined ? enter(observation, "Aborting") : { kind: "Finish", isUndone: true };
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
    : enter(observation, "Aborting");
}

/** Whether a restore must wait, because it would stop members that the source's quorum depends on. */
export function holdsRestores({ observation: { cluster } }: View): boolean {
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
      return stepOfSecuring(view);
    default:
      return stepToRecordLeft(view, migration) ?? stepOfJoining(view, spec, migration);
  }
}

function stepOfJoining(view: View, spec: MigrationSpec, { phase }: Migration): Step {
  const { observation, sources, members } = view;
  const joining = stepToJoin(view);
  const isConfirmed = spec.goal === "Complete" || sources.length === 0;
  if (phase === "Paused") {
    if (isConfirmed || (joining !== undefined && joining.kind !== "Wait"))
      return enter(observation, "Joining");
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
  if (!hashes.passed) return stepAtFailure(hashes);
  if (!isConfirmed) return enter(observation, "Paused");
  // The source may have gained or replaced members since the start.
  return enter(observation, "Removing", {
    members: sourceRecordOf(observation, observation.memberList).members,
  });
}

/** Returns the next step until there are spec.replicas healthy new members, with as many promoted as is allowed. */
function stepToJoin(view: View): Step | undefined {
  const { observation, members, sources } = view;
  const { cluster, nowMs, memberList } = observation;
  const broken = stepToRemoveFailedMember(view);
  if (broken !== undefined) return broken;
  const [learner] = learnersOf(view);
  const isHeld = learner?.health === "Healthy" && holdsPromotion(view);
  const unfinished =
    isHeld && members.every(({ entry }) => entry !== undefined) ? undefined : stepToCleanUp(view);
  if (unfinished !== undefined && (!isHeld || members.some(hasLeft))) return unfinished;
  const unhealthy = members.find(({ health, entry }) => entry !== undefined && health !== "Healthy");
  if (unhealthy !== undefined) return wait(`${unhealthy.name} is not healthy: ${unhealthy.reason}`);
  if (isHeld || members.length >= cluster.spec.replicas) return undefined;
  const alarm = memberList?.alarms[0]?.alarm;
  if (alarm !== undefined)
    return wait(`not adding a member while the ${alarm} alarm is active`, "MigrationBlocked");
  const unreachable = sources.find((one) => !isHealthyVoter(one));
  if (unreachable !== undefined) {
    return wait(
      `not adding a member while ${knownNameOf(unreachable)} of the source is not a healthy voter`,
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

/** Removes a failed new member first, because it lowers the fault tolerance. Its replacement joins afterwards. */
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
  if (next === undefined) return enter(view.observation, "Aborted");
  const leader = view.members.find(({ isLeader }) => isLeader);
  if (leader !== undefined)
    return must(stepToMoveLeader(view, leader, why, view.sources), "the source has voters");
  if (!mayRemove(view, next)) return wait(`removing ${next.name} would lose quorum`, "NotSafe");
  return must(stepToRollBackJoin(view, next.name, why), "a member that is listed has something to remove");
}

function stepOfRemoving(view: View, spec: MigrationSpec, migration: Migration): Step {
  const { observation, sources } = view;
  const why = "spec.bootstrap.migrateFrom.goal is Complete";
  const handOver =
    stepToTakeServices(view, { isHeadless: false }) ??
    stepToRecordLeft(view, migration) ??
    stepToScaleDown(view, spec, migration);
  if (handOver !== undefined) return handOver;
  // Down or re-added members leave first, as they only lower fault tolerance. The rest leave by descending ordinal.
  const rankOf = ({ entry }: MemberView) =>
    ordinalOf(spec.takeOver?.statefulSet ?? "", entry?.name ?? "") ?? 0;
  const [next] = sources.toSorted(
    (a, b) => Number(isHealthyVoter(a)) - Number(isHealthyVoter(b)) || rankOf(b) - rankOf(a),
  );
  if (next === undefined) return enter(observation, "Securing");
  const id = must(next.entry, "a member of the source is in the member list").id;
  const removal = act({
    kind: "RemoveMember",
    member: next.name,
    id,
    why: `${knownNameOf(next)} leaves: ${why}`,
  });
  if (!isHealthyVoter(next)) return removal;
  const joining = stepToJoin(view) ?? stepToTakeLeadership(view);
  if (joining !== undefined) return joining;
  if (view.healthyVoters - 1 - quorumOf(view.voters.length - 1) < (migration.faultTolerance ?? 0)) {
    return wait(
      `removing ${knownNameOf(next)} would lower the fault tolerance: raise spec.replicas`,
      "NotSafe",
    );
  }
  const { nowMs } = observation;
  const isSettling =
    isWithin(serviceSettleMs, migration.since, nowMs) ||
    migration.members?.some(({ leftAt }) => leftAt !== undefined && isWithin(nameSettleMs, leftAt, nowMs)) ===
      true;
  return isSettling ? wait(`giving clients time to follow before ${knownNameOf(next)} leaves`) : removal;
}

/** The source's members find each other through the headless Services, so these are taken over last. */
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

function stepToRecordLeft({ observation, sources }: View, migration: Migration): Step | undefined {
  const isGone = ({ peerUrls, leftAt }: SourceMember) =>
    leftAt === undefined && !sources.some(({ entry }) => peerUrls.includes(entry?.peerUrl ?? ""));
  if (migration.members?.some(isGone) !== true) return undefined;
  const leftAt = secondTime(observation.nowMs);
  const members = migration.members.map((one) => (isGone(one) ? { ...one, leftAt } : one));
  const step = { kind: "Migrate", migration: { ...migration, members } } as const;
  const names = migration.members.filter(isGone).map(({ name }) => name);
  return migration.phase === "Removing" ? step : withRemovalWarning(step, names);
}

/** Stops the Pods of members that have left, before their start scripts try to rejoin. */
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
function stepOfSecuring(view: View): Step {
  const { observation } = view;
  const handOver = stepToTakeServices(view, { isHeadless: true });
  if (handOver !== undefined) return handOver;
  const next = view.members.find((one) => hasMigrationUrl(view, one));
  if (next?.entry === undefined) return enter(observation, "Completed");
  const peerUrl = peerUrlOf(observation.cluster, next.name);
  const why = "peer traffic moves to the settings of spec.tls.peer";
  return act({ kind: "UpdatePeerUrl", member: next.name, id: next.entry.id, peerUrl, why });
}

function hasMigrationUrl({ observation: { cluster } }: View, { name, entry }: MemberView): boolean {
  return entry !== undefined && entry.peerUrl !== peerUrlOf(cluster, name);
}
