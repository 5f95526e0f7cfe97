// Derives problems from a cluster's status, each with its cause and advice. Pure: the unit tests use the statuses that
// the operator's decision logic writes.

import { alarmEffects, alerts } from "../../../node/common/alerts.ts";
import type { MemberStatus } from "../../api/cluster-status.ts";
import { secondTime } from "../../lib/time.ts";
import { adviceOn, adviceOnReason } from "../../model/advice.ts";
import { causeOf } from "../../model/causes.ts";
import { remedies } from "../../model/exits.ts";
import { isInPhase, isJoined, migrationOf } from "../../model/migration.ts";
import type { Cluster } from "../../model/objects.ts";
import { quorumOf } from "../../model/quorum.ts";
import { tooOldConditionOf } from "../../model/releases.ts";
import { compactsNearQuota } from "../../render/member-env.ts";
import { adviceSentenceOf, bytesText, countText, durationText, sentenceOf, timeText } from "../text.ts";
import { backupProblems } from "./backup-problems.ts";
import {
  commandText,
  conditionOf,
  notice,
  type Problem,
  quotaBytesOf,
  type StatusFacts,
  warning,
} from "./facts.ts";

/** The age at which `lastProbeTime` indicates that the operator is down. The operator updates it every minute. */
const probeAgeMsMax = 3 * 60_000;
/** The factor by which the real database size may exceed the size in the status, which is updated lazily. */
const staleSizeFactor = 1.1;
/** How long before a certificate expires a notice is shown. It precedes the warning, as renewal can take a while. */
const certificateNoticeMs = 14 * 86_400_000;
/** The reasons of the Available condition that explain why members are down and the operator waits. */
const outages = ["QuorumLost", "MembersUnreachable", "LoginRefused", "Hibernated"];
const cutOffAdvice = `If this lasts, ${adviceOn({ code: "CutOff" })}.`;
const severities = ["Critical", "Warning", "Notice"];

/** Returns the problems, the most severe first. */
export function problemsOf(facts: StatusFacts): readonly Problem[] {
  const tooOld = tooOldConditionOf(facts.cluster);
  // The rest of the status is outdated, and the operator would do nothing that the other advice promises.
  if (tooOld !== undefined) {
    const advice =
      "Until then, the members are neither healed nor checked, and no scheduled snapshot is taken.";
    return [warning(tooOld.reason, tooOld.message, advice)];
  }
  const finders = [
    ...[operatorProblems, availabilityProblems, memberProblems, sourceProblems, progressProblems],
    ...[quotaProblems, backupProblems, certificateProblems, conditionProblems],
  ];
  return finders
    .flatMap((find) => [...find(facts)])
    .sort((a, b) => severities.indexOf(a.severity) - severities.indexOf(b.severity));
}

function* operatorProblems({ cluster, nowMs }: StatusFacts): Generator<Problem> {
  const probedAt = cluster.status?.lastProbeTime;
  if (probedAt === undefined || nowMs - Date.parse(probedAt) > probeAgeMsMax) {
    const cause =
      probedAt === undefined
        ? "No operator has seen this cluster yet"
        : `The operator last probed the members at ${timeText(probedAt, nowMs)}, so this page may be outdated`;
    const advice = [
      'Check the operator with "kubectl get pods -A -l app.kubernetes.io/component=operator".',
      `If its chart value scope.namespaces is set, it must include ${cluster.metadata.namespace}.`,
    ];
    yield warning("OperatorSilent", cause, ...advice);
  }
  if (cluster.spec.paused) {
    const cause = "The operator neither heals nor updates this cluster, because spec.paused is set";
    yield notice("Paused", cause, "Set spec.paused to false.");
  }
}

