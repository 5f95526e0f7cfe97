// Finds out which parts of one range can be restored, from a listing of its segments and a few of their headers.

import type { StoredFile } from "../../object-store/store.ts";
import { type Archive, asArchiveError, emptyTailOf, type Tail, tailAfter } from "../format/archive.ts";
import {
  ArchiveError,
  markedFilesOf,
  markedText,
  mayExceedLastMark,
  names,
  segmentsPerFolder,
  sequenceOf,
} from "../format/format.ts";
import type { BaseRecord, Period } from "../format/records.ts";
import type { Damage, Range } from "./catalog.ts";
import type { MarkerCheck } from "./markers.ts";

/** If the last segment is damaged, up to this many earlier segments are tried. */
const damagedSegmentsMax = 100;
/** The maximum number of clock periods to read, newest first, because each costs a storage request. */
const periodsMax = 1_000;
/** The maximum number of empty directories to list, in case a record has an implausibly high sequence number. */
const emptyDirsMax = 1_000;

export interface Moment {
  readonly timeMs: number;
  readonly revision: number;
}

/** The first and last restorable points of one clock period within a span. */
export interface PeriodTimes {
  readonly period: Period;
  readonly first: Moment;
  readonly last: Moment;
  readonly lastSequence: number;
}

/** A base snapshot and the segments after it, up to the end of the range or the next missing segment. */
export interface Span {
  /** The span's base snapshots, oldest first; never empty. */
  readonly bases: readonly BaseRecord[];
  readonly lastSequence: number;
  readonly lastIndex: number;
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The span has no higher revision. This is above `lastRevision` if that is a lower bound, which only a replay can resolve. */
  readonly revisionMax: number;
  /** The number of keys at the end of the span, if known. */
  readonly keyCount: number | null;
  readonly coveredMs: number;
  /** The restorable time intervals, oldest first; never empty. Between two intervals, only revisions can be restored. */
  readonly times: readonly PeriodTimes[];
}

/** A run of missing, empty or marked segments, by sequence number, with both ends included. */
type Hole = readonly [first: number, last: number];

export interface RangeState extends Range {
  readonly spans: readonly Span[];
  readonly holes: readonly Hole[];
  /** The message for each segment in `holes` that exists, by sequence number. */
  readonly unusable: ReadonlyMap<number, string>;
  /** The modification times of the listed segments since the newest base snapshot, by sequence number. */
  readonly segmentTimes: ReadonlyMap<number, number>;
  /** The range's state after its last segment; undefined if that segment is missing or damaged. */
  readonly tail: Tail | undefined;
  /** Whether the newest archived state of the range can be restored. */
  readonly isRestorable: boolean;
}

/**
 * Selects the segments to list: all, those since the newest base snapshot, only the newest, or those since the newest base
 * snapshot that a function accepts. For unlisted segments, the earlier result `before` says which are missing.
 * A week of constant writes produces 200,000 segments.
 */
export interface ListScope {
  readonly from: "start" | "base" | "end" | ((base: BaseRecord) => boolean);
  readonly before?: RangeState | undefined;
  readonly isDamaged: MarkerCheck;
}

