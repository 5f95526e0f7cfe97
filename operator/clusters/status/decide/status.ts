// Computes the cluster's status for a decision. The status is written before the action runs, so the operation in
// progress is always recorded. The status also stays accurate while members are down.

import { plainLine } from "../../../../node/common/lib.ts";
import type { ClusterStatus, MemberStatus, OperationRecord } from "../../../api/cluster-status.ts";
import { labels } from "../../../api/group.ts";
import { isWithin, secondTime } from "../../../lib/time.ts";
import { explain } from "../../../model/advice.ts";
import { definedOf } from "../../../model/defined.ts";
import { isJoined, joinedPhases } from "../../../model/migration.ts";
import { clusterTokenOf } from "../../../model/names.ts";
import type { Cluster } from "../../../model/objects.ts";
import { parseOperation } from "../../../model/operation.ts";
import { revisionCeilingOf } from "../../../model/revisions.ts";
import { hasTls } from "../../../model/tls-names.ts";
import { accountsPlanOf } from "../../accounts/decide/accounts.ts";
import { bindingStatusOf, withBindingRecords } from "../../accounts/decide/bindings.ts";
import type { Decision, Step } from "../../base/decision.ts";
import { interruptionRecordOf, stageOf } from "../../base/outage.ts";
import {
  displayNameOf,
  findMember,
  isHealthyVoter,
  type MemberView,
  mayServe,
  quorumText,
  type View,
} from "../../base/view.ts";
import { bootstrapPhaseOf } from "../../bootstrap/decide/bootstrap.ts";
import { lineageRecordOf } from "../../bootstrap/decide/lineage.ts";
import { creationRecordOf } from "../../bootstrap/decide/record.ts";
import { restoredDataOf } from "../../bootstrap/decide/restored-data.ts";
import { isRequested } from "../../members/decide/healing.ts";
import { standingOf } from "../../members/decide/recreating.ts";
import { replacementPhaseOf } from "../../members/decide/replacing.ts";
import { retryRecordOf } from "../../members/decide/retries.ts";
import { migrationRecordOf } from "../../migration/decide/migration-start.ts";
import { aliasRecordOf } from "../../objects/decide/objects.ts";
import { restorePhaseOf } from "../../restore/decide/restoring.ts";
import { lossWarningOf } from "../../restore/decide/survivor.ts";
import { compactionRecordOf } from "../../storage/decide/history.ts";
import { quotaRecordOf } from "../../storage/decide/quota.ts";
import { needsClassChange, storageRecordOf } from "../../storage/decide/storage.ts";
import { certificatesReportOf } from "../../tls/decide/report.ts";
import { backupStatusOf } from "./backups.ts";
import { accessRecordOf } from "./client-access.ts";
import { conditionsOf } from "./conditions.ts";
import { eventsOf, restoreEventsOf } from "./events.ts";
import { memberStatusesOf } from "./member-status.ts";
import { lowestVersionsOf, releaseOf } from "./versions.ts";

const waitMs = 2_000;
/** Faster polling early in operations that start a member, because no watch event signals that the member is serving. */
const fastPoll = { waitMs: 200, windowMs: 60_000, types: ["Bootstrap", "Add", "Replace"] };
const idleRequeueMs = 10_000;
const hourMs = 3_600_000;
// The minimum interval between status writes that only change lastProbeTime.
const heartbeatIntervalMs = 60_000;