function* availabilityProblems(facts: StatusFacts): Generator<Problem> {
  const { cluster } = facts;
  const { status, reason, message } = conditionOf(cluster, "Available") ?? {};
  const { operation, readyReplicas } = cluster.status ?? {};
  // Members that are shutting down may still have a quorum.
  if (operation?.type === "Restore" && !operation.isPreparing && (status === "False" || !readyReplicas)) {
    const cause = `The cluster is unavailable while EtcdLikeRestore ${operation.run} replaces its data`;
    const isStuck = causeOf(cluster, "Progressing")?.code === "PodNotDeleted";
    const advice = isStuck
      ? [sentenceOf(operation.message ?? "")]
      : waitAdvice(cluster, "the restore to finish");
    yield { code: "Restoring", severity: "Critical", cause, advice };
    return;
  }
  if (reason === "MembersUnreachable") {
    const cause = sentenceOf(causeOf(cluster, "Available")?.message ?? message ?? reason);
    yield warning(reason, `${cause}. Until it can, it neither heals nor updates them`, cutOffAdvice);
  }
  if (status === "True" || reason === undefined || reason === "MembersUnreachable") return;
  // During a migration, the cluster has no members until they join the source cluster.
  if (reason === "Bootstrapping" && migrationOf(cluster) !== undefined) return;
  if (reason === "QuorumLost") {
    yield lostQuorum(facts);
    return;
  }
  const advice: Readonly<Record<string, readonly string[]>> = {
    Hibernated: ["Raise spec.replicas to start the members again."],
    Bootstrapping: waitAdvice(cluster, "the first member"),
    Restarting: waitAdvice(cluster, "the members"),
    LoginRefused: ["Put the password of a user with the root role into the Secret that the cause names."],
    AlarmNoSpace: [
      ...spaceAdvice(cluster),
      `A defragmentation that frees enough space disarms the alarm. Otherwise run ${commandText(cluster, "etcdctl", "-- alarm disarm")} afterwards.`,
    ],
    AlarmCorrupt: [
      "The operator replaces a member whose data differs from a majority's, and then disarms the alarm.",
    ],
  };
  const severity = ["Hibernated", "Bootstrapping", "Restarting"].includes(reason)
    ? "Notice"
    : reason === "LoginRefused"
      ? "Warning"
      : "Critical";
  const details: Readonly<Record<string, string>> = {
    AlarmNoSpace: `. ${usageText(cluster)}. Until the alarm is disarmed, the cluster ${alarmEffects["NOSPACE"]}`,
    AlarmCorrupt: `. Until the alarm is disarmed, the cluster ${alarmEffects["CORRUPT"]}`,
  };
  const cause = sentenceOf(message ?? reason) + (details[reason] ?? "");
  yield { code: reason, severity, cause, advice: advice[reason] ?? [] };
}

/** Advises waiting, unless the operator is stuck. In that case, `progressProblems` reports the remedy. */
function waitAdvice(cluster: Cluster, awaited: string): readonly string[] {
  return conditionOf(cluster, "Progressing")?.status === "False" ? [] : [`Wait for ${awaited}.`];
}

