// Archives one range. Five concurrent loops fetch entries (source.ts), store them (range-writer.ts), check that the
// archive is still restorable, take base snapshots (bases.ts), and apply retention.

import { must } from "../../../lib/assert.ts";
import { backoffMs } from "../../../lib/backoff.ts";
import type { Logger } from "../../../lib/log.ts";
import { type Packing, packedBy } from "../../snapshot/packing.ts";
import { type Archive, asArchiveError, type Tail } from "../format/archive.ts";
import { ArchiveError, decodeRange, encodeRecord, headIntervalMsOf, names } from "../format/format.ts";
import { unknownCluster } from "../format/legacy.ts";
import type { BaseRecord, CheckedFiles, RangeRecord } from "../format/records.ts";
import type { Overview } from "../read/overview.ts";
import type { ListScope, RangeState } from "../read/spans.ts";
import { MismatchError } from "../source/connection.ts";
import { type EntrySource, type MemberInfo, membersOf } from "../source/source.ts";
import { sleep, type Time } from "../time.ts";
import { isBaseDue, type SegmentLimit, takeBase } from "./bases.ts";
import type { Component } from "./problems.ts";
import { RangeWriter } from "./range-writer.ts";
import { prune } from "./retention.ts";

/** The retry backoff for base snapshots. It is long, because even a failed snapshot is expensive for the member. */
const baseBackoff = { firstMs: 1_000, maxMs: 300_000 };
/** The time that one archiver gets for a base snapshot before another starts its own, and how often that one looks for it. */
const baseTurn = { minMs: 15_000, bytesPerMs: 10_000, checkMs: 5_000 };
/** The time that a rolling update of the archivers gets, in segment intervals: 10 minutes by default. */
const rollingUpdateSegments = 200;
const minuteMs = 60_000;
/** A failure of retention is reported until the next run, and raises an alert after 15 minutes. */
const pruneWaitMs = { first: minuteMs, usual: 60 * minuteMs, afterFailure: 5 * minuteMs };
/**
 * With the default segment interval, the archive is checked once a minute, and every fifth check lists a day's segments. A
 * standby makes every third of those, so that three archivers of an idle cluster cost less than 1.5 times as much as one.
 */
const checkSegmentIntervals = 20;
export const deepCheckEvery = 5;
const standbyDeepCheckEvery = 3;
/** On shutdown, the archiver waits this long to receive the entries that are already committed. */
const drainTimeoutMs = 5_000;
export const replacedText = "the location has become another directory, as after a mount or an unmount";

export interface ArchiveSettings {
  readonly archive: Archive;
  readonly packing: Packing;
  /** The recovery window: how far back in time a restore must be possible. */
  readonly windowMs: number;
  readonly baseIntervalMs: number;
  readonly segmentIntervalMs: number;
  readonly segmentLimit: SegmentLimit;
  readonly time: Time;
  /** Returns 32 random hexadecimal digits. */
  readonly newId: () => string;
}

export interface Session {
  readonly record: RangeRecord;
  readonly writer: RangeWriter;
}

export interface SessionEnd {
  readonly reason: string;
  /** Whether the entries before a stop are stored or, if no member responds, all that are known. */
  readonly isComplete: boolean;
}

/** The reasons for a base snapshot that outlast a session. */
export interface BaseNeeds {
  /** Requests a base snapshot immediately. */
  base: boolean;
  hasComparedSettings?: boolean;
}