export function statusOf(
  view: View,
  step: Step,
  { reported, stored }: { readonly reported: Step; readonly stored: Cluster },
): Decision {
  const { cluster, nowMs } = view.observation;
  const before = cluster.status ?? {};
  const recorded = recordOf(view, step);
  const report = certificatesReportOf(view.observation);
  const accounts = accountsPlanOf(view.observation);
  const members = view.members.slice(0, 20).map((one) => memberStatusOf(view, one));
  const updated = view.members.filter(
    (one) => one.pod?.templateHash === view.templateHash(one.name) && !needsClassChange(view, one),
  ).length;
  const clusterToken =
    (step.kind === "RecordClusterId" ? step.clusterToken : undefined) ??
    before.clusterToken ??
    clusterTokenOf(cluster);
  const lineage = lineageRecordOf(view.observation, { ...recorded, clusterToken });
  const withoutConditions: ClusterStatus = {
    observedGeneration: cluster.metadata.generation ?? 0,
    replicas: view.members.length,
    readyReplicas: view.members.filter((one) => one.health === "Healthy").length,
    updatedReplicas: updated,
    ...(view.hasQuorum
      ? { votingMembers: view.voters.length, learners: view.learners.length, quorum: quorumText(view) }
      : recorded.clusterId === undefined
        ? {}
        : lastKnownQuorum(before, view)),
    selector: `${labels.cluster}=${cluster.metadata.name}`,
    operator: view.observation.settings.operator,
    clusterToken,
    stage: stageOf(view, recorded.clusterId),
    ...lineage,
    ...restoredDataOf(view.observation, { ...recorded, clusterToken }),
    ...storageRecordOf(view),
    ...quotaRecordOf(view, step),
    ...accessRecordOf(view, step),
    ...creationRecordOf(view.observation, step),
    ...aliasRecordOf(view),
    ...(view.leader === undefined ? {} : { leader: displayNameOf(view.leader).slice(0, 253) }),
    ...lowestVersionsOf(members, before),
    ...settledVersionOf(view, updated),
    ...probeTimeOf(before, nowMs),
    members,
    ...(report.certificates === undefined ? {} : { certificates: report.certificates }),
    ...recorded,
    ...migrationRecordOf(view, step),
    ...(before.secretCopies === undefined ? {} : { secretCopies: before.secretCopies }),
    ...backupStatusOf(view.observation, { ...recorded, ...lineage }),
    ...bindingStatusOf(view.observation),
    ...compactionRecordOf(view),
    ...plaintextMembersOf(view),
    ...(accounts.record === undefined ? {} : { accounts: accounts.record }),
  };
  const { conditions, causes } = conditionsOf(view, reported, withoutConditions, report);
  const status = { ...withoutConditions, conditions, ...(causes.length > 0 && { causes }) };
  return {
    status,
    members: memberStatusesOf(view.observation, status),
    events: [...eventsOf(stored, status, step), ...restoreEventsOf(view.observation, stored, status)],
    action: step.kind === "Act" ? step.action : undefined,
    step,
    accounts: withBindingRecords(view.observation, accounts.reports),
    requeueAfterMs: step.kind === "Idle" ? idleRequeueMs : step.kind === "Wait" ? waitMsOf(view, step) : 0,
  };
}

/** Returns the part of the status that must not be lost, such as the cluster ID, the operation and the replacement history. */
function recordOf(view: View, step: Step): Partial<ClusterStatus> {
  const { cluster, nowMs } = view.observation;
  const before = cluster.status ?? {};
  const clusterId = clusterIdOf(before, step);
  const operation =
    step.kind === "Begin" || step.kind === "UpdateOperation"
      ? step.operation
      : step.kind === "Finish" || (step.kind === "RejectRestore" && step.uid === before.operation?.runUid)
        ? undefined
        : before.operation && withMessage(before.operation, step);
  const begun = step.kind === "Begin" ? step.operation.type : undefined;
  const assignsName = begun === "Bootstrap" || begun === "Add" || begun === "Replace" || begun === "Restore";
  const defragmentedAt = begun === "Defragment" ? secondTime(nowMs) : before.defragmentedAt;
  const replacedAt = [...new Set([...(before.replacedAt ?? []), ...healingTimeOf(view, step)])]
    .filter((at) => isWithin(hourMs, at, nowMs))
    .slice(-20);
  const lastRestore = lastRestoreOf(view, step);
  const isRolledBack =
    step.kind === "Finish" && before.operation?.type === "Restore" && before.operation.isAbandoned;
  const revisionCeiling = revisionCeilingOf(view.observation);
  return {
    ...definedOf({
      clusterId,
      operation: operation && withPhase(view, operation),
      defragmentedAt,
      lastRestore,
      rolledBackAt: isRolledBack ? secondTime(nowMs) : before.rolledBackAt,
      revisionCeiling,
      restored: before.restored,
    }),
    incarnations: (before.incarnations ?? 0) + (assignsName ? 1 : 0),
    ...(replacedAt.length === 0 ? {} : { replacedAt }),
    ...retryRecordOf(view, step),
    ...interruptionRecordOf(view.observation),
  };
}

