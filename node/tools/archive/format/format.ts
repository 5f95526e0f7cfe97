// The files of a continuous archive: their names and their encoding. This is a stored format:
// docs/reference/archive-format.md defines it.

import { createHash } from "node:crypto";
import type * as v from "valibot";
import { concatBytes, equalBytes, textOf, utf8 } from "../../../lib/bytes.ts";
import type { StoredFile } from "../../object-store/store.ts";
import type { Packed } from "../../snapshot/packing.ts";
import { parseRecord, valueText } from "../../snapshot/schema.ts";
import { legacyDefaults } from "./legacy.ts";
import {
  type BaseRecord,
  type BootstrapRecord,
  baseSchema,
  bootstrapSchema,
  type HeadRecord,
  headSchema,
  type Mark,
  type Place,
  type RangeRecord,
  type RestoreRecord,
  rangeSchema,
  type SegmentHeader,
  type StoredMark,
  segmentSchema,
} from "./records.ts";

const format = 1;
/** The format of a segment from a WAL. Releases before 0.6.0 would take its marks for exact, and the segment for damaged. */
const walSegmentFormat = 2;
const checksumBytes = 32;
const markerSuffix = ".damaged";
/** The number of segment files per directory, chosen so that a directory fits into one page of a bucket's listing. */
export const segmentsPerFolder = 1_000;

export interface Segment {
  readonly header: SegmentHeader;
  readonly body: Uint8Array;
  /** The segment's SHA-256, in hexadecimal. */
  readonly checksum: string;
}

export const headIntervalMsMax = 60_000;

export function headIntervalMsOf(windowMs: number): number {
  return Math.min(headIntervalMsMax, windowMs / 4);
}

/** A file of the archive is missing, damaged or misplaced, or cannot be decrypted. The message names it. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}

/** The file's bytes differ from those that were written. */
export class ChecksumError extends ArchiveError {
  constructor(name: string) {
    super(checksumText(name));
  }
}

export function markedText(name: string): string {
  return `${checksumText(name)}, according to the marker ${name}${markerSuffix}`;
}

function checksumText(name: string): string {
  return `${name} is truncated or damaged: its checksum does not match`;
}

/** The file is intact, but has the format of a later release. */
export class NewerFormatError extends ArchiveError {}

type BaseName = Pick<BaseRecord, "mark" | "copy">;

const padded = (value: number, digits: number) => String(value).padStart(digits, "0");

export const names = {
  range: (range: number) => `ranges/${padded(range, 6)}.json`,
  head: (range: number) => `ranges/${padded(range, 6)}.head.json`,
  /** An empty file, which says that a member with this directory has contradicted the range. */
  copy: (range: number, directory: string) =>
    `ranges/${padded(range, 6)}.copy-${directory.replace(":", "-")}`,
  rejection: (range: number, directory: string) =>
    `ranges/${padded(range, 6)}.rejected-${directory.replace(":", "-")}`,
  /** An empty file. It is in a directory that exists, so that a restore by another user creates none that the archiver cannot read. */
  restore: ({ revision, position, clusterId, memberId }: RestoreRecord) =>
    `ranges/restored-${revision}-${position.replace(":", "-")}-${clusterId}-${memberId}`,
  /** It holds the name of the first record of the restore that follows the one with this revision, or 0. */
  nextRestore: (revision: number) => `ranges/restored-after-${revision}`,
  /** An empty file. Every archiver of a WAL writes one, also if it stores no segment. */
  place: (range: number, { directory, dataDir }: Place) =>
    `ranges/${padded(range, 6)}.member-${directory.replace(":", "-")}-${dataDir}`,
  /** `range` is the highest range number at the time, and `count` orders the records. */
  bootstrap: (range: number, count: number) => `ranges/${padded(range, 6)}.bootstrap-${count}.json`,
  base: (range: number, { mark, copy }: BaseName) =>
    `bases/${padded(range, 6)}-${padded(mark.index, 16)}${copy === 0 ? "" : `.${padded(copy, 10)}`}.json`,
  snapshot: (range: number, base: BaseName & Packed) =>
    names.base(range, base).replace(/json$/, "db") +
    (base.compression === "zstd" ? ".zst" : "") +
    (base.encryption === "age" ? ".age" : ""),
  segments: (range: number) => `segments/${padded(range, 6)}/`,
  dir: (range: number, sequence: number) =>
    `${names.segments(range)}${padded(Math.floor(sequence / segmentsPerFolder), 7)}/`,
  segment: (range: number, sequence: number) => `${names.dir(range, sequence)}${padded(sequence, 10)}.seg`,
  /** An empty file, which says that an archiver has found a wrong checksum in a segment or a base snapshot. */
  marker: (name: string) => name + markerSuffix,
} as const;

/** Returns the names of the files that have a marker. A file that was replaced after it was marked counts as repaired. */
export function markedFilesOf(files: readonly StoredFile[]): ReadonlySet<string> {
  const markers = files.filter(({ name }) => name.endsWith(markerSuffix));
  const markedMs = new Map(markers.map(({ name, modifiedMs }) => [unmarkedNameOf(name), modifiedMs]));
  const marked = files.filter(({ name, modifiedMs }) => modifiedMs <= (markedMs.get(name) ?? -Infinity));
  return new Set(marked.map(({ name }) => name));
}

/** Returns the name of the file that a marker belongs to. Other names stay as they are. */
export function unmarkedNameOf(name: string): string {
  return name.endsWith(markerSuffix) ? name.slice(0, -markerSuffix.length) : name;
}

