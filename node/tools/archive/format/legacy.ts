// Reads what earlier releases have stored in an archive and this one no longer writes. Stored archives must always open,
// so nothing here may be deleted. test/e2e/released has the samples.

import type { BaseRecord, RangeRecord } from "./records.ts";
import { looksRestored } from "./records.ts";

/** The placeholder for the cluster ID of a range from release 0.2.0 whose metadata file is lost. */
export const unknownCluster = "unknown";

/** Defaults for the fields that earlier releases did not write. Each kind of record takes those that it has. */
export const legacyDefaults = {
  parent: "unknown",
  members: [],
  coveredMs: 0,
  keyCount: null,
  base: null,
  endIndex: null,
  intervalMs: null,
  storedBytes: null,
  copy: 0,
  range: null,
  previousBase: null,
  windowMs: null,
  recipients: [],
  period: { sequence: 1, index: 0, sinceMs: 0, revision: 0, skewMs: 0, previousUntilMs: 0 },
} as const;

/** Guesses a lost range record from the range's first base snapshot, which has no copy of it in release 0.2.0. */
export function guessedRangeOf(number: number, { rangeId, mark }: BaseRecord): RangeRecord {
  return {
    number,
    id: rangeId,
    timeline: 0,
    clusterId: unknownCluster,
    startedMs: mark.timeMs,
    reason: "restore",
    parent: "unknown",
    members: [],
    lastIndex: mark.index,
    anchor: null,
  };
}

/** Fills in the timeline of each range of `guessedRangeOf`. Ranges on both sides of a gap share one timeline. */
export function withGuessedTimelines<T extends { readonly record: RangeRecord }>(
  ranges: readonly T[],
): readonly T[] {
  let highest = 0;
  return ranges.map((range, i) => {
    const next = ranges[i + 1]?.record;
    const guess =
      next?.reason === "gap"
        ? { timeline: next.timeline, clusterId: next.clusterId }
        : { timeline: highest + 1 };
    const record = range.record.timeline === 0 ? { ...range.record, ...guess } : range.record;
    highest = Math.max(highest, record.timeline);
    return { ...range, record };
  });
}

/** Returns the last segment that a base record proves to exist. Release 0.2.0 wrote the record before its own segment. */
export function provenSequenceOf({ sequence, range }: BaseRecord): number {
  return range === null ? sequence - 1 : sequence;
}

interface ArchivedRange {
  readonly record: RangeRecord;
  readonly bases: readonly BaseRecord[];
  readonly spans: readonly { readonly lastIndex: number; readonly lastRevision: number }[];
}

/** Whether a timeline from release 0.2.0, which recorded no parent, appears to be a restore or continuation of `before`. */
export function isLegacyRestore({ record, bases }: ArchivedRange, before: ArchivedRange): boolean {
  const [mark, end] = [bases[0]?.mark, before.spans.at(-1)];
  if (record.parent !== "unknown" || mark === undefined) return false;
  const isContinued = end !== undefined && mark.index >= end.lastIndex && mark.revision >= end.lastRevision;
  return (
    looksRestored(mark) ||
    (isContinued && [record, before.record].some((one) => one.clusterId === unknownCluster))
  );
}
