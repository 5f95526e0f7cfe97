// Lists the key changes in an archive. An entry's effect depends on the preceding state, so this replays the entries.

import type { Store } from "../../../core/mvcc/store.ts";
import { emptyBytes, equalBytes } from "../../../lib/bytes.ts";
import { KeyValueScan } from "../../../wire/hot-kv.ts";
import { readCompressionFrame } from "../../kubernetes/compression.ts";
import type { Archive } from "../format/archive.ts";
import { ArchiveError } from "../format/format.ts";
import type { BaseRecord } from "../format/records.ts";
import { type Overview, overviewOf, rowsOf } from "../read/overview.ts";
import { listingFor, notFoundError } from "../read/points.ts";
import type { Span } from "../read/spans.ts";
import { type Fate, fatesOf, timelineOf } from "../read/timelines.ts";
import { type ReplayedEntry, type Workspace, withReplay } from "./replay.ts";

export interface Change {
  /** An upper bound on the time of the change. Undefined if the archive has no timestamp for it. */
  readonly timeMs: number | undefined;
  readonly timeline: number;
  /** Absent if the archive has one timeline. */
  readonly fate?: Fate;
  readonly revision: number;
  /** The user who made the change; empty if authentication is disabled. */
  readonly user: string;
  /** "revoke" is the deletion of a key whose lease expired or was revoked. */
  readonly type: "put" | "delete" | "revoke";
  readonly key: Uint8Array;
  /** The size of the value as it is stored. */
  readonly valueBytes: number;
  /** The size of the content of a value that kube-apiserver has compressed. Absent for other values. */
  readonly uncompressedBytes?: number;
}

/** Reads what a change has changed. It is valid only until `onChange` returns. */
export interface ChangeValues {
  /** The store right after the change. */
  readonly store: Store;
  /** Returns the value that a put wrote, or that a deletion removed. */
  last(): Uint8Array;
  /** Returns the key's value at the revision before the change, if the key existed. */
  previous(): Uint8Array | undefined;
}

