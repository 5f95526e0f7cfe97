// Sorts changes in the order in which they happened. A line's time can mislead, because a member may be paused before
// it logs, and clocks differ. Its revision can also mislead, because a restore sets revisions back and leaves no line.
// So revisions decide within a run of lines that are close in time, and times decide between runs.

import type { Change } from "./changes.ts";
import type { AuditLine } from "./lines.ts";

/** Most pauses and clock differences are shorter than this, and most restores take longer. */
const runGapMsMax = 60_000;

export function oldestFirst(changes: readonly Change[]): readonly Change[] {
  const runs: Change[][] = [];
  let run: Change[] = [];
  /** The last revision of each member in `run`. */
  const revisions = new Map<string, number>();
  for (const change of changes.toSorted((a, b) => byTime(a, b) || byRevision(a, b))) {
    const { line } = change;
    const previous = run.at(-1)?.line;
    const wasRestored = line.revision < (revisions.get(line.member) ?? 0);
    if (previous === undefined || wasRestored || !areComparable({ previous, line })) {
      run = [];
      runs.push(run);
      revisions.clear();
    }
    run.push(change);
    revisions.set(line.member, line.revision);
  }
  return runs.flatMap((one) => one.toSorted(byRevision));
}

/** A line with an unknown outcome has only its member's revision, which may be far behind, so it keeps its place. */
function areComparable({
  previous,
  line,
}: {
  readonly previous: AuditLine;
  readonly line: AuditLine;
}): boolean {
  const isClose = Date.parse(line.ts) - Date.parse(previous.ts) <= runGapMsMax;
  return isClose && previous.outcome === "ok" && line.outcome === "ok";
}

function byTime(a: Change, b: Change): number {
  return Date.parse(a.line.ts) - Date.parse(b.line.ts);
}

function byRevision(a: Change, b: Change): number {
  return a.line.revision - b.line.revision;
}
