// Decides a schedule's status and its single next action: starting a snapshot that is due, or deleting an expired one. The
// function is pure. A snapshot is named after its scheduled time, so no run starts twice. After operator downtime, only the last
// missed run is made up. A new schedule runs at once, so that a wrong destination shows early. So does the
// schedule of a restored cluster, so that the new timeline has a backup.
import type { Condition } from "../../api/conditions.ts";
import type { SnapshotReason } from "../../api/reasons.ts";
import type { ScheduleStatus } from "../../api/snapshot-schedule.ts";
import { canonical } from "../../lib/canonical.ts";
import { type CronSchedule, parseCron } from "../../lib/cron.ts";
import { secondTime } from "../../lib/time.ts";
import { conditionOf } from "../../model/conditions.ts";
import { definedOf } from "../../model/defined.ts";
import { finishedRestoreOf } from "../../model/restored-data.ts";
import { hasEnded, type Schedule, type Snapshot } from "../../model/snapshot-objects.ts";
import { withConditions } from "./conditions.ts";
import { expired, type RetentionContext } from "./retention.ts";

export interface ScheduleObservation extends RetentionContext {
  readonly schedule: Schedule;
  /** The snapshots labeled with the schedule's name. */
  readonly snapshots: readonly Snapshot[];
}

export type ScheduleAction =
  | { readonly kind: "CreateSnapshot"; readonly name: string }
  | { readonly kind: "DeleteSnapshot"; readonly name: string; readonly uid: string; readonly why: string };

export interface ScheduleDecision {
  /** The new status. It marks the run as done, so it is written after the action. */
  readonly status: ScheduleStatus;
  readonly action: ScheduleAction | undefined;
  readonly requeueAfterMs: number | undefined;
}

const activeMax = 64;
/** Snapshots expire without any event, so the schedule is polled at this interval. */
const pollIntervalMs = 600_000;
const actionRequeueMs = 2_000;
/** Clock skew between operators is assumed to be less than this. */
const skewMaxMs = 600_000;

export function decideSchedule(observation: ScheduleObservation): ScheduleDecision {
  const { schedule, nowMs } = observation;
  if (schedule.metadata.deletionTimestamp !== undefined) {
    return { status: schedule.status ?? {}, action: undefined, requeueAfterMs: undefined };
  }
  const parsed = parseCron(schedule.spec.schedule, schedule.spec.timeZone);
  if (!parsed.ok) {
    const status = statusOf(observation, undefined, undefined, ["False", "InvalidSchedule", parsed.message]);
    return { status, action: undefined, requeueAfterMs: undefined };
  }
  const cron = parsed.schedule;
  const run = decideRun(observation, cron);
  const afterRestore = decideAfterRestore(observation);
  const action =
    run.action ?? afterRestore?.action ?? (afterRestore?.isOpen ? undefined : retentionAction(observation));
  const nextMs = schedule.spec.suspend ? undefined : cron.nextAfter(nowMs);
  const status = {
    ...statusOf(observation, run.settledMs, nextMs, run.update),
    // A scheduled snapshot serves as well, unless its run first has to delete another.
    ...(afterRestore && action?.kind !== "DeleteSnapshot" && { restoredClusterId: afterRestore.clusterId }),
  };
  const untilNextMs = nextMs === undefined ? pollIntervalMs : Math.max(0, nextMs - nowMs);
  const requeueAfterMs = action === undefined ? Math.min(pollIntervalMs, untilNextMs) : actionRequeueMs;
  return { status, action, requeueAfterMs };
}

/** The status, reason and message of the Scheduled condition. */
type ConditionUpdate = readonly [Condition["status"], SnapshotReason, string];

interface RunDecision {
  readonly action?: ScheduleAction;
  /** The scheduled time of a run that was started or skipped. */
  readonly settledMs?: number;
  readonly update: ConditionUpdate;
}

