// The files of a continuous archive: their names, their fields and their checks. This is a stored format:
// docs/reference/archive-format.md defines it.

import { createHash } from "node:crypto";
import { concatBytes, equalBytes, textOf, utf8 } from "../../lib/bytes.ts";
import type { TimeMark } from "../../wire/rpc.ts";
import { compressions, type Packed } from "../snapshot/packing.ts";

const format = 1;
/** The format of a segment from a WAL. Releases before 0.6.0 would take its marks for exact, and the segment for damaged. */
const walSegmentFormat = 2;
const checksumBytes = 32;
/** The number of segment files per directory, chosen so that a directory fits into one page of a bucket's listing. */
export const segmentsPerFolder = 1_000;

/** Identifies the last archived Raft entry with a request, or from --force-new-cluster. It detects diverged Raft logs. */
export interface Anchor {
  readonly index: number;
  readonly term: number;
  /** The ID of the entry's request, or of the member that a forced entry removes, in hexadecimal. */
  readonly requestId: string;
}

export interface Mark extends TimeMark {
  /** The entries up to the index may give a higher revision. Only marks from a WAL have this. */
  readonly isLowerBound?: true;
}

/** A mark in a segment's header. The last element is 1 if the revision is a lower bound. */
export type StoredMark = readonly [timeMs: number, index: number, revision: number, isLowerBound?: 1];

/** The position up to which the Raft log is archived. */
export interface LogPosition {
  readonly lastIndex: number;
  readonly anchor: Anchor | null;
}

const rangeReasons = ["first", "gap", "restore"] as const;

/** Where a timeline ended when a restored cluster was first seen. */
export interface TimelineEnd {
  readonly timeline: number;
  /** The ID of the timeline's last range. */
  readonly rangeId: string;
  readonly coveredMs: number;
  /** The range's last archived Raft index. Absent before 0.6.0. */
  readonly lastIndex?: number;
}

/** The timeline that a cluster was restored from. */
export interface ParentTimeline extends TimelineEnd {
  /** The other timelines of the same history that this restore or an earlier one has left behind. Absent before 0.6.0. */
  readonly abandoned?: readonly TimelineEnd[];
  /** The timelines, possibly this one, whose cluster was running beside the restored one. Absent before 0.6.0. */
  readonly concurrent?: readonly number[];
  /** The backup only fits this timeline, and could also be from a recreated cluster with the same IDs. Absent before 0.6.0. */
  readonly isUnproven?: true;
  /** The revision that was restored, before any bump. Absent if it is unknown, as in files from before release 0.4.0. */
  readonly revision?: number;
  /** The cluster was not restored, but the archive has a gap after which it may be another one. Absent before 0.6.0. */
  readonly isAfterGap?: true;
  /** The cluster was not restored, but started with --force-new-cluster after the parent's last write. Absent before 0.6.0. */
  readonly isForced?: true;
  /** The ID of the restore, if it was found in the member's store. Absent before 0.6.0. */
  readonly restoreId?: string;
}

/** A contiguous sequence of archived Raft entries, which begins after `lastIndex`. */
export interface RangeRecord extends LogPosition {
  readonly number: number;
  /** The range's random ID. Every other file of the range stores it as `rangeId`. */
  readonly id: string;
  /** The timeline number, as in PostgreSQL: a restore starts a new timeline, and a gap in the archive does not. */
  readonly timeline: number;
  readonly clusterId: string;
  readonly reason: (typeof rangeReasons)[number];
  readonly startedMs: number;
  /** The timeline that this timeline was restored from. Null if none is proven; "unknown" in files of release 0.2.0. */
  readonly parent: ParentTimeline | null | "unknown";
  /** Each element is a member ID, or MEMBER:DIRECTORY with the ID of the member's data directory. */
  readonly members: readonly string[];
}

