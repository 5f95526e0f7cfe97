// Reads an archive's JSON metadata files (records). A lost or damaged record never affects another range.

import type { StoredFile } from "../../object-store/store.ts";
import { type Archive, asArchiveError } from "../format/archive.ts";
import {
  ArchiveError,
  decodeBase,
  decodeBootstrap,
  decodeHead,
  decodeRange,
  markedFilesOf,
  markedText,
  NewerFormatError,
  names,
  placeOf,
  rangeNumberOf,
  stemOf,
} from "../format/format.ts";
import { guessedRangeOf, provenSequenceOf, withGuessedTimelines } from "../format/legacy.ts";
import type { BaseRecord, BootstrapRecord, HeadRecord, Place, RangeRecord } from "../format/records.ts";
import { type MarkerCheck, trustMarker } from "./markers.ts";

const filesMax = 100_000;
/** A week of constant writes has 170 base snapshots. */
const recordsPerBatch = 32;
const recordPattern = /^bases\/\d{6}-\d{16}(\.\d+)?\.json$/;
const filePattern = /^(ranges\/\d{6}(\.head)?\.json|bases\/\d{6}-\d{16}\.[\w.]+)$/;
const bootstrapPattern = /^ranges\/\d{6}\.bootstrap-(\d{1,9})\.json$/;

/** A file that is missing or damaged. */
export interface Damage {
  readonly text: string;
  /** The first unusable segment; restores work again from the next intact base snapshot. Undefined if no data is lost. */
  readonly sequence?: number | undefined;
  /** The state that an unusable base snapshot had, if its record is intact. */
  readonly mark?: BaseRecord["mark"] | undefined;
}

export interface Range {
  /** The range's metadata. If its file is lost, this is a base snapshot's copy, or a guess with `unknownCluster`. */
  readonly record: RangeRecord;
  readonly hasRecord: boolean;
  /** The head record, which points to the range's last segment, or an ArchiveError if that record is damaged. */
  readonly head: HeadRecord | ArchiveError | undefined;
  /** When the head was last replaced, by the storage's clock. */
  readonly headModifiedMs?: number | undefined;
  /** The base snapshots that have both a record and a data file, oldest first. */
  readonly bases: readonly BaseRecord[];
  /** The highest segment sequence number that any of the range's metadata files refers to, or 0. */
  readonly lastSequence: number;
  /** The range's files in bases/, with or without a record. */
  readonly baseFiles: readonly StoredFile[];
  /** Whether another archive has written base snapshots with this range's number. */
  readonly hasForeignBases: boolean;
  readonly places: readonly Place[];
  readonly damage: readonly Damage[];
}

export interface Catalog {
  /** The readable ranges, sorted by range number. */
  readonly ranges: readonly Range[];
  /** The ranges that have no usable record, each with the reason. */
  readonly unreadable: readonly { readonly number: number; readonly text: string }[];
  /** The highest range number in the name of any metadata or base snapshot file. */
  readonly lastNumber: number;
  /** The files with the records of `archive bootstrap`, oldest first. */
  readonly bootstrapFiles: readonly { readonly name: string; readonly count: number }[];
  /** The newest of those records, unless a later range has a base snapshot. */
  readonly bootstrap: BootstrapRecord | ArchiveError | undefined;
}