export interface SessionOptions extends ArchiveSettings {
  readonly source: EntrySource;
  readonly isExclusive: boolean;
  readonly log: Logger;
  /** Returns the archive's state as of the last `refresh`. */
  readonly overview: () => Overview;
  readonly refresh: (from: ListScope["from"]) => Promise<Overview>;
  /** Whether a cluster at the endpoints continues the newest timeline, which then takes priority over this range. */
  readonly isSuperseded: (stop: AbortSignal) => Promise<boolean>;
  readonly isConnected: () => boolean;
  /** Reports that a part of the archiver has failed or, if `error` is undefined, has recovered. */
  readonly report: (part: Component, error: Error | undefined) => void;
  readonly withRetry: <T>(request: () => Promise<T>) => Promise<T>;
  /** Aborted when `archive` accepts no more changes. The session then ends without storing its queue. */
  readonly replaced: AbortSignal;
  readonly needs: BaseNeeds;
  readonly checkedFiles: () => CheckedFiles | undefined;
  /** The random ID of this process. */
  readonly writerId: string;
  /** Whether this process has created the range. */
  readonly isOwnRange: boolean;
  /** Returns whether this host's clock agrees with the storage's. Only a source that uses it needs that. */
  readonly checkClock: (stop: AbortSignal) => Promise<boolean>;
  readonly onFork: (text: string) => void;
  readonly onStart: (session: Session) => void;
}

interface Context extends SessionOptions, Session {
  /** Returns the range as of the last check, or undefined if it no longer exists. */
  readonly state: () => RangeState | undefined;
  readonly ending: AbortController;
}

/** Archives until the range cannot be continued, or `stop` is aborted. Stores the queued entries first. */
export async function runSession(
  options: SessionOptions,
  { range, member }: { readonly range: RangeState; readonly member: MemberInfo },
  stop: AbortSignal,
): Promise<SessionEnd> {
  const { source, time, windowMs, isConnected, replaced } = options;
  const members = [...new Set([...range.record.members, ...membersOf(member)])];
  const record = { ...range.record, clusterId: member.clusterId, members };
  const tail = must(range.tail, "a range that is continued has a tail");
  const state = () => options.overview().ranges.find((one) => one.record.id === record.id);
  const newestBase = () => {
    const base = state()?.bases.at(-1);
    return base === undefined ? null : names.base(record.number, base);
  };
  const headIntervalMs = headIntervalMsOf(windowMs);
  const writer = new RangeWriter({
    ...options,
    range: record,
    tail,
    headIntervalMs,
    newestBase,
    head: range.head instanceof Error ? undefined : range.head,
    usesHostClock: source.traits.usesHostClock,
  });
  const ending = new AbortController();
  const { signal } = ending;
  signal.addEventListener("abort", () => writer.end());
  let stoppedMs = Number.POSITIVE_INFINITY;
  let isDrained = false;
  const drain = async () => {
    stoppedMs = source.nowMs;
    // Flush twice, because the member may have sent the first progress report before the shutdown began.
    const flushed = async () => {
      await writer.flush();
      await writer.flush();
      isDrained = true;
    };
    if (isConnected()) await Promise.race([flushed(), sleep(time, drainTimeoutMs, signal)]).catch(() => {});
    ending.abort();
  };
  const abandon = () => ending.abort();
  stop.addEventListener("abort", drain);
  replaced.addEventListener("abort", abandon);
  options.onStart({ record, writer });
  const context = { ...options, record, writer, state, ending };
  const from = { ...record, ...tail, endpoint: member.endpoint, greeting: member.greeting };
  const loops = [
    source
      .follow(from, (batch) => writer.add(batch), signal)
      .then(() => "no member continues the timeline with the same entries and times"),
    writer.run(),
    ...[checkRegularly, takeBases, pruneRegularly].map((loop) => loop(context)),
  ];
  if (stop.aborted) void drain();
  const ignoreAbort = (error: unknown) => {
    if (!signal.aborted) throw error;
    return undefined;
  };
  const reasons = await Promise.all(
    loops.map((loop) => loop.catch(ignoreAbort).finally(() => ending.abort())),
  );
  stop.removeEventListener("abort", drain);
  replaced.removeEventListener("abort", abandon);
  if (replaced.aborted) return { reason: replacedText, isComplete: false };
  const { lastIndex, completeMs } = writer.tail;
  const [mismatch, conflict] = reasons;
  const isPastStop = isDrained || completeMs > stoppedMs;
  // Without a member, only the entries that it is known to have can be missed.
  const knownIndex = Math.max(member.lastIndex, source.traits.committedIndex);
  const hasAllKnown = !isConnected() && (mismatch ?? conflict) === undefined && lastIndex >= knownIndex;
  return {
    reason: reasons.find(Boolean) ?? `the archive ends with entry ${lastIndex}`,
    isComplete: !writer.hasUnstoredEntries && (isPastStop || hasAllKnown),
  };
}

