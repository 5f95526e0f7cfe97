// Says what an archive can be restored to, and finds the base snapshot and the entry for a time or a revision.

import { must } from "../../lib/assert.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import { type Archive, emptyTailOf, type Range, type Tail, tailAfter } from "./archive.ts";
import { ArchiveError, type BaseRecord, marksOf, type RangeRecord, type SegmentHeader } from "./format.ts";

export type Target = { readonly timeline?: number | undefined } & (
  | { readonly kind: "latest" }
  | { readonly kind: "time"; readonly timeMs: number }
  | { readonly kind: "revision"; readonly revision: number }
  /** Names the same entry however the archive grows. */
  | { readonly kind: "position"; readonly range: number; readonly index: number }
);

export interface Moment {
  readonly timeMs: number;
  readonly revision: number;
}

/** A range that has a base snapshot. */
export interface Recoverable extends Range {
  readonly first: Moment;
  readonly last: Moment;
  readonly lastIndex: number;
  readonly lastSequence: number;
  /** Set if the end of the range is damaged. `last` is then the last moment that is known to be intact. */
  readonly problem?: string;
}

export interface Overview {
  readonly ranges: readonly Recoverable[];
  readonly problems: readonly string[];
}

/** What a replay needs. It stops after the entry with this index, or after the one that creates this revision. */
export interface Point {
  readonly range: RangeRecord;
  readonly base: BaseRecord;
  readonly lastSequence: number;
  readonly end:
    | { readonly index: number; readonly revision?: undefined }
    | { readonly revision: number; readonly index?: undefined };
}

/** A damaged end is searched backwards this far for an intact segment. */
const damagedSegmentsMax = 100;

export async function overviewOf(archive: Archive): Promise<Overview> {
  const { ranges, problems } = await archive.catalog();
  const recoverable: Recoverable[] = [];
  for (const range of ranges.filter(({ bases }) => bases.length > 0)) {
    const { tail, problem } = await intactTailOf(archive, range);
    recoverable.push({ ...recoverableOf(range, tail), ...(problem === undefined ? {} : { problem }) });
  }
  return { ranges: recoverable, problems };
}

async function intactTailOf(archive: Archive, range: Range): Promise<{ tail: Tail; problem?: string }> {
  const faultOf = (error: unknown): ArchiveError => {
    if (error instanceof ArchiveError) return error;
    throw error;
  };
  const tail = await archive.tailOf(range).catch(faultOf);
  if (!(tail instanceof ArchiveError)) return { tail };
  // The head record may be the damaged file.
  const sequence = await archive.lastSequenceOf(range);
  for (let one = sequence; one > Math.max(0, sequence - damagedSegmentsMax); one--) {
    const segment = await archive.segment(range.record, one).catch(faultOf);
    if (!(segment instanceof ArchiveError)) return { tail: tailAfter(segment), problem: tail.message };
  }
  return { tail: emptyTailOf(range.record), problem: tail.message };
}

/** The range must have a base. */
export function recoverableOf(range: Range, tail: Tail): Recoverable {
  const [first, last] = [range.bases[0], range.bases.at(-1)].map(
    (base) => must(base, "the range has a base").mark,
  ) as [TimeMark, TimeMark];
  return {
    ...range,
    first: { timeMs: first.timeMs, revision: first.revision },
    last: {
      timeMs: Math.max(last.timeMs, tail.completeMs),
      revision: Math.max(last.revision, tail.lastMark?.revision ?? 0),
    },
    lastIndex: Math.max(last.index, tail.lastIndex),
    lastSequence: tail.sequence,
  };
}

/** Rejects with an ArchiveError that lists what can be restored if the target cannot. */
export async function findPoint(archive: Archive, target: Target): Promise<Point> {
  const range = rangeFor(await overviewOf(archive), target);
  const { record, bases, lastSequence } = range;
  const at = (index: number): Point => {
    const base = must(
      bases.findLast(({ mark }) => mark.index <= index),
      "the range holds the index",
    );
    return { range: record, base, lastSequence, end: { index } };
  };
  switch (target.kind) {
    case "latest":
      if (range.problem !== undefined) throw new ArchiveError(range.problem);
      return at(range.lastIndex);
    case "position":
      return at(target.index);
    case "time":
      return at((await markAt(archive, range, target.timeMs)).index);
    case "revision": {
      const { revision } = target;
      // A base at this very revision may also hold later leases and users, so an earlier one is better.
      const base = bases.findLast(({ mark }) => mark.revision < revision) ?? (bases[0] as BaseRecord);
      return { range: record, base, lastSequence, end: { revision } };
    }
  }
}

