// Decides from a few measured numbers what a member does about its quota: whether a write goes on, and which work
// `--compact-near-quota` starts. Everything here is pure. space-keeper.ts measures, and runs the steps.

import type { EngineSize } from "../../../lib/backend.ts";
import { growthWindowMs, quotaShares, rescanMs, threadShares } from "../../../lib/maintenance-limits.ts";
import type { CompactionGoal, CompactionPlan } from "../../mvcc/usage/history-profile.ts";

export type Verdict = "fits" | "waits" | "noSpace";

export interface Measurement extends EngineSize {
  readonly nowMs: number;
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  /** The result of `usedBytesOf`. */
  readonly usedBytes: number;
  readonly currentRevision: number;
  readonly compactRevision: number;
  /** The revision of `keptHistoryMs` ago, or 0 if this member has not been running for that long. */
  oldRevision(): number;
  /** The space that all puts have taken since this member started. */
  readonly putBytes: number;
  /** True if another member may be an etcd, whose file is larger, and whose writes do not wait for a compaction. */
  readonly hasSilentMember: boolean;
  /** The oldest revision that a watcher on any member has yet to read, or infinity. */
  readonly watchedRevision: number;
  /** True if this member proposed the last compaction. */
  readonly compactedLast: boolean;
  readonly compactsNearQuota: boolean;
  readonly isLeader: boolean;
  readonly hasAlarm: boolean;
  /** A write that does not fit beside the unflushed ones, and when it began to wait or was rejected. */
  readonly write: { readonly bytes: number; readonly sinceMs: number } | undefined;
  readonly requestTimeoutMs: number;
  /** True during a scan, and from the proposal of a compaction until the size shows it. */
  readonly isCompacting: boolean;
  /** `failed` lasts until the next attempt is allowed, and `unpermitted` while the leader gives out no permit. */
  readonly defragmenter: "ready" | "running" | "failed" | "unpermitted";
  readonly scan: Scan | undefined;
}

/** This member's last scan of the history. */
export interface Scan {
  plan(goal: CompactionGoal): CompactionPlan;
  readonly startedMs: number;
  readonly tookMs: number;
  readonly sizeInUseBytes: number;
  readonly compactRevision: number;
  /** Later history was not written yet. */
  readonly coveredRevision: number;
}

/** What a member remembers of its measurements. */
export interface Trend {
  readonly atMs: number;
  readonly sizeInUseBytes: number;
  /** The growth during about the last `growthWindowMs`. */
  readonly recentGrowthBytes: number;
  /** The sum of all growth since this member last began a defragmentation. */
  readonly growthBytes: number;
  /** A measurement for about each `freedMin` of the quota that was put, oldest first. */
  readonly putMarks: readonly { readonly revision: number; readonly putBytes: number }[];
  /** The unused space within pages, as estimated from a sample of them, and the store at that time. */
  readonly sample: {
    readonly bytes: number;
    readonly sizeInUseBytes: number;
    readonly compactRevision: number;
  };
  /** The lowest estimate since that defragmentation began. It could not free this much, so this much is an error. */
  readonly errorBytes: number;
  /** Until then, the last defragmentation has not been paid for by a pause. */
  readonly restsUntilMs: number;
}

export type SpaceState = Measurement & { readonly trend: Trend };

export interface SpaceDecision {
  /** The verdict on `state.write`. */
  readonly write: Verdict;
  readonly history: "none" | "scan" | CompactionPlan;
  /** A `wanted` defragmentation waits while the quorum depends on the member, and a `needed` one does not. */
  readonly defragmentation: "none" | "wanted" | "needed";
  readonly disarms: boolean;
}

/**
 * Returns the bytes that count against the quota: the pages in use, and half of the free ones beyond those that
 * maintenance or one flush leaves behind. A file and its defragmented copy then fit into about twice the quota.
 */
export function usedBytesOf(
  { sizeBytes, sizeInUseBytes }: EngineSize,
  quotaBytes: number,
  flushBytesMax: number,
): number {
  const spareBytes = Math.max(quotaShares.spare * quotaBytes, 2 * flushBytesMax);
  return sizeInUseBytes + Math.max(0, sizeBytes - sizeInUseBytes - spareBytes) / 2;
}

