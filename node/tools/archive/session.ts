// Archives one range. Five concurrent loops fetch entries (source.ts), store them (range-writer.ts), check that the
// archive is still restorable, take base snapshots (bases.ts), and apply retention.

import { must } from "../../lib/assert.ts";
import type { Logger } from "../../lib/log.ts";
import { type Packing, packedBy } from "../snapshot/packing.ts";
import type { Archive } from "./archive.ts";
import { isBaseDue, takeBase } from "./bases.ts";
import { unknownCluster } from "./catalog.ts";
import { type BaseRecord, encodeRecord, headIntervalMsOf, names, type RangeRecord } from "./format.ts";
import type { Overview } from "./overview.ts";
import { RangeWriter } from "./range-writer.ts";
import { prune } from "./retention.ts";
import { type EntrySource, type MemberInfo, membersOf } from "./source.ts";
import type { ListScope, RangeState } from "./spans.ts";
import { sleep, type Time } from "./time.ts";

/** The backoff is long, because even a failed base snapshot is expensive for the member. */
const baseRetryMs = { first: 1_000, most: 300_000 };
const minuteMs = 60_000;
const pruneEveryMsMax = 60 * minuteMs;
/** With the default segment interval, the archive is checked once a minute, and every fifth check lists a day's segments. */
const check = { segmentIntervals: 20, deepEvery: 5 };
/** On shutdown, the archiver waits this long to receive the entries that are already committed. */
const drainMsMax = 5_000;

export type Part = "cluster" | "member" | "clock" | "storage" | "base snapshot" | "retention";

export interface Settings {
  readonly archive: Archive;
  readonly packing: Packing;
  /** The recovery window. */
  readonly windowMs: number;
  readonly baseIntervalMs: number;
  readonly segmentIntervalMs: number;
  readonly time: Time;
}

export interface Session {
  readonly record: RangeRecord;
  readonly writer: RangeWriter;
}

export interface SessionOptions extends Settings {
  readonly source: EntrySource;
  readonly isExclusive: boolean;
  readonly log: Logger;
  /** Returns the result of the last `refresh`. */
  readonly overview: () => Overview;
  readonly refresh: (from: ListScope["from"]) => Promise<Overview>;
  /** Whether a cluster at the endpoints continues the newest timeline. */
  readonly isSuperseded: (stop: AbortSignal) => Promise<boolean>;
  readonly isConnected: () => boolean;
  /** Reports that a part of the archiver has failed or, if `error` is undefined, has recovered. */
  readonly note: (part: Part, error: Error | undefined) => void;
  readonly retrying: <T>(request: () => Promise<T>) => Promise<T>;
  /** Whether a base snapshot is needed immediately. This object outlives the session. */
  readonly wanted: { base: boolean };
  readonly onFork: (text: string) => void;
  readonly onStart: (session: Session) => void;
}

interface Context extends SessionOptions, Session {
  /** Returns the range as of the last check, or undefined if it no longer exists. */
  readonly state: () => RangeState | undefined;
  readonly ending: AbortController;
}

/** Resolves when the range cannot be continued, and rejects when `stop` is aborted; in both cases after storing its entries. */
export async function runSession(
  options: SessionOptions,
  { range, member }: { readonly range: RangeState; readonly member: MemberInfo },
  stop: AbortSignal,
): Promise<void> {
  const { source, time, windowMs, isConnected } = options;
  stop.throwIfAborted();
  const members = [...new Set([...range.record.members, ...membersOf(member)])];
  const record = { ...range.record, clusterId: member.clusterId, members };
  const tail = must(range.tail, "a range that is continued has a tail");
  const state = () => options.overview().ranges.find((one) => one.record.id === record.id);
  const newestBase = () => {
    const base = state()?.bases.at(-1);
    return base === undefined ? null : names.base(record.number, base);
  };
  const headIntervalMs = headIntervalMsOf(windowMs);
  const writer = new RangeWriter({ ...options, range: record, tail, headIntervalMs, newestBase });
  const ending = new AbortController();
  const { signal } = ending;
  signal.addEventListener("abort", () => writer.end());
  const drain = async () => {
    // Flush twice, because the member may have sent the first confirmation before the shutdown began.
    const flushed = async () => (await writer.flush()) && writer.flush();
    if (isConnected()) await Promise.race([flushed(), sleep(time, drainMsMax, signal)]).catch(() => {});
    ending.abort();
  };
  stop.addEventListener("abort", drain);
  options.onStart({ record, writer });
  const context = { ...options, record, writer, state, ending };
  const loops = [
    source.follow({ ...record, ...tail, endpoint: member.endpoint }, (batch) => writer.add(batch), signal),
    writer.run(),
    ...[checkRegularly, takeBases, pruneRegularly].map((loop) => loop(context)),
  ];
  const untilEnded = (error: unknown) => {
    if (!signal.aborted) throw error;
  };
  await Promise.all(loops.map((loop) => loop.catch(untilEnded).finally(() => ending.abort())));
  stop.removeEventListener("abort", drain);
  stop.throwIfAborted();
}