/** Returns the only range that holds the target. Throws an ArchiveError. */
export function rangeFor({ ranges, problems }: Overview, target: Target): Recoverable {
  // A range that cannot be read might be the one that is meant.
  if (problems.length > 0) throw new ArchiveError(problems.join("; "));
  if (ranges.length === 0)
    throw new ArchiveError("there is no archive with a base snapshot at this location");
  const holding = ranges
    .filter(({ record }) => (target.timeline ?? record.timeline) === record.timeline)
    .filter((range) => holds(range, target))
    // After a clock was set back, ranges of one timeline overlap, and the later one is right.
    .filter(
      ({ record }, i, all) => !all.slice(i + 1).some((later) => later.record.timeline === record.timeline),
    )
    .sort((a, b) => a.last.timeMs - b.last.timeMs);
  const chosen = holding.at(-1);
  const of = target.timeline === undefined ? "" : ` on timeline ${target.timeline}`;
  if (chosen === undefined) {
    throw new ArchiveError(
      `the archive does not hold ${targetText(target)}${of}. It has ${rangesText(ranges)}`,
    );
  }
  if (target.kind !== "latest" && holding.some(({ record }) => record.timeline !== chosen.record.timeline)) {
    throw new ArchiveError(
      `${targetText(target)} is on several timelines, so choose one: ${rangesText(holding)}`,
    );
  }
  return chosen;
}

function holds({ record, bases, first, last, lastIndex }: Recoverable, target: Target): boolean {
  switch (target.kind) {
    case "latest":
      return true;
    case "time":
      return first.timeMs <= target.timeMs && target.timeMs <= last.timeMs;
    case "revision":
      return first.revision <= target.revision && target.revision <= last.revision;
    case "position":
      return (
        record.number === target.range &&
        (bases[0]?.mark.index ?? 0) <= target.index &&
        target.index <= lastIndex
      );
  }
}

/** Returns the last state that is known to be from no later than the time, which the range must hold. */
async function markAt(archive: Archive, range: Recoverable, timeMs: number): Promise<TimeMark> {
  const { record, bases, lastSequence } = range;
  const base = must(
    bases.findLast(({ mark }) => mark.timeMs <= timeMs),
    "the range holds the time",
  );
  let found = base.mark;
  const note = (mark: TimeMark | null) => {
    if (mark !== null && mark.index > found.index) found = mark;
  };
  // A bisection for the first segment that goes beyond the time.
  for (let low = base.sequence, high = lastSequence; low <= high; ) {
    const middle = Math.floor((low + high) / 2);
    // A damaged segment after the time must not prevent the restore. The replay rejects one before it.
    const header = await firstIntact(archive, record, { from: middle, downTo: low });
    if (header.completeMs <= timeMs) {
      note(header.lastMark);
      low = header.sequence + 1;
      continue;
    }
    const marks = marksOf(header);
    const later = marks.findIndex((mark) => mark.timeMs > timeMs);
    note((later < 0 ? marks : marks.slice(0, later)).at(-1) ?? null);
    high = header.sequence - 1;
  }
  return found;
}

async function firstIntact(
  archive: Archive,
  range: RangeRecord,
  { from, downTo }: { readonly from: number; readonly downTo: number },
): Promise<SegmentHeader> {
  for (let sequence = from; ; sequence--) {
    try {
      return (await archive.segment(range, sequence)).header;
    } catch (error) {
      if (!(error instanceof ArchiveError) || sequence === downTo) throw error;
    }
  }
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

function targetText(target: Target): string {
  if (target.kind === "time") return `the time ${timeText(target.timeMs)}`;
  if (target.kind === "revision") return `revision ${target.revision}`;
  return target.kind === "latest" ? "anything" : `position ${target.range}:${target.index}`;
}

function rangesText(ranges: readonly Recoverable[]): string {
  const texts = ranges.slice(-5).map(({ record, first, last, problem }) => {
    const times = `${timeText(first.timeMs)} to ${timeText(last.timeMs)}`;
    const fault = problem === undefined ? "" : `; after that, ${problem}`;
    return `${times} (timeline ${record.timeline}, revisions ${first.revision} to ${last.revision}${fault})`;
  });
  return `${ranges.length > texts.length ? "..., " : ""}${texts.join(", ")}`;
}
