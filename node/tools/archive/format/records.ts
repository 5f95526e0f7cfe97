// The schemas of an archive's JSON records, from which their types are inferred. This is a stored format:
// docs/reference/archive-format.md defines it.

import * as v from "valibot";
import { compressions } from "../../snapshot/packing.ts";
import { integer, listOf, partOf, recordOf, textMatching } from "../../snapshot/schema.ts";

const count = v.pipe(integer, v.minValue(0));
/** A Unix time in milliseconds that a Date can represent. */
const time = v.pipe(count, v.maxValue(8.64e15));
const hex = textMatching(/^[0-9a-f]{1,64}$/);
const flag = v.exactOptional(v.literal(true));
const memberList = listOf(textMatching(/^[0-9a-f:]{1,64}$/));
const baseName = textMatching(/^bases\/[\d.-]+\.json$/);
const timeMarkFields = { timeMs: time, index: count, revision: count };
const packedFields = { compression: v.picklist(compressions), encryption: v.picklist(["none", "age"]) };

const anchorSchema = partOf({
  index: count,
  term: count,
  /** The ID of the entry's request, or of the member that a forced entry removes, in hexadecimal. */
  requestId: hex,
});
/** Identifies the last archived Raft entry with a request, or from --force-new-cluster. It detects diverged Raft logs. */
export type Anchor = v.InferOutput<typeof anchorSchema>;

const markSchema = partOf({
  ...timeMarkFields,
  /** The entries up to the index may give a higher revision. Only marks from a WAL have this. */
  isLowerBound: flag,
});
export type Mark = v.InferOutput<typeof markSchema>;

const storedMarkSchema = v.pipe(
  v.union([v.strictTuple([time, count, count]), v.strictTuple([time, count, count, count])]),
  v.readonly(),
);
/** A mark in a segment's header: its time, index and revision, and then 1 if the revision is a lower bound. */
export type StoredMark = v.InferOutput<typeof storedMarkSchema>;

const positionSchema = partOf({
  lastIndex: count,
  anchor: v.nullable(anchorSchema),
});
/** The position up to which the Raft log is archived. */
export type LogPosition = v.InferOutput<typeof positionSchema>;

const endSchema = partOf({
  timeline: count,
  /** The ID of the timeline's last range. */
  rangeId: hex,
  coveredMs: count,
  /** The range's last archived Raft index. Absent before 0.6.0. */
  lastIndex: v.exactOptional(count),
});
/** Where a timeline ended when a restored cluster was first seen. */
export type TimelineEnd = v.InferOutput<typeof endSchema>;

const parentSchema = partOf({
  ...endSchema.entries,
  /** As a range's `replaces`. Only 0.6.0 wrote it. */
  abandoned: v.exactOptional(listOf(endSchema)),
  /** The timelines, possibly this one, that went on after the restore, and so are not replaced. Absent before 0.6.0. */
  concurrent: v.exactOptional(listOf(count)),
  /** The parent is a guess. Only 0.6.0 wrote it. */
  isUnproven: flag,
  /** The revision that was restored, before any bump. Absent if it is unknown, as in files from before release 0.4.0. */
  revision: v.exactOptional(count),
  /** As a range's `isAfterGap`. Only 0.6.0 wrote it. */
  isAfterGap: flag,
  /** The cluster was not restored, but started with --force-new-cluster after the parent's last write. Absent before 0.6.0. */
  isForced: flag,
  /** The ID of the restore, if it was found in the member's store. Absent before 0.6.0. */
  restoreId: v.exactOptional(hex),
});

export const rangeSchema = recordOf({
  ...positionSchema.entries,
  number: count,
  /** The range's random ID. Every other file of the range stores it as `rangeId`. */
  id: hex,
  /** The timeline number, as in PostgreSQL: a restore starts a new timeline, and a gap in the archive does not. */
  timeline: count,
  clusterId: hex,
  reason: v.picklist(["first", "gap", "restore"]),
  startedMs: time,
  /** The timeline that this one was restored from, or null; "unknown" in files of 0.2.0. Read it with `descentOf`. */
  parent: v.union([parentSchema, v.null(), v.literal("unknown")]),
  /** The timelines besides the parent whose place this one has taken. Absent before 0.7.0. */
  replaces: v.exactOptional(listOf(endSchema)),
  /** The timeline follows a gap, after which nothing proves that the cluster is the same one. Absent before 0.7.0. */
  isAfterGap: flag,
  /** Each element is a member ID, or MEMBER:DIRECTORY with the ID of the member's data directory. */
  members: memberList,
});
/** A contiguous sequence of archived Raft entries, which begins after `lastIndex`. */
export type RangeRecord = v.InferOutput<typeof rangeSchema>;

/** Says that `archive restore` creates the data directory of one of several members. Its file name holds all fields. */
export interface RestoreRecord {
  /** The revision at which the restored cluster starts. */
  readonly revision: number;
  /** The restored state, as RANGE:INDEX. */
  readonly position: string;
  /** The IDs that follow from the command's flags, in hexadecimal. */
  readonly clusterId: string;
  readonly memberId: string;
}

export const bootstrapSchema = recordOf({
  /** The highest range number at the restore, and the Unix time of the restore. */
  lastRange: count,
  startedMs: time,
  /** The restored state: its range, Raft index, revision and Unix time. */
  rangeId: hex,
  ...timeMarkFields,
  /** The revision at which the new cluster starts. */
  startRevision: count,
  /** The timelines whose place the new cluster takes, and the IDs of the clusters that were stopped for it. */
  replaces: listOf(endSchema),
  stoppedClusters: listOf(hex),
  /** The timelines that were tips at the restore. One of them may be that of a running cluster. */
  tips: listOf(endSchema),
});
/** Says that `archive bootstrap` has restored a cluster which is to continue the archive. */
export type BootstrapRecord = v.InferOutput<typeof bootstrapSchema>;

