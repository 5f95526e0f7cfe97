// The files of a continuous archive: their names, their fields and their checks. This is a stored format:
// docs/archive-format.md defines it.

import { createHash } from "node:crypto";
import { concatBytes, equalBytes, textOf, utf8 } from "../../lib/bytes.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import { compressions, type Packed } from "../packing.ts";

const format = 1;
const checksumBytes = 32;
/** A folder of segments fits into one page of an S3 listing. */
export const segmentsPerFolder = 1_000;

/** The last archived entry that holds a request. Request ids are unique, so it tells one history from another. */
export interface Anchor {
  readonly index: number;
  readonly term: number;
  /** In hexadecimal. */
  readonly requestId: string;
}

/** How far the Raft log is archived. */
export interface LogPosition {
  readonly lastIndex: number;
  readonly anchor: Anchor | null;
}

const rangeReasons = ["first", "gap", "restore"] as const;

/** An unbroken sequence of entries, which begins after `lastIndex`. */
export interface RangeRecord extends LogPosition {
  readonly number: number;
  /** Random. Every other file of the range repeats it. */
  readonly id: string;
  /** Ranges of one history have the same timeline. */
  readonly timeline: number;
  readonly clusterId: string;
  readonly reason: (typeof rangeReasons)[number];
  readonly startedMs: number;
}

export interface SegmentHeader extends LogPosition, Packed {
  readonly rangeId: string;
  /** From 1 on. */
  readonly sequence: number;
  /** The checksum of the segment before, or the range's id. */
  readonly previous: string;
  readonly firstIndex: number;
  /** The size of the entries before compression, and that of all segments of the range up to this one. */
  readonly entryBytes: number;
  readonly totalBytes: number;
  /** Each is a TimeMark: time, index, revision. */
  readonly marks: readonly (readonly [number, number, number])[];
  /** The last mark of the range so far. */
  readonly lastMark: TimeMark | null;
  /** The range can be restored up to this time. It never decreases. */
  readonly completeMs: number;
}

export interface Segment {
  readonly header: SegmentHeader;
  readonly body: Uint8Array;
  /** In hexadecimal. */
  readonly checksum: string;
}

export interface BaseRecord extends Packed {
  readonly rangeId: string;
  /** The state in the snapshot. */
  readonly mark: TimeMark;
  /** A replay starts with this segment, and `previous` is as in its header. */
  readonly sequence: number;
  readonly previous: string;
  /** As in the header of the segment before that one. */
  readonly totalBytes: number;
  readonly minLeaseTtlSeconds: number;
  /** Of the stored file, and of the snapshot in it. */
  readonly sha256: string;
  readonly snapshotBytes: number;
}

/** The only file that is replaced. It says where to look for the last segment, and how long nothing has followed it. */
export interface HeadRecord {
  readonly rangeId: string;
  readonly sequence: number;
  readonly completeMs: number;
}