export function checkIntervalMsOf({ segmentIntervalMs, windowMs }: ArchiveSettings): number {
  return Math.min(checkSegmentIntervals * segmentIntervalMs, Math.max(1_000, windowMs / 4), minuteMs);
}

/** Even a standby checks the archive four times per window. */
function standbyCheckEveryOf(settings: ArchiveSettings): number {
  const fitting = Math.floor(settings.windowMs / 4 / (deepCheckEvery * checkIntervalMsOf(settings)));
  return Math.max(1, deepCheckEvery * Math.min(fitting, standbyDeepCheckEvery));
}

/** Retention deletes a base snapshot together with its segments, so a short window needs frequent snapshots. */
export function baseIntervalMsOf({ baseIntervalMs, windowMs }: ArchiveSettings): number {
  return Math.min(baseIntervalMs, windowMs);
}

/** Rereads the archive periodically. When the archiver must choose a range again, returns the reason. */
async function checkRegularly(context: Context): Promise<string> {
  const { record, writer, time, refresh, state, report, ending } = context;
  const { usesHostClock } = context.source.traits;
  const intervalMs = checkIntervalMsOf(context);
  const known = new Set(context.overview().ranges.map((one) => one.record.id));
  for (let count = 1; ; count++) {
    await rewriteLostRecords(context).catch((error: Error) => report("retention", error));
    await sleep(time, intervalMs, ending.signal);
    if (writer.role.isStandby && count % standbyCheckEveryOf(context) !== 0) continue;
    const { sequence, period } = writer.tail;
    const other = usesHostClock ? "storage" : "archiver";
    const skew = `the member's clock differs from the ${other}'s by ${(period?.skewMs ?? 0) / 1000} s`;
    report(
      "clock",
      period?.skewMs ? new Error(`${skew}, so these writes can be restored only by revision`) : undefined,
    );
    const { ranges } = await context.withRetry(() => refresh(count % deepCheckEvery === 0 ? "base" : "end"));
    const range = state();
    if (ranges.some((one) => !known.has(one.record.id)))
      return "another archiver has started a timeline, or has gone on after a gap";
    if (range === undefined) continue;
    if (!writer.role.isStandby && writer.isIdle && range.lastSequence > writer.tail.sequence)
      writer.role.noteWrite(range.tail?.writerId);
    if (range.bases.length > 0 && range.lastSequence < sequence) return "the last segment is lost";
    // An archiver with a doubtful clock leaves the archive to another one, and starts a trusted period as soon as it can.
    const isDoubtful = usesHostClock && (period?.skewMs ?? 0) !== 0;
    if (isDoubtful && (writer.role.isStandby || (await context.checkClock(ending.signal))))
      return "a trusted clock is available";
    if (await hasMoved(context)) return "the endpoints lead to another cluster";
    const isOld = record.timeline !== ranges.at(-1)?.record.timeline;
    if (isOld && (await context.isSuperseded(ending.signal))) return "a member continues the newest timeline";
  }
}

/** An open stream outlasts a change of DNS or of a Service, so only a new connection shows where the endpoints lead. */
async function hasMoved({ source, record, writer, isConnected, ending }: Context): Promise<boolean> {
  if (source.traits.isOneMember || !isConnected()) return false;
  try {
    (await source.connect({ ...record, ...writer.tail }, ending.signal)).client.close();
    return false;
  } catch (error) {
    // The stream reports every other failure itself.
    return error instanceof MismatchError && error.reason === "history";
  }
}

