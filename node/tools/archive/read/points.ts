// Finds the base snapshot and the last entry for a restore target. An ambiguous target is rejected.

import { must } from "../../../lib/assert.ts";
import type { BackupSummary } from "../../snapshot/backup-age.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError } from "../format/format.ts";
import type { BaseRecord, BootstrapRecord, RangeRecord } from "../format/records.ts";
import { openBootstrapOf, rivalsOf } from "./bootstraps.ts";
import { stateAt, timeOfIndex, timeOfRevision } from "./marks.ts";
import { damageOf, type Overview, overviewOf, type Row, rowsOf, timeText } from "./overview.ts";
import type { ListScope, RangeState } from "./spans.ts";
import { type ArchiveTimeline, timelineOf, tipsOf } from "./timelines.ts";

export type Target = { readonly timeline?: number | undefined } & (
  | { readonly kind: "latest" }
  | { readonly kind: "time"; readonly timeMs: number }
  | { readonly kind: "revision"; readonly revision: number }
  /** A range number and Raft index, which identify the same entry even as the archive grows. */
  | { readonly kind: "position"; readonly range: number; readonly index: number }
);

/** A restore point: a base snapshot, and the segments to replay up to the entry with `end.index` or `end.revision`. */
export interface Point {
  readonly range: RangeRecord;
  readonly base: BaseRecord;
  readonly lastSequence: number;
  readonly end:
    | { readonly index: number; readonly revision?: undefined }
    | { readonly revision: number; readonly index?: undefined };
}

export interface FindOptions {
  /** If absent, the overview is read from the archive. */
  readonly overview?: Overview;
  /** Counts the keys at a restore point, for the error about an ambiguous target. Undefined if that takes too long. */
  readonly countKeys?: (point: Point) => Promise<number | undefined>;
}

/** An archived state that the restore target may refer to. */
interface Candidate {
  readonly row: Row;
  readonly point: Point;
  readonly timeMs: number;
  readonly revision: number;
}

const listedMax = 5;

/** Returns the listing that suffices for a replay to the target. A whole week takes 200 requests. */
export function listingFor(target: Target): ListScope["from"] {
  if (target.kind === "time") return ({ mark }) => mark.timeMs < target.timeMs;
  return target.kind === "revision" ? ({ mark }) => mark.revision < target.revision : "start";
}

/** Resolves a target to a restore point. If it is ambiguous or unavailable, the ArchiveError lists the alternatives. */
export async function findPoint(archive: Archive, target: Target, choice: FindOptions = {}): Promise<Point> {
  const overview = choice.overview ?? (await overviewOf(archive));
  const { candidates, problem } = await candidatesOf(archive, overview, target);
  const [chosen] = candidates;
  if (chosen === undefined) throw notFoundError(overview, target);
  if (problem === undefined) return chosen.point;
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
  const way = target.kind === "latest" && sharesTimeline(candidates) ? "a time" : "a timeline";
  throw new ArchiveError(`${problem}. Choose with ${way} or a revision: ${texts.join("; ")}`);
}

/** Returns what is known of the target's state without a replay. */
export async function summaryOf(
  archive: Archive,
  { ranges }: Overview,
  { target, point }: { readonly target: Target; readonly point: Point },
): Promise<BackupSummary> {
  const { base, end } = point;
  const row = rowsOf(ranges).findLast(({ span }) => span.bases.includes(base));
  const { span, last } = must(row, "a point lies in a row");
  const isAtEnd = end.index === span.lastIndex;
  const content = isAtEnd
    ? { revision: span.lastRevision, totalKeys: span.keyCount ?? undefined }
    : { revision: end.revision };
  const writtenMs = () =>
    end.index === undefined
      ? timeOfRevision(archive, point, end.revision)
      : timeOfIndex(archive, point, end.index);
  const timeMs = target.kind === "time" ? target.timeMs : isAtEnd ? last.timeMs : await writtenMs();
  return { takenAt: timeText(timeMs ?? base.mark.timeMs), ...content };
}

/** While the archive's volume was unmounted, another cluster may have used the same timeline number. */
function sharesTimeline(candidates: readonly Candidate[]): boolean {
  const records = candidates.map(({ row }) => row.range.record);
  return records.some((a) => records.some((b) => a.timeline === b.timeline && a.id !== b.id));
}

interface Matches {
  readonly candidates: readonly Candidate[];
  /** The reason why no candidate can be chosen automatically. */
  readonly problem?: string | undefined;
}

function candidatesOf(archive: Archive, overview: Overview, target: Target): Matches | Promise<Matches> {
  const ranges = overview.ranges.filter(
    ({ record }) => (target.timeline ?? record.timeline) === record.timeline,
  );
  switch (target.kind) {
    case "latest":
      return atLatest(overview, target);
    case "position":
      return atPosition(rowsOf(ranges), target);
    case "time":
      return atTime(archive, overview, ranges, target.timeMs);
    case "revision":
      return atRevision(archive, overview, ranges, target.revision);
  }
}