function lostQuorum({ cluster, nodeProblems, listErrors }: StatusFacts): Problem {
  const { members = [], votingMembers = members.length, lastBackup, archive } = cluster.status ?? {};
  const down = members.filter(({ health }) => health !== "Healthy" && health !== "Lagging");
  const why = down.map((one) => `${one.name} (${nodeText(one, nodeProblems) ?? one.reason})`).join(", ");
  const needed = `${quorumOf(votingMembers)} of ${countText(votingMembers, "voter")} are needed`;
  const sources = [
    ...(down.length < members.length
      ? [`${commandText(cluster, "restore", "--survivor")} keeps the data of a surviving member.`]
      : []),
    ...((lastBackup ?? archive?.lastRecoverableTime)
      ? [`${commandText(cluster, "restore", "--latest")} restores the newest backup.`]
      : []),
  ];
  const hasSource = isJoined(cluster) && cluster.status?.migration?.members?.some(({ leftAt }) => !leftAt);
  const steps = down.map((one) =>
    nodeText(one, nodeProblems) !== undefined || (listErrors.has("nodes") && one.health !== "Failed")
      ? "Bring back the nodes and volumes of these members. The cluster then recovers by itself."
      : diagnosisOf(cluster, one),
  );
  if (hasSource) steps.push("Bring back the source's members that are down, since they vote too.");
  if (steps.length === 0) steps.push("Check the network and the NetworkPolicies between the members' Pods.");
  const none = hasSource ? "members of the source are missing" : "the members cannot reach each other";
  return {
    code: "QuorumLost",
    severity: "Critical",
    cause: `Quorum is lost, so the cluster rejects writes: ${needed}, and ${down.length === 0 ? none : `these are down: ${why}`}`,
    advice: [
      "Do not delete any PVC: each may hold the last copy of an acknowledged write.",
      ...new Set(steps),
      // The operator does not restore while the source cluster's quorum depends on the new members.
      ...(isJoined(cluster) && !isInPhase(cluster, "Removing", "Securing") ? [] : sources).map((text, i) =>
        i === 0 ? `If they are lost for good, ${text}` : `Alternatively, ${text}`,
      ),
    ],
  };
}

function nodeText({ nodeName = "" }: MemberStatus, nodes: StatusFacts["nodeProblems"]): string | undefined {
  return nodes.has(nodeName) ? `its node ${nodeName} ${nodes.get(nodeName)}` : undefined;
}

function* memberProblems({ cluster, nodeProblems, nowMs }: StatusFacts): Generator<Problem> {
  const { members = [], operation } = cluster.status ?? {};
  const { reason: availability = "" } = conditionOf(cluster, "Available") ?? {};
  if ([...outages, "Bootstrapping", "Restarting"].includes(availability)) return;
  if (operation?.type === "Restore" && !operation.isPreparing) return;
  for (const member of members) {
    const { name, health } = member;
    const node = nodeText(member, nodeProblems);
    // The operator is starting or restarting this member. If that gets stuck, the Progressing condition reports it.
    const isExpected = name === (operation?.type === "Replace" ? operation.replacement : operation?.member);
    if (health === "Healthy" || (isExpected && health !== "Failed" && node === undefined)) continue;
    // An aborted migration has removed this member from the member list.
    if (member.role === undefined && isInPhase(cluster, "Aborting")) continue;
    yield problemOfMember(cluster, member, node, nowMs);
  }
}

/** Explains a member that is not healthy. `node` is the problem of its node, if that has one. */
function problemOfMember(
  cluster: Cluster,
  member: MemberStatus,
  node: string | undefined,
  nowMs: number,
): Problem {
  const { name, health, reason, since } = member;
  if (health === "Fenced") {
    const advice = `Start it again with ${commandText(cluster, "unfence", name)}.`;
    return warning("MemberFenced", `Member ${name} is fenced. ${toleranceText(cluster)}`, advice);
  }
  if (node === undefined && member.cause === "CutOff")
    return warning("MemberUnreachable", `Member ${name} may be serving: ${reason}`, cutOffAdvice);
  const why = node === undefined ? reason : `${node} (${reason})`;
  const cause = `Member ${name} has been down for ${durationText(nowMs - Date.parse(since))}: ${why}. ${toleranceText(cluster)}`;
  const isRecreated =
    health === "Stopped" && !cluster.spec.paused && !isPastGracePeriod(cluster, name, nowMs);
  if (node === undefined && isRecreated)
    return warning("MemberDown", cause, "The operator recreates its Pod.");
  const back = node?.endsWith("is not ready") ? [`Bring node ${member.nodeName} back.`] : [];
  const first = node === undefined ? [diagnosisOf(cluster, member)] : back;
  return warning("MemberDown", cause, ...first, ...healingAdvice(cluster, member, nowMs));
}

