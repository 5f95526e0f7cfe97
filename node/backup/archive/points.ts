// Finds the base snapshot and the entry for a target. If the archive could mean several states by it, none is chosen.

import { must } from "../../lib/assert.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import type { Archive } from "./archive.ts";
import { unknownCluster } from "./catalog.ts";
import { ArchiveError, type BaseRecord, marksOf, type RangeRecord, type SegmentHeader } from "./format.ts";
import { lineOf, looksRestored, startOf } from "./lineage.ts";
import { damageOf, type Overview, overviewOf, type Row, rowsOf, timeText } from "./overview.ts";
import type { RangeState } from "./spans.ts";
import { clockToleranceMs } from "./time.ts";

export type Target = { readonly timeline?: number | undefined } & (
  | { readonly kind: "latest" }
  | { readonly kind: "time"; readonly timeMs: number }
  | { readonly kind: "revision"; readonly revision: number }
  /** Names the same entry however the archive grows. */
  | { readonly kind: "position"; readonly range: number; readonly index: number }
);

/** What a replay needs. It stops after the entry with this index, or after the one that creates this revision. */
export interface Point {
  readonly range: RangeRecord;
  readonly base: BaseRecord;
  readonly lastSequence: number;
  readonly end:
    | { readonly index: number; readonly revision?: undefined }
    | { readonly revision: number; readonly index?: undefined };
}

export interface Choice {
  /** It is read if absent. */
  readonly overview?: Overview;
  /** Returns the exact number of keys for the list of candidates, or undefined if that would take too long. */
  readonly countKeys?: (point: Point) => Promise<number | undefined>;
}

/** A state that the target may mean. */
interface Candidate {
  readonly row: Row;
  readonly point: Point;
  readonly timeMs: number;
  readonly revision: number;
}

const listedMax = 5;
/** A damaged segment is searched around this far for an intact one. */
const damagedSegmentsMax = 100;

/** Rejects with an ArchiveError that lists the candidates, or what can be restored. */
export async function findPoint(archive: Archive, target: Target, choice: Choice = {}): Promise<Point> {
  const overview = choice.overview ?? (await overviewOf(archive));
  const ranges = overview.ranges.filter(
    ({ record }) => (target.timeline ?? record.timeline) === record.timeline,
  );
  const { candidates, doubt } =
    target.kind === "latest"
      ? latestOf(overview, ranges, target)
      : await holding(archive, overview.ranges, ranges, target);
  const [chosen] = candidates;
  if (chosen === undefined) throw notHeld(overview, target);
  if (doubt === undefined) return chosen.point;
  const texts: string[] = [];
  for (const { row, point, timeMs, revision } of candidates.slice(-listedMax)) {
    const exact = await choice.countKeys?.(point);
    const atEnd = point.end.index === row.span.lastIndex ? "" : ` at revision ${row.span.lastRevision}`;
    const keys = exact === undefined ? keysText(row.span.keyCount, atEnd) : keysText(exact);
    const { timeline, clusterId } = row.range.record;
    texts.push(
      `timeline ${timeline} of cluster ${clusterId} at ${timeText(timeMs)}, revision ${revision}, ${keys}`,
    );
  }
  throw new ArchiveError(`${doubt}. Choose with a timeline or a revision: ${texts.join("; ")}`);
}

interface Found {
  readonly candidates: readonly Candidate[];
  /** Why none of them can be chosen. */
  readonly doubt?: string | undefined;
}

function latestOf(overview: Overview, ranges: readonly RangeState[], { timeline }: Target): Found {
  const all = overview.ranges;
  const newest = ranges.at(-1);
  if (newest === undefined) return { candidates: [] };
  const lastRows = new Map(rowsOf(ranges).map((row) => [startOf(all, row.range), row]));
  const endOf = (row: Row) => ({
    row,
    point: pointAt(row, row.span.lastIndex),
    timeMs: row.last.timeMs,
    revision: row.span.lastRevision,
  });
  const candidates = [...lastRows.values()].map(endOf);
  const lost = overview.unreadable.findLast(
    ({ number }) => timeline === undefined && number > newest.record.number,
  );
  if (lost !== undefined || !newest.isRestorable) {
    const why =
      lost?.text ?? (newest.damage.map(({ text }) => text).join("; ") || "it has no base snapshot yet");
    return { candidates, doubt: `the newest archived state cannot be restored: ${why}` };
  }
  const start = startOf(all, newest);
  const line = lineOf(all, newest);
  const others = ranges.filter((range) => !line.includes(range));
  const before = ranges.findLast(
    (range) => startOf(all, range) !== start && range.spans.length + range.damage.length > 0,
  );
  const sinceMs =
    rowsOf(line.filter((range) => startOf(all, range) === start).reverse())[0]?.first.timeMs ?? 0;
  const rival =
    rowsOf(others).findLast(
      ({ last, period }) => period.skewMs === 0 && last.timeMs > sinceMs + clockToleranceMs,
    )?.range ??
    (before !== undefined && others.includes(before) && !isReleasedRestore(start, before)
      ? before
      : undefined);
  if (rival === undefined)
    return {
      candidates: [
        must(
          candidates.find(({ row }) => row.range === newest),
          "it is restorable",
        ),
      ],
    };
  const timelines = `timeline ${newest.record.timeline} is not known to replace timeline ${rival.record.timeline}`;
  return { candidates, doubt: `the latest state is ambiguous, because ${timelines}` };
}

