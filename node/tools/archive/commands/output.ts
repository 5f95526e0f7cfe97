// Formats the output of `etcdlike archive status` and `etcdlike archive log`.

import { tableText } from "../../../common/cli/table.ts";
import { keyText } from "../../../lib/text/key-text.ts";
import { plainLine, plainText } from "../../../lib/text/plain-text.ts";
import { openBootstrapOf } from "../read/bootstraps.ts";
import { type Overview, type Row, rowsOf, timeText } from "../read/overview.ts";
import type { Moment } from "../read/spans.ts";
import { abandonedOf, expiringOf, parentNumberOf, timelineOf, tipsOf } from "../read/timelines.ts";
import type { Change } from "../restore/changes.ts";

/** Returns the table of restorable intervals, then a line for each gap, clock skew and timeline that is never pruned. */
export function statusText(overview: Overview): string {
  const { ranges, tree } = overview;
  const rows = rowsOf(ranges);
  const cells = rows.map(({ range: { record }, span, first, last }) => [
    ...[record.timeline, record.clusterId, timeText(first.timeMs), timeText(last.timeMs)],
    ...[first.revision, last.revision, span.bases.length, span.bases.at(-1)?.encryption],
    ...[
      last.revision === span.lastRevision ? (span.keyCount ?? undefined) : undefined,
      parentNumberOf(timelineOf(tree, record)),
    ],
  ]);
  const headings = [
    "TIMELINE",
    "CLUSTER",
    "FROM",
    "TO",
    "FIRST REVISION",
    "LAST REVISION",
    "BASES",
    "ENCRYPTION",
    "KEYS",
    "PARENT",
  ];
  const momentText = ({ timeMs, revision }: Moment) => `${timeText(timeMs)} (revision ${revision})`;
  const gaps = gapsOf(rows).map(({ timeline, after, before, hasRevisions }) => {
    const what = hasRevisions ? "only revisions, not times, can" : "nothing can";
    return `Gap on timeline ${timeline}: ${what} be restored between ${momentText(after)} and ${momentText(before)}.\n`;
  });
  const clocks = rows
    .filter(({ period }) => period.skewMs !== 0)
    .map(
      ({ period, first, last }) =>
        `The member's clock was ${period.skewMs / 1000} s off from ${momentText(first)} to ${momentText(last)}: restore these by revision.\n`,
    );
  const notes = [...gaps, ...clocks, ...keptTimelineLines(overview), ...bootstrapLines(overview)];
  return tableText([headings, ...cells]) + notes.join("");
}

function bootstrapLines(overview: Overview): readonly string[] {
  const record = openBootstrapOf(overview);
  if (record === undefined || record instanceof Error) return [];
  const { revision, startedMs } = record;
  return [
    `A cluster was restored to revision ${revision} at ${timeText(startedMs)}, and is not archived yet.\n`,
  ];
}

/** Returns a line for each timeline of `ranges` that the retention of the newest tip never deletes. */
function keptTimelineLines({ ranges, tree }: Overview): readonly string[] {
  const newest = tipsOf(tree).at(-1);
  if (newest === undefined) return [];
  const [expiring, abandoned] = [expiringOf(tree, newest), abandonedOf(tree)];
  return [...new Set(rowsOf(ranges).map(({ range }) => timelineOf(tree, range.record)))]
    .filter((timeline) => !expiring.includes(timeline))
    .map((timeline) => {
      const fate = abandoned.includes(timeline)
        ? "was abandoned by a later restore"
        : `does not expire with timeline ${newest.number}`;
      return `Timeline ${timeline.number} ${fate}: it stays until "archive delete" removes it.\n`;
    });
}

export function statusJson({ ranges, tree }: Overview, problems: readonly string[]): string {
  const rows = rowsOf(ranges);
  const shown = ({ timeMs, revision }: Moment) => ({ time: timeText(timeMs), revision });
  return `${JSON.stringify({
    ranges: rows.map(({ range, span, period, first, last }) => {
      const { number, timeline, clusterId } = range.record;
      return {
        ...{
          range: number,
          timeline,
          clusterId,
          parentTimeline: parentNumberOf(timelineOf(tree, range.record)),
        },
        ...{ first: shown(first), last: shown(last), clockSkewSeconds: period.skewMs / 1000 || undefined },
        keyCount: last.revision === span.lastRevision ? (span.keyCount ?? undefined) : undefined,
        bases: span.bases.map(({ mark, compression, encryption }) => ({
          ...shown(mark),
          compression,
          encryption,
        })),
        problem: range.isRestorable || span !== range.spans.at(-1) ? undefined : range.damage.at(-1)?.text,
      };
    }),
    gaps: gapsOf(rows).map(({ after, before, ...rest }) => ({
      ...rest,
      after: shown(after),
      before: shown(before),
    })),
    problems,
  })}\n`;
}

function gapsOf(rows: readonly Row[]) {
  return rows.flatMap(({ range: { record }, span, first }, i) => {
    const { timeline } = record;
    const earlier = rows.slice(0, i).findLast(({ range }) => range.record.timeline === timeline);
    return earlier === undefined
      ? []
      : [{ timeline, after: earlier.last, before: first, hasRevisions: earlier.span === span }];
  });
}

/** The widths of the columns depend only on the first change, because the lines are printed while the log is read. */
function changeRow(cells: readonly string[], key: string, first: Change | undefined): string {
  const widths = [24, 10, Math.max(12, plainLine(first?.user ?? "").length), 6, 12];
  return `${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join("  ")}  ${key}\n`;
}

/** An archive with several timelines has one more column, so the heading depends on the first change. */
export function changeHeading(first?: Change): string {
  return changeRow(["TIME", "REVISION", "USER", "TYPE", ...(first?.fate ? ["TIMELINE"] : [])], "KEY", first);
}

export function changeLine(
  { timeMs, timeline, fate, revision, user, type, key }: Change,
  first: Change,
): string {
  const cells = [
    timeMs === undefined ? "-" : timeText(timeMs),
    String(revision),
    plainLine(user) || "-",
    type,
  ];
  if (fate !== undefined) cells.push(fate === "kept" ? String(timeline) : `${timeline}:${fate}`);
  return changeRow(cells, keyText(key), first);
}

/** Returns one line of JSON, with the fields of `more` at its end. The key is in base64, as in etcdctl's output. */
export function changeJson({ timeMs, key, ...rest }: Change, more: object): string {
  const time = timeMs === undefined ? undefined : timeText(timeMs);
  return `${plainText(JSON.stringify({ time, ...rest, key: Buffer.from(key).toString("base64"), ...more }))}\n`;
}