const periodSchema = partOf({
  /** The period's first segment, and the last Raft index before that segment. */
  sequence: count,
  index: count,
  /** The Unix time and revision from which commit times are known in this period. */
  sinceMs: time,
  revision: count,
  /** How far the member's clock was ahead of the archiver's; 0 if it agreed with the archiver's or the storage's. */
  skewMs: integer,
  /** The end time of the previous period. */
  previousUntilMs: time,
});
/** A clock period: a part of an archive range whose timestamps all come from one clock that did not jump. */
export type Period = v.InferOutput<typeof periodSchema>;

const walSchema = partOf({
  /** The release of the member that this file comes from, such as "3.6.8" or "3.6.18+etcdlike". */
  version: textMatching(/^[\w.+-]{0,64}$/),
  /** MEMBER:DIRECTORY for each member that has continued the range. The ID is derived from the directory's inode. */
  directories: memberList,
});
/** Describes the members of etcd whose WALs a range was read from. */
export type WalRecord = v.InferOutput<typeof walSchema>;

/** Where a member of etcd that continues a range has its data. Its file name holds all fields. */
export interface Place {
  /** As in `WalRecord.directories`. */
  readonly directory: string;
  /** The ID of --etcd-data-dir itself, which stays when a restore exchanges the directory `member` in it. */
  readonly dataDir: string;
}

export const segmentSchema = recordOf({
  ...positionSchema.entries,
  ...packedFields,
  rangeId: hex,
  /** The segment's number within its range, starting at 1. */
  sequence: count,
  /** The checksum of the previous segment, or the range's ID for the first segment. */
  previous: hex,
  firstIndex: count,
  /** The uncompressed size of this segment's entries, and the running total for the range. */
  entryBytes: count,
  totalBytes: count,
  /** The time marks of the segment's entries. Each says which index and revision were applied at a time. */
  marks: listOf(storedMarkSchema),
  /** The latest mark in this or an earlier segment of the range. */
  lastMark: v.nullable(markSchema),
  /** The Unix time up to which the range can be restored. It never decreases within a clock period. */
  completeMs: time,
  period: periodSchema,
  /** The total duration for which an archiver was connected to the cluster in this range, by monotonic clocks. */
  coveredMs: count,
  /** The number of keys after `lastIndex` is applied, if known. */
  keyCount: v.nullable(count),
  /** Present if the archiver has read the entries from the WAL of an etcd member. */
  wal: v.optional(walSchema),
  /** The random ID of the archiver's process that has written the segment. Absent before 0.7.0. */
  writerId: v.optional(hex),
});
export type SegmentHeader = v.InferOutput<typeof segmentSchema>;

export const baseSchema = recordOf({
  ...packedFields,
  rangeId: hex,
  /** The time, index and revision of the snapshot. */
  mark: partOf(timeMarkFields),
  /** The first segment to replay on top of this snapshot, and the checksum of the segment before it. */
  sequence: count,
  previous: hex,
  /** The uncompressed size of all entries that the range holds before segment `sequence`. */
  totalBytes: count,
  minLeaseTtlSeconds: count,
  /** The checksum of the stored file, followed by the snapshot's size before and after compression and encryption. */
  sha256: hex,
  snapshotBytes: count,
  storedBytes: v.nullable(count),
  /** A file name suffix for base snapshots with the same index, which an idle cluster produces; 0 for the first. */
  copy: count,
  /** A copy of the range's record, because a bucket lifecycle rule may delete the much older original. */
  range: v.nullable(partOf(rangeSchema.entries)),
  /** The clock period of the snapshot's timestamp, and the range's archived duration at about that time. */
  period: periodSchema,
  coveredMs: count,
  /** The file name of the previous base snapshot's record, so that its loss can be detected. */
  previousBase: v.nullable(baseName),
  /** The archiver's recovery window and age public keys when it took the snapshot. */
  windowMs: v.nullable(count),
  recipients: listOf(textMatching(/^age1/i)),
  /** As in a segment. */
  wal: v.optional(walSchema),
});
export type BaseRecord = v.InferOutput<typeof baseSchema>;

const checkedSchema = partOf({
  /** The file name of a base snapshot's record, and the last segment after it that was read. */
  base: baseName,
  sequence: count,
  /** The latest modification time of these files, by the storage's clock. A later one shows that a file has changed. */
  modifiedMs: time,
  /** After this Unix time, the files must be read again, because damage need not change a modification time. */
  untilMs: time,
});
/** The files that an archiver has read back and found intact. */
export type CheckedFiles = v.InferOutput<typeof checkedSchema>;

export const headSchema = recordOf({
  rangeId: hex,
  sequence: count,
  completeMs: time,
  coveredMs: count,
  /** The segment's last Raft index. Without conditional writes, another archiver may overwrite it with fewer entries. */
  endIndex: v.nullable(count),
  /** The file name of the newest base snapshot's record. */
  base: v.nullable(baseName),
  /** The longest time between the archiver's writes. It is null once the archiver has stopped, and before 0.6.0. */
  intervalMs: v.nullable(count),
  /** As in a segment. Absent before 0.6.0. */
  writerId: v.exactOptional(hex),
  /** It saves `archive status` from reading these files. Absent before 0.7.0. */
  checked: v.optional(checkedSchema),
});
/** Points to a range's last segment, and records how long the cluster has been idle since. */
export type HeadRecord = v.InferOutput<typeof headSchema>;

/** A new cluster has at least 2 more Raft entries than revisions. A restore keeps the revision but resets the log. */
export function looksRestored({ index, revision }: Omit<BaseRecord["mark"], "timeMs">): boolean {
  return revision > index - 2;
}