async function rewriteLostRecords({ archive, record, overview, state, isConnected }: Context): Promise<void> {
  const lost = overview().ranges.filter((range) => !range.hasRecord && range.damage.length > 0);
  const records = lost.map((range) => (range === state() ? record : range.record));
  // Without a member, no base snapshot can follow. The range may then have been deleted because its cluster is gone.
  const isUnclaimed =
    isConnected() && !overview().ranges.some((range) => range.record.number === record.number);
  for (const one of [...records, ...(isUnclaimed ? [record] : [])].filter(
    ({ clusterId }) => clusterId !== unknownCluster,
  ))
    await archive.at(names.range(one.number)).replace(encodeRecord(one));
}

/** Replaces the range's record, unless another range has its number, as after the archive's files were moved back. */
async function renewRecord(archive: Archive, record: RangeRecord): Promise<void> {
  const name = names.range(record.number);
  const stored = await archive
    .read(name)
    .then((bytes) => bytes && decodeRange(bytes, name))
    .catch(asArchiveError);
  if (stored instanceof ArchiveError || (stored ?? record).id === record.id)
    await archive.at(name).replace(encodeRecord(record));
}

async function takeBases(context: Context): Promise<never> {
  const { archive, record, writer, packing, windowMs, time, log, report, state, needs } = context;
  const stop = context.ending.signal;
  const intervalMs = baseIntervalMsOf(context);
  const hasSettings = (base: BaseRecord | undefined) =>
    base?.windowMs === windowMs &&
    base.encryption === packedBy(packing).encryption &&
    `${base.recipients}` === `${packing.recipients}`;
  // Compare the settings only at startup, or two archivers with different settings would take snapshots forever.
  if (!needs.hasComparedSettings) {
    needs.base ||= !hasSettings(state()?.bases.at(-1));
    needs.hasComparedSettings = true;
  }
  for (let failures = 0; ;) {
    // Reread the overview when a new clock period starts, because the archiver's lag is computed from it.
    if ((state()?.tail ?? writer.tail).period?.sequence !== writer.tail.period?.sequence)
      await context.withRetry(() => context.refresh("end"));
    const previous = state()?.bases.at(-1);
    const isDue = (range = state()) => {
      const newest = range?.bases.at(-1);
      if ((newest?.sequence ?? 0) > (previous?.sequence ?? 0) && hasSettings(newest)) needs.base = false;
      if (range === undefined || needs.base) return true;
      return isBaseDue(range, writer.tail, { ...context, intervalMs }) || isKeyChangeOver(context, range);
    };
    const before = isDue() ? await claimBase(context, intervalMs, isDue) : undefined;
    const range = state();
    if (before !== undefined) {
      try {
        const members = [...new Set([...record.members, ...(range?.record.members ?? [])])];
        const base = await takeBase({
          ...context,
          range: { ...record, members },
          previous: range?.bases.at(-1),
          before,
          stop,
        });
        // Rewrite the range record so that lifecycle rules keep it. If Object Lock forbids that, the base has a copy.
        await renewRecord(archive, base.range ?? record).catch(() => {});
        await context.withRetry(() => context.refresh("base"));
        log.info("stored a base snapshot", { revision: base.mark.revision, bytes: base.snapshotBytes });
        report("base snapshot", undefined);
        [failures, needs.base] = [0, false];
      } catch (error) {
        stop.throwIfAborted();
        report("base snapshot", error as Error);
        failures++;
      }
    } else report("base snapshot", undefined);
    await sleep(time, Math.min(backoffMs(failures + 1, baseBackoff), Math.max(1_000, intervalMs / 4)), stop);
  }
}