/** Returns status.clusterId after the step. A migration sets the source's ID when it joins, and clears it on abort. */
function clusterIdOf({ clusterId }: ClusterStatus, step: Step): string | undefined {
  if (step.kind === "RecordClusterId") return step.clusterId;
  if (step.kind !== "Migrate" || step.migration.phase === "Completed") return clusterId;
  return joinedPhases.includes(step.migration.phase) ? step.migration.clusterId : undefined;
}

/** Returns the start time of an automatic replacement once its step removes the old member. Attempts that fail do not count. */
function healingTimeOf(view: View, step: Step): readonly string[] {
  const { cluster } = view.observation;
  const { operation } = cluster.status ?? {};
  const isRemoval =
    step.kind === "Act" && step.action.kind === "RemoveMember" && step.action.member === operation?.member;
  const old = isRemoval ? findMember(view, operation?.member) : undefined;
  if (operation === undefined || old === undefined) return [];
  // A migration replaces a failed member by removing it first.
  if (operation.type === "Remove" && isJoined(cluster)) return [operation.startedAt];
  const hasFailed = !mayServe(old) && !old.isFenced && operation.makesRoom !== true;
  return operation.type === "Replace" && !isRequested(old) && hasFailed ? [operation.startedAt] : [];
}

function plaintextMembersOf({ observation, members }: View): Pick<ClusterStatus, "plaintextMembers"> {
  const plaintext = members.filter(({ pod }) => pod?.isPlaintext === true).map(({ name }) => name);
  return hasTls(observation.cluster, "client") && plaintext.length > 0
    ? { plaintextMembers: plaintext.slice(0, 20) }
    : {};
}

function lastRestoreOf({ observation }: View, step: Step): ClusterStatus["lastRestore"] {
  const { cluster, nowMs } = observation;
  const { operation, lastRestore: before } = cluster.status ?? {};
  const completedAt = secondTime(nowMs);
  if (step.kind === "RejectRestore") {
    const { name, uid, message: refusal } = step;
    return { name, uid, completedAt, refusal, ...(before?.createdAt && { createdAt: before.createdAt }) };
  }
  if (step.kind === "Finish" && operation?.runUid !== undefined && operation.isAbandoned !== true) {
    const { run: name = "", runUid: uid, startedAt, runCreatedAt: createdAt = startedAt } = operation;
    return { name, uid, completedAt, createdAt, ...definedOf({ warning: lossWarningOf(operation) }) };
  }
  return before;
}

function withMessage(operation: OperationRecord, step: Step) {
  const { message: _, isPreparing, ...rest } = operation;
  return {
    ...rest,
    ...(isPreparing === true && !endsPreparation(operation, step) ? { isPreparing } : {}),
    ...(step.kind === "Wait" ? { message: plainLine(explain(step)).slice(0, 1_024) } : {}),
  };
}

/** Adds the phase, for users. Without quorum, that of a replacement is unknown and stays as it was. */
function withPhase(view: View, record: OperationRecord): OperationRecord {
  const operation = parseOperation(record);
  if (operation.type === "Bootstrap") return { ...record, phase: bootstrapPhaseOf(view, operation) };
  if (operation.type === "Restore") return { ...record, phase: restorePhaseOf(view, operation) };
  const isKnown = operation.type === "Replace" && view.hasQuorum;
  return isKnown ? { ...record, phase: replacementPhaseOf(view, operation) } : record;
}

/** Whether this step stops the old members, which then stay down, or starts a member of a new cluster. */
function endsPreparation({ type, member }: OperationRecord, step: Step): boolean {
  if (step.kind !== "Act") return false;
  const { action } = step;
  return (
    action.kind === "DeletePods" ||
    (action.kind === "CreatePod" && (action.member === member || type === "Bootstrap"))
  );
}

