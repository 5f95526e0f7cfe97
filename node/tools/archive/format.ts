// The files of a continuous archive: their names, their fields and their checks. This is a stored format:
// docs/reference/archive-format.md defines it.

import { createHash } from "node:crypto";
import { concatBytes, equalBytes, textOf, utf8 } from "../../lib/bytes.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import { compressions, type Packed } from "../snapshot/packing.ts";

const format = 1;
const checksumBytes = 32;
/** A directory of segments fits into one page of an S3 listing. */
export const segmentsPerFolder = 1_000;

/** The last archived entry that holds a request. Request IDs are unique, so it distinguishes diverged Raft logs. */
export interface Anchor {
  readonly index: number;
  readonly term: number;
  /** In hexadecimal. */
  readonly requestId: string;
}

/** The position up to which the Raft log is archived. */
export interface LogPosition {
  readonly lastIndex: number;
  readonly anchor: Anchor | null;
}

const rangeReasons = ["first", "gap", "restore"] as const;

/** The timeline that a cluster was restored from, and where it ended when the restored cluster was first seen. */
export interface Parent {
  readonly timeline: number;
  /** The ID of the parent timeline's last range. */
  readonly rangeId: string;
  readonly coveredMs: number;
}

/** A contiguous sequence of archived Raft entries, which begins after `lastIndex`. */
export interface RangeRecord extends LogPosition {
  readonly number: number;
  /** A random ID. Every other file of the range repeats it. */
  readonly id: string;
  /** Ranges of one history have the same timeline. */
  readonly timeline: number;
  readonly clusterId: string;
  readonly reason: (typeof rangeReasons)[number];
  readonly startedMs: number;
  /** Set by a timeline's first range. Null if no parent could be proven; "unknown" in files written by 0.2.0. */
  readonly parent: Parent | null | "unknown";
  /** Each element is a member ID, or MEMBER:DIRECTORY with the ID of the member's data directory. */
  readonly members: readonly string[];
}

/** A part of a range whose timestamps come from one clock without a jump. */
export interface Period {
  /** The period's first segment, and the last Raft index before that segment. */
  readonly sequence: number;
  readonly index: number;
  /** The commit times of entries before this time are unknown. */
  readonly sinceMs: number;
  readonly revision: number;
  /** How far the member's clock was ahead of the archiver's; 0 if it agreed with the archiver's or the storage's. */
  readonly skewMs: number;
  /** The end time of the previous period. */
  readonly previousUntilMs: number;
}

export interface SegmentHeader extends LogPosition, Packed {
  readonly rangeId: string;
  /** Starts at 1. */
  readonly sequence: number;
  /** The checksum of the previous segment, or the range's ID for the first segment. */
  readonly previous: string;
  readonly firstIndex: number;
  /** The uncompressed size of this segment's entries, and the running total for the range. */
  readonly entryBytes: number;
  readonly totalBytes: number;
  /** Each element is a TimeMark: time, index, revision. */
  readonly marks: readonly (readonly [number, number, number])[];
  /** The last time mark of the range so far. */
  readonly lastMark: TimeMark | null;
  /** The range can be restored up to this time. It never decreases within a period. */
  readonly completeMs: number;
  readonly period: Period;
  /** The total time archived in this range so far, measured by monotonic clocks and excluding outages. */
  readonly coveredMs: number;
  /** The number of keys after `lastIndex` is applied, if known. */
  readonly keyCount: number | null;
}

export interface Segment {
  readonly header: SegmentHeader;
  readonly body: Uint8Array;
  /** In hexadecimal. */
  readonly checksum: string;
}

export interface BaseRecord extends Packed {
  readonly rangeId: string;
  /** The time, index and revision of the snapshot. */
  readonly mark: TimeMark;
  /** The segment at which a replay starts, and the value of `previous` in that segment's header. */
  readonly sequence: number;
  readonly previous: string;
  /** The `totalBytes` of the segment before `sequence`. */
  readonly totalBytes: number;
  readonly minLeaseTtlSeconds: number;
  /** The checksum of the stored file, followed by the snapshot's size before and after compression and encryption. */
  readonly sha256: string;
  readonly snapshotBytes: number;
  readonly storedBytes: number | null;
  /** Distinguishes base snapshots with the same index, which an idle cluster produces. It is 0 for the first. */
  readonly copy: number;
  /** A copy of the range's record, because a bucket lifecycle rule may delete the much older original. */
  readonly range: RangeRecord | null;
  /** The period that `mark.timeMs` belongs to, and the range's `coveredMs` at about that time. */
  readonly period: Period;
  readonly coveredMs: number;
  /** The file name of the previous base snapshot's record, so that its loss can be detected. */
  readonly previousBase: string | null;
  /** The archiver's settings. */
  readonly windowMs: number | null;
  readonly recipients: readonly string[];
}

/** Points to a range's last segment, and records how long the cluster has been idle since. */
export interface HeadRecord {
  readonly rangeId: string;
  readonly sequence: number;
  readonly completeMs: number;
  readonly coveredMs: number;
  /** The segment's last index. Without conditional writes, another archiver may have replaced it by a shorter segment. */
  readonly endIndex: number | null;
  /** The file name of the newest base snapshot's record. */
  readonly base: string | null;
}