export async function stateOf(archive: Archive, range: Range, scope: ListScope): Promise<RangeState> {
  const { record, head, bases } = range;
  const { holes, unusable, segmentTimes, lastSequence } = await listSegments(archive, range, scope);
  const damage: Damage[] = [...range.damage];
  const tails = new Map<number, Tail | undefined>([[0, emptyTailOf(record)]]);
  const tailAt = async (sequence: number): Promise<Tail | undefined> => {
    if (tails.has(sequence) || holes.some(([first, last]) => first <= sequence && sequence <= last))
      return tails.get(sequence);
    const segment = await archive.segment(record, sequence).catch(asArchiveError);
    if (segment instanceof ArchiveError) damage.push({ text: segment.message, sequence });
    else tails.set(sequence, tailAfter(segment));
    return tails.set(sequence, tails.get(sequence)).get(sequence);
  };
  const idle = head instanceof ArchiveError || head?.sequence !== lastSequence ? undefined : head;
  let tail = await tailAt(lastSequence);
  if (tail !== undefined && idle !== undefined && (idle.endIndex ?? tail.lastIndex) === tail.lastIndex) {
    const [completeMs, coveredMs] = [
      Math.max(tail.completeMs, idle.completeMs),
      Math.max(tail.coveredMs, idle.coveredMs),
    ];
    tail = { ...tail, completeMs, coveredMs };
    tails.set(lastSequence, tail);
  }
  const spans: Span[] = [];
  for (let rest = bases; rest[0] !== undefined;) {
    const [base] = rest;
    const hole = holes.find(([, last]) => last >= base.sequence);
    const end = hole === undefined ? lastSequence : hole[0] - 1;
    const least = Math.max(base.sequence, end - damagedSegmentsMax);
    let last: Tail | undefined;
    for (let sequence = end; last === undefined && sequence >= least; sequence--)
      last = await tailAt(sequence);
    // Without a segment after the base snapshot, only the head record says how long the cluster has been idle.
    const untilMs = base.sequence > lastSequence ? (idle?.completeMs ?? 0) : 0;
    const span = await spanOf(rest, last !== undefined && canFollow(last, base) ? last : untilMs, tailAt);
    spans.push(span);
    rest = rest.slice(span.bases.length);
  }
  for (const [first, last] of holes.filter(([, one]) => one >= (bases[0]?.sequence ?? lastSequence))) {
    const sequence = Math.max(first, bases[0]?.sequence ?? last);
    const others = last > sequence ? `, like the ${last - sequence} segments after it` : "";
    const text = unusable.get(sequence) ?? `${names.segment(record.number, sequence)} is missing`;
    damage.push({ text: text + others, sequence: last });
  }
  const isRestorable = (spans.at(-1)?.lastSequence ?? -1) >= lastSequence && !(head instanceof ArchiveError);
  return { ...range, lastSequence, damage, spans, holes, unusable, segmentTimes, tail, isRestorable };
}

/** If lost segments were written again by a second archiver, a base snapshot can be ahead of them, or of their clock period. */
function canFollow({ lastIndex, period }: Tail, base: BaseRecord): boolean {
  return lastIndex >= base.mark.index && (period ?? base.period).sequence >= base.period.sequence;
}

/** Builds the span that begins at `bases[0]`. `end` is its last segment or, if it has none, its end time. */
async function spanOf(
  bases: readonly BaseRecord[],
  end: Tail | number,
  tailAt: (sequence: number) => Promise<Tail | undefined>,
): Promise<Span> {
  const base = bases[0] as BaseRecord;
  const { mark, period } = base;
  const start = { timeMs: mark.timeMs, revision: mark.revision };
  const revisionOf = (tail: Tail) => Math.max(mark.revision, tail.lastMark?.revision ?? 0);
  const baseOnly = (untilMs: number): PeriodTimes => {
    const last = { ...start, timeMs: Math.max(start.timeMs, untilMs) };
    return { period, first: start, last, lastSequence: base.sequence - 1 };
  };
  if (typeof end === "number") {
    return {
      ...{ bases: [base], lastSequence: base.sequence - 1, lastIndex: mark.index, times: [baseOnly(end)] },
      firstRevision: mark.revision,
      lastRevision: mark.revision,
      revisionMax: mark.revision,
      keyCount: null,
      coveredMs: base.coveredMs,
    };
  }
  const times: PeriodTimes[] = [];
  let [tail, untilMs]: [Tail | undefined, number] = [end, end.completeMs];
  for (let count = 0; tail?.period !== undefined && count < periodsMax; count++) {
    const { sequence, sinceMs, revision, previousUntilMs }: Period = tail.period;
    if (sequence < period.sequence) break;
    const isFirst: boolean = sequence === period.sequence;
    const first = isFirst ? start : { timeMs: sinceMs, revision };
    const last = { timeMs: Math.max(untilMs, isFirst ? start.timeMs : 0), revision: revisionOf(tail) };
    if (first.timeMs <= last.timeMs)
      times.unshift({ period: tail.period, first, last, lastSequence: tail.sequence });
    [tail, untilMs] = [isFirst ? undefined : await tailAt(sequence - 1), previousUntilMs];
  }
  const outside = bases.findIndex((one) => one.sequence > end.sequence + 1 || one.mark.index > end.lastIndex);
  const inside = bases.slice(0, outside < 0 ? undefined : outside);
  const lastRevision = Math.max(revisionOf(end), ...inside.map((one) => one.mark.revision));
  // Each entry after the newest exact mark creates at most one revision.
  const newest = inside.at(-1)?.mark ?? mark;
  const exact =
    end.lastMark && !end.lastMark.isLowerBound && end.lastMark.index > newest.index ? end.lastMark : newest;
  const revisionMax = mayExceedLastMark(end) ? exact.revision + end.lastIndex - exact.index : lastRevision;
  return {
    ...{ bases: inside, lastSequence: end.sequence, lastIndex: end.lastIndex, keyCount: end.keyCount },
    firstRevision: mark.revision,
    coveredMs: end.coveredMs,
    times: times.length > 0 ? times : [baseOnly(0)],
    lastRevision,
    revisionMax,
  };
}