/**
 * In a rolling update of the keys, the other archivers of etcd write segments with the old keys after the first base snapshot
 * with the new ones. Returns true once they have had their time, so that a second base snapshot ends the need for the old keys.
 */
function isKeyChangeOver(
  { source, packing, writer, segmentIntervalMs }: Context,
  { bases }: RangeState,
): boolean {
  const [previous, newest] = [bases.at(-2), bases.at(-1)];
  if (!source.traits.isOneMember || previous === undefined || newest === undefined) return false;
  const hasOwnKeys = ({ recipients }: BaseRecord) => `${recipients}` === `${packing.recipients}`;
  const isOver = writer.tail.coveredMs - newest.coveredMs >= rollingUpdateSegments * segmentIntervalMs;
  return isOver && hasOwnKeys(newest) && !hasOwnKeys(previous);
}

/**
 * Waits until a base snapshot is this archiver's to take, and returns the flushed tail. Returns undefined once `isDue` is
 * false, because another archiver has stored one.
 */
async function claimBase(
  context: Context,
  intervalMs: number,
  isDue: () => boolean,
): Promise<Tail | undefined> {
  const { source, state, writer, time, isOwnRange, ending } = context;
  const { role } = writer;
  const last = state()?.bases.at(-1);
  // The first base snapshot of a range is urgent, so the archiver that has created the range takes it at once.
  if (last === undefined && isOwnRange && role.rivalCount === 0) return writer.flush();
  const bytes = Math.max(last?.snapshotBytes ?? 0, source.traits.storeBytes);
  const turnMs = Math.min(baseTurn.minMs + bytes / baseTurn.bytesPerMs, last ? intervalMs / 4 : Infinity);
  const dueMs = time.nowMs();
  // An outage of the storage does not count as waiting, or all turns would begin when it ends.
  for (let waitedMs = 0, hasYielded = false; ;) {
    await context.withRetry(() => context.refresh("end"));
    if (!isDue()) {
      // The read-back of the other's base snapshot needs this listing.
      await context.withRetry(() => context.refresh("base"));
      return undefined;
    }
    const pauseMs = Math.min(Math.ceil(role.baseWaitMs({ dueMs, turnMs }) - waitedMs), baseTurn.checkMs);
    if (pauseMs > 0) {
      await sleep(time, pauseMs, ending.signal);
      waitedMs += pauseMs;
      continue;
    }
    // The flush makes this archiver the writer. Of two that try it together, the later one finds the other's segment.
    const { rivalCount } = role;
    const tail = await writer.flush();
    // It yields only once, because the other may be yielding too.
    if (role.rivalCount === rivalCount || hasYielded) return tail;
    hasYielded = true;
  }
}

async function pruneRegularly({
  archive,
  windowMs,
  time,
  log,
  report,
  refresh,
  record,
  writer,
  ending,
}: Context): Promise<never> {
  const stop = ending.signal;
  // The first retention run comes early, so that old files are deleted even if the archiver restarts often.
  for (let waitMs = pruneWaitMs.first; ;) {
    await sleep(time, Math.min(waitMs, windowMs / 4), stop);
    if (writer.role.isStandby) {
      report("retention", undefined);
      waitMs = pruneWaitMs.first;
      continue;
    }
    try {
      const overview = await refresh("start");
      const current = overview.ranges.find((range) => range.record.id === record.id);
      const count = current === undefined ? 0 : await prune(archive, overview, { current, windowMs, stop });
      if (count > 0) {
        log.info("deleted files from before the recovery window", { files: count });
        await refresh("end");
      }
      for (const dir of ["bases/", "ranges/", names.dir(record.number, current?.lastSequence ?? 0)])
        await archive.at(dir).removeUnfinished();
      report("retention", undefined);
      waitMs = pruneWaitMs.usual;
    } catch (error) {
      stop.throwIfAborted();
      report("retention", error as Error);
      waitMs = pruneWaitMs.afterFailure;
    }
  }
}