/** Returns troubleshooting advice for an unhealthy member on a healthy node: check its Pod, or read its log. */
function diagnosisOf(cluster: Cluster, { name, health, cause }: MemberStatus): string {
  if (cause === "DISK_FULL")
    return "Raise spec.storage.size. The operator does not replace a member whose disk is full.";
  if (cause === "NoPod") return `${commandText(cluster, "logs", "--operator")} shows why ${name} has no Pod.`;
  if (health === "Stopped" || (health === "Starting" && cause !== "NoResponse" && cause !== "LoginRefused"))
    return `Check its Pod with "kubectl describe pod ${name} -n ${cluster.metadata.namespace}".`;
  return `Read its log with ${commandText(cluster, "logs", "--member", name)}; add --previous if it has restarted.`;
}

/** Reports a failed member of a migration's source, inferred from a degraded quorum with all new voters healthy. */
function* sourceProblems({ cluster }: StatusFacts): Generator<Problem> {
  const isNewMemberDown = cluster.status?.members?.some(
    ({ role, health }) => role !== "Learner" && role && health !== "Healthy",
  );
  if (!isJoined(cluster) || isNewMemberDown || conditionOf(cluster, "Available")?.reason !== "QuorumDegraded")
    return;
  const cause = `A member of the source is down. ${toleranceText(cluster)}`;
  yield warning("SourceMemberDown", cause, "Check the source's Pods or hosts.");
}

function toleranceText({ status }: Cluster): string {
  // The CRD documents this format, and no other field counts the healthy members of a migration's source.
  const spare = Number(/\(\+(\d+)\)/.exec(status?.quorum ?? "")?.[1] ?? 0);
  return spare === 0
    ? "One more failure would break quorum"
    : `The cluster tolerates ${countText(spare, "more failure")}`;
}

function healingAdvice(
  cluster: Cluster,
  { name, cause, since }: MemberStatus,
  nowMs: number,
): readonly string[] {
  const { metadata, spec, status } = cluster;
  if (status?.operation?.type === "Replace" && status.operation.member === name)
    return [`The operator is replacing it with ${status.operation.replacement}.`];
  if (spec.paused || cause === "DISK_FULL") return [];
  const remedy = Object.entries(remedies).find(([exit]) => exit === cause)?.[1];
  if (remedy === "Report") return [`The operator does not replace a member that exited with ${cause}.`];
  if (remedy !== undefined) return ["The operator replaces it, and keeps its PVC."];
  const { replaceAfterSeconds, maintenanceSeconds } = spec.healing;
  const isCordoned = cause === "NodeCordoned" && maintenanceSeconds > replaceAfterSeconds;
  const due = (seconds: number) => timeText(secondTime(Date.parse(since) + seconds * 1000), nowMs);
  const ifDrained = isCordoned ? `, or after ${due(maintenanceSeconds)} if its node was drained` : "";
  return [
    `Unless it recovers, the operator replaces it after ${due(replaceAfterSeconds)}${ifDrained}.`,
    `To replace it now, run "kubectl delete elm ${name} -n ${metadata.namespace} --wait=false".`,
  ];
}