async function listSegments(archive: Archive, range: Range, { from, before, isDamaged }: ListScope) {
  const { record, bases } = range;
  const listed: number[] = [];
  const unusable = new Map<number, string>();
  const segmentTimes = new Map<number, number>();
  const list = async (dir: string): Promise<boolean> => {
    const count = listed.length;
    const files: readonly StoredFile[] = await Array.fromAsync(archive.files(dir));
    const marked = markedFilesOf(files);
    for (const { name, sizeBytes, modifiedMs } of files) {
      const sequence = sequenceOf(name);
      if (sequence === undefined || name !== names.segment(record.number, sequence)) continue;
      listed.push(sequence);
      if (sizeBytes === 0) unusable.set(sequence, `${name} is truncated or damaged: it is empty`);
      else if (marked.has(name) && (await isDamaged(name, () => archive.segment(record, sequence))))
        unusable.set(sequence, markedText(name));
      if (sequence >= (bases.at(-1)?.sequence ?? Infinity)) segmentTimes.set(sequence, modifiedMs);
    }
    return listed.length > count;
  };
  const wanted = firstWantedOf(range, from);
  const start = wanted - (wanted % segmentsPerFolder);
  if (start === 0) await list(names.segments(record.number));
  else {
    for (let first = start, lost = 0; lost < emptyDirsMax; first += segmentsPerFolder) {
      if (await list(names.dir(record.number, first))) continue;
      if (first > range.lastSequence) break;
      lost++;
    }
  }
  const lastSequence = listed.reduce((most, one) => Math.max(most, one), range.lastSequence);
  const holes = (before?.holes ?? [])
    .filter(([first]) => first < start)
    .map(([first, last]): Hole => [first, Math.min(last, start - 1)]);
  for (const [sequence, text] of before?.unusable ?? []) if (sequence < start) unusable.set(sequence, text);
  let next = Math.max(1, start);
  for (const sequence of [
    ...listed.filter((one) => one > 0 && !unusable.has(one)).sort((a, b) => a - b),
    lastSequence + 1,
  ]) {
    if (sequence > next)
      holes.push([(holes.at(-1)?.[1] === next - 1 && holes.pop()?.[0]) || next, sequence - 1]);
    next = sequence + 1;
  }
  return { holes, unusable, segmentTimes, lastSequence };
}

/** Returns the first segment that a listing must cover, or 0 for all. */
function firstWantedOf({ bases, lastSequence }: Range, from: ListScope["from"]): number {
  if (typeof from === "function") return bases.findLast(from)?.sequence ?? 0;
  if (from === "start") return 0;
  return (from === "base" ? bases.at(-1)?.sequence : undefined) ?? lastSequence;
}