export function isArchiveFile(name: string): boolean {
  return /(?:^|\/)(?:ranges\/(?:\d{6}\.|probe-|restored-)|bases\/\d{6}-\d{16}\.|segments\/\d{6}\/\d{7}\/)[^/]+$/.test(
    name,
  );
}

/** Returns the record that a file's name holds, or undefined for another file. */
export function restoreRecordOf(name: string): RestoreRecord | undefined {
  const match = /^ranges\/restored-(\d{1,15})-(\d+)-(\d+)-([0-9a-f]+)-([0-9a-f]+)$/.exec(name);
  if (match === null) return undefined;
  const [, revision, range, index, clusterId = "", memberId = ""] = match;
  return { revision: Number(revision), position: `${range}:${index}`, clusterId, memberId };
}

/** Returns the record that a file's name holds, or undefined for another file. */
export function placeOf(name: string): Place | undefined {
  const [, memberId, id, dataDir] = /^ranges\/\d{6}\.member-(\w+)-(\w+)-(\w+)$/.exec(name) ?? [];
  return dataDir === undefined ? undefined : { directory: `${memberId}:${id}`, dataDir };
}

/** Returns the file name prefix that a base snapshot's record and data file share. Prefixes sort by creation order. */
export function stemOf(name: string): string {
  return name.replace(/\.(json|db.*)$/, "");
}

/** Returns the number of the range that a file belongs to. */
export function rangeNumberOf(name: string): number {
  return Number(/\d+/.exec(name)?.[0]);
}

/** Returns the sequence number in the name of a segment, or undefined for another file. */
export function sequenceOf(name: string): number | undefined {
  const digits = /(?:^|\/)(\d{10})\.seg$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function marksOf({ marks }: SegmentHeader): readonly Mark[] {
  return marks.map(([timeMs, index, revision, isLowerBound]) =>
    isLowerBound ? { timeMs, index, revision, isLowerBound: true } : { timeMs, index, revision },
  );
}

/**
 * Whether a range that ends with this segment can have a higher revision than its last mark. The marks from a WAL can be lower
 * bounds. A period without any time has only entries from before the member's first mark.
 */
export function mayExceedLastMark({
  wal,
  completeMs,
  lastMark,
  lastIndex,
}: Pick<SegmentHeader, "wal" | "completeMs" | "lastMark" | "lastIndex">): boolean {
  if (lastMark?.isLowerBound) return true;
  return (wal !== undefined || completeMs === 0) && (lastMark?.index ?? 0) < lastIndex;
}

export function storedMarkOf({ timeMs, index, revision, isLowerBound }: Mark): StoredMark {
  return isLowerBound ? [timeMs, index, revision, 1] : [timeMs, index, revision];
}

/** Encodes a metadata record as one line of JSON. */
export function encodeRecord(
  record: RangeRecord | HeadRecord | BaseRecord | BootstrapRecord | SegmentHeader,
): Uint8Array {
  const isWalSegment = "marks" in record && record.wal !== undefined;
  return utf8(`${JSON.stringify({ format: isWalSegment ? walSegmentFormat : format, ...record })}\n`);
}

// Each decoder throws an ArchiveError whose message begins with the file's name.

export const decodeRange = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, rangeSchema);
export const decodeHead = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, headSchema);
export const decodeBase = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, baseSchema);
export const decodeBootstrap = (bytes: Uint8Array, name: string) =>
  decodeRecord(bytes, name, bootstrapSchema);

export function encodeSegment(
  header: SegmentHeader,
  body: readonly Uint8Array[],
): { readonly bytes: Uint8Array; readonly checksum: string } {
  const chunks = [encodeRecord(header), ...body];
  const checksum = chunks.reduce((sha, chunk) => sha.update(chunk), createHash("sha256")).digest();
  return { bytes: concatBytes([...chunks, checksum]), checksum: checksum.toString("hex") };
}

export function decodeSegment(bytes: Uint8Array, name: string): Segment {
  const content = bytes.subarray(0, Math.max(0, bytes.length - checksumBytes));
  const checksum = createHash("sha256").update(content).digest();
  if (!equalBytes(checksum, bytes.subarray(content.length))) {
    throw new ChecksumError(name);
  }
  const bodyStart = content.indexOf(0x0a) + 1;
  const header = decodeRecord(content.subarray(0, bodyStart), name, segmentSchema, [
    format,
    walSegmentFormat,
  ]);
  return { header, body: content.subarray(bodyStart), checksum: checksum.toString("hex") };
}

/** Parses and validates a JSON record. Ignores unknown fields, which later releases may add. */
function decodeRecord<Schema extends v.GenericSchema>(
  bytes: Uint8Array,
  name: string,
  schema: Schema,
  formats = [format],
): v.InferOutput<Schema> {
  let fields: Record<string, unknown>;
  try {
    fields = Object(JSON.parse(textOf(bytes)));
  } catch (cause) {
    throw new ArchiveError(`${name} is damaged: it is not JSON`, { cause });
  }
  if (!formats.includes(fields["format"] as number)) {
    const kind = Number(fields["format"]) > Math.max(...formats) ? NewerFormatError : ArchiveError;
    throw new kind(`${name} has format ${valueText(fields["format"])}, expected ${formats.join(" or ")}`);
  }
  const errorOf = (problem: string) => new ArchiveError(`${name} ${problem}`);
  return parseRecord(schema, { ...legacyDefaults, ...fields }, errorOf);
}
