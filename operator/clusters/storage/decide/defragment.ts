// Runs an EtcdLikeDefrag one member at a time, the leader last. It only proceeds while every member is healthy and the others
// have quorum on their own. Each result is recorded in the run's status, so an interrupted run resumes.

import { must, plainLine } from "../../../../node/common/lib.ts";
import { quotaShares } from "../../../../node/common/maintenance.ts";
import type { DefragOutcome, DefragRule, DefragSpec, DefragStatus } from "../../../api/defrag.ts";
import { secondTime } from "../../../lib/time.ts";
import type { Defrag } from "../../../model/objects.ts";
import type { DefragmentOperation } from "../../../model/operation.ts";
import { scaledTimeoutOf } from "../../../model/time-limits.ts";
import { compactsNearQuota } from "../../../render/member-env.ts";
import { act, begin, type Step, wait } from "../../base/decision.ts";
import { byAge, type MemberView, mayRestart, type View } from "../../base/view.ts";
import { reasonToSkip } from "./defrag-rule.ts";

/** The ttlSecondsAfterFinished of the EtcdLikeDefrags that are created for spec.maintenance.defrag. */
const policyTtlSeconds = 86_400;

/** Returns the next step of the existing runs or of spec.maintenance.defrag; undefined if there is nothing to do. */
export function stepToDefragment(view: View): Step | undefined {
  const runs = view.observation.defrags.toSorted(byAge);
  const expired = runs.find((run) => isExpired(run, view.observation.nowMs));
  if (expired !== undefined) {
    const why = "ttlSecondsAfterFinished has expired";
    return act({ kind: "DeleteDefrag", name: expired.metadata.name, why });
  }
  const run = runs.find((one) => !isFinished(one) && one.metadata.deletionTimestamp === undefined);
  return run === undefined ? stepOfPolicy(view) : stepOfRun(view, run);
}

/** Defragments the member of the recorded operation. The operation ends early if anything else needs attention. */
export function stepOfDefragment(view: View, operation: DefragmentOperation): Step {
  const { member: name, reason: why } = operation;
  const run = view.observation.defrags.find((one) => one.metadata.name === operation.run);
  const entry = run?.status?.members?.find((one) => one.name === name);
  if (run === undefined || entry === undefined || !isUnfinished(entry)) return { kind: "Finish" };
  const member = view.members.find((one) => one.name === name);
  if (member?.entry === undefined && view.hasQuorum) {
    return record(run, name, { outcome: "Skipped", reason: "it is no longer a member" });
  }
  if (member === undefined || blockerOf(view, member) !== undefined) return { kind: "Finish" };
  const elapsedMs = view.observation.nowMs - Date.parse(operation.startedAt);
  const timeoutSeconds = scaledTimeoutOf(run.spec.memberTimeoutSeconds, entry.dbSizeBytesBefore);
  if (elapsedMs > timeoutSeconds * 1_000) {
    const reason = `defragmentation took longer than ${timeoutSeconds} s`;
    return record(run, name, { outcome: "Failed", reason });
  }
  if (entry.outcome === "Pending") return record(run, name, { outcome: "Running" });
  return act({ kind: "Defragment", run: run.metadata.name, member: name, why });
}

/** Returns the run's status with an updated outcome for one member. */
export function withOutcome(
  status: DefragStatus,
  member: string,
  change: Partial<DefragOutcome>,
): DefragStatus {
  const members = (status.members ?? []).map((one) => (one.name === member ? { ...one, ...change } : one));
  return { ...status, members };
}

/** Returns the status for an EtcdLikeDefrag whose cluster is missing; undefined if it is up to date or finished. */
export function statusWithoutCluster(run: Defrag): DefragStatus | undefined {
  const message = `EtcdLikeCluster ${run.spec.clusterRef.name} does not exist in this namespace`;
  if (isFinished(run) || run.status?.message === message) return undefined;
  return { ...run.status, phase: run.status?.phase ?? "Pending", message };
}

function stepOfRun(view: View, run: Defrag): Step {
  const unhealthy = view.members.find((one) => one.health !== "Healthy" || one.probe === undefined);
  if (unhealthy !== undefined) {
    return reportWaiting(
      run,
      `not defragmenting any member while ${unhealthy.name} is not healthy: ${unhealthy.reason}`,
    );
  }
  const { status } = run;
  if (status?.members === undefined)
    return write(run, plannedStatus(view, run), "the members to defragment have been selected");
  const open = status.members
    .filter(isUnfinished)
    .map((entry) => ({ entry, member: view.members.find((one) => one.name === entry.name) }))
    .toSorted((a, b) => Number(a.member?.isLeader === true) - Number(b.member?.isLeader === true));
  const [next] = open;
  if (next === undefined) return stepToFinish(view, run, status);
  if (next.member === undefined) {
    return record(run, next.entry.name, { outcome: "Skipped", reason: "it is no longer a member" });
  }
  const obstacle = blockerOf(view, next.member);
  if (obstacle !== undefined) return reportWaiting(run, obstacle);
  return begin(view.observation, {
    type: "Defragment",
    member: next.entry.name,
    run: run.metadata.name,
    reason: `requested by EtcdLikeDefrag ${run.metadata.name}`,
  });
}

function blockerOf(view: View, member: MemberView): string | undefined {
  const unhealthy = view.members.find((one) => one.health !== "Healthy");
  if (unhealthy !== undefined) return `${unhealthy.name} is not healthy: ${unhealthy.reason}`;
  // Defragmentation keeps the member's disk busy and may fail, so the others must have quorum without it.
  return mayRestart(view, member) ? undefined : `the cluster would have no quorum without ${member.name}`;
}