function memberStatusOf(view: View, one: MemberView): MemberStatus {
  const { probe, entry, nodeName } = one;
  const before = view.observation.cluster.status?.members?.find((each) => each.name === one.name);
  const id = probe?.memberId ?? entry?.id ?? before?.id;
  const role =
    entry === undefined ? undefined : entry.isLearner ? "Learner" : one.isLeader ? "Leader" : "Follower";
  const alarms = (view.observation.memberList?.alarms ?? [])
    .filter((each) => each.memberId === id)
    .map((each) => each.alarm)
    .toSorted();
  const release = releaseOf(view, one);
  // The last known revision is kept while the member is down, in case a restore uses its volume.
  const revision =
    probe?.revision === undefined ? before?.revision : debounced(before?.revision, probe.revision);
  return {
    name: one.name,
    standing: standingOf(view, one),
    health: one.health,
    since: secondTime(one.sinceMs),
    ...definedOf({ id, nodeName, role, release, revision, cause: one.cause } as const),
    ...(one.reason === "" ? {} : { reason: plainLine(one.reason).slice(0, 256) }),
    // Sizes and indexes change constantly, so the status shows approximate values.
    ...(probe && { version: probe.version, ...memberStatsOf(view, before, probe) }),
    ...(alarms.length === 0 ? {} : { alarms }),
  };
}

/**
 * Returns a member's sizes and indexes. Small changes are ignored, so that a busy cluster does not cause constant
 * status writes. Without quorum the index is exact, because a user may need it to choose the member to restore from.
 */
function memberStatsOf(
  { hasQuorum, observation }: View,
  before: MemberStatus | undefined,
  probe: NonNullable<MemberView["probe"]>,
): Pick<
  MemberStatus,
  "dbSizeBytes" | "dbInUseBytes" | "raftIndex" | "lastLogTerm" | "lastLogIndex" | "seenAt"
> {
  const seen = {
    dbSizeBytes: debounced(before?.dbSizeBytes, probe.dbSizeBytes),
    dbInUseBytes: debounced(before?.dbInUseBytes, probe.dbInUseBytes),
    raftIndex: hasQuorum ? debounced(before?.raftIndex, probe.raftIndex) : probe.raftIndex,
    ...(probe.lastLog === undefined || hasQuorum
      ? {}
      : { lastLogTerm: probe.lastLog.term, lastLogIndex: probe.lastLog.index }),
  };
  const isSame =
    before?.seenAt !== undefined &&
    before.dbSizeBytes === seen.dbSizeBytes &&
    before.dbInUseBytes === seen.dbInUseBytes &&
    before.raftIndex === seen.raftIndex &&
    before.lastLogTerm === seen.lastLogTerm &&
    before.lastLogIndex === seen.lastLogIndex;
  return { ...seen, seenAt: isSame ? before.seenAt : secondTime(observation.nowMs) };
}

function debounced(old: number | undefined, now: number): number {
  return old !== undefined && Math.abs(now - old) <= Math.max(1_000, old * 0.1) ? old : now;
}

function lastKnownQuorum(before: ClusterStatus, view: View): Partial<ClusterStatus> {
  if (before.votingMembers === undefined) return {};
  const needed = Math.floor(before.votingMembers / 2) + 1;
  const responding = view.members.filter((one) => one.probe !== undefined && !one.probe.isLearner).length;
  return {
    votingMembers: before.votingMembers,
    ...(before.learners === undefined ? {} : { learners: before.learners }),
    quorum: `${Math.min(responding, needed - 1)}/${needed} (+0)`,
  };
}

function settledVersionOf({ observation, members }: View, updated: number): Partial<ClusterStatus> {
  const { spec, status } = observation.cluster;
  const isSettled = updated > 0 && updated === members.length && members.every(isHealthyVoter);
  const settledVersion = isSettled ? spec.version : status?.settledVersion;
  return settledVersion === undefined ? {} : { settledVersion };
}

function probeTimeOf(before: ClusterStatus, nowMs: number): Partial<ClusterStatus> {
  const last = before.lastProbeTime;
  if (last !== undefined && isWithin(heartbeatIntervalMs, last, nowMs)) return { lastProbeTime: last };
  return { lastProbeTime: secondTime(nowMs) };
}

function waitMsOf(
  { observation: { cluster, nowMs } }: View,
  { reason }: Step & { readonly kind: "Wait" },
): number {
  if (reason === "MigrationPaused") return idleRequeueMs;
  const { type = "", startedAt = "" } = cluster.status?.operation ?? {};
  return fastPoll.types.includes(type) && isWithin(fastPoll.windowMs, startedAt, nowMs)
    ? fastPoll.waitMs
    : waitMs;
}