/** A clock period: a part of an archive range whose timestamps all come from one clock that did not jump. */
export interface Period {
  /** The period's first segment, and the last Raft index before that segment. */
  readonly sequence: number;
  readonly index: number;
  /** The Unix time and revision from which commit times are known in this period. */
  readonly sinceMs: number;
  readonly revision: number;
  /** How far the member's clock was ahead of the archiver's; 0 if it agreed with the archiver's or the storage's. */
  readonly skewMs: number;
  /** The end time of the previous period. */
  readonly previousUntilMs: number;
}

/** Describes the members of etcd whose WALs a range was read from. */
export interface WalRecord {
  /** The release of the member that this file comes from, such as "3.6.8" or "3.6.18+etcdlike". */
  readonly version: string;
  /** MEMBER:DIRECTORY for each member that has continued the range. The ID is derived from the directory's inode. */
  readonly directories: readonly string[];
}

export interface SegmentHeader extends LogPosition, Packed {
  readonly rangeId: string;
  /** The segment's number within its range, starting at 1. */
  readonly sequence: number;
  /** The checksum of the previous segment, or the range's ID for the first segment. */
  readonly previous: string;
  readonly firstIndex: number;
  /** The uncompressed size of this segment's entries, and the running total for the range. */
  readonly entryBytes: number;
  readonly totalBytes: number;
  /** The time marks of the segment's entries. Each says which index and revision were applied at a time. */
  readonly marks: readonly StoredMark[];
  /** The latest mark in this or an earlier segment of the range. */
  readonly lastMark: Mark | null;
  /** The Unix time up to which the range can be restored. It never decreases within a clock period. */
  readonly completeMs: number;
  readonly period: Period;
  /** The total duration for which an archiver was connected to the cluster in this range, by monotonic clocks. */
  readonly coveredMs: number;
  /** The number of keys after `lastIndex` is applied, if known. */
  readonly keyCount: number | null;
  /** Present if the archiver has read the entries from the WAL of an etcd member. */
  readonly wal?: WalRecord | undefined;
}

export interface Segment {
  readonly header: SegmentHeader;
  readonly body: Uint8Array;
  /** The segment's SHA-256, in hexadecimal. */
  readonly checksum: string;
}

export interface BaseRecord extends Packed {
  readonly rangeId: string;
  /** The time, index and revision of the snapshot. */
  readonly mark: TimeMark;
  /** The first segment to replay on top of this snapshot, and the checksum of the segment before it. */
  readonly sequence: number;
  readonly previous: string;
  /** The uncompressed size of all entries that the range holds before segment `sequence`. */
  readonly totalBytes: number;
  readonly minLeaseTtlSeconds: number;
  /** The checksum of the stored file, followed by the snapshot's size before and after compression and encryption. */
  readonly sha256: string;
  readonly snapshotBytes: number;
  readonly storedBytes: number | null;
  /** A file name suffix for base snapshots with the same index, which an idle cluster produces; 0 for the first. */
  readonly copy: number;
  /** A copy of the range's record, because a bucket lifecycle rule may delete the much older original. */
  readonly range: RangeRecord | null;
  /** The clock period of the snapshot's timestamp, and the range's archived duration at about that time. */
  readonly period: Period;
  readonly coveredMs: number;
  /** The file name of the previous base snapshot's record, so that its loss can be detected. */
  readonly previousBase: string | null;
  /** The archiver's recovery window and age public keys when it took the snapshot. */
  readonly windowMs: number | null;
  readonly recipients: readonly string[];
  /** As in a segment. */
  readonly wal?: WalRecord | undefined;
}

/** Points to a range's last segment, and records how long the cluster has been idle since. */
export interface HeadRecord {
  readonly rangeId: string;
  readonly sequence: number;
  readonly completeMs: number;
  readonly coveredMs: number;
  /** The segment's last Raft index. Without conditional writes, another archiver may overwrite it with fewer entries. */
  readonly endIndex: number | null;
  /** The file name of the newest base snapshot's record. */
  readonly base: string | null;
  /** The longest time between the archiver's writes. It is null once the archiver has stopped, and before 0.6.0. */
  readonly intervalMs: number | null;
  /** A random ID of the archiver's session that has written the head. Absent before 0.6.0. */
  readonly writerId?: string;
}