export function headIntervalMsOf(windowMs: number): number {
  return Math.min(60_000, windowMs / 4);
}

/** A file of the archive is missing, damaged or misplaced, or cannot be decrypted. The message names it. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}

/** The file is intact, but has the format of a later release. */
export class LaterFormatError extends ArchiveError {}

type BaseName = Pick<BaseRecord, "mark" | "copy">;

const padded = (value: number, digits: number) => String(value).padStart(digits, "0");

export const names = {
  range: (range: number) => `ranges/${padded(range, 6)}.json`,
  head: (range: number) => `ranges/${padded(range, 6)}.head.json`,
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
} as const;

export function isArchiveFile(name: string): boolean {
  return /(?:^|\/)(?:ranges\/(?:\d{6}\.|probe-)|bases\/\d{6}-\d{16}\.|segments\/\d{6}\/\d{7}\/)[^/]+$/.test(
    name,
  );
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

export function marksOf({ marks }: SegmentHeader): readonly TimeMark[] {
  return marks.map(([timeMs, index, revision]) => ({ timeMs, index, revision }));
}

type Check = (value: unknown) => boolean;
type Checks<T> = Readonly<Record<keyof T, Check>>;

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
/** The upper bound is the maximum value of a Date. */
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

const listOf =
  (pattern: RegExp): Check =>
  (value) =>
    Array.isArray(value) && value.every((one) => typeof one === "string" && pattern.test(one));
const isBaseName: Check = (value) => listOf(/^bases\/[\d.-]+\.json$/)([value]);
const isParent = having<Parent>({ timeline: isCount, rangeId: isHex, coveredMs: isCount });
const isPeriod = having<Period>({
  ...{ sequence: isCount, index: isCount, sinceMs: isTime, revision: isCount },
  ...{ skewMs: Number.isSafeInteger, previousUntilMs: isTime },
});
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
  parent: (parent) => parent === null || parent === "unknown" || isParent(parent),
  members: listOf(/^[0-9a-f:]{1,64}$/),
};
const headChecks: Checks<HeadRecord> = {
  ...{ rangeId: isHex, sequence: isCount, completeMs: isTime },
  ...{ coveredMs: isCount, endIndex: orNull(isCount), base: orNull(isBaseName) },
};
const baseChecks: Checks<BaseRecord> = {
  ...packed,
  ...{ rangeId: isHex, mark: isMark, sequence: isCount, previous: isHex, totalBytes: isCount },
  ...{ minLeaseTtlSeconds: isCount, sha256: isHex, snapshotBytes: isCount },
  ...{ storedBytes: orNull(isCount), copy: isCount, range: orNull(having(rangeChecks)) },
  ...{ period: isPeriod, coveredMs: isCount, previousBase: orNull(isBaseName) },
  ...{ windowMs: orNull(isCount), recipients: listOf(/^age1/i) },
};
const segmentChecks: Checks<SegmentHeader> = {
  ...position,
  ...packed,
  ...{ rangeId: isHex, sequence: isCount, previous: isHex, firstIndex: isCount },
  ...{ entryBytes: isCount, totalBytes: isCount, lastMark: orNull(isMark), completeMs: isTime },
  ...{ period: isPeriod, coveredMs: isCount, keyCount: orNull(isCount) },
  marks: (marks) =>
    Array.isArray(marks) &&
    marks.every((mark) => Array.isArray(mark) && mark.length === 3 && mark.every(isTime)),
};

/** Defaults for the fields that release 0.2.0 did not write. */
export const absentFields = {
  ...{
    parent: "unknown",
    members: [],
    coveredMs: 0,
    keyCount: null,
    base: null,
    endIndex: null,
    storedBytes: null,
  },
  ...{ copy: 0, range: null, previousBase: null, windowMs: null, recipients: [] },
  period: { sequence: 1, index: 0, sinceMs: 0, revision: 0, skewMs: 0, previousUntilMs: 0 },
} as const;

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
  const chunks = [encodeRecord(header), ...body];
  const checksum = chunks.reduce((sha, chunk) => sha.update(chunk), createHash("sha256")).digest();
  return { bytes: concatBytes([...chunks, checksum]), checksum: checksum.toString("hex") };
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
  let fields: Record<string, unknown>;
  try {
    fields = Object(JSON.parse(textOf(bytes)));
  } catch (cause) {
    throw new ArchiveError(`${name} is damaged: it is not JSON`, { cause });
  }
  const shown = (field: string) => String(JSON.stringify(fields[field])).slice(0, 100);
  if (fields["format"] !== format) {
    const kind = Number(fields["format"]) > format ? LaterFormatError : ArchiveError;
    throw new kind(`${name} has format ${shown("format")}, expected ${format}`);
  }
  for (const field in checks) if (!(field in fields)) fields[field] = Object(absentFields)[field];
  const invalid = invalidField(fields, checks);
  if (invalid !== undefined) throw new ArchiveError(`${name} has an invalid ${invalid}: ${shown(invalid)}`);
  const record: Record<string, unknown> = {};
  for (const field in checks) record[field] = fields[field];
  return record as T;
}

function invalidField<T>(fields: Readonly<Record<string, unknown>>, checks: Checks<T>): string | undefined {
  for (const field in checks) if (!checks[field](fields[field])) return field;
  return undefined;
}