/** 0.2.0 recorded no descent. It also started a timeline for the same history when the record of `before` was lost. */
function isReleasedRestore({ record, bases }: RangeState, before: RangeState): boolean {
  const [mark, end] = [bases[0]?.mark, before.spans.at(-1)];
  if (record.parent !== "unknown" || mark === undefined) return false;
  const isContinued = end !== undefined && mark.index >= end.lastIndex && mark.revision >= end.lastRevision;
  return (
    looksRestored(mark) ||
    (isContinued && [record, before.record].some((one) => one.clusterId === unknownCluster))
  );
}

async function holding(
  archive: Archive,
  all: readonly RangeState[],
  ranges: readonly RangeState[],
  target: Exclude<Target, { readonly kind: "latest" }>,
): Promise<Found> {
  const rows = rowsOf(ranges);
  if (target.kind === "position") {
    const row = rows.find(
      ({ range, span }) =>
        range.record.number === target.range &&
        (span.bases[0]?.mark.index ?? 0) <= target.index &&
        target.index <= span.lastIndex,
    );
    return { candidates: row === undefined ? [] : [{ row, point: pointAt(row, target.index), ...row.last }] };
  }
  const [wanted, boundsOf] =
    target.kind === "time"
      ? [target.timeMs, ({ first, last }: Row) => [first.timeMs, last.timeMs] as const]
      : [target.revision, ({ span }: Row) => [span.firstRevision, span.lastRevision] as const];
  const held = rows.filter((row) => boundsOf(row)[0] <= wanted && wanted <= boundsOf(row)[1]);
  const found = new Map<string, Candidate>();
  for (const row of held.slice(-2 * listedMax)) {
    const candidate =
      target.kind === "time" ? await atTime(archive, row, wanted) : await atRevision(archive, row, wanted);
    found.set(`${startOf(all, row.range).record.number} ${candidate.point.end.index}`, candidate);
  }
  const candidates = [...found.values()];
  // A history that has a gap at the target may be the one that is meant.
  const sound = rows.filter(({ period }) => target.kind !== "time" || period.skewMs === 0);
  const reaching = [...Map.groupBy(sound, ({ range }) => startOf(all, range))]
    .filter(
      ([, own]) =>
        own.some((row) => boundsOf(row)[0] <= wanted) && own.some((row) => wanted <= boundsOf(row)[1]),
    )
    .map(([start]) => start);
  const histories = new Set([...reaching, ...held.map(({ range }) => startOf(all, range))]);
  const skewMs =
    target.kind === "time" && held.every(({ period }) => period.skewMs !== 0)
      ? held[0]?.period.skewMs
      : undefined;
  const what = targetText(target);
  const doubt =
    histories.size > 1
      ? `${what} is on several timelines (${[...histories].map(({ record }) => record.timeline).join(", ")})`
      : candidates.length > 1
        ? `${what} is ambiguous, because a clock has shown it more than once`
        : skewMs &&
          `${what} is uncertain, because the member's clock differed from the archiver's by ${skewMs / 1000} s`;
  return { candidates, doubt: doubt || undefined };
}

function pointAt({ range, span }: Row, index: number): Point {
  const base = must(
    span.bases.findLast(({ mark }) => mark.index <= index),
    "the span holds the index",
  );
  return { range: range.record, base, lastSequence: span.lastSequence, end: { index } };
}