function decideRun(
  { schedule, snapshots, others = [], cluster, nowMs }: ScheduleObservation,
  cron: CronSchedule,
): RunDecision {
  const { spec, status, metadata } = schedule;
  const otherNames = others.map((one) => one.metadata.name);
  const last = status?.lastScheduleTime;
  // A lastScheduleTime far in the future comes from a wrong clock. It is ignored, or it would block snapshots.
  const isAhead = last !== undefined && Date.parse(last) - nowMs > skewMaxMs;
  const sinceMs = Date.parse((isAhead ? undefined : last) ?? metadata.creationTimestamp ?? secondTime(nowMs));
  // The record of an abandoned restore may replace the cluster's timeline, until that has a later snapshot.
  const rolledBackMs = Date.parse(cluster?.status?.rolledBackAt ?? "") || 0;
  const dueMs = Math.max(cron.lastAt(nowMs) ?? 0, rolledBackMs <= nowMs ? rolledBackMs : 0);
  const defaultUpdate: ConditionUpdate = spec.suspend
    ? ["False", "Suspended", "spec.suspend is set"]
    : ["True", "Scheduled", ""];
  if (spec.suspend) return { update: defaultUpdate };
  // Every release sets this condition in its first reconcile, so an upgrade finds no new schedule.
  if (last === undefined && conditionOf(schedule, "Scheduled")?.status !== "True") {
    const firstMs = Math.max(sinceMs, dueMs);
    const name = snapshotNameOf(schedule, firstMs);
    // A schedule that was recreated has a usable snapshot already, which retention must not exchange for a new one.
    const usable = snapshots.filter((one) => one.metadata.name !== name && one.status?.phase !== "Failed");
    const isRecreated = usable.some((one) => hasDestinationOf(schedule, one));
    if (!isRecreated && !otherNames.includes(name))
      return { action: { kind: "CreateSnapshot", name }, settledMs: firstMs, update: defaultUpdate };
  }
  if (dueMs <= sinceMs) return { update: defaultUpdate };
  // A run that was due during a suspension is not made up.
  if (conditionOf(schedule, "Scheduled")?.reason === "Suspended")
    return { settledMs: dueMs, update: defaultUpdate };
  const name = snapshotNameOf(schedule, dueMs);
  if (snapshots.some((one) => one.metadata.name === name)) return { settledMs: dueMs, update: defaultUpdate };
  const skip = (reason: SnapshotReason, why: string): RunDecision => ({
    settledMs: dueMs,
    update: ["True", reason, `the snapshot due at ${secondTime(dueMs)} was skipped: ${why}`],
  });
  const lateSeconds = Math.floor((nowMs - dueMs) / 1000);
  if (spec.startingDeadlineSeconds !== undefined && lateSeconds > spec.startingDeadlineSeconds) {
    return skip("TooLate", `it was ${lateSeconds} s late`);
  }
  if (otherNames.includes(name)) return skip("NameInUse", `another EtcdLikeSnapshot has the name ${name}`);
  const [active] = snapshots.filter(isActive);
  if (active !== undefined && spec.concurrencyPolicy === "Forbid" && !isObsolete(active, schedule)) {
    return skip("StillActive", `${active.metadata.name} was still being taken`);
  }
  if (active !== undefined && spec.concurrencyPolicy !== "Allow") {
    const { name: activeName, uid } = active.metadata;
    const why = "the schedule replaces it with a newer snapshot";
    return { action: { kind: "DeleteSnapshot", name: activeName, uid, why }, update: defaultUpdate };
  }
  return { action: { kind: "CreateSnapshot", name }, update: defaultUpdate };
}

interface AfterRestore {
  readonly clusterId: string;
  readonly action?: ScheduleAction;
  /** Whether no snapshot of the new timeline has ended. Retention waits for it, because its upload reports what else went on. */
  readonly isOpen: boolean;
}