export function decideSpace(state: SpaceState): SpaceDecision {
  const history = state.compactsNearQuota ? historyStep(state) : "none";
  const defragmentation = state.compactsNearQuota ? defragmentationStep(state) : "none";
  const isWorkComing =
    state.isCompacting ||
    history !== "none" ||
    state.defragmenter === "running" ||
    (defragmentation !== "none" && state.defragmenter === "ready");
  return {
    write: verdictOf(state, isWorkComing),
    history,
    defragmentation,
    disarms: state.compactsNearQuota && state.hasAlarm && !isNearlyFull(state),
  };
}

function verdictOf(state: SpaceState, isWorkComing: boolean): Verdict {
  const { write, usedBytes, quotaBytes } = state;
  if (write === undefined) return "fits";
  const fitsFlushed = usedBytes + write.bytes < quotaBytes;
  // Only the next flush shows whether work is due. Without the flag, unflushed writes do not count, as in etcd.
  const hasCause = isWorkComing || (fitsFlushed && state.compactsNearQuota);
  if (hasCause && !state.hasAlarm && state.nowMs - write.sinceMs < state.requestTimeoutMs) return "waits";
  return fitsFlushed ? "fits" : "noSpace";
}

function historyStep(state: SpaceState): SpaceDecision["history"] {
  const { quotaBytes, scan, write } = state;
  const { compactAt, compactedTo, freedMin } = quotaShares;
  if (state.isCompacting) return "none";
  const isScanValid = scan?.compactRevision === state.compactRevision;
  // A follower does not rely on the leader, whose store may be smaller, once its own writes are about to stop.
  const dueShare = isNearlyFull(state) ? freedMin : state.isLeader ? compactAt - compactedTo : Infinity;
  if (excessBytesOf(state) < dueShare * quotaBytes) return "none";
  if (!isScanValid) return "scan";
  const plan = scan.plan(compactionGoalOf(state, isFilling(state)));
  if (plan.freedBytes >= freedMin * quotaBytes) return plan;
  // The scan that a filling store will need is done ahead, because writes may stop soon afterwards.
  const reachableRevision = Math.min(compactionGoalOf(state, true).revisionMax, state.currentRevision);
  if (scan.coveredRevision >= reachableRevision) return "none";
  // Only a scan shows how much a deletion has freed. So one is repeated now and then, and once before NOSPACE is raised.
  const isWorthRepeating =
    state.sizeInUseBytes - scan.sizeInUseBytes >= freedMin * quotaBytes ||
    state.nowMs - scan.startedMs >= Math.max(rescanMs, scan.tookMs / threadShares.check) ||
    (write !== undefined && write.sinceMs > scan.startedMs && !state.hasAlarm);
  return isWorthRepeating ? "scan" : "none";
}

/**
 * The last hour of history is removed only for writes. Any of it may go once they cannot go on. In a store that is filling,
 * a revision also goes if the puts since would not fit a second time, which a deletion alone never causes.
 */
function compactionGoalOf(state: SpaceState, isFilling: boolean): CompactionGoal {
  const { quotaBytes, usedBytes } = state;
  const areWritesStopped =
    state.write !== undefined || usedBytes >= quotaBytes || (state.hasAlarm && isNearlyFull(state));
  const freeBytes = Math.max(
    state.hasSilentMember ? 0 : quotaBytes - usedBytes,
    quotaShares.freedMin * quotaBytes,
  );
  const outgrown = state.trend.putMarks.findLast(({ putBytes }) => state.putBytes - putBytes >= freeBytes);
  const oldRevision = Math.max(state.oldRevision(), (isFilling && outgrown?.revision) || 0);
  // A watcher with `prev_kv` also reads the revision before its next one.
  const unwatchedRevision = isNearlyFull(state) ? Infinity : state.watchedRevision - 1;
  return {
    wantedBytes: excessBytesOf(state),
    keptBytes: quotaShares.keptHistory * quotaBytes,
    revisionMax: Math.min(areWritesStopped ? Infinity : oldRevision, unwatchedRevision),
  };
}

/** True if this or another store may be nearly full, or if the last hour of history has already been too large. */
function isFilling(state: SpaceState): boolean {
  const hasOverflowed = state.compactedLast && state.compactRevision > state.oldRevision();
  return isNearlyFull(state) || state.hasSilentMember || hasOverflowed;
}

/**
 * Returns the bytes that a compaction should free. Writes go on while it runs, and a file never shrinks by itself, so a
 * member that has to keep compacting allows for their rate.
 */
function excessBytesOf(state: SpaceState): number {
  const comingBytes = (state.write?.bytes ?? 0) + (state.compactedLast ? state.trend.recentGrowthBytes : 0);
  return state.sizeInUseBytes + comingBytes - quotaShares.compactedTo * state.quotaBytes;
}