function plannedStatus(view: View, { spec }: Defrag): DefragStatus {
  const members = view.members.slice(0, 20).map((one): DefragOutcome => {
    const probe = must(one.probe, "a healthy member was asked");
    const reason = reasonToSkip(spec.rule, probe);
    return {
      name: one.name,
      role: probe.isLearner ? "Learner" : one.isLeader ? "Leader" : "Follower",
      outcome: reason === undefined ? "Pending" : "Skipped",
      ...(reason === undefined ? {} : { reason }),
      dbSizeBytesBefore: probe.dbSizeBytes,
    };
  });
  return { phase: "Running", startedAt: secondTime(view.observation.nowMs), members };
}

function stepToFinish(view: View, run: Defrag, { message: _, ...status }: DefragStatus): Step {
  const { cluster, nowMs, memberList } = view.observation;
  const members = status.members ?? [];
  const failed = members.filter((one) => one.outcome === "Failed");
  const done = members.filter((one) => one.outcome === "Defragmented");
  const phase = failed.length === 0 ? "Succeeded" : done.length === 0 ? "Failed" : "PartiallySucceeded";
  const message = failed.map((one) => `${one.name}: ${one.reason ?? ""}`).join(", ");
  const full = (memberList?.alarms ?? []).filter(({ alarm }) => alarm === "NOSPACE");
  const hasFreeSpace = view.members.every(({ probe }) => {
    return probe !== undefined && probe.dbSizeBytes < probe.dbQuotaBytes * quotaShares.nearlyFull;
  });
  // Members that compact near the quota disarm their alarms themselves.
  const disarm =
    done.length > 0 && hasFreeSpace && !compactsNearQuota(cluster)
      ? full.map(({ memberId }) => memberId)
      : [];
  const completedAt = secondTime(nowMs);
  const finished: DefragStatus = {
    ...status,
    phase,
    ...(message === "" ? {} : { message: message.slice(0, 1_024) }),
    completedAt,
    reclaimedBytes: done.reduce(
      (sum, one) =>
        sum + Math.max(0, one.dbSizeBytesBefore - (one.dbSizeBytesAfter ?? one.dbSizeBytesBefore)),
      0,
    ),
    conditions: [
      {
        type: "Complete",
        status: "True",
        observedGeneration: run.metadata.generation ?? 0,
        lastTransitionTime: completedAt,
        reason: phase,
        message: message.slice(0, 4_096),
      },
    ],
  };
  return write(run, finished, "all members have been processed", disarm);
}

/** Creates an EtcdLikeDefrag if a member exceeds a threshold and minIntervalSeconds have passed since the last run. */
function stepOfPolicy(view: View): Step | undefined {
  const { cluster, nowMs } = view.observation;
  const policy = cluster.spec.maintenance.defrag;
  if (policy === undefined) return undefined;
  const last = cluster.status?.defragmentedAt;
  if (last !== undefined && nowMs - Date.parse(last) < policy.minIntervalSeconds * 1_000) return undefined;
  if (view.members.some((one) => one.health !== "Healthy")) return undefined;
  const { minIntervalSeconds: _, ...thresholds } = policy;
  const rule: DefragRule = { all: false, ...thresholds };
  const full = view.members.find(
    ({ probe }) => probe !== undefined && reasonToSkip(rule, probe) === undefined,
  );
  if (full === undefined) return undefined;
  const spec: DefragSpec = {
    clusterRef: { name: cluster.metadata.name },
    rule,
    memberTimeoutSeconds: 3_600,
    ttlSecondsAfterFinished: policyTtlSeconds,
  };
  const name = `${cluster.metadata.name}-policy-${Math.floor(nowMs / 1_000).toString(36)}`;
  return act({
    kind: "CreateDefrag",
    name,
    spec,
    why: `${full.name} exceeds a threshold of spec.maintenance.defrag`,
  });
}

/** Writes the reason for waiting into the EtcdLikeDefrag's status, truncated because scheduler messages can be long. */
function reportWaiting(run: Defrag, why: string): Step {
  const message = plainLine(why).slice(0, 1_024);
  if (run.status?.message === message) return wait(message);
  const phase = run.status?.phase ?? "Pending";
  return write(run, { ...run.status, phase, message }, message);
}

function record(run: Defrag, member: string, change: Partial<DefragOutcome>): Step {
  const { message: _, ...status } = run.status ?? {};
  return write(
    run,
    withOutcome(status, member, change),
    `${member}: ${change.reason ?? "starting defragmentation"}`,
  );
}

function write(run: Defrag, status: DefragStatus, why: string, disarm: readonly string[] = []): Step {
  return act({ kind: "WriteDefrag", name: run.metadata.name, status, disarm, why });
}

function isUnfinished({ outcome }: DefragOutcome): boolean {
  return outcome === "Pending" || outcome === "Running";
}

function isFinished({ status }: Defrag): boolean {
  return status?.completedAt !== undefined;
}

function isExpired({ spec, status, metadata }: Defrag, nowMs: number): boolean {
  const { ttlSecondsAfterFinished: ttl } = spec;
  if (ttl === undefined || status?.completedAt === undefined) return false;
  if (metadata.deletionTimestamp !== undefined) return false;
  return nowMs - Date.parse(status.completedAt) >= ttl * 1_000;
}