/** Starts one snapshot of a restored cluster. A snapshot of the stopped cluster that is still active does not hold it up. */
function decideAfterRestore({ schedule, snapshots, cluster }: ScheduleObservation): AfterRestore | undefined {
  const restore = finishedRestoreOf(cluster);
  if (restore === undefined || schedule.spec.suspend) return undefined;
  const { clusterId, sinceMs } = restore;
  const own = snapshots.filter(
    (one) => (one.status?.clusterId ?? (isActive(one) && clusterId)) === clusterId,
  );
  const isOpen = !own.some(({ status }) => hasEnded(status));
  const hasStarted =
    schedule.status?.restoredClusterId === clusterId ||
    own.some((one) => one.status?.phase !== "Failed" && hasDestinationOf(schedule, one));
  if (hasStarted) return { clusterId, isOpen };
  const name = snapshotNameOf(
    schedule,
    Math.max(sinceMs, Date.parse(schedule.metadata.creationTimestamp ?? "")),
  );
  return { clusterId, isOpen, action: { kind: "CreateSnapshot", name } };
}

/** Whether the snapshot cannot run, and the schedule's destination has changed since. It could block all later runs. */
function isObsolete(snapshot: Snapshot, schedule: Schedule): boolean {
  const isBlocked = (conditionOf(snapshot, "Complete")?.reason ?? "Running") !== "Running";
  return isBlocked && !hasDestinationOf(schedule, snapshot);
}

function hasDestinationOf({ spec }: Schedule, snapshot: Snapshot): boolean {
  return canonical(snapshot.spec.destination) === canonical(spec.template.destination);
}

function snapshotNameOf({ metadata }: Schedule, timeMs: number): string {
  return `${metadata.name}-${Math.floor(timeMs / 1000)}`;
}

function retentionAction(observation: ScheduleObservation): ScheduleAction | undefined {
  const first = expired(observation.snapshots, observation.schedule.spec.retention, observation)[0];
  if (first === undefined) return undefined;
  const { name, uid } = first.snapshot.metadata;
  return { kind: "DeleteSnapshot", name, uid, why: first.why };
}

function isActive({ metadata, status }: Snapshot): boolean {
  return metadata.deletionTimestamp === undefined && !hasEnded(status);
}

function statusOf(
  { schedule, snapshots, nowMs }: ScheduleObservation,
  settledMs: number | undefined,
  nextMs: number | undefined,
  [status, reason, message]: ConditionUpdate,
): ScheduleStatus {
  const before = schedule.status ?? {};
  const last = settledMs === undefined ? before.lastScheduleTime : secondTime(settledMs);
  const active = snapshots.filter(isActive).map(({ metadata }) => metadata.name);
  const successes = snapshots.flatMap(({ status }) =>
    status?.phase === "Succeeded" && status.completedAt !== undefined ? [status.completedAt] : [],
  );
  const lastSuccess = [
    ...successes,
    ...(before.lastSuccessfulTime === undefined ? [] : [before.lastSuccessfulTime]),
  ]
    .toSorted((a, b) => Date.parse(b) - Date.parse(a))
    .at(0);
  // A condition that reports a skipped run is kept until the next run.
  const isKept = reason === "Scheduled" && settledMs === undefined && wasSkipped(schedule);
  const updates = isKept ? [] : [{ type: "Scheduled", status, reason, message }];
  return {
    observedGeneration: schedule.metadata.generation ?? 0,
    ...definedOf({
      lastScheduleTime: last,
      lastSuccessfulTime: lastSuccess,
      restoredClusterId: before.restoredClusterId,
    }),
    ...(nextMs === undefined ? {} : { nextScheduleTime: secondTime(nextMs) }),
    ...(active.length === 0 ? {} : { active: active.toSorted().slice(-activeMax) }),
    ...withConditions(schedule, updates, nowMs),
  };
}

function wasSkipped(schedule: Schedule): boolean {
  const reason = conditionOf(schedule, "Scheduled")?.reason;
  return reason === "TooLate" || reason === "StillActive" || reason === "NameInUse";
}