function atLatest(overview: Overview, { timeline: number }: Target): Matches {
  const { tree, unreadable } = overview;
  const named = tree.timelines.filter((one) => (number ?? one.number) === one.number);
  const tips = number === undefined ? tipsOf(tree) : named.filter((one) => !one.isEmpty);
  const newest = tips.at(-1)?.last;
  if (newest === undefined) return { candidates: [] };
  const lost = unreadable.filter((one) => number === undefined && one.number > newest.record.number);
  const bootstrap = number === undefined && lost.length === 0 ? openBootstrapOf(overview) : undefined;
  if (bootstrap instanceof Error)
    return { candidates: named.flatMap(lastStateOf), problem: unknownText(bootstrap) };
  if (bootstrap !== undefined) return atBootstrap(overview, bootstrap);
  if (lost.length === 0 && newest.isRestorable)
    return { candidates: tips.flatMap(lastStateOf), problem: ambiguityAmong(tips) };
  const why = [...newest.damage, ...lost].map(({ text }) => text).join("; ") || "it has no base snapshot yet";
  return {
    candidates: named.flatMap(lastStateOf),
    problem: `the newest archived state cannot be restored: ${why}`,
  };
}

/** The latest state is the restored one, unless a timeline contradicts the record. */
function atBootstrap(overview: Overview, record: BootstrapRecord): Matches {
  const { rangeId, index, timeMs, revision } = record;
  const source = overview.ranges.find((range) => range.record.id === rangeId)?.record;
  const position = { kind: "position", range: source?.number ?? 0, index } as const;
  const [restored] = atPosition(rowsOf(overview.ranges), position).candidates;
  if (restored === undefined) {
    const problem = `the newest restore began with revision ${revision}, which the archive no longer holds`;
    return { candidates: overview.tree.timelines.flatMap(lastStateOf), problem };
  }
  const rivals = rivalsOf(overview, record);
  return {
    candidates: [{ ...restored, timeMs, revision }, ...rivals.flatMap(lastStateOf)],
    problem: ambiguityBeside(record, rivals),
  };
}

function ambiguityBeside(
  { revision }: BootstrapRecord,
  rivals: readonly ArchiveTimeline[],
): string | undefined {
  if (rivals.length === 0) return undefined;
  const numbers = rivals.map(({ number }) => number).join(" or ");
  return `the latest state is ambiguous, because a cluster was restored to revision ${revision}, but timeline ${numbers} may hold newer data`;
}

function unknownText({ message }: ArchiveError): string {
  return `the latest state is ambiguous, because the record of a restore cannot be read: ${message}`;
}

/** Returns the timeline's last restorable state, if it has one. */
function lastStateOf({ ranges }: ArchiveTimeline): readonly Candidate[] {
  const row = rowsOf(ranges).at(-1);
  if (row === undefined) return [];
  const { lastIndex, lastRevision } = row.span;
  return [{ row, point: pointAt(row, lastIndex), timeMs: row.last.timeMs, revision: lastRevision }];
}

/** Returns why a restore of the latest state would ask for a timeline, or undefined. */
export function ambiguityOf(overview: Overview): string | undefined {
  const bootstrap = openBootstrapOf(overview);
  if (bootstrap === undefined) return ambiguityAmong(tipsOf(overview.tree));
  return bootstrap instanceof Error
    ? unknownText(bootstrap)
    : ambiguityBeside(bootstrap, rivalsOf(overview, bootstrap));
}

function ambiguityAmong(tips: readonly ArchiveTimeline[]): string | undefined {
  if (tips.length < 2) return undefined;
  const numbers = [...new Set(tips.map(({ number }) => number))];
  const clusterIds = tips.map(({ last }) => last.record.clusterId);
  const reason =
    numbers.length === 1
      ? `clusters ${clusterIds.join(" and ")} both have timeline ${numbers[0]}`
      : `any of the timelines ${numbers.join(", ")} may hold the newest data`;
  return `the latest state is ambiguous, because ${reason}`;
}

function atPosition(
  rows: readonly Row[],
  { range: number, index }: Target & { readonly kind: "position" },
): Matches {
  // An idle cluster has the same index in several spans. The last has the base snapshot that the archiver reads back.
  const row = rows.findLast(
    ({ range, span }) =>
      range.record.number === number && (span.bases[0]?.mark.index ?? 0) <= index && index <= span.lastIndex,
  );
  return { candidates: row === undefined ? [] : [{ row, point: pointAt(row, index), ...row.last }] };
}