/** A compaction leaves free pages, and pages that are partly empty. New records never go into the latter. */
function defragmentationStep(state: SpaceState): SpaceDecision["defragmentation"] {
  const { quotaBytes, sizeBytes, sizeInUseBytes, trend } = state;
  if (state.defragmenter === "running" || state.defragmenter === "failed") return "none";
  // An error of the estimate must not cause NOSPACE either, and is less certain the more has been written since.
  const doubtedBytes = state.write !== undefined || state.hasAlarm ? trend.growthBytes : 0;
  const sparseBytes = isNear(state) ? trend.sample.bytes - Math.max(0, trend.errorBytes - doubtedBytes) : 0;
  // Writes and compactions may need the free pages again, so these are given back at a calm time, unless they block writes.
  const isGoodTime = isNearlyFull(state) || (!state.isCompacting && state.nowMs >= trend.restsUntilMs);
  const isFileLarge = sizeBytes >= quotaShares.nearlyFull * quotaBytes;
  const freeBytes = isFileLarge && isGoodTime ? sizeBytes - sizeInUseBytes : 0;
  if (Math.max(sparseBytes, freeBytes) < quotaShares.spare * quotaBytes) return "none";
  // A running compaction may still free enough, so only a blocked write makes the defragmentation urgent meanwhile.
  return (state.isCompacting ? state.write !== undefined : isNearlyFull(state)) ? "needed" : "wanted";
}

/** True if a write is blocked, or the bytes that count against the quota have almost reached it. */
export function isNearlyFull(now: Pick<Measurement, "write" | "usedBytes" | "quotaBytes">): boolean {
  return now.write !== undefined || now.usedBytes >= quotaShares.nearlyFull * now.quotaBytes;
}

function isNear(now: Measurement): boolean {
  return isNearlyFull(now) || now.sizeInUseBytes >= quotaShares.compactAt * now.quotaBytes;
}

const noSample = { bytes: 0, sizeInUseBytes: -Infinity, compactRevision: 0 };

export const initialTrend: Trend = {
  atMs: 0,
  sizeInUseBytes: Infinity,
  recentGrowthBytes: 0,
  growthBytes: 0,
  putMarks: [],
  sample: noSample,
  errorBytes: 0,
  restsUntilMs: 0,
};

/** Adds a measurement. `sparseBytes` samples the pages, and is called only if the result matters and may have changed. */
export function withMeasurement(trend: Trend, now: Measurement, sparseBytes: () => number): Trend {
  const { nowMs: atMs, sizeInUseBytes, compactRevision, isCompacting } = now;
  const addedBytes = Math.max(0, sizeInUseBytes - trend.sizeInUseBytes);
  const recentGrowthBytes =
    trend.recentGrowthBytes * Math.exp((trend.atMs - atMs) / growthWindowMs) + addedBytes;
  let { sample } = trend;
  const hasChanged =
    Math.abs(sizeInUseBytes - sample.sizeInUseBytes) >= quotaShares.freedMin * now.quotaBytes ||
    (!isCompacting && compactRevision !== sample.compactRevision);
  if (now.compactsNearQuota && hasChanged && (isNear(now) || trend.errorBytes > 0))
    sample = { bytes: sparseBytes(), sizeInUseBytes, compactRevision: isCompacting ? 0 : compactRevision };
  const errorBytes = Math.min(trend.errorBytes, sample.bytes);
  const growthBytes = trend.growthBytes + addedBytes;
  const putMarks = withPutMark(trend.putMarks, now);
  return { ...trend, atMs, sizeInUseBytes, recentGrowthBytes, growthBytes, putMarks, sample, errorBytes };
}

/** The marks reach back by one quota. */
function withPutMark(marks: Trend["putMarks"], now: Measurement): Trend["putMarks"] {
  const { putBytes, currentRevision: revision, quotaBytes } = now;
  if (putBytes - (marks.at(-1)?.putBytes ?? -Infinity) < quotaShares.freedMin * quotaBytes) return marks;
  return [...marks.slice(-1 / quotaShares.freedMin), { revision, putBytes }];
}

/** `before` is the trend at the start of a defragmentation that has succeeded. */
export function withDefragmentation(trend: Trend, before: Trend): Trend {
  const growthBytes = trend.growthBytes - before.growthBytes;
  const restsUntilMs = before.atMs + (trend.atMs - before.atMs) / threadShares.check;
  return { ...trend, growthBytes, sample: noSample, errorBytes: before.sample.bytes, restsUntilMs };
}