/** Reads the metadata of all ranges, reusing unchanged records from `before`. Rejects if the storage is unreachable. */
export async function catalogOf(
  archive: Archive,
  before: readonly Range[] = [],
  isDamaged = trustMarker,
): Promise<Catalog> {
  const byNumber = new Map<number, StoredFile[]>();
  const otherNames: string[] = [];
  let count = 0;
  // A range's record is written before its base snapshots and deleted after them, so bases/ is listed first.
  for (const dir of ["bases/", "ranges/"]) {
    for await (const file of archive.files(dir)) {
      if (++count > filesMax) throw new ArchiveError(`the archive has more than ${filesMax} records`);
      if (filePattern.test(file.name)) byNumber.getOrInsert(rangeNumberOf(file.name), []).push(file);
      else otherNames.push(file.name);
    }
  }
  const lastNumber = Math.max(0, ...byNumber.keys());
  const ranges: Range[] = [];
  const unreadable: { number: number; text: string }[] = [];
  for (const [number, files] of [...byNumber].sort(([a], [b]) => a - b)) {
    const range = await readRange(
      archive,
      { number, files, isDamaged },
      before.find(({ record }) => record.number === number),
    );
    const places = otherNames.flatMap((name) => (rangeNumberOf(name) === number && placeOf(name)) || []);
    if (typeof range !== "string") ranges.push({ ...range, places });
    // Ignore an old range that has only its head record left: a bucket lifecycle rule deletes that file last.
    else if (number === lastNumber || files.some(({ name }) => name !== names.head(number)))
      unreadable.push({ number, text: range });
  }
  const bootstraps = await readBootstraps(archive, otherNames, ranges);
  return { ranges: withGuessedTimelines(ranges), unreadable, lastNumber, ...bootstraps };
}