export interface ChangeFilter {
  readonly prefix: Uint8Array;
  /** The time interval to list, in Unix time. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly timeline: number | undefined;
}

const sliceLimits = { recordsMax: 1_000, bytesMax: 4 << 20 };

/** Calls `onChange` for each change, oldest first. Returns warnings about gaps. Rejects as `withReplay` does. */
export async function listChanges(
  { archive, workspace }: { readonly archive: Archive; readonly workspace: Workspace },
  { prefix, sinceMs, untilMs, timeline }: ChangeFilter,
  onChange: (change: Change, values: ChangeValues) => void,
): Promise<{ readonly gaps: readonly string[] }> {
  const overview = await overviewOf(archive, { from: listingFor({ kind: "time", timeMs: sinceMs }) });
  const ranges = overview.ranges.filter(({ record }) => (timeline ?? record.timeline) === record.timeline);
  if (rowsOf(ranges).length === 0) throw notFoundError(overview, { kind: "latest", timeline });
  const hasTimelines = new Set(overview.ranges.map(({ record }) => record.timeline)).size > 1;
  for (const [record, span] of ranges.flatMap((range) =>
    range.spans.map((one) => [range.record, one] as const),
  )) {
    const { lastIndex, lastSequence } = span;
    const part = partOf(span, { sinceMs, untilMs });
    if (part === undefined) continue;
    const { base, inOrderRevision } = part;
    const point = { range: record, base, lastSequence, end: { index: lastIndex } };
    const fateOf = fatesOf(overview.tree, record);
    const onRevision = ({ request, store, timeMs }: ReplayedEntry): boolean => {
      if (timeMs !== undefined && (timeMs < sinceMs || timeMs > untilMs))
        return timeMs > untilMs && store.currentRevision > inOrderRevision;
      const about = {
        timeMs,
        timeline: record.timeline,
        ...(hasTimelines && { fate: fateOf(store.currentRevision) }),
        revision: store.currentRevision,
        user: request.username,
      };
      for (const { type, key, kv } of lastEventsOf(store)) {
        if (!equalBytes(key.subarray(0, prefix.length), prefix)) continue;
        const { value } = new KeyValueScan(kv);
        const previous = () => previousValueOf(key, store);
        onChange(
          { ...about, type: request.leaseRevoke === undefined ? type : "revoke", key, ...sizesOf(value) },
          { store, previous, last: () => (type === "put" ? value : (previous() ?? emptyBytes)) },
        );
      }
      return false;
    };
    await withReplay({ archive, point, workspace }, () => {}, onRevision);
  }
  const damaged = ranges.filter((range) => (rowsOf([range])[0]?.last.timeMs ?? 0) < untilMs);
  const lost = damaged.flatMap(({ damage }) => damage.filter(({ sequence }) => sequence !== undefined));
  if (lost.length > 0)
    throw new ArchiveError(`changes may be missing: ${lost.map(({ text }) => text).join("; ")}`);
  return { gaps: gapWarningsOf(overview, { sinceMs, untilMs, timeline }) };
}

/**
 * Returns what to replay of a span, or undefined if it lies outside the interval. Times are in order only within a clock period.
 * So the replay begins at the newest base snapshot before which every period has only earlier times. It can end at a late
 * change after `inOrderRevision`, where the last period with an early enough time begins.
 */
function partOf({ bases, times }: Span, { sinceMs, untilMs }: Pick<ChangeFilter, "sinceMs" | "untilMs">) {
  const firstWanted = times.find(({ last }) => last.timeMs >= sinceMs);
  const lastWanted = times.findLast(({ first }) => first.timeMs <= untilMs);
  if (firstWanted === undefined || lastWanted === undefined) return undefined;
  const { sequence } = firstWanted.period;
  const isEarlier = ({ period, mark }: BaseRecord) => period.sequence <= sequence && mark.timeMs < sinceMs;
  return {
    base: bases.findLast(isEarlier) ?? (bases[0] as BaseRecord),
    inOrderRevision: lastWanted.first.revision,
  };
}

function previousValueOf(key: Uint8Array, { history, currentRevision }: Store): Uint8Array | undefined {
  const record = history.keyValueAt(key, currentRevision - 1);
  return record && new KeyValueScan(record).value;
}

function sizesOf(value: Uint8Array): Pick<Change, "valueBytes" | "uncompressedBytes"> {
  const frame = readCompressionFrame(value);
  return { valueBytes: value.length, ...(frame?.ok && { uncompressedBytes: frame.content.length }) };
}

/** Names the revisions that the cluster has written in a gap, or between --force-new-cluster and the next base snapshot. */
function gapWarningsOf(
  { ranges, tree }: Overview,
  { sinceMs, untilMs, timeline }: Omit<ChangeFilter, "prefix">,
): readonly string[] {
  const rows = rowsOf(ranges);
  return rows.flatMap(({ range: { record }, span, first }, i) => {
    const { descent } = timelineOf(tree, record);
    const continued = descent.kind === "forced" ? descent.parent.timeline : undefined;
    const lastOf = (wanted: number | undefined) =>
      rows.slice(0, i).findLast(({ range }) => range.record.timeline === wanted);
    const before = lastOf(record.timeline) ?? lastOf(continued);
    if (before === undefined || before.span.lastRevision >= span.firstRevision || before.span === span)
      return [];
    if (
      (timeline ?? record.timeline) !== record.timeline ||
      first.timeMs < sinceMs ||
      before.last.timeMs > untilMs
    )
      return [];
    const revisions = `revisions ${before.span.lastRevision + 1} to ${span.firstRevision}`;
    return [
      `the list may lack the changes of ${revisions}, which are only in a base snapshot of timeline ${record.timeline}`,
    ];
  });
}

function* lastEventsOf({ history, currentRevision: revision }: Store) {
  for (let sub: number | undefined = 0; sub !== undefined;) {
    const { events, nextSub } = history.readPart({ revision, sub }, sliceLimits);
    for (const { event } of events) yield event;
    sub = nextSub;
  }
}
