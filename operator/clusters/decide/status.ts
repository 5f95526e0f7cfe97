// The status that goes with a decision. It is written before anything is done, so what is in flight is on record,
// and it tells the truth while members are down.
import type { ClusterStatus, MemberStatus } from "../../api/cluster-status.ts";
import type { Condition } from "../../api/conditions.ts";
import { labels } from "../../api/group.ts";
import type { ClusterVerdict, ClusterVerdictOf } from "../../api/reasons.ts";
import { plainLine } from "../../lib/plain-text.ts";
import { isWithin, secondTime } from "../../lib/time.ts";
import { clusterTokenOf } from "../../model/names.ts";
import { creationOf } from "../../model/restore-order.ts";
import { accountsPlanOf } from "./accounts.ts";
import { isQuiet } from "./action.ts";
import { authVerdict, lockOutOf } from "./auth.ts";
import { type CertificatesReport, certificatesReportOf } from "./certificates.ts";
import type { Decision, Step } from "./decision.ts";
import { storageRecordOf, storageVerdict } from "./grow.ts";
import { objectsVerdict } from "./objects.ts";
import { quotaRecordOf, quotaVerdict } from "./quota.ts";
import { reachRecordOf, reachVerdict } from "./reach.ts";
import { refusalOfStep } from "./refused.ts";
import { lowestVersionsOf, releaseOf, versionsVerdict } from "./versions.ts";
import { isHealthyVoter, type MemberView, quorumText, type View } from "./view.ts";

const waitMs = 2_000;
const restMs = 10_000;
const hourMs = 3_600_000;
// A status that only says when it was probed is written this often at most.
const probeTimeStepMs = 60_000;

export function statusOf(
  view: View,
  step: Step,
  { told, templateHash }: { readonly told: Step; readonly templateHash: (member: string) => string },
): Decision {
  const { cluster, nowMs } = view.observation;
  const before = cluster.status ?? {};
  const recorded = recordOf(view, step);
  const report = certificatesReportOf(view.observation);
  const accounts = accountsPlanOf(view.observation);
  const members = view.members.slice(0, 20).map((one) => memberStatusOf(view, one));
  const updated = view.members.filter((one) => one.pod?.templateHash === templateHash(one.name)).length;
  const withoutConditions: ClusterStatus = {
    observedGeneration: cluster.metadata.generation ?? 0,
    replicas: view.members.length,
    readyReplicas: view.members.filter((one) => one.health === "Healthy").length,
    updatedReplicas: updated,
    ...(view.hasQuorum
      ? { votingMembers: view.voters.length, learners: view.learners.length, quorum: quorumText(view) }
      : lastKnownQuorum(before, view)),
    selector: `${labels.cluster}=${cluster.metadata.name}`,
    operator: view.observation.settings.operator,
    clusterToken:
      (step.kind === "Latch" ? step.clusterToken : undefined) ??
      before.clusterToken ??
      clusterTokenOf(cluster),
    ...storageRecordOf(view),
    ...quotaRecordOf(view, step),
    ...reachRecordOf(view, step),
    ...(view.leader === undefined ? {} : { leader: view.leader.name }),
    ...lowestVersionsOf(members, before),
    ...settledVersionOf(view, updated),
    ...probeTimeOf(before, nowMs),
    members,
    ...(report.certificates === undefined ? {} : { certificates: report.certificates }),
    ...recorded,
    ...(accounts.record === undefined ? {} : { accounts: accounts.record }),
  };
  const conditions = conditionsOf(view, told, withoutConditions, report).map((condition) =>
    withTransition(condition, before.conditions ?? [], nowMs),
  );
  return {
    status: { ...withoutConditions, conditions },
    action: step.kind === "Act" ? step.action : undefined,
    step,
    accounts: accounts.reports,
    requeueAfterMs: step.kind === "Rest" ? restMs : step.kind === "Wait" ? waitMs : 0,
  };
}