async function readBootstraps(
  archive: Archive,
  fileNames: readonly string[],
  ranges: readonly Range[],
): Promise<Pick<Catalog, "bootstrap" | "bootstrapFiles">> {
  const bootstrapFiles = fileNames
    .map((name) => ({ name, count: Number(bootstrapPattern.exec(name)?.[1]) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.count - b.count);
  const name = bootstrapFiles.at(-1)?.name;
  const lastWithBase = ranges.findLast(({ bases }) => bases.length > 0)?.record.number ?? 0;
  if (name === undefined || rangeNumberOf(name) < lastWithBase)
    return { bootstrapFiles, bootstrap: undefined };
  return { bootstrapFiles, bootstrap: await readRecord(archive, name, decodeBootstrap) };
}

async function readRange(
  archive: Archive,
  { number, files, isDamaged }: { number: number; files: readonly StoredFile[]; isDamaged: MarkerCheck },
  before: Range | undefined,
): Promise<Omit<Range, "places"> | string> {
  // Read the head record first: the listing may be stale, but retention keeps the base snapshot that this record names.
  const anyHead = await readRecord(archive, names.head(number), decodeHead);
  const recorded = await readBases(archive, files, before);
  const intact = [...recorded.values()]
    .filter((one): one is BaseRecord => !(one instanceof ArchiveError))
    .sort((a, b) => a.sequence - b.sequence || a.mark.index - b.mark.index || a.copy - b.copy);
  const stored = await readRecord(archive, names.range(number), (bytes, name) => {
    const one = decodeRange(bytes, name);
    if (one.number === number) return one;
    throw new ArchiveError(`${name} is misplaced: it is range ${one.number}`);
  });
  const loss = stored instanceof ArchiveError ? stored.message : `${names.range(number)} is missing`;
  const hasRecord = stored !== undefined && !(stored instanceof ArchiveError);
  const own = hasRecord ? stored : standInFor(number, intact);
  if (own === undefined || stored instanceof NewerFormatError) return loss;

  const head = anyHead instanceof ArchiveError || anyHead?.rangeId === own.id ? anyHead : undefined;
  const damage: Damage[] = hasRecord ? [] : [{ text: loss }];
  if (head instanceof ArchiveError) damage.push({ text: head.message });
  const sizes = new Map(files.map(({ name, sizeBytes }) => [name, sizeBytes]));
  const marked = new Set(markedFilesOf(files));
  const ofRange = intact.filter(({ rangeId }) => rangeId === own.id);
  for (const base of ofRange) {
    const name = names.snapshot(number, base);
    const readAll = async () => {
      for await (const _ of archive.snapshot(own, base, undefined));
    };
    if (marked.has(name) && !(await isDamaged(name, readAll))) marked.delete(name);
  }
  const bases: BaseRecord[] = [];
  for (const [name, base] of recorded) {
    const text =
      base instanceof ArchiveError ? base.message : baseErrorOf(base, { name, range: own, sizes, marked });
    const sequence = base instanceof ArchiveError ? sequenceBefore(name, number, ofRange) : base.sequence;
    if (text === undefined) bases.push(base as BaseRecord);
    else damage.push({ text, sequence, mark: ofRange.find((one) => one === base)?.mark });
  }
  const named = head instanceof ArchiveError ? undefined : head;
  for (const name of new Set([...ofRange.map(({ previousBase }) => previousBase), named?.base])) {
    if (typeof name !== "string" || recorded.has(name)) continue;
    if (name === named?.base && (await archive.at(name).exists())) continue;
    damage.push({ text: `${name} is missing`, sequence: sequenceBefore(name, number, ofRange) });
  }
  const members = new Set([own, ...ofRange.map(({ range }) => range)].flatMap((one) => one?.members ?? []));
  return {
    record: { ...own, members: [...members] },
    hasRecord,
    head,
    headModifiedMs: files.find(({ name }) => name === names.head(number))?.modifiedMs,
    damage,
    hasForeignBases: ofRange.length < intact.length,
    bases: intact.filter((base) => bases.includes(base)),
    lastSequence: Math.max(named?.sequence ?? 0, ...ofRange.map(provenSequenceOf)),
    baseFiles: files.filter(({ name }) => name.startsWith("bases/")),
  };
}

/** Returns the records of base snapshots by file name. It reads those that `before` lacks, or that have changed. */
async function readBases(
  archive: Archive,
  files: readonly StoredFile[],
  before: Range | undefined,
): Promise<ReadonlyMap<string, BaseRecord | ArchiveError>> {
  const known = new Map(before?.bases.map((base) => [names.base(before.record.number, base), base]));
  const knownMs = new Map(before?.baseFiles.map(({ name, modifiedMs }) => [name, modifiedMs]));
  const read = async ({ name, modifiedMs }: StoredFile) => {
    const unchanged = knownMs.get(name) === modifiedMs ? known.get(name) : undefined;
    return { name, base: unchanged ?? (await readRecord(archive, name, decodeBase)) };
  };
  const records = files.filter(({ name }) => recordPattern.test(name));
  const recorded = new Map<string, BaseRecord | ArchiveError>();
  for (let start = 0; start < records.length; start += recordsPerBatch) {
    const batch = await Promise.all(records.slice(start, start + recordsPerBatch).map(read));
    // Retention may have deleted a record since the listing.
    for (const { name, base } of batch) if (base !== undefined) recorded.set(name, base);
  }
  return recorded;
}

function readRecord<T>(
  archive: Archive,
  name: string,
  decode: (bytes: Uint8Array, name: string) => T,
): Promise<T | ArchiveError | undefined> {
  return archive
    .read(name)
    .then((bytes) => bytes && decode(bytes, name))
    .catch(asArchiveError);
}

function baseErrorOf(
  base: BaseRecord,
  {
    name,
    range,
    sizes,
    marked,
  }: { name: string; range: RangeRecord; sizes: ReadonlyMap<string, number>; marked: ReadonlySet<string> },
): string | undefined {
  if (base.rangeId !== range.id) return `${name} belongs to another archive or timeline`;
  if (names.base(range.number, base) !== name)
    return `${name} is misplaced: it describes the snapshot at index ${base.mark.index}`;
  const snapshot = names.snapshot(range.number, base);
  const bytes = sizes.get(snapshot);
  if (bytes === undefined) return `${snapshot} is missing`;
  if (marked.has(snapshot)) return markedText(snapshot);
  return bytes === (base.storedBytes ?? bytes)
    ? undefined
    : `${snapshot} is truncated: it has ${bytes} bytes`;
}

/** Estimates the position of a base snapshot whose record is lost: before the next snapshot, or at the range's end. */
function sequenceBefore(name: string, range: number, bases: readonly BaseRecord[]): number {
  const next = bases.find((base) => stemOf(names.base(range, base)) > stemOf(name));
  return (next?.sequence ?? Number.POSITIVE_INFINITY) - 1;
}

function standInFor(number: number, bases: readonly BaseRecord[]): RangeRecord | undefined {
  const copy = bases.findLast(({ range }) => range?.number === number)?.range;
  const [first] = bases;
  return copy ?? (first && guessedRangeOf(number, first));
}