/** Reports a blocked rolling update, and any other operation that needs manual intervention. */
function* progressProblems({ cluster }: StatusFacts): Generator<Problem> {
  const { spec, status: { members = [], updatedReplicas = 0, operation } = {} } = cluster;
  const { status, reason = "Idle", message: text = "" } = conditionOf(cluster, "Progressing") ?? {};
  const cause = causeOf(cluster, "Progressing");
  const { message = text, advice: known = adviceOnReason(reason) } = cause ?? {};
  const { reason: availability = "" } = conditionOf(cluster, "Available") ?? {};
  if (outages.includes(availability) && operation?.type !== "Restore") return;
  if (reason === "MigrationPaused") {
    yield notice(reason, sentenceOf(message));
    return;
  }
  const isStuck = status === "False" && reason !== "Idle";
  const remedy =
    known !== undefined
      ? adviceSentenceOf(known)
      : `${commandText(cluster, "logs", "--operator")} shows what the operator has tried.`;
  // A member without a Pod counts as outdated, although no update is due. A migration postpones updates.
  const running = members.filter(({ health }) => health !== "Stopped" && health !== "Fenced");
  const outdated = migrationOf(cluster) === undefined ? running.length - updatedReplicas : 0;
  const progress = `The rolling update is waiting, with ${updatedReplicas} of ${countText(members.length, "member")} up to date`;
  const waiting = (why: string, advice: string) => warning("UpdateWaiting", `${progress}: ${why}`, advice);
  const blocker = members.find(
    ({ name, health }) => health !== "Healthy" && cause?.code === "MemberNotHealthy" && cause.member === name,
  );
  if (outdated > 0 && spec.paused) yield waiting("spec.paused is set", "Set spec.paused to false.");
  else if (outdated > 0 && spec.updateStrategy.type === "OnDelete" && !isStuck)
    yield waiting(
      "spec.updateStrategy.type is OnDelete",
      "Delete the outdated Pods one at a time, the leader's last.",
    );
  else if (outdated > 0 && blocker !== undefined) {
    const step =
      blocker.health === "Fenced"
        ? `Run ${commandText(cluster, "unfence", blocker.name)}`
        : `Bring ${blocker.name} back`;
    yield waiting(message, `${step}. The update continues once all members are healthy.`);
  } else if (isStuck && (operation === undefined ? outdated > 0 : operation.type === "Update"))
    yield waiting(message, remedy);
  else if (isStuck) yield warning(reason, `The operator cannot continue: ${message}`, remedy);
}

function largestDbOf({ status }: Cluster): { readonly sizeBytes: number; readonly inUseBytes: number } {
  const [largest] = (status?.members ?? []).toSorted((a, b) => (b.dbSizeBytes ?? 0) - (a.dbSizeBytes ?? 0));
  return { sizeBytes: largest?.dbSizeBytes ?? 0, inUseBytes: largest?.dbInUseBytes ?? 0 };
}

function usageText(cluster: Cluster): string {
  const [{ sizeBytes }, quotaBytes] = [largestDbOf(cluster), quotaBytesOf(cluster)];
  return `The database takes ${bytesText(sizeBytes)}, ${Math.round((100 * sizeBytes) / quotaBytes)}% of its quota of ${bytesText(quotaBytes)}`;
}

function spaceAdvice(cluster: Cluster): readonly string[] {
  const { sizeBytes, inUseBytes } = largestDbOf(cluster);
  const { autoCompaction, quotaBackendBytes } = cluster.spec.options;
  const isCompacted =
    autoCompaction !== undefined || conditionOf(cluster, "HistoryCompacted")?.reason === "Compacted";
  return [
    ...(inUseBytes < sizeBytes * 0.8
      ? [`Create an EtcdLikeDefrag, which frees about ${bytesText(sizeBytes - inUseBytes)}.`]
      : []),
    ...(isCompacted ? [] : ["Set spec.options.autoCompaction, unless a client compacts the key history."]),
    `Find the largest prefixes with ${commandText(cluster, "console")}, and delete what you do not need.`,
    quotaBackendBytes === undefined
      ? "To raise the quota, raise spec.storage.size, or set spec.options.quotaBackendBytes."
      : "To raise the quota, raise spec.options.quotaBackendBytes, and spec.storage.size if necessary.",
  ];
}

function* quotaProblems({ cluster }: StatusFacts): Generator<Problem> {
  const { threshold, explanation } = alerts.DatabaseNearQuota;
  const { sizeBytes, inUseBytes } = largestDbOf(cluster);
  const share = sizeBytes / quotaBytesOf(cluster);
  if (share * staleSizeFactor <= threshold || conditionOf(cluster, "Available")?.reason === "AlarmNoSpace")
    return;
  const cause = `${usageText(cluster)}. ${explanation.slice(0, -1)}`;
  const countedShare = compactsNearQuota(cluster) ? inUseBytes / quotaBytesOf(cluster) : share;
  yield (countedShare > threshold ? warning : notice)("NearQuota", cause, ...spaceAdvice(cluster));
}