/** Returns the part of the status that must not be lost: the latch, the operation in flight, the count of names, the attempts. */
function recordOf(view: View, step: Step): Partial<ClusterStatus> {
  const { cluster, nowMs } = view.observation;
  const before = cluster.status ?? {};
  const clusterId = step.kind === "Latch" ? step.clusterId : before.clusterId;
  const operation =
    step.kind === "Begin" || step.kind === "Amend"
      ? step.operation
      : step.kind === "Finish"
        ? undefined
        : before.operation && withMessage(before.operation, step);
  const begun = step.kind === "Begin" ? step.operation.type : undefined;
  const givesName = begun === "Bootstrap" || begun === "Add" || begun === "Replace" || begun === "Restore";
  const defragmentedAt = begun === "Defragment" ? secondTime(nowMs) : before.defragmentedAt;
  const replacedAt = [
    ...(before.replacedAt ?? []).filter((at) => isWithin(hourMs, at, nowMs)),
    ...(begun === "Replace" ? [secondTime(nowMs)] : []),
  ].slice(-20);
  const lastRestore = lastRestoreOf(view, step);
  const retryAfter =
    step.kind === "Finish" && step.retryAfterMs !== undefined
      ? secondTime(nowMs + step.retryAfterMs)
      : before.retryAfter;
  return {
    ...(clusterId === undefined ? {} : { clusterId }),
    ...(operation === undefined ? {} : { operation }),
    incarnations: (before.incarnations ?? 0) + (givesName ? 1 : 0),
    ...(replacedAt.length === 0 ? {} : { replacedAt }),
    ...(defragmentedAt === undefined ? {} : { defragmentedAt }),
    ...(lastRestore === undefined ? {} : { lastRestore }),
    ...(retryAfter === undefined || Date.parse(retryAfter) <= nowMs ? {} : { retryAfter }),
  };
}

function lastRestoreOf({ observation }: View, step: Step): ClusterStatus["lastRestore"] {
  const { cluster, nowMs, restores } = observation;
  const { operation, lastRestore: before } = cluster.status ?? {};
  const completedAt = secondTime(nowMs);
  if (step.kind === "RefuseRestore") {
    const { name, uid, message: refusal } = step;
    return { name, uid, completedAt, refusal, ...(before?.createdAt && { createdAt: before.createdAt }) };
  }
  if (step.kind === "Finish" && operation?.runUid !== undefined && operation.isAbandoned !== true) {
    const { run: name = "", runUid: uid, runCreatedAt, startedAt } = operation;
    // An operator that did not record it may have begun. Whatever was made before that counts as older then.
    const createdAt = runCreatedAt ?? creationOf(restores, uid) ?? startedAt;
    return { name, uid, completedAt, createdAt };
  }
  return before;
}

function withMessage(operation: NonNullable<ClusterStatus["operation"]>, step: Step) {
  const { message: _, isPreparing, ...rest } = operation;
  return {
    ...rest,
    ...(isPreparing === true && !endsPreparation(operation, step) ? { isPreparing } : {}),
    ...(step.kind === "Wait" ? { message: plainLine(step.message).slice(0, 1_024) } : {}),
  };
}

/** From here on the members of before stay down: they are stopped, or the new one starts without them. */
function endsPreparation({ member }: NonNullable<ClusterStatus["operation"]>, step: Step): boolean {
  if (step.kind !== "Act") return false;
  const { action } = step;
  return action.kind === "DeletePods" || (action.kind === "CreatePod" && action.member === member);
}

function memberStatusOf(view: View, one: MemberView): MemberStatus {
  const { probe, entry, pod } = one;
  const before = view.observation.cluster.status?.members?.find((each) => each.name === one.name);
  const id = probe?.memberId ?? entry?.id ?? before?.id;
  const role =
    entry === undefined ? undefined : entry.isLearner ? "Learner" : one.isLeader ? "Leader" : "Follower";
  const alarms = (view.observation.roster?.alarms ?? [])
    .filter((each) => each.memberId === id)
    .map((each) => each.alarm)
    .toSorted();
  const release = releaseOf(view, one);
  return {
    name: one.name,
    ...(id === undefined ? {} : { id }),
    ...(pod?.nodeName === undefined ? {} : { nodeName: pod.nodeName }),
    ...(role === undefined ? {} : { role }),
    health: one.health,
    ...(one.reason === "" ? {} : { reason: plainLine(one.reason).slice(0, 256) }),
    since: secondTime(one.sinceMs),
    ...(release === undefined ? {} : { release }),
    ...(probe === undefined
      ? {}
      : {
          version: probe.version,
          // Sizes and indexes move all the time; they are shown as of the last time they were written.
          ...seenOf(view, before, probe),
        }),
    ...(alarms.length === 0 ? {} : { alarms }),
  };
}