export const headIntervalMsMax = 60_000;

export function headIntervalMsOf(windowMs: number): number {
  return Math.min(headIntervalMsMax, windowMs / 4);
}

/** A file of the archive is missing, damaged or misplaced, or cannot be decrypted. The message names it. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
}

/** The file is intact, but has the format of a later release. */
export class NewerFormatError extends ArchiveError {}

type BaseName = Pick<BaseRecord, "mark" | "copy">;

const padded = (value: number, digits: number) => String(value).padStart(digits, "0");

export const names = {
  range: (range: number) => `ranges/${padded(range, 6)}.json`,
  head: (range: number) => `ranges/${padded(range, 6)}.head.json`,
  /** An empty file, which says that a member with this directory has contradicted the range. */
  rejection: (range: number, directory: string) =>
    `ranges/${padded(range, 6)}.rejected-${directory.replace(":", "-")}`,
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

type Check = (value: unknown) => boolean;
type Checks<T> = Readonly<Record<keyof T, Check>>;

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
/** Checks for a Unix time in milliseconds that a Date can represent. */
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
const hasFields =
  <T>(checks: Checks<T>): Check =>
  (value) =>
    invalidField(Object(value), checks) === undefined;

const listOf =
  (pattern: RegExp): Check =>
  (value) =>
    Array.isArray(value) && value.every((one) => typeof one === "string" && pattern.test(one));
const isFlag = oneOf([undefined, true]);
const isBaseName: Check = (value) => listOf(/^bases\/[\d.-]+\.json$/)([value]);
const endChecks: Checks<TimelineEnd> = {
  timeline: isCount,
  rangeId: isHex,
  coveredMs: isCount,
  lastIndex: (value) => value === undefined || isCount(value),
};
const isParent = hasFields<ParentTimeline>({
  ...endChecks,
  abandoned: (value) => value === undefined || (Array.isArray(value) && value.every(hasFields(endChecks))),
  concurrent: (value) => value === undefined || (Array.isArray(value) && value.every(isCount)),
  isUnproven: isFlag,
  isAfterGap: isFlag,
  isForced: isFlag,
  revision: (value) => value === undefined || isCount(value),
  restoreId: (value) => value === undefined || isHex(value),
});
const isPeriod = hasFields<Period>({
  ...{ sequence: isCount, index: isCount, sinceMs: isTime, revision: isCount },
  ...{ skewMs: Number.isSafeInteger, previousUntilMs: isTime },
});
const isVersion: Check = (value) => typeof value === "string" && /^[\w.+-]{0,64}$/.test(value);
const isWal: Check = (value) =>
  value === undefined ||
  hasFields<WalRecord>({ version: isVersion, directories: listOf(/^[0-9a-f:]{1,64}$/) })(value);
const isMark = hasFields<TimeMark>({ timeMs: isTime, index: isCount, revision: isCount });
const positionChecks = {
  lastIndex: isCount,
  anchor: orNull(hasFields<Anchor>({ index: isCount, term: isCount, requestId: isHex })),
};
const packedChecks = { compression: oneOf(compressions), encryption: oneOf(["none", "age"]) };

const rangeChecks: Checks<RangeRecord> = {
  ...positionChecks,
  ...{ number: isCount, id: isHex, timeline: isCount, clusterId: isHex },
  ...{ reason: oneOf(rangeReasons), startedMs: isTime },
  parent: (parent) => parent === null || parent === "unknown" || isParent(parent),
  members: listOf(/^[0-9a-f:]{1,64}$/),
};
const headChecks: Checks<HeadRecord> = {
  ...{ rangeId: isHex, sequence: isCount, completeMs: isTime },
  ...{ coveredMs: isCount, endIndex: orNull(isCount), base: orNull(isBaseName), intervalMs: orNull(isCount) },
  writerId: (value) => value === undefined || isHex(value),
};
const baseChecks: Checks<BaseRecord> = {
  ...packedChecks,
  ...{ rangeId: isHex, mark: isMark, sequence: isCount, previous: isHex, totalBytes: isCount },
  ...{ minLeaseTtlSeconds: isCount, sha256: isHex, snapshotBytes: isCount },
  ...{ storedBytes: orNull(isCount), copy: isCount, range: orNull(hasFields(rangeChecks)) },
  ...{ period: isPeriod, coveredMs: isCount, previousBase: orNull(isBaseName) },
  ...{ windowMs: orNull(isCount), recipients: listOf(/^age1/i), wal: isWal },
};
const segmentChecks: Checks<SegmentHeader> = {
  ...positionChecks,
  ...packedChecks,
  ...{ rangeId: isHex, sequence: isCount, previous: isHex, firstIndex: isCount },
  ...{ entryBytes: isCount, totalBytes: isCount, lastMark: orNull(isMark), completeMs: isTime },
  ...{ period: isPeriod, coveredMs: isCount, keyCount: orNull(isCount), wal: isWal },
  marks: (marks) =>
    Array.isArray(marks) &&
    marks.every((mark) => Array.isArray(mark) && [3, 4].includes(mark.length) && mark.every(isTime)),
};

/** Defaults for the fields that earlier releases did not write. */
export const legacyDefaults = {
  ...{
    parent: "unknown",
    members: [],
    coveredMs: 0,
    keyCount: null,
    base: null,
    endIndex: null,
    intervalMs: null,
    storedBytes: null,
  },
  ...{ copy: 0, range: null, previousBase: null, windowMs: null, recipients: [] },
  period: { sequence: 1, index: 0, sinceMs: 0, revision: 0, skewMs: 0, previousUntilMs: 0 },
} as const;

/** Encodes a metadata record as one line of JSON. */
export function encodeRecord(record: RangeRecord | HeadRecord | BaseRecord | SegmentHeader): Uint8Array {
  const isWalSegment = "marks" in record && record.wal !== undefined;
  return utf8(`${JSON.stringify({ format: isWalSegment ? walSegmentFormat : format, ...record })}\n`);
}

// Each decoder throws an ArchiveError whose message begins with the file's name.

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
  const header = decodeRecord(content.subarray(0, bodyStart), name, segmentChecks, [
    format,
    walSegmentFormat,
  ]);
  return { header, body: content.subarray(bodyStart), checksum: checksum.toString("hex") };
}

