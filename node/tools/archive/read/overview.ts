// Computes the restorable intervals of an archive, and its damaged files. The commands, retention and the archiver's
// health check all use this view, so they cannot disagree.

import type { Archive, Tail } from "../format/archive.ts";
import { headIntervalMsOf, names, rangeNumberOf } from "../format/format.ts";
import type { BaseRecord } from "../format/records.ts";
import { type Catalog, catalogOf, type Damage } from "./catalog.ts";
import { checkMarkersOf, trustMarker } from "./markers.ts";
import { type ListScope, type PeriodTimes, type RangeState, type Span, stateOf } from "./spans.ts";
import { type Tree, treeOf } from "./timelines.ts";
import { type WindowStart, windowStartOf } from "./window.ts";

export interface Overview extends Omit<Catalog, "ranges"> {
  /** The archive's ranges, sorted by number. Their `damage` omits files that are older than the recovery window. */
  readonly ranges: readonly RangeState[];
  readonly tree: Tree;
}

export const emptyOverview: Overview = {
  ranges: [],
  tree: treeOf([]),
  unreadable: [],
  lastNumber: 0,
  bootstrapFiles: [],
  bootstrap: undefined,
};

/** One row of `archive status`: a time interval in which every point can be restored. */
export interface Row extends PeriodTimes {
  readonly range: RangeState;
  readonly span: Span;
}

export interface OverviewOptions {
  readonly from?: ListScope["from"];
  readonly before?: Overview;
  /** Takes a file with a marker for damaged. By default it is read, and its checksum decides. */
  readonly trustsMarkers?: boolean;
}

/** Reads the state of all ranges. Rejects with the storage's error if the storage is unreachable. */
export async function overviewOf(
  archive: Archive,
  { from = "start", before, trustsMarkers = false }: OverviewOptions = {},
): Promise<Overview> {
  const isDamaged = trustsMarkers ? trustMarker : checkMarkersOf(archive);
  const { ranges: stored, ...rest } = await catalogOf(archive, before?.ranges, isDamaged);
  const ranges: RangeState[] = [];
  for (const range of stored) {
    const known = before?.ranges.find(({ record }) => record.id === range.record.id);
    ranges.push(await stateOf(archive, range, { from, before: known, isDamaged }));
  }
  const overview = withRanges(rest, withoutExpiredDamage(ranges));
  return damageOf(overview).length === 0 ? overview : withoutPrunedDamage(archive, overview);
}

function withRanges(overview: Omit<Overview, "ranges" | "tree">, ranges: readonly RangeState[]): Overview {
  return { ...overview, ranges, tree: treeOf(ranges) };
}

/** Drops damage reports for files that retention deleted during the read. Retention deletes records before segments. */
async function withoutPrunedDamage(archive: Archive, overview: Overview): Promise<Overview> {
  const left = new Set<string>();
  for (const dir of ["bases/", "ranges/"]) for await (const { name } of archive.files(dir)) left.add(name);
  const ranges = overview.ranges.map((range) => {
    const { record, bases, baseFiles, damage } = range;
    if (baseFiles.every(({ name }) => left.has(name))) return range;
    const first = bases.find((base) => left.has(names.base(record.number, base)));
    return {
      ...range,
      damage: damage.filter(
        ({ sequence }) => first !== undefined && (sequence ?? first.sequence) >= first.sequence,
      ),
    };
  });
  const numbers = new Set([...left].map(rangeNumberOf));
  const unreadable = overview.unreadable.filter(({ number }) => numbers.has(number));
  return withRanges({ ...overview, unreadable }, ranges);
}

export function rowsOf(ranges: readonly RangeState[]): readonly Row[] {
  return ranges.flatMap((range) =>
    range.spans.flatMap((span) => span.times.map((times) => ({ ...times, range, span }))),
  );
}

