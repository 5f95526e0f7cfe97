// Deletes archive files. Retention deletes only files before the recovery window of the current timeline and of the ancestors
// that it has replaced (window.ts); any other timeline needs `deleteRanges`. Records are deleted before the files that they describe, so an
// interrupted run leaves no record of a missing file, and the next run removes the rest.

import { abandonedAfterMs } from "../../object-store/store.ts";
import type { Archive } from "../format/archive.ts";
import { names, segmentsPerFolder, sequenceOf, stemOf, unmarkedNameOf } from "../format/format.ts";
import type { BaseRecord } from "../format/records.ts";
import { openBootstrapOf } from "../read/bootstraps.ts";
import type { Overview } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { windowStartOf } from "../read/window.ts";

/** Returns the number of deleted files. Deletes nothing while the newest state of `current` is not restorable. */
export async function prune(
  archive: Archive,
  overview: Overview,
  {
    current,
    windowMs,
    stop,
  }: { readonly current: RangeState; readonly windowMs: number; readonly stop: AbortSignal },
): Promise<number> {
  if (!current.isRestorable) return 0;
  await deleteOldBootstraps(archive, overview);
  const start = windowStartOf(overview.tree, current, windowMs);
  const shared = [start?.range, ...(start?.expired ?? [])].find((range) => range?.hasForeignBases);
  if (shared !== undefined)
    throw new Error(
      `the files of timeline ${shared.record.timeline} include base snapshots of another archive: move them away, so that retention can go on`,
    );
  let count = await deleteRanges(archive, start?.expired ?? [], stop);
  if (start !== undefined) count += await deleteBefore(archive, start.range, start.base, stop);
  // Delete unfinished snapshots only when they are old by the storage's clock: another archiver may still be uploading.
  const newestMs = Math.max(...current.baseFiles.map(({ modifiedMs }) => modifiedMs));
  const stems = new Set(
    current.baseFiles
      .map(({ name }) => name)
      .filter(isRecord)
      .map(stemOf),
  );
  const unrecorded = current.baseFiles.filter(
    ({ name, modifiedMs }) => !stems.has(stemOf(name)) && modifiedMs < newestMs - abandonedAfterMs,
  );
  for (const { name } of unrecorded) await archive.at(name).remove();
  return count + unrecorded.length;
}

/** Deletes the records of `archive bootstrap` once they are needless, so that a later loss of files cannot revive them. */
export async function deleteOldBootstraps(archive: Archive, overview: Overview): Promise<void> {
  if (openBootstrapOf(overview) !== undefined) return;
  // The newest goes last, because it supersedes the others. If Object Lock keeps one, a later run tries again.
  for (const { name } of overview.bootstrapFiles) {
    const [{ status }] = await Promise.allSettled([archive.at(name).remove()]);
    if (status === "rejected") return;
  }
}

/** Deletes whole ranges in the given order. Returns the number of deleted files. */
export async function deleteRanges(
  archive: Archive,
  ranges: readonly RangeState[],
  stop?: AbortSignal,
): Promise<number> {
  let count = 0;
  for (const range of ranges) {
    const { number } = range.record;
    count += (await deleteBefore(archive, range, undefined, stop)) + 2;
    const prefixes = [names.rejection(number, ""), names.copy(number, "")];
    const files = await Array.fromAsync(archive.files("ranges/"), ({ name }) => name);
    const markers = files.filter((name) => prefixes.some((prefix) => name.startsWith(prefix)));
    const places = range.places.map((place) => names.place(number, place));
    for (const name of [
      ...markers,
      ...places,
      names.segments(number),
      names.head(number),
      names.range(number),
    ])
      await archive.at(name).remove();
  }
  return count;
}

const isRecord = (name: string) => name.endsWith(".json");

/** Deletes a range's base snapshots and segments before `first`, or all of them if `first` is undefined. */
async function deleteBefore(
  archive: Archive,
  { record: { number }, bases, baseFiles }: RangeState,
  first: BaseRecord | undefined,
  stop: AbortSignal | undefined,
): Promise<number> {
  let count = 0;
  const remove = async (name: string): Promise<void> => {
    stop?.throwIfAborted();
    await archive.at(name).remove();
    count++;
  };
  const stemOfBase = (base: BaseRecord) => stemOf(names.base(number, base));
  const isKept = new Map(
    bases.map((base, i) => [stemOfBase(base), first !== undefined && i >= bases.indexOf(first)]),
  );
  const older = baseFiles
    .map(({ name }) => name)
    .filter((name) => first === undefined || !(isKept.get(stemOf(name)) ?? stemOf(name) > stemOfBase(first)))
    .sort((a, b) => (stemOf(a) < stemOf(b) ? -1 : 1));
  for (const name of [...older.filter(isRecord), ...older.filter((one) => !isRecord(one))])
    await remove(name);
  // Skip the expensive listing of all segments if there is nothing to delete, as in most runs.
  if (
    first !== undefined &&
    older.length === 0 &&
    !(await archive.at(names.segment(number, first.sequence - 2)).exists())
  )
    return count;
  // Keep one more segment than is needed, because it may be the last segment of the range.
  const firstKept = first === undefined ? Number.POSITIVE_INFINITY : first.sequence - 1;
  const expired: { readonly name: string; readonly sequence: number }[] = [];
  for await (const { name } of archive.files(names.segments(number))) {
    const sequence = sequenceOf(unmarkedNameOf(name)) ?? firstKept;
    if (sequence < firstKept && unmarkedNameOf(name) === names.segment(number, sequence))
      expired.push({ name, sequence });
  }
  const dirs = new Set<string>();
  for (const { name, sequence } of expired.sort((a, b) => a.sequence - b.sequence)) {
    await remove(name);
    if (sequence - (sequence % segmentsPerFolder) + segmentsPerFolder <= firstKept)
      dirs.add(names.dir(number, sequence));
  }
  for (const dir of dirs) await archive.at(dir).remove();
  return count;
}
