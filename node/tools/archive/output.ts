// Formats the output of `etcdlike archive status` and `etcdlike archive log`.

import { tableText } from "../../common/cli/table.ts";
import { keyText } from "../../lib/text/key-text.ts";
import { plainLine } from "../../lib/text/plain-text.ts";
import type { Change } from "./changes.ts";
import { abandonedTimelinesOf, lineageOf } from "./lineage.ts";
import { type Overview, parentTimelineOf, type Row, rowsOf, timeText } from "./overview.ts";
import type { Moment } from "./spans.ts";

/** Returns the table of restorable intervals, then a line for each gap, clock skew and timeline that is never pruned. */
export function statusText({ ranges }: Overview): string {
  const rows = rowsOf(ranges);
  const cells = rows.map(({ range: { record }, span, first, last }) => [
    ...[record.timeline, record.clusterId, timeText(first.timeMs), timeText(last.timeMs)],
    ...[first.revision, last.revision, span.bases.length, span.bases.at(-1)?.encryption],
    ...[
      last.revision === span.lastRevision ? (span.keyCount ?? undefined) : undefined,
      parentTimelineOf(ranges, record),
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
  const lineage = ranges
    .slice(-1)
    .flatMap((newest) => lineageOf(ranges, newest).map(({ record }) => record.timeline));
  const abandoned = ranges.slice(-1).flatMap((newest) => abandonedTimelinesOf(ranges, newest));
  const kept = [...new Set(rows.map(({ range }) => range.record.timeline))]
    .filter((timeline) => !lineage.includes(timeline))
    .map((timeline) => {
      const fate = abandoned.includes(timeline)
        ? "was abandoned by a later restore"
        : `is not known to be replaced by timeline ${lineage[0]}`;
      return `Timeline ${timeline} ${fate}: it stays until "archive delete" removes it.\n`;
    });
  return tableText([headings, ...cells]) + [...gaps, ...clocks, ...kept].join("");
}

export function statusJson({ ranges }: Overview, problems: readonly string[]): string {
  const rows = rowsOf(ranges);
  const shown = ({ timeMs, revision }: Moment) => ({ time: timeText(timeMs), revision });
  return `${JSON.stringify({
    ranges: rows.map(({ range, span, period, first, last }) => {
      const { number, timeline, clusterId } = range.record;
      return {
        ...{ range: number, timeline, clusterId, parentTimeline: parentTimelineOf(ranges, range.record) },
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

/** The columns have fixed widths, because the lines are printed while the log is read. */
const changeRow = (cells: readonly string[], key: string) =>
  `${cells.map((cell, i) => cell.padEnd([24, 10, 12, 6, 12][i] ?? 0)).join("  ")}  ${key}\n`;

/** An archive with several timelines has one more column, so the heading depends on the first change. */
export function changeHeading(first?: Change): string {
  return changeRow(["TIME", "REVISION", "USER", "TYPE", ...(first?.fate ? ["TIMELINE"] : [])], "KEY");
}

export function changeLine({ timeMs, timeline, fate, revision, user, type, key }: Change): string {
  const cells = [
    timeMs === undefined ? "-" : timeText(timeMs),
    String(revision),
    plainLine(user) || "-",
    type,
  ];
  if (fate !== undefined) cells.push(fate === "kept" ? String(timeline) : `${timeline}:${fate}`);
  return changeRow(cells, keyText(key));
}

/** Returns one line of JSON. The key is in base64, as in etcdctl's output. */
export function changeJson({ timeMs, key, ...rest }: Change): string {
  const time = timeMs === undefined ? undefined : timeText(timeMs);
  return `${JSON.stringify({ time, ...rest, key: Buffer.from(key).toString("base64") })}\n`;
}