/** Returns when the archive has changed so that the range has to be chosen again. */
async function checkRegularly(context: Context): Promise<void> {
  const { record, writer, time, windowMs, segmentIntervalMs, refresh, state, note, ending } = context;
  const intervalMs = Math.min(
    check.segmentIntervals * segmentIntervalMs,
    Math.max(1_000, windowMs / 4),
    minuteMs,
  );
  const known = new Set(context.overview().ranges.map((one) => one.record.id));
  for (let count = 1; ; count++) {
    await writeLostRecords(context).catch((error: Error) => note("retention", error));
    await sleep(time, intervalMs, ending.signal);
    const { sequence, period } = writer.tail;
    const skew = `the member's clock differs from the archiver's by ${(period?.skewMs ?? 0) / 1000} s`;
    note(
      "clock",
      period?.skewMs ? new Error(`${skew}, so these writes can be restored only by revision`) : undefined,
    );
    const { ranges } = await context.retrying(() => refresh(count % check.deepEvery === 0 ? "base" : "end"));
    const range = state();
    // Another archiver has started a range or written further, or the last segment is lost.
    if (ranges.some((one) => !known.has(one.record.id))) return;
    if (range === undefined) continue;
    if (writer.isIdle && range.lastSequence > writer.tail.sequence) return;
    if (range.bases.length > 0 && range.lastSequence < sequence) return;
    const isOld = record.timeline !== ranges.at(-1)?.record.timeline;
    if (isOld && (await context.isSuperseded(ending.signal))) return;
  }
}

async function writeLostRecords({ archive, record, overview, state }: Context): Promise<void> {
  const lost = overview().ranges.filter((range) => !range.hasRecord && range.damage.length > 0);
  const records = lost.map((range) => (range === state() ? record : range.record));
  const isFree = !overview().ranges.some((range) => range.record.number === record.number);
  for (const one of [...records, ...(isFree ? [record] : [])].filter(
    ({ clusterId }) => clusterId !== unknownCluster,
  ))
    await archive.at(names.range(one.number)).replace(encodeRecord(one));
}

async function takeBases(context: Context): Promise<never> {
  const { archive, record, writer, packing, baseIntervalMs, windowMs, time, log, note, state, wanted } =
    context;
  const stop = context.ending.signal;
  // Retention deletes a base snapshot together with its segments, so a short window needs frequent snapshots.
  const intervalMs = Math.min(baseIntervalMs, windowMs);
  const hasSettings = (base: BaseRecord | undefined) =>
    base?.windowMs === windowMs &&
    base.encryption === packedBy(packing).encryption &&
    `${base.recipients}` === `${packing.recipients}`;
  // Checked only at the start, so that two archivers with different settings do not alternate forever.
  wanted.base ||= !hasSettings(state()?.bases.at(-1));
  for (let failures = 0; ; ) {
    // Refresh after a new period starts, because the archiver's lag is computed from the last overview.
    if ((state()?.tail ?? writer.tail).period?.sequence !== writer.tail.period?.sequence)
      await context.retrying(() => context.refresh("end"));
    const range = state();
    if (range === undefined || wanted.base || isBaseDue(range, writer.tail, intervalMs)) {
      try {
        const members = [...new Set([...record.members, ...(range?.record.members ?? [])])];
        const base = await takeBase({
          ...context,
          range: { ...record, members },
          previous: range?.bases.at(-1),
          stop,
        });
        // Rewrite the record so that lifecycle rules keep it. If Object Lock forbids that, the base record has a copy.
        await archive
          .at(names.range(record.number))
          .replace(encodeRecord(base.range ?? record))
          .catch(() => {});
        await context.retrying(() => context.refresh("end"));
        log.info("stored a base snapshot", { revision: base.mark.revision, bytes: base.snapshotBytes });
        note("base snapshot", undefined);
        [failures, wanted.base] = [0, false];
      } catch (error) {
        stop.throwIfAborted();
        note("base snapshot", error as Error);
        failures++;
      }
    } else note("base snapshot", undefined);
    await sleep(
      time,
      Math.min(baseRetryMs.first * 2 ** failures, baseRetryMs.most, Math.max(1_000, intervalMs / 4)),
      stop,
    );
  }
}

async function pruneRegularly({
  archive,
  windowMs,
  time,
  log,
  note,
  refresh,
  record,
  ending,
}: Context): Promise<never> {
  const stop = ending.signal;
  // The first run comes early, so that an archiver that restarts often still deletes.
  for (let waitMs = Math.min(minuteMs, windowMs / 4); ; waitMs = Math.min(pruneEveryMsMax, windowMs / 4)) {
    await sleep(time, waitMs, stop);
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
      note("retention", undefined);
    } catch (error) {
      stop.throwIfAborted();
      note("retention", error as Error);
    }
  }
}