/** Returns the rows of a restorable range, with what its writer has added since the range was read. */
export function rowsUpTo(
  range: RangeState,
  { period, completeMs, lastMark, keyCount, sequence }: Tail,
): readonly Row[] {
  const rows = rowsOf([range]);
  const row = rows.at(-1);
  if (row === undefined || period === undefined || period.sequence < row.period.sequence) return rows;
  const revision = Math.max(row.last.revision, lastMark?.revision ?? 0);
  const span = { ...row.span, keyCount };
  if (period.sequence === row.period.sequence)
    return rows.with(-1, { ...row, span, last: { timeMs: Math.max(row.last.timeMs, completeMs), revision } });
  // A new period has no row in the storage until it has a time, which for an idle cluster comes with the next head.
  const first = { timeMs: period.sinceMs, revision: period.revision };
  const next = { range, span, period, first, last: { timeMs: completeMs, revision }, lastSequence: sequence };
  return completeMs < period.sinceMs ? rows : [...rows, next];
}

/** Returns one message for each missing or damaged file. */
export function damageOf({ ranges, unreadable }: Overview): readonly string[] {
  return [...unreadable, ...ranges.flatMap(({ damage }) => damage)].map(({ text }) => text);
}

/** Whether the damage can block a restore of the range's latest state, because no base snapshot was taken after it. */
export function isBlocking({ bases }: RangeState, { sequence }: Damage): boolean {
  return sequence === undefined || sequence >= (bases.at(-1)?.sequence ?? 0);
}

/** Returns the highest revision of any timeline or recorded bootstrap, or 0. For an archive of a busy etcd, this is an upper bound. */
export function highestRevisionOf({ ranges, bootstrap }: Overview): number {
  return Math.max(
    bootstrap instanceof Error ? 0 : (bootstrap?.startRevision ?? 0),
    ...ranges.flatMap(({ tail, spans }) => [tail?.lastMark?.revision ?? 0, spans.at(-1)?.revisionMax ?? 0]),
  );
}

export function timeText(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

/** Omits damage before the recovery window, where retention and lifecycle rules are deleting files one by one. */
function withoutExpiredDamage(ranges: readonly RangeState[]): readonly RangeState[] {
  const newest = ranges.findLast(({ bases }) => bases.length > 0);
  const windowMs = newest?.bases.at(-1)?.windowMs ?? undefined;
  if (newest === undefined || windowMs === undefined) return ranges;
  if (ranges.every(({ damage }) => damage.length === 0)) return ranges;
  const tree = treeOf(ranges);
  // Allow some slack: an idle archive's end time is in its head record, which two archivers may overwrite in turn.
  const checkedMsOf = (base: BaseRecord | undefined) => {
    const own = base?.windowMs ?? windowMs;
    return own - headIntervalMsOf(own);
  };
  // Several clusters may be archived at once, each with its own retention.
  const starts = tree.timelines.flatMap(
    ({ last }) => windowStartOf(tree, last, checkedMsOf(last.bases.at(-1))) ?? [],
  );
  const endMs = rowsOf([newest]).at(-1)?.last.timeMs ?? 0;
  return ranges.map((range) => {
    const isExpired = ({ sequence = Number.POSITIVE_INFINITY }: Damage): boolean => {
      const isBefore = (start: WindowStart) =>
        start.expired.includes(range) || (start.range === range && sequence < start.base.sequence);
      if (starts.some(isBefore)) return true;
      const next = range.bases.find((base) => base.sequence > sequence);
      if (next !== undefined) return next.mark.timeMs <= endMs - Math.min(windowMs, checkedMsOf(next));
      return range.record.number < newest.record.number && lastMsOf(range) <= endMs - windowMs;
    };
    return { ...range, damage: range.damage.filter((one) => !isExpired(one)) };
  });
}

function lastMsOf({ record, head, tail, bases }: RangeState): number {
  const headMs = head instanceof Error ? 0 : (head?.completeMs ?? 0);
  return Math.max(record.startedMs, headMs, tail?.completeMs ?? 0, bases.at(-1)?.mark.timeMs ?? 0);
}