/**
 * Keeps what was written before unless it is far off, so that a busy cluster is not a stream of writes. Without a quorum
 * nothing moves, and somebody may have to choose the member that the cluster goes on with: the index is exact then.
 */
function seenOf(
  { hasQuorum, observation }: View,
  before: MemberStatus | undefined,
  probe: NonNullable<MemberView["probe"]>,
): Pick<
  MemberStatus,
  "dbSizeBytes" | "dbInUseBytes" | "raftIndex" | "lastLogTerm" | "lastLogIndex" | "seenAt"
> {
  const near = (old: number | undefined, now: number) =>
    old !== undefined && Math.abs(now - old) <= Math.max(1_000, old * 0.1) ? old : now;
  const seen = {
    dbSizeBytes: near(before?.dbSizeBytes, probe.dbSizeBytes),
    dbInUseBytes: near(before?.dbInUseBytes, probe.dbInUseBytes),
    raftIndex: hasQuorum ? near(before?.raftIndex, probe.raftIndex) : probe.raftIndex,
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

function lastKnownQuorum(before: ClusterStatus, view: View): Partial<ClusterStatus> {
  if (before.votingMembers === undefined) return {};
  const needed = Math.floor(before.votingMembers / 2) + 1;
  const answering = view.members.filter((one) => one.probe !== undefined && !one.probe.isLearner).length;
  return {
    votingMembers: before.votingMembers,
    ...(before.learners === undefined ? {} : { learners: before.learners }),
    quorum: `${Math.min(answering, needed - 1)}/${needed} (+0)`,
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
  if (last !== undefined && isWithin(probeTimeStepMs, last, nowMs)) return { lastProbeTime: last };
  return { lastProbeTime: secondTime(nowMs) };
}

function conditionsOf(
  view: View,
  step: Step,
  status: ClusterStatus,
  report: CertificatesReport,
): readonly Omit<Condition, "lastTransitionTime">[] {
  const { cluster } = view.observation;
  const available = availableOf(view, step, status);
  const progressing = progressingOf(view, step, status);
  const degraded = degradedOf(view, report);
  const isComplete = status.clusterId !== undefined && view.members.length === cluster.spec.replicas;
  const objects = objectsVerdict(view);
  const auth = authVerdict(view);
  // Who waits for Ready relies on passwords being asked for.
  const isAuthMissing = cluster.spec.auth?.enabled !== undefined && auth.some(({ holds }) => !holds);
  const versions = versionsVerdict(view);
  const isReady =
    available.holds &&
    versions.holds &&
    !progressing.holds &&
    !degraded.holds &&
    (objects.holds || objects.reason === "Changed") &&
    !isAuthMissing &&
    (isComplete || cluster.spec.paused);
  const firstProblem = [
    !versions.holds && versions,
    !available.holds && available,
    progressing.holds && progressing,
    degraded.holds && degraded,
    !objects.holds && objects,
    isAuthMissing && auth[0],
  ].find((verdict) => verdict !== false);
  const verdicts: readonly ClusterVerdict[] = [
    available,
    progressing,
    degraded,
    {
      type: "Ready",
      holds: isReady,
      reason: firstProblem?.reason ?? (isReady ? "Ready" : "Incomplete"),
      message: firstProblem?.message ?? (isReady ? "all members are healthy" : "members are missing"),
    },
    updatedOf(view, status),
    versions,
    ...auth,
    ...certificatesReadyOf(report),
    storageVerdict(view),
    quotaVerdict(view),
    reachVerdict(view),
    survivesDrainOf(view),
    objects,
    {
      type: "Paused",
      holds: cluster.spec.paused,
      reason: cluster.spec.paused ? "Paused" : "Active",
      message: cluster.spec.paused ? "spec.paused is set: the operator only reports" : "",
    },
  ];
  return verdicts.map(({ type, holds, reason, message }) => ({
    type,
    status: holds ? "True" : "False",
    observedGeneration: cluster.metadata.generation ?? 0,
    reason,
    message: plainLine(message).slice(0, 4_096),
  }));
}

function availableOf(view: View, step: Step, status: ClusterStatus): ClusterVerdictOf<"Available"> {
  const type = "Available";
  const { cluster } = view.observation;
  if (status.clusterId === undefined) {
    const problem = problemOf(view, step);
    const why = problem === undefined ? "" : `: ${problem.message}`;
    return { type, holds: false, reason: "Bootstrapping", message: `the cluster is not formed yet${why}` };
  }
  if (cluster.spec.replicas === 0) {
    return { type, holds: false, reason: "Hibernated", message: "replicas is 0: no member runs" };
  }
  for (const raised of view.observation.roster?.alarms ?? []) {
    const reason = refusingAlarms.get(raised.alarm);
    const message = `the cluster refuses writes: ${whoRaised(raised)} raised the alarm ${raised.alarm}`;
    if (reason !== undefined) return { type, holds: false, reason, message };
  }
  const lockOut = lockOutOf(view.observation);
  if (lockOut !== undefined) return { type, holds: false, reason: "LoginRefused", message: lockOut };
  if (!view.hasQuorum) {
    return {
      type,
      holds: false,
      reason: "QuorumLost",
      message: `no quorum answers; ${status.quorum ?? ""}`.trim(),
    };
  }
  const isWhole = view.voters.every((entry) =>
    view.members.some((one) => one.entry === entry && isHealthyVoter(one)),
  );
  return {
    type,
    holds: true,
    reason: isWhole ? "QuorumHealthy" : "QuorumDegraded",
    message: `healthy voters: ${status.quorum ?? ""}`,
  };
}

const operationReasons = {
  Bootstrap: "Bootstrapping",
  Add: "ScalingOut",
  Replace: "ReplacingMember",
  Remove: "ScalingIn",
  Update: "Updating",
  Defragment: "Defragmenting",
  Adopt: "Adopting",
  Restore: "Restoring",
} as const;

function progressingOf(view: View, step: Step, status: ClusterStatus): ClusterVerdictOf<"Progressing"> {
  const type = "Progressing";
  const { cluster, nowMs } = view.observation;
  const { operation } = status;
  const problem = problemOf(view, step);
  if (problem !== undefined) return { type, holds: false, ...problem };
  if (operation !== undefined) {
    const deadlineMs = Date.parse(operation.startedAt) + cluster.spec.progressDeadlineSeconds * 1000;
    const message = `${operation.type} ${operation.member}: ${operation.message ?? operation.reason}`;
    // A run's members have a time limit of their own.
    if (nowMs > deadlineMs && operation.type !== "Defragment")
      return { type, holds: false, reason: "DeadlineExceeded", message };
    return { type, holds: true, reason: operationReasons[operation.type], message };
  }
  if (step.kind === "Wait" && step.reason === "Waiting") {
    return { type, holds: true, reason: "Waiting", message: step.message };
  }
  if (step.kind === "Act" && isQuiet(step.action)) {
    return { type, holds: false, reason: "Idle", message: step.action.why };
  }
  if (step.kind === "Act") return { type, holds: true, reason: "Acting", message: step.action.why };
  return { type, holds: false, reason: "Idle", message: "" };
}

/** Returns the problem that a person has to solve. */
function problemOf(
  view: View,
  step: Step,
): Pick<ClusterVerdictOf<"Progressing">, "reason" | "message"> | undefined {
  const refused = refusalOfStep(view, step);
  if (step.kind === "Act" && refused !== undefined) {
    return { reason: refused.reason, message: `${step.action.why}: ${refused.message}` };
  }
  if (step.kind !== "Wait" || step.reason === "Paused") return undefined;
  if (step.reason !== "Waiting") return { reason: "Blocked", message: step.message };
  const stuck = view.members.find(({ problem }) => problem !== undefined);
  if (stuck?.problem === undefined) return undefined;
  return { reason: stuck.problem.reason, message: `${stuck.name}: ${stuck.problem.message}` };
}

/** While one of these is raised, members refuse writes. */
const refusingAlarms = new Map([
  ["NOSPACE", "AlarmNoSpace"],
  ["CORRUPT", "AlarmCorrupt"],
] as const) as ReadonlyMap<string, "AlarmNoSpace" | "AlarmCorrupt">;

/** Member 0 stands for nobody in particular. */
function whoRaised({ memberId }: { readonly memberId: string }): string {
  return memberId === "0" ? "members" : `member ${memberId}`;
}

function degradedOf(view: View, { problems }: CertificatesReport): ClusterVerdictOf<"Degraded"> {
  const type = "Degraded";
  const alarm = view.observation.roster?.alarms[0];
  if (alarm !== undefined) {
    const reason = refusingAlarms.get(alarm.alarm) ?? "Alarm";
    return { type, holds: true, reason, message: `${whoRaised(alarm)} raised ${alarm.alarm}` };
  }
  const isHibernated = view.observation.cluster.spec.replicas === 0;
  const ill = isHibernated
    ? []
    : view.members.filter((one) => one.health !== "Healthy" && !isBeingMade(view, one));
  const [first] = ill;
  if (first === undefined && problems.length > 0) {
    return { type, holds: true, reason: "CertificateProblem", message: problems.join("; ") };
  }
  if (first === undefined) return { type, holds: false, reason: "AllHealthy", message: "" };
  const list = ill.map((one) => `${one.name} is ${one.health} (${one.reason})`).join(", ");
  return { type, holds: true, reason: "MemberUnhealthy", message: list };
}

/** A member that starts for the first time takes nothing away, unless something keeps it from it. */
function isBeingMade({ observation }: View, { name, entry, problem, exitReason }: MemberView): boolean {
  const { operation } = observation.cluster.status ?? {};
  const isNew = name === (operation?.type === "Replace" ? operation.replacement : operation?.member);
  const hasVoted = entry !== undefined && !entry.isLearner;
  const isAboutNew = operation !== undefined && ["Bootstrap", "Add", "Replace"].includes(operation.type);
  return isAboutNew && isNew && !hasVoted && problem === undefined && exitReason === undefined;
}

function certificatesReadyOf({
  certificates,
  problems,
  isComplete,
}: CertificatesReport): readonly ClusterVerdictOf<"CertificatesReady">[] {
  const type = "CertificatesReady";
  if (certificates === undefined) return [];
  if (problems.length > 0) return [{ type, holds: false, reason: "Problem", message: problems.join("; ") }];
  if (!isComplete) return [{ type, holds: false, reason: "Issuing", message: "certificates are being made" }];
  return [{ type, holds: true, reason: "Valid", message: "all certificates are there and valid" }];
}

/** The disruption budget of a single member lets it go: a node that could never be drained would be worse. */
function survivesDrainOf({ observation, voters }: View): ClusterVerdictOf<"SurvivesDrain"> {
  const type = "SurvivesDrain";
  const count = Math.max(voters.length, observation.cluster.spec.replicas);
  if (count !== 1)
    return { type, holds: true, reason: "SeveralMembers", message: "members leave nodes one by one" };
  const message =
    "while the node of the only member is drained nothing is served, until it runs on another; three members go on";
  return { type, holds: false, reason: "OneMember", message };
}

function updatedOf(view: View, status: ClusterStatus): ClusterVerdictOf<"AllMembersUpdated"> {
  const type = "AllMembersUpdated";
  const isUpdated = status.updatedReplicas === view.members.length && view.members.length > 0;
  return {
    type,
    holds: isUpdated,
    reason: isUpdated ? "Updated" : "Outdated",
    message: `${status.updatedReplicas} of ${view.members.length} members run what spec says`,
  };
}

function withTransition(
  condition: Omit<Condition, "lastTransitionTime">,
  before: readonly Condition[],
  nowMs: number,
): Condition {
  const old = before.find((one) => one.type === condition.type);
  const isSame = old?.status === condition.status;
  return { ...condition, lastTransitionTime: isSame ? old.lastTransitionTime : secondTime(nowMs) };
}