function* certificateProblems({ cluster, nowMs }: StatusFacts): Generator<Problem> {
  for (const { plane, source, expiresAt } of cluster.status?.certificates ?? []) {
    const renewalMs =
      source === "Auto" ? cluster.spec.tls.rotation.renewBeforeSeconds * 1000 : Number.POSITIVE_INFINITY;
    const leftMs = Date.parse(expiresAt ?? "") - nowMs;
    if (expiresAt === undefined || leftMs > Math.min(certificateNoticeMs, renewalMs)) continue;
    const name = cluster.spec.tls[plane === "Peer" ? "peer" : "client"].secretName;
    const advice =
      source === "Auto"
        ? `The operator should have renewed them. Check ${commandText(cluster, "logs", "--operator")}.`
        : `Renew the certificate in Secret ${name}.`;
    const cause = `${plane} certificates are valid until ${timeText(expiresAt, nowMs)}`;
    const severity = leftMs < 1000 * alerts.CertificateExpires.threshold ? "Warning" : "Notice";
    yield { code: "CertificateExpiring", severity, cause, advice: [advice] };
  }
}

/** Advice by condition type, shown when the condition is False. Reasons listed after the advice are not reported. */
const otherConditions: Readonly<Record<string, readonly [advice: string, ...benign: string[]]>> = {
  CertificatesReady: ["Follow the steps in the cause, or correct the Secret that it names.", "Issuing"],
  AuthReady: ["Correct the Secret with root's password.", "Changing", "Disabled", "LoginRefused", "Unknown"],
  VersionsCompatible: ["Upgrade the operator."],
  SpecPlausible: ["Correct the field that the cause names."],
  StorageReady: [
    "Check the PVCs' Events, the StorageClass and the ResourceQuota.",
    "Resizing",
    "Incomplete",
    "ChangingClass",
    "NotBound",
  ],
  QuotaFits: ["Raise spec.storage.size, or lower spec.options.quotaBackendBytes."],
  ObjectsReady: ["Rename the other object, or change the policy or controller that interferes.", "Missing"],
  BindingsReady: [
    "Correct spec.binding.deliverTo, or the operator's permissions in the target namespace.",
    "Pending",
  ],
  HistoryCompacted: ["Set spec.options.autoCompaction."],
};

function* conditionProblems({ cluster }: StatusFacts): Generator<Problem> {
  // The condition's message already contains the advice.
  const { reason: code, message: cause = "" } = conditionOf(cluster, "Degraded") ?? {};
  if (code === "SecretMissing" || code === "VolumeDeleted" || code === "MemberMissing")
    yield warning(code, sentenceOf(cause));
  for (const type of ["SurvivesDrain", "SurvivesZoneLoss"]) {
    const { reason = "" } = conditionOf(cluster, type) ?? {};
    const { message: cause = "", advice } = causeOf(cluster, type) ?? {};
    if (advice !== undefined) yield notice(reason, sentenceOf(cause), adviceSentenceOf(advice));
  }
  for (const [type, [advice, ...benign]] of Object.entries(otherConditions)) {
    const { status, reason = "", message = "" } = conditionOf(cluster, type) ?? {};
    if (status === "False" && !benign.includes(reason))
      yield warning(reason, `${type} is false: ${message}`, advice);
  }
}

/** Extra time for the kubelet and the operator, on top of a Pod's grace period. */
const marginSeconds = 30;

/** Returns whether a member has been down for longer than an ordinary shutdown takes. */
function isPastGracePeriod({ spec, status }: Cluster, member: string, nowMs: number): boolean {
  const { since = "" } = status?.members?.find(({ name }) => name === member) ?? {};
  return !(nowMs - Date.parse(since) < (spec.template.terminationGracePeriodSeconds + marginSeconds) * 1000);
}
