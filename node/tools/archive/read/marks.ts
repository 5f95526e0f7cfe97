// Searches the time marks in segment headers, which map times to Raft indexes and revisions.

import { must } from "../../../lib/assert.ts";
import type { TimeMark } from "../../../wire/rpc.ts";
import { type Archive, asArchiveError, checkHashChain } from "../format/archive.ts";
import { ArchiveError, marksOf } from "../format/format.ts";
import type { BaseRecord, RangeRecord, SegmentHeader } from "../format/records.ts";
import type { Row } from "./overview.ts";

/** If a segment is damaged, the search tries up to this many earlier segments. */
const damagedSegmentsMax = 100;

/** Returns the last index and revision at or before `timeMs`, which must lie within `row`. Rejects with ArchiveError. */
export async function stateAt(archive: Archive, row: Row, timeMs: number): Promise<Omit<TimeMark, "timeMs">> {
  const { range, span, period } = row;
  const isEarlier = ({ period: { sequence }, mark }: BaseRecord) =>
    sequence < period.sequence || (sequence === period.sequence && mark.timeMs <= timeMs);
  const base = must(span.bases.findLast(isEarlier), "the row holds the time");
  let found: Omit<TimeMark, "timeMs"> = period.index > base.mark.index ? period : base.mark;
  const segments = { first: Math.max(base.sequence, period.sequence), last: row.lastSequence };
  const next = await bisect(archive, range.record, segments, (header) => {
    const isBefore = header.completeMs <= timeMs;
    const marks = marksOf(header);
    const later = marks.findIndex((mark) => mark.timeMs > timeMs);
    const mark = isBefore ? header.lastMark : (later < 0 ? marks : marks.slice(0, later)).at(-1);
    if (mark && mark.index > found.index) found = mark;
    return isBefore;
  });
  // The next segment shows that nothing else was written until `timeMs`, but only if it begins where the one before ends.
  // It may not if lost segments were written again, as after an unmount. The replay ends too early to notice that.
  if (next <= span.lastSequence) {
    const previous =
      next === base.sequence ? base.previous : (await archive.segment(range.record, next - 1)).checksum;
    checkHashChain(range.record, await archive.segment(range.record, next), previous);
  }
  return found;
}

/** Returns the first recorded time at which the cluster had reached `revision`, or undefined if a segment is damaged. */
export function timeOfRevision(
  archive: Archive,
  extent: Extent,
  revision: number,
): Promise<number | undefined> {
  return firstTimeOf(archive, extent, (mark) => mark.revision >= revision);
}

/** As `timeOfRevision`, for a Raft index. */
export function timeOfIndex(archive: Archive, extent: Extent, index: number): Promise<number | undefined> {
  return firstTimeOf(archive, extent, (mark) => mark.index >= index);
}

interface Extent {
  readonly range: RangeRecord;
  readonly base: BaseRecord;
  readonly lastSequence: number;
}

async function firstTimeOf(
  archive: Archive,
  { range, base, lastSequence }: Extent,
  isReached: (mark: TimeMark) => boolean,
): Promise<number | undefined> {
  if (isReached(base.mark)) return base.mark.timeMs;
  let found: TimeMark | undefined;
  const result = await bisect(archive, range, { first: base.sequence, last: lastSequence }, (header) => {
    found = marksOf(header).find(isReached) ?? found;
    return header.lastMark === null || !isReached(header.lastMark);
  }).catch(asArchiveError);
  return result instanceof ArchiveError ? undefined : found?.timeMs;
}

/** Returns the number of the first segment where `isBefore` is false, or `last + 1`. Steps back over damaged segments. */
async function bisect(
  archive: Archive,
  range: RangeRecord,
  { first, last }: { readonly first: number; readonly last: number },
  isBefore: (header: SegmentHeader) => boolean,
): Promise<number> {
  let [low, high] = [first, last];
  while (low <= high) {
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
  return low;
}
