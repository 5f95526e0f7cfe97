// Reads back the files that a restore of a range's latest state needs: its newest base snapshot, and the segments since. The
// checksums cover the stored bytes, so this needs no private key. The archiver (read-back-task.ts) and `archive status` use it.

import { isDeepStrictEqual } from "node:util";
import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import { type Archive, asArchiveError, checkHashChain, readAheadCount } from "../format/archive.ts";
import { ArchiveError, decodeBase, names, type Segment } from "../format/format.ts";
import type { BaseRecord, CheckedFiles } from "../format/records.ts";
import type { RangeState } from "./spans.ts";

const faultsMax = 100;

export interface Fault {
  readonly name: string;
  /** The segment's sequence number, or that of the base snapshot's first segment. */
  readonly sequence: number;
  readonly error: ArchiveError;
}

export interface ReadBackJob {
  readonly archive: Archive;
  /** It must come from a listing of all segments since `base`. */
  readonly range: RangeState;
  readonly base: BaseRecord;
  /** Called between two requests. It may throw to end the work. */
  readonly onProgress: (text: string) => void;
}

/** Describes the files of a job, for a later `isUnchanged`. */
export function checkedFilesOf({ range, base }: ReadBackJob): Omit<CheckedFiles, "untilMs"> {
  const sequence = range.lastSequence;
  const modifiedMs = lastModifiedMsOf(range, base, sequence);
  return { base: names.base(range.record.number, base), sequence, modifiedMs };
}

/** Whether `checked` describes the job's base snapshot, and the listing shows no later change of one of its files. */
export function isUnchanged({ range, base }: ReadBackJob, checked: CheckedFiles): boolean {
  return (
    checked.base === names.base(range.record.number, base) &&
    lastModifiedMsOf(range, base, checked.sequence) <= checked.modifiedMs
  );
}

function lastModifiedMsOf(range: RangeState, base: BaseRecord, lastSequence: number): number {
  const own = [names.base(range.record.number, base), names.snapshot(range.record.number, base)];
  let lastMs = Math.max(
    0,
    ...range.baseFiles.filter(({ name }) => own.includes(name)).map((one) => one.modifiedMs),
  );
  for (const [sequence, modifiedMs] of range.segmentTimes)
    if (sequence <= lastSequence) lastMs = Math.max(lastMs, modifiedMs);
  return Math.ceil(lastMs);
}

/**
 * Reads the segments from `firstSequence` on, except the holes that the range already reports. Returns undefined if retention
 * has deleted the base snapshot meanwhile. Rejects with the storage's error.
 */
export async function readBack(
  job: ReadBackJob,
  { readsBase, firstSequence }: { readonly readsBase: boolean; readonly firstSequence: number },
): Promise<readonly Fault[] | undefined> {
  const { archive, range, base } = job;
  const faults = [
    ...(readsBase ? await baseFaultsOf(job) : []),
    ...(await segmentFaultsOf(job, firstSequence)),
  ];
  // Retention deletes a record before its files.
  const isNeeded = faults.length === 0 || (await archive.at(names.base(range.record.number, base)).exists());
  return isNeeded ? faults : undefined;
}

async function baseFaultsOf({ archive, range, base, onProgress }: ReadBackJob): Promise<readonly Fault[]> {
  const name = names.base(range.record.number, base);
  const garbage = new GarbageLimit();
  const error = await readOrError(async () => {
    // The overview keeps a record for as long as its modification time stays the same.
    const bytes = await archive.read(name);
    if (!isDeepStrictEqual(bytes && decodeBase(bytes, name), base))
      throw new ArchiveError(`${name} has changed`);
    for await (const _ of archive.snapshot(range.record, base, undefined)) {
      garbage.check();
      onProgress(`checking the base snapshot of revision ${base.mark.revision}`);
    }
  });
  if (error === undefined) return [];
  return [{ name: names.snapshot(range.record.number, base), sequence: base.sequence, error }];
}

async function segmentFaultsOf(job: ReadBackJob, firstSequence: number): Promise<readonly Fault[]> {
  const { range, base } = job;
  const faults: Fault[] = [];
  let last: Segment | undefined;
  for await (const [sequence, segment] of segmentsFrom(job, firstSequence)) {
    const before = last?.header.sequence === sequence - 1 ? last.checksum : undefined;
    try {
      if (segment instanceof ArchiveError) throw segment;
      last = segment;
      const previous = sequence === base.sequence ? base.previous : before;
      if (previous !== undefined) checkHashChain(range.record, segment, previous);
    } catch (error) {
      const name = names.segment(range.record.number, sequence);
      if (faults.push({ name, sequence, error: asArchiveError(error) }) >= faultsMax) break;
    }
  }
  return faults;
}

async function* segmentsFrom({ archive, range, onProgress }: ReadBackJob, firstSequence: number) {
  const { record, holes, lastSequence } = range;
  const garbage = new GarbageLimit();
  const read = async (sequence: number) =>
    [sequence, await readOrError(() => archive.segment(record, sequence))] as const;
  for (let next = Math.max(1, firstSequence); next <= lastSequence;) {
    onProgress(`checking segment ${next} of ${lastSequence}`);
    const batch: number[] = [];
    for (; batch.length < readAheadCount && next <= lastSequence; next++) {
      const hole = holes.find(([first, last]) => first <= next && next <= last);
      if (hole === undefined) batch.push(next);
      else next = hole[1];
    }
    yield* await Promise.all(batch.map(read));
    garbage.check();
  }
}

/** Tries twice, because a wrong checksum may be the transfer's fault, and one lost request must not void a long check. */
function readOrError<T>(read: () => Promise<T>): Promise<T | ArchiveError> {
  return read().catch(read).catch(asArchiveError);
}