/** Parses and validates a JSON record. Ignores unknown fields, which later releases may add. */
function decodeRecord<T>(bytes: Uint8Array, name: string, checks: Checks<T>, formats = [format]): T {
  let fields: Record<string, unknown>;
  try {
    fields = Object(JSON.parse(textOf(bytes)));
  } catch (cause) {
    throw new ArchiveError(`${name} is damaged: it is not JSON`, { cause });
  }
  const shown = (field: string) => String(JSON.stringify(fields[field])).slice(0, 100);
  if (!formats.includes(fields["format"] as number)) {
    const kind = Number(fields["format"]) > Math.max(...formats) ? NewerFormatError : ArchiveError;
    throw new kind(`${name} has format ${shown("format")}, expected ${formats.join(" or ")}`);
  }
  for (const field in checks) if (!(field in fields)) fields[field] = Object(legacyDefaults)[field];
  const invalid = invalidField(fields, checks);
  if (invalid !== undefined) throw new ArchiveError(`${name} has an invalid ${invalid}: ${shown(invalid)}`);
  const record: Record<string, unknown> = {};
  for (const field in checks) if (fields[field] !== undefined) record[field] = fields[field];
  return record as T;
}

function invalidField<T>(fields: Readonly<Record<string, unknown>>, checks: Checks<T>): string | undefined {
  for (const field in checks) if (!checks[field](fields[field])) return field;
  return undefined;
}