/** A file of the archive is missing, damaged or misplaced, or cannot be decrypted. The message names it. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}

const padded = (value: number, digits: number) => String(value).padStart(digits, "0");

export const names = {
  range: (range: number) => `ranges/${padded(range, 6)}.json`,
  head: (range: number) => `ranges/${padded(range, 6)}.head.json`,
  base: (range: number, index: number) => `bases/${padded(range, 6)}-${padded(index, 16)}.json`,
  snapshot: (range: number, index: number, { compression, encryption }: Packed) =>
    names.base(range, index).replace(/json$/, "db") +
    (compression === "zstd" ? ".zst" : "") +
    (encryption === "age" ? ".age" : ""),
  segments: (range: number) => `segments/${padded(range, 6)}/`,
  folder: (range: number, sequence: number) =>
    `${names.segments(range)}${padded(Math.floor(sequence / segmentsPerFolder), 7)}/`,
  segment: (range: number, sequence: number) => `${names.folder(range, sequence)}${padded(sequence, 10)}.seg`,
} as const;

export function isArchiveFile(name: string): boolean {
  return /(?:^|\/)(?:ranges\/\d{6}\.|bases\/\d{6}-\d{16}\.|segments\/\d{6}\/\d{7}\/)[^/]+$/.test(name);
}

/** Returns the sequence number in the name of a segment, or undefined for another file. */
export function sequenceOf(name: string): number | undefined {
  const digits = /(?:^|\/)(\d{10})\.seg$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function marksOf({ marks }: SegmentHeader): readonly TimeMark[] {
  return marks.map(([timeMs, index, revision]) => ({ timeMs, index, revision }));
}

type Check = (value: unknown) => boolean;
type Checks<T> = Readonly<Record<keyof T, Check>>;

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
/** A Date cannot hold more. */
const isTime: Check = (value) => isCount(value) && (value as number) <= 8.64e15;
const isHex: Check = (value) => typeof value === "string" && /^[0-9a-f]{1,64}$/.test(value);
const oneOf =
  (values: readonly unknown[]): Check =>
  (value) =>
    values.includes(value);
const orNull =
  (check: Check): Check =>
  (value) =>
    value === null || check(value);
const having =
  <T>(checks: Checks<T>): Check =>
  (value) =>
    invalidField(Object(value), checks) === undefined;

const isMark = having<TimeMark>({ timeMs: isTime, index: isCount, revision: isCount });
const position = {
  lastIndex: isCount,
  anchor: orNull(having<Anchor>({ index: isCount, term: isCount, requestId: isHex })),
};
const packed = { compression: oneOf(compressions), encryption: oneOf(["none", "age"]) };

const rangeChecks: Checks<RangeRecord> = {
  ...position,
  ...{ number: isCount, id: isHex, timeline: isCount, clusterId: isHex },
  ...{ reason: oneOf(rangeReasons), startedMs: isTime },
};
const headChecks: Checks<HeadRecord> = { rangeId: isHex, sequence: isCount, completeMs: isTime };
const baseChecks: Checks<BaseRecord> = {
  ...packed,
  ...{ rangeId: isHex, mark: isMark, sequence: isCount, previous: isHex, totalBytes: isCount },
  ...{ minLeaseTtlSeconds: isCount, sha256: isHex, snapshotBytes: isCount },
};
const segmentChecks: Checks<SegmentHeader> = {
  ...position,
  ...packed,
  ...{ rangeId: isHex, sequence: isCount, previous: isHex, firstIndex: isCount },
  ...{ entryBytes: isCount, totalBytes: isCount, lastMark: orNull(isMark), completeMs: isTime },
  marks: (marks) =>
    Array.isArray(marks) &&
    marks.every((mark) => Array.isArray(mark) && mark.length === 3 && mark.every(isTime)),
};

/** Returns one line of JSON. */
export function encodeRecord(record: RangeRecord | HeadRecord | BaseRecord | SegmentHeader): Uint8Array {
  return utf8(`${JSON.stringify({ format, ...record })}\n`);
}

// The decoders throw an ArchiveError that begins with `name`.

export const decodeRange = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, rangeChecks);
export const decodeHead = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, headChecks);
export const decodeBase = (bytes: Uint8Array, name: string) => decodeRecord(bytes, name, baseChecks);

export function encodeSegment(
  header: SegmentHeader,
  body: readonly Uint8Array[],
): { readonly bytes: Uint8Array; readonly checksum: string } {
  const pieces = [encodeRecord(header), ...body];
  const checksum = pieces.reduce((sha, piece) => sha.update(piece), createHash("sha256")).digest();
  return { bytes: concatBytes([...pieces, checksum]), checksum: checksum.toString("hex") };
}

export function decodeSegment(bytes: Uint8Array, name: string): Segment {
  const content = bytes.subarray(0, Math.max(0, bytes.length - checksumBytes));
  const checksum = createHash("sha256").update(content).digest();
  if (!equalBytes(checksum, bytes.subarray(content.length))) {
    throw new ArchiveError(`${name} is truncated or damaged: its checksum does not match`);
  }
  const bodyStart = content.indexOf(0x0a) + 1;
  const header = decodeRecord(content.subarray(0, bodyStart), name, segmentChecks);
  return { header, body: content.subarray(bodyStart), checksum: checksum.toString("hex") };
}

/** Ignores unknown fields, which later releases may add. */
function decodeRecord<T>(bytes: Uint8Array, name: string, checks: Checks<T>): T {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = Object(JSON.parse(textOf(bytes)));
  } catch (cause) {
    throw new ArchiveError(`${name} is damaged: it is not JSON`, { cause });
  }
  const shown = (field: string) => String(JSON.stringify(fields[field])).slice(0, 100);
  if (fields["format"] !== format) {
    throw new ArchiveError(`${name} has format ${shown("format")}, expected ${format}`);
  }
  const invalid = invalidField(fields, checks);
  if (invalid !== undefined) throw new ArchiveError(`${name} has an invalid ${invalid}: ${shown(invalid)}`);
  return Object.fromEntries(Object.keys(checks).map((field) => [field, fields[field]])) as T;
}

function invalidField<T>(fields: Readonly<Record<string, unknown>>, checks: Checks<T>): string | undefined {
  return Object.entries<Check>(checks).find(([field, isValid]) => !isValid(fields[field]))?.[0];
}