/** Returns the last state that is known to be from no later than the time, which the row must hold. */
async function atTime(archive: Archive, row: Row, timeMs: number): Promise<Candidate> {
  const { range, span, period } = row;
  const base = must(
    span.bases.findLast(
      (one) =>
        one.period.sequence < period.sequence ||
        (one.period.sequence === period.sequence && one.mark.timeMs <= timeMs),
    ),
    "the row holds the time",
  );
  let found = period.index > base.mark.index ? { ...period, timeMs } : base.mark;
  const segments = { first: Math.max(base.sequence, period.sequence), last: row.lastSequence };
  await bisect(archive, range.record, segments, (header) => {
    const isBefore = header.completeMs <= timeMs;
    const marks = marksOf(header);
    const later = marks.findIndex((mark) => mark.timeMs > timeMs);
    const mark = isBefore ? header.lastMark : (later < 0 ? marks : marks.slice(0, later)).at(-1);
    if (mark && mark.index > found.index) found = mark;
    return isBefore;
  });
  return { row, point: pointAt(row, found.index), timeMs, revision: found.revision };
}

async function atRevision(archive: Archive, row: Row, revision: number): Promise<Candidate> {
  const { bases, lastSequence } = row.span;
  // A base at this very revision may also hold later leases and users, so an earlier one is better.
  const base = bases.findLast(({ mark }) => mark.revision < revision) ?? (bases[0] as BaseRecord);
  const point = { range: row.range.record, base, lastSequence, end: { revision } };
  return {
    row,
    point,
    revision,
    timeMs: (await timeOfRevision(archive, point, revision)) ?? base.mark.timeMs,
  };
}

/** Returns the time of the first mark that includes a revision, or undefined if the point's base does or a segment is damaged. */
export async function timeOfRevision(
  archive: Archive,
  { range, base, lastSequence }: Point,
  revision: number,
): Promise<number | undefined> {
  let found: TimeMark | undefined;
  if (base.mark.revision >= revision) return undefined;
  await bisect(archive, range, { first: base.sequence, last: lastSequence }, (header) => {
    found = marksOf(header).find((mark) => mark.revision >= revision) ?? found;
    return (header.lastMark?.revision ?? 0) < revision;
  }).catch((error: unknown) => {
    if (!(error instanceof ArchiveError)) throw error;
    found = undefined;
  });
  return found?.timeMs;
}

/** Looks for the first segment that is not before the target. A damaged segment after the target must not prevent a restore. */
async function bisect(
  archive: Archive,
  range: RangeRecord,
  { first, last }: { readonly first: number; readonly last: number },
  isBefore: (header: SegmentHeader) => boolean,
): Promise<void> {
  for (let [low, high] = [first, last]; low <= high; ) {
    const middle = Math.floor((low + high) / 2);
    let header: SegmentHeader | undefined;
    for (let sequence = middle; header === undefined; sequence--) {
      try {
        ({ header } = await archive.segment(range, sequence));
      } catch (error) {
        if (!(error instanceof ArchiveError) || sequence === Math.max(low, middle - damagedSegmentsMax))
          throw error;
      }
    }
    if (isBefore(header)) low = header.sequence + 1;
    else high = header.sequence - 1;
  }
}

function targetText(target: Target): string {
  if (target.kind === "time") return `the time ${timeText(target.timeMs)}`;
  if (target.kind === "revision") return `revision ${target.revision}`;
  return target.kind === "latest" ? "anything" : `position ${target.range}:${target.index}`;
}

function keysText(count: number | null, at = ""): string {
  return count === null ? "an unknown number of keys" : `${count} ${count === 1 ? "key" : "keys"}${at}`;
}

export const noArchiveText = "there is no archive with a base snapshot at this location";

/** Returns the error that lists what can be restored instead of the target. */
export function notHeld(overview: Overview, target: Target): ArchiveError {
  const rows = rowsOf(overview.ranges);
  const damage = damageOf(overview).slice(-listedMax);
  if (rows.length === 0) return new ArchiveError([...damage, noArchiveText].join("; "));
  const texts = rows.slice(-listedMax).map(({ range: { record }, span, first, last }) => {
    const revisions = `revisions ${span.firstRevision} to ${span.lastRevision}`;
    const about = `cluster ${record.clusterId}, ${keysText(span.keyCount)}, timeline ${record.timeline}, ${revisions}`;
    return `${timeText(first.timeMs)} to ${timeText(last.timeMs)} (${about})`;
  });
  const of = target.timeline === undefined ? "" : ` on timeline ${target.timeline}`;
  const has = `${rows.length > texts.length ? "..., " : ""}${texts.join(", ")}`;
  return new ArchiveError(
    [`the archive does not hold ${targetText(target)}${of}. It has ${has}`, ...damage].join("; "),
  );
}
