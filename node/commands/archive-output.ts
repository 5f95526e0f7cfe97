// Formats the output of `etcdlike archive status` and `etcdlike archive log`.

import type { Change } from "../backup/archive/changes.ts";
import { type Moment, type Recoverable, timeText } from "../backup/archive/points.ts";
import { keyText } from "../lib/text/key-text.ts";
import { plainLine } from "../lib/text/plain-text.ts";
import { tableText } from "./table.ts";

/** Returns one row for each range, and then a line for each gap. */
export function statusText(ranges: readonly Recoverable[]): string {
  const rows = ranges.map(({ record, bases, first, last }) => [
    ...[record.timeline, record.clusterId, timeText(first.timeMs), timeText(last.timeMs)],
    ...[first.revision, last.revision, bases.length, bases.at(-1)?.encryption],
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
  ];
  const gaps = gapsOf(ranges).map(
    ({ timeline, after, before }) =>
      `Gap on timeline ${timeline}: nothing can be restored between ${timeText(after.timeMs)} (revision ${after.revision}) ` +
      `and ${timeText(before.timeMs)} (revision ${before.revision}).\n`,
  );
  return tableText([headings, ...rows]) + gaps.join("");
}

export function statusJson(ranges: readonly Recoverable[]): string {
  const shown = ({ timeMs, revision }: Moment) => ({ time: timeText(timeMs), revision });
  return `${JSON.stringify({
    ranges: ranges.map(({ record: { number, timeline, clusterId }, bases, first, last, problem }) => ({
      ...{ range: number, timeline, clusterId, first: shown(first), last: shown(last) },
      bases: bases.map(({ mark, compression, encryption }) => ({ ...shown(mark), compression, encryption })),
      problem,
    })),
    gaps: gapsOf(ranges).map(({ timeline, after, before }) => ({
      timeline,
      after: shown(after),
      before: shown(before),
    })),
  })}\n`;
}

function gapsOf(ranges: readonly Recoverable[]) {
  return ranges.flatMap(({ record: { timeline }, first }, i) => {
    const earlier = ranges.slice(0, i).findLast(({ record }) => record.timeline === timeline);
    return earlier === undefined ? [] : [{ timeline, after: earlier.last, before: first }];
  });
}

/** The columns have fixed widths, because the lines are printed while the log is read. */
const changeRow = (time: string, revision: string, user: string, type: string, key: string) =>
  `${time.padEnd(24)}  ${revision.padEnd(10)}  ${user.padEnd(12)}  ${type.padEnd(6)}  ${key}\n`;

export const changeHeading = changeRow("TIME", "REVISION", "USER", "TYPE", "KEY");

export function changeLine({ timeMs, revision, user, type, key }: Change): string {
  return changeRow(
    timeMs === undefined ? "-" : timeText(timeMs),
    String(revision),
    plainLine(user) || "-",
    type,
    keyText(key),
  );
}

/** Returns one line of JSON. The key is in base64, as in etcdctl's output. */
export function changeJson({ timeMs, key, ...rest }: Change): string {
  const time = timeMs === undefined ? undefined : timeText(timeMs);
  return `${JSON.stringify({ time, ...rest, key: Buffer.from(key).toString("base64") })}\n`;
}
