// The revision at which a restored cluster starts, for the operator and the restore commands.
//
// A backup does not know the clusters that were restored from it, and after a lost namespace nothing else does. So the
// revision follows the time of the restore. A cluster that commits fewer than `revisionsPerMs` on average stays below that
// line, and every later restore starts above all of its revisions. Several members would read different times, so they
// take the first one's revision (tools/archive/restore/restore-record.ts).

/** Above the write rate that a cluster can sustain. Revisions stay below 10^14, which Lua clients print exactly, until 2056. */
const revisionsPerMs = 100;
const epochMs = Date.UTC(2025, 0, 1);

/** The number of revisions to skip if the backup is ahead of the time's revision, which then proves nothing. */
export const defaultBumpRevision = 1_000_000_000;

export const startRevisionVariable = "ETCDLIKE_START_REVISION";

export function startRevisionAt(timeMs: number): number {
  return Math.max(0, Math.floor(timeMs - epochMs)) * revisionsPerMs;
}

/** Returns the start revision of a restore at `timeMs`, if `highest` is the highest revision that is known to have been used. */
export function startRevisionAbove(highest: number, timeMs: number): number {
  return raisedRevision(highest, {
    startRevision: startRevisionAt(timeMs),
    bumpRevision: defaultBumpRevision,
  });
}

/** Raises a lower revision to `startRevision`, and any other by `bumpRevision`. */
export function raisedRevision(
  revision: number,
  {
    startRevision = 0,
    bumpRevision,
  }: { readonly startRevision?: number | undefined; readonly bumpRevision: number },
): number {
  return revision < startRevision ? startRevision : revision + bumpRevision;
}
