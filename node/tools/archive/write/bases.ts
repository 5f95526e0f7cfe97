// Decides when a range needs a base snapshot, and takes one.

import { clockJumpMsMin } from "../../../core/replica/time-marks.ts";
import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import type { ArtifactLocation, Chunks } from "../../object-store/store.ts";
import { Digester } from "../../snapshot/digest.ts";
import { type Packing, pack, packedBy } from "../../snapshot/packing.ts";
import { walRecordOf } from "../etcd/directories.ts";
import type { Archive, Tail } from "../format/archive.ts";
import { encodeRecord, names } from "../format/format.ts";
import type { BaseRecord, RangeRecord } from "../format/records.ts";
import { isBlocking, type Overview } from "../read/overview.ts";
import type { RangeState } from "../read/spans.ts";
import { type EntrySource, membersOf } from "../source/source.ts";
import type { RangeWriter } from "./range-writer.ts";

/** Says when segments call for a base snapshot before its interval is over. Each of them costs a replay one request. */
export interface SegmentLimit {
  readonly count: number;
  /** What writing one costs, as the number of bytes whose storage costs as much. */
  readonly costBytes: number;
}

const longReplayBytes = 1 << 30;
/** An early base snapshot must be cheap beside the segments since the last one, so that it adds about a quarter at most. */
const costPerSnapshotByte = 4;
/** The maximum number of flushes to wait for a snapshot's entries. The second flush is certain to include them. */
const flushesMax = 3;

/**
 * The count is an hour of constant writes. In a bucket, one PUT request has about the price of storing 1 MiB for a week. In a
 * directory, only space counts, because it can run out.
 */
export function segmentLimitIn({ scheme }: Pick<ArtifactLocation, "scheme">): SegmentLimit {
  return { count: 1_200, costBytes: scheme === "file" ? 0 : 1 << 20 };
}

/** Even an idle cluster gets base snapshots, so no file outlives the recovery window by more than one interval. */
export function isBaseDue(
  range: RangeState,
  tail: Tail,
  { intervalMs, segmentLimit }: { readonly intervalMs: number; readonly segmentLimit: SegmentLimit },
): boolean {
  const last = range.bases.at(-1);
  if (last === undefined || range.damage.some((one) => one.sequence !== undefined && isBlocking(range, one)))
    return true;
  const bytes = tail.totalBytes - last.totalBytes;
  const count = tail.sequence + 1 - last.sequence;
  const isLong = bytes >= longReplayBytes || count >= segmentLimit.count;
  const isCheap = bytes + count * segmentLimit.costBytes >= costPerSnapshotByte * last.snapshotBytes;
  const ageMs = Math.max(tail.completeMs - last.mark.timeMs, tail.coveredMs - last.coveredMs);
  return ageMs >= intervalMs || (isLong && isCheap);
}

/**
 * Returns an error message if the newest base snapshot of the archiver's range, or else of the newest one, has disappeared
 * since `before`. Only a later base snapshot or range lets retention delete it.
 */
export function lostBaseOf(
  before: Overview,
  after: Overview,
  rangeId: string | undefined,
): readonly string[] {
  const range = before.ranges.find(({ record }) => record.id === rangeId) ?? before.ranges.at(-1);
  const base = range?.bases.at(-1);
  if (range === undefined || base === undefined || after.lastNumber > range.record.number) return [];
  if ((after.ranges.at(-1)?.bases.at(-1)?.sequence ?? 0) > base.sequence) return [];
  const name = names.base(range.record.number, base);
  return after.ranges.at(-1)?.baseFiles.some((file) => file.name === name) ? [] : [`${name} is missing`];
}

export interface BaseOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  readonly previous: BaseRecord | undefined;
  readonly writer: RangeWriter;
  /** The result of a flush just before. The snapshot is replayed from the next segment on. */
  readonly before: Tail;
  readonly source: EntrySource;
  readonly packing: Packing;
  readonly windowMs: number;
  readonly stop: AbortSignal;
}

/** Streams a base snapshot into the archive. On failure, rejects and writes no record, so readers ignore the file. */
export async function takeBase(options: BaseOptions): Promise<BaseRecord> {
  const { archive, range, previous, writer, before, source, packing, windowMs, stop } = options;
  const { client, member } = await source.connect({ ...range, ...before }, stop);
  const responses = client.base(stop);
  try {
    const first = await responses.next();
    if (first.done === true || first.value.mark === undefined)
      throw new Error(`${client.endpoint} sent no snapshot`);
    const { mark, minLeaseTtlSeconds, blob } = first.value;
    if (mark.index < before.lastIndex) throw new Error(`${client.endpoint} is behind the archive`);
    const reached = waitForMark(writer, before, mark);
    reached.catch(() => {});
    let snapshotBytes = blob.length;
    const garbage = new GarbageLimit();
    const blobs = async function* () {
      yield blob;
      for await (const response of responses) {
        snapshotBytes += response.blob.length;
        garbage.check();
        yield response.blob;
      }
    };
    const packed = packedBy(packing);
    // An idle cluster's index is constant, so the file name may be taken. Do not reuse that file: it may expire soon.
    const plain = { mark, copy: 0, ...packed };
    const isTaken =
      previous?.mark.index === mark.index ||
      (await archive.at(names.base(range.number, plain)).exists()) ||
      (await archive.at(names.snapshot(range.number, plain)).exists());
    const named = { ...plain, copy: isTaken ? before.sequence + 1 : 0 };
    const digest = new Digester();
    const name = names.snapshot(range.number, named);
    await createNew(archive, name, digest.through(pack(blobs(), packing)));
    const { sha256, sizeBytes } = digest.result();
    const { period, coveredMs } = await reached;
    const known = range.members.filter((one) =>
      member.greeting.members.includes(one.split(":")[0] as string),
    );
    const base: BaseRecord = {
      rangeId: range.id,
      ...named,
      sha256,
      snapshotBytes: Math.max(snapshotBytes, sizeBytes),
      storedBytes: sizeBytes,
      sequence: before.sequence + 1,
      previous: before.checksum,
      totalBytes: before.totalBytes,
      minLeaseTtlSeconds,
      ...{ period, coveredMs, windowMs, recipients: packing.recipients },
      previousBase: previous === undefined ? null : names.base(range.number, previous),
      range: { ...range, members: [...new Set([...known, ...membersOf(member)])] },
      wal: walRecordOf(writer.tail.wal, member.wal),
    };
    await createNew(archive, names.base(range.number, base), [encodeRecord(base)]);
    return base;
  } finally {
    // Not awaited: after a failed write, this would wait for a read that is still pending.
    responses.return(undefined).catch(() => {});
    client.close();
  }
}

async function createNew(archive: Archive, name: string, chunks: Chunks): Promise<void> {
  if (!(await archive.create(name, chunks))) throw new Error(`${name} exists`);
}

/** Waits until the archived entries reach the snapshot's index, which shows that both share one history and clock. */
async function waitForMark(writer: RangeWriter, before: Tail, mark: BaseRecord["mark"]) {
  for (let count = 0; count < flushesMax; count++) {
    const { period, lastIndex, completeMs, coveredMs } = await writer.flush();
    if (
      period === undefined ||
      period.sequence !== before.period?.sequence ||
      mark.timeMs < before.completeMs - clockJumpMsMin
    )
      break;
    if (lastIndex >= mark.index && completeMs >= mark.timeMs - clockJumpMsMin) return { period, coveredMs };
  }
  throw new Error(
    "the snapshot's time does not fit the entries: a clock has jumped, or the members' clocks differ",
  );
}
