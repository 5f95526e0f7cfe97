// The revision at which the first member of a restored cluster starts, for the operator and the bootstrap commands.
//
// A backup does not know the clusters that were restored from it, and after a lost namespace nothing else does. So the
// revision follows the time of the restore. A cluster that commits fewer than `revisionsPerMs` on average stays below that
// line, and every later restore starts above all of its revisions. Only a restore of a single member may use this, because
// several would read different times.

/** Above the write rate that a cluster can sustain. Revisions stay below 10^14, which Lua clients print exactly, until 2056. */
const revisionsPerMs = 100;
const epochMs = Date.UTC(2025, 0, 1);

/** The number of revisions to skip if the backup is ahead of the time's revision, which then proves nothing. */
export const defaultBumpRevision = 1_000_000_000;

export const startRevisionVariable = "ETCDLIKE_START_REVISION";

export function startRevisionAt(timeMs: number): number {
  return Math.max(0, Math.floor(timeMs - epochMs)) * revisionsPerMs;
}
