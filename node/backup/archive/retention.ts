// Deletes what no restore inside the recovery window needs. Records go before the files that they describe, so an
// interrupted run promises nothing that is gone, and the next run removes the rest.

import type { Archive, Range } from "./archive.ts";
import { ArchiveError, type BaseRecord, names, segmentsPerFolder, sequenceOf } from "./format.ts";

/** A snapshot without a record may be one that another archiver is about to complete. */
const unrecordedMsMax = 24 * 3_600_000;

export interface Retention {
  /** The window begins here, in Unix time. */
  readonly cutoffMs: number;
  readonly nowMs: number;
  /** The number of the range that is being written. It always keeps its newest base. */
  readonly current: number;
  readonly stop: AbortSignal;
}

/** Returns the number of deleted files. Deletes nothing while a record is damaged or the current range has no base. */
export async function prune(archive: Archive, retention: Retention): Promise<number> {
  const { cutoffMs, nowMs, current, stop } = retention;
  const { ranges, problems } = await archive.catalog();
  if (problems.length > 0) throw new ArchiveError(problems.join("; "));
  if (!ranges.some(({ record, bases }) => record.number === current && bases.length > 0)) return 0;
  let count = 0;
  const remove = async (name: string): Promise<void> => {
    stop.throwIfAborted();
    await archive.at(name).remove();
    count++;
  };
  const keptSnapshots = new Set<string>();
  for (const range of ranges) {
    const { number } = range.record;
    const isExpired = number !== current && (await endMsOf(archive, range)) < cutoffMs;
    const kept = isExpired ? [] : neededBases(range.bases, cutoffMs);
    for (const base of range.bases) {
      const snapshot = names.snapshot(number, base.mark.index, base);
      if (kept.includes(base)) keptSnapshots.add(snapshot);
      else for (const name of [names.base(number, base.mark.index), snapshot]) await remove(name);
    }
    // The segment before the first needed one stays, because it may be the end of the range.
    const firstKept = isExpired
      ? Number.POSITIVE_INFINITY
      : Math.min(...kept.map(({ sequence }) => sequence - 1));
    if (!isExpired && kept.length === 0) continue;
    const folders = new Set<string>();
    for await (const { name } of archive.files(names.segments(number))) {
      const sequence = sequenceOf(name) ?? Number.POSITIVE_INFINITY;
      if (sequence >= firstKept) continue;
      await remove(name);
      if (sequence - (sequence % segmentsPerFolder) + segmentsPerFolder <= firstKept)
        folders.add(names.folder(number, sequence));
    }
    for (const folder of [...folders, ...(isExpired ? [names.segments(number)] : [])])
      await archive.at(folder).remove();
    if (isExpired) for (const name of [names.head(number), names.range(number)]) await remove(name);
  }
  for await (const { name, modifiedMs } of archive.files("bases/")) {
    const isSnapshot = /^bases\/\d{6}-\d{16}\.db(\.zst)?(\.age)?$/.test(name);
    if (isSnapshot && !keptSnapshots.has(name) && modifiedMs < nowMs - unrecordedMsMax) await remove(name);
  }
  return count;
}

/** A restore to the beginning of the window starts from the last base before it. */
function neededBases(bases: readonly BaseRecord[], cutoffMs: number): readonly BaseRecord[] {
  const later = bases.findIndex(({ mark }) => mark.timeMs > cutoffMs);
  return bases.slice(Math.max(0, (later < 0 ? bases.length : later) - 1));
}

/** If the last segment is gone, the time of the newest remaining file stands in for its time. */
async function endMsOf(archive: Archive, range: Range): Promise<number> {
  const known = Math.max(range.record.startedMs, ...range.bases.map(({ mark }) => mark.timeMs));
  try {
    return Math.max(known, (await archive.tailOf(range)).completeMs);
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    let newestMs = known;
    for await (const file of archive.files(names.segments(range.record.number)))
      newestMs = Math.max(newestMs, file.modifiedMs);
    return newestMs;
  }
}