async function atTime(
  archive: Archive,
  overview: Overview,
  ranges: readonly RangeState[],
  timeMs: number,
): Promise<Matches> {
  const rows = rowsOf(ranges);
  const bounds = {
    starts: ({ first }: Row) => first.timeMs <= timeMs,
    ends: ({ last }: Row) => timeMs <= last.timeMs,
  };
  const matching = rows.filter((row) => bounds.starts(row) && bounds.ends(row));
  const states = new Map<string, Candidate>();
  for (const row of matching.slice(-2 * listedMax)) {
    const { index, revision } = await stateAt(archive, row, timeMs);
    const [id] = timelineOf(overview.tree, row.range.record).ids;
    states.set(`${id} ${index}`, { row, point: pointAt(row, index), timeMs, revision });
  }
  const candidates = [...states.values()];
  const what = `the time ${timeText(timeMs)}`;
  const isTrusted = ({ period }: Row) => period.skewMs === 0;
  const relevant = rows.filter((row) => isTrusted(row) || matching.includes(row));
  const ambiguity = ambiguityText(overview, [
    ...extentsOf(relevant, bounds),
    ...lostExtentsOf(ranges, (mark) => mark.timeMs - timeMs),
  ]);
  if (ambiguity !== undefined) return { candidates, problem: `${what} ${ambiguity}` };
  if (candidates.length > 1)
    return { candidates, problem: `${what} is ambiguous, because a clock has shown it more than once` };
  if (matching.some(isTrusted)) return { candidates };
  const seconds = (matching[0]?.period.skewMs ?? 0) / 1000;
  const other = matching[0]?.range.tail?.wal ? "storage" : "archiver";
  return {
    candidates,
    problem: `${what} is uncertain, because the member's clock differed from the ${other}'s by ${seconds} s`,
  };
}

async function atRevision(
  archive: Archive,
  overview: Overview,
  ranges: readonly RangeState[],
  revision: number,
): Promise<Matches> {
  const rows = rowsOf(ranges);
  const bounds = {
    starts: ({ span }: Row) => span.firstRevision <= revision,
    ends: ({ span }: Row) => revision <= span.revisionMax,
  };
  const matching = rows.filter((row) => bounds.starts(row) && bounds.ends(row));
  const ambiguity = ambiguityText(overview, [
    ...extentsOf(rows, bounds),
    ...lostExtentsOf(ranges, (mark) => mark.revision - revision),
  ]);
  const candidates: Candidate[] = [];
  for (const row of [
    ...new Map(matching.map((one) => [timelineOf(overview.tree, one.range.record), one])).values(),
  ].slice(-listedMax)) {
    const { bases, lastSequence } = row.span;
    // A base snapshot at exactly this revision may also hold later leases and users, so prefer an earlier snapshot.
    const base = bases.findLast(({ mark }) => mark.revision < revision) ?? (bases[0] as BaseRecord);
    const point = { range: row.range.record, base, lastSequence, end: { revision } };
    const timeMs = ambiguity === undefined ? undefined : await timeOfRevision(archive, point, revision);
    candidates.push({ row, point, revision, timeMs: timeMs ?? base.mark.timeMs });
  }
  return { candidates, problem: ambiguity && `revision ${revision} ${ambiguity}` };
}

/** Whether a part of a range starts no later than the target, and whether it ends no earlier. */
interface Extent {
  readonly range: RangeState;
  readonly starts: boolean;
  readonly ends: boolean;
}

function extentsOf(
  rows: readonly Row[],
  { starts, ends }: Readonly<Record<"starts" | "ends", (row: Row) => boolean>>,
): readonly Extent[] {
  return rows.map((row) => ({ range: row.range, starts: starts(row), ends: ends(row) }));
}

/** Returns the parts that begin with an unusable base snapshot. `compare` is negative for a state before the target. */
function lostExtentsOf(
  ranges: readonly RangeState[],
  compare: (mark: BaseRecord["mark"]) => number,
): readonly Extent[] {
  return ranges.flatMap((range) =>
    range.damage
      .flatMap(({ mark }) => mark ?? [])
      .map((mark) => {
        const ends = compare(mark) >= 0 || compare(range.tail?.lastMark ?? mark) >= 0;
        return { range, starts: compare(mark) <= 0, ends };
      }),
  );
}

/** Returns an error text if several timelines span the target. A timeline with a gap or damage at the target also counts. */
function ambiguityText({ tree }: Overview, extents: readonly Extent[]): string | undefined {
  const timelines = [...Map.groupBy(extents, ({ range }) => timelineOf(tree, range.record))]
    .filter(([, own]) => own.some(({ starts }) => starts) && own.some(({ ends }) => ends))
    .map(([{ number }]) => number)
    .sort((a, b) => a - b);
  return timelines.length > 1 ? `is on several timelines (${timelines.join(", ")})` : undefined;
}

export function pointAt({ range, span }: Row, index: number): Point {
  const base = must(
    span.bases.findLast(({ mark }) => mark.index <= index),
    "the span holds the index",
  );
  return { range: range.record, base, lastSequence: span.lastSequence, end: { index } };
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
export function notFoundError(overview: Overview, target: Target): ArchiveError {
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
