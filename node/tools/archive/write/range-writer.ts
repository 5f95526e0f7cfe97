// Collects entries and writes them as the segments of one range.
//
// A segment is named by its sequence number and is created only if no such file exists. If two archivers race, exactly
// one writes each segment, and the other reads it and continues after it. On storage without conditional writes, the
// later write wins, so each archiver reads its last segment back before it writes the next.

import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../../lib/memory-limit.ts";
import { packedBytesOf, unpackEntries } from "../../../wire/packed-entries.ts";
import { type Packing, pack, packedBy } from "../../snapshot/packing.ts";
import { walRecordOf } from "../etcd/directories.ts";
import { asArchiveError, type Tail, tailAfter } from "../format/archive.ts";
import { ArchiveError, encodeSegment, names, type Segment, storedMarkOf } from "../format/format.ts";
import type { LogPosition, Period, SegmentHeader, StoredMark } from "../format/records.ts";
import { contradicts } from "../source/continuity.ts";
import type { Batch } from "../source/source.ts";
import { clockToleranceMs, sleep, type Time } from "../time.ts";
import { HeadWriter, type HeadWriterOptions, type Progress } from "./head-writer.ts";

const segmentBytesMax = 8 * mebibyte;
/** The memory budget for entries while the storage is unreachable. Further entries stay in the members' WALs. */
const queueBytesMax = Math.min(64 * mebibyte, fitToMemory(128 * mebibyte));
const queueCountMax = 100_000;
const otherHistoryText = "another archiver has stored entries that differ from this member's";
/** On storage without conditional writes, the time to wait for a competing write before reading a segment back. */
export const writeSettleMs = 1_000;

export interface RangeWriterOptions extends HeadWriterOptions {
  readonly tail: Tail;
  readonly packing: Packing;
  /** Whether the storage supports conditional writes (see Probe). */
  readonly isExclusive: boolean;
  readonly time: Time;
  /** Returns the file name of the newest base snapshot's record, for the head record. */
  readonly newestBase: () => string | null;
  /** Called when two archivers wrote different versions of one segment, which may break the hash chain. */
  readonly onFork: (text: string) => void;
  /** Retries a storage request until it succeeds. */
  readonly withRetry: <T>(request: () => Promise<T>) => Promise<T>;
}

/** A batch stays queued until its segment is stored. An urgent batch is stored immediately, even if it is empty. */
type QueuedBatch = Batch & { readonly arrivedMs: number; readonly isUrgent: boolean };

export class RangeWriter {
  readonly #options: RangeWriterOptions;
  readonly #head: HeadWriter;
  readonly #garbage = new GarbageLimit();
  #queue: QueuedBatch[] = [];
  #queueBytes = 0;
  #tail: Tail;
  /** The progress that an idle member last reported. It is stored in the head record instead of a segment. */
  #idleTimes = { completeMs: 0, coveredMs: 0 };
  #lastHeadMs = Number.NEGATIVE_INFINITY;
  /** What this writer has last put into the head. */
  #headProgress: Pick<Progress, "base" | "completeMs"> = { base: null, completeMs: 0 };
  #writtenMs: number;
  #isOwnTail = false;
  #isNextUrgent = false;
  #isEnding = false;
  #conflict: string | undefined;
  #changed = Promise.withResolvers<void>();

  constructor(options: RangeWriterOptions) {
    this.#options = options;
    this.#head = new HeadWriter(options);
    this.#tail = options.tail;
    this.#writtenMs = options.time.nowMs();
  }

  /** The end of the range. Everything that was committed before its `completeMs` is stored. */
  get tail(): Tail {
    const completeMs = Math.max(this.#tail.completeMs, this.#idleTimes.completeMs);
    const coveredMs = capDuration(this.#tail, this.#idleTimes.coveredMs, completeMs - this.#tail.completeMs);
    return { ...this.#tail, completeMs, coveredMs };
  }

  get isIdle(): boolean {
    return this.#queue.length === 0;
  }

  /** Whether entries have been queued, and are not stored. */
  get hasUnstoredEntries(): boolean {
    return this.#queue.some(({ entries }) => entries.length > 0);
  }

  /** Whether another archiver is writing the range too, as of the last head. */
  get isShared(): boolean {
    return this.#head.isShared;
  }

  /** Queues a batch, and resolves when the queue has space for the next batch. Rejects after `end` is called. */
  async add(batch: Batch): Promise<void> {
    if (isOfOtherHistory(batch, this.#tail)) {
      this.#conflict = otherHistoryText;
      this.end();
    }
    if (this.#isEnding) throw new Error("the range is no longer written");
    const last = this.#queue.at(-1);
    const rest = batchAfter(batch, this.#tail.lastIndex);
    const { completeMs, coveredMs } = batch;
    // Each archiver of etcd writes a segment early, because only a recorded directory can continue after a gap.
    const isUnrecorded =
      batch.wal !== undefined &&
      this.#tail.wal?.directories.includes(batch.wal.directory) !== true &&
      !this.#queue.some(({ isUrgent }) => isUrgent);
    const isForced = (this.#isNextUrgent || isUnrecorded) && completeMs > 0;
    const isNewPeriod =
      last === undefined
        ? periodOf(this.tail, rest, this.#isOwnTail) !== this.#tail.period
        : last.skewMs !== rest.skewMs || rest.isAfterJump;
    // Another archiver may already have stored this batch and later entries.
    if (batch.lastIndex < this.#tail.lastIndex) return;
    if (isForced) this.#isNextUrgent = false;
    if (rest.entries.length > 0 || isForced || isNewPeriod)
      this.#queue.push({ ...rest, arrivedMs: this.#options.time.nowMs(), isUrgent: isForced || isNewPeriod });
    else if (last !== undefined)
      this.#queue[this.#queue.length - 1] = {
        ...last,
        completeMs: Math.max(last.completeMs, completeMs),
        sent: last.isAfterJump ? last.sent : batch.sent,
        coveredMs,
      };
    else if (completeMs > 0) this.#idleTimes = { completeMs, coveredMs };
    this.#queueBytes += rest.entries.length;
    this.#notify();
    await this.#waitUntil(() => this.#queueBytes <= queueBytesMax && this.#queue.length <= queueCountMax);
  }

  /** Stores all entries up to the member's next progress report, and returns the tail. Rejects after `end`. */
  async flush(): Promise<Tail> {
    this.#isNextUrgent = true;
    await this.#waitUntil(() => !this.#isNextUrgent && !this.#queue.some(({ isUrgent }) => isUrgent));
    return this.tail;
  }

  /** Makes `run` store the queued batches and return. */
  end(): void {
    this.#isEnding = true;
    this.#notify();
  }

  /** Writes segments until `end` is called. If the stored segments conflict with this writer's, returns early, and says how. */
  async run(): Promise<string | undefined> {
    const { time, segmentIntervalMs, headIntervalMs, newestBase } = this.#options;
    for (;;) {
      const [first] = this.#queue;
      const mustFlush =
        this.#isEnding || this.#queueBytes >= segmentBytesMax || this.#queue.some(({ isUrgent }) => isUrgent);
      const waitMs =
        first && (mustFlush ? 0 : Math.round(first.arrivedMs + segmentIntervalMs - time.nowMs()));
      const isDue = waitMs !== undefined && waitMs <= 0;
      const conflict = isDue ? await this.#writeSegment() : undefined;
      if (conflict !== undefined) return conflict;
      if (isDue) this.#notify();
      this.#garbage.check();
      const isLast = this.#isEnding && this.#queue.length === 0;
      const hasProgress = isDue || this.#hasUnwrittenIdleTime;
      // The wait also ends while the member is silent, so that the head is final before another cluster can follow this one.
      const headWaitMs = hasProgress ? Math.ceil(this.#lastHeadMs + headIntervalMs - time.nowMs()) : Infinity;
      const isHeadDue = newestBase() !== this.#headProgress.base || headWaitMs <= 0;
      // A head without progress, as at the start, must not delay the one that shows that the cluster is running.
      if (isHeadDue && hasProgress) this.#lastHeadMs = time.nowMs();
      if (isLast || isHeadDue) await this.#writeHead(isLast);
      else if (!isDue) await this.#waitForChange(Math.min(waitMs ?? Infinity, headWaitMs));
      if (isLast) return this.#conflict;
    }
  }

  get #hasUnwrittenIdleTime(): boolean {
    const { completeMs } = this.#idleTimes;
    return completeMs > this.#tail.completeMs && completeMs !== this.#headProgress.completeMs;
  }

  /** `timeoutMs` may be infinite. */
  async #waitForChange(timeoutMs: number): Promise<void> {
    const timer =
      timeoutMs < Infinity ? this.#options.time.after(timeoutMs, () => this.#notify()) : undefined;
    await this.#changed.promise;
    timer?.cancel();
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #waitUntil(isReached: () => boolean): Promise<void> {
    while (!isReached()) {
      if (this.#isEnding) throw new Error("the range is no longer written");
      await this.#changed.promise;
    }
  }

  /** Returns the conflict, if there is one that ends the writer. */
  async #writeSegment(): Promise<string | undefined> {
    const { archive, range, withRetry, time, isExclusive } = this.#options;
    if (!isExclusive && this.#tail.sequence > 0) {
      await sleep(time, this.#writtenMs + writeSettleMs - time.nowMs());
      const { sequence, checksum } = this.#tail;
      // If the segment is missing, continue: the next base snapshot makes the range restorable again.
      const name = names.segment(range.number, sequence);
      const exists = () => withRetry(() => archive.at(name).exists());
      if ((await this.#read(sequence))?.checksum !== checksum && (await exists()))
        return `${name} has been overwritten`;
    }
    // Each retry rebuilds the segment, so that it includes the entries that arrived during a storage outage.
    const { name, header, count, checksum, stored } = await withRetry(() => this.#createSegment());
    if (stored instanceof ArchiveError) return stored.message;
    if (stored.header.previous !== this.#tail.checksum) {
      const fork = `${name} does not follow the segment before it`;
      this.#options.onFork(fork);
      return fork;
    }
    const isOwn = stored.checksum === checksum;
    if (!isOwn && this.#queue.some((batch) => isOfOtherHistory(batch, stored.header)))
      return otherHistoryText;
    // Two archivers whose clocks differ would start a new clock period with each segment, so the wrong one leaves.
    const hasOddClock = header.wal !== undefined && header.period.skewMs !== 0;
    if (!isOwn && hasOddClock && stored.header.period.skewMs === 0)
      return "another archiver has a better clock";
    this.#writtenMs = time.nowMs();
    // Another archiver's segment without entries may be older than the progress that this one has seen.
    const { lastIndex, period } = stored.header;
    if (lastIndex !== this.#tail.lastIndex || period.sequence !== this.#tail.period?.sequence)
      this.#idleTimes = { completeMs: 0, coveredMs: 0 };
    this.#tail = tailAfter(stored);
    this.#isOwnTail = isOwn;
    this.#queue = this.#queue
      .slice(this.#isOwnTail ? count : 0)
      .map((batch) => batchAfter(batch, this.#tail.lastIndex))
      .filter(
        (batch) => batch.entries.length > 0 || (batch.isUrgent && batch.lastIndex >= this.#tail.lastIndex),
      );
    this.#queueBytes = this.#queue.reduce((sum, batch) => sum + batch.entries.length, 0);
    return undefined;
  }

  /** `stored` is the segment that has the name afterwards. */
  async #createSegment() {
    const { archive, range, packing } = this.#options;
    const { header, count } = this.#nextHeader();
    const body: Uint8Array[] = [];
    const entries = this.#queue.slice(0, count).map((batch) => batch.entries);
    for await (const chunk of pack(entries, packing)) body.push(chunk);
    const { bytes, checksum } = encodeSegment(header, body);
    const name = names.segment(range.number, header.sequence);
    // An existing file may also be this writer's earlier attempt, whose response was lost.
    const stored = (await archive.at(name).write([bytes]))
      ? { header, checksum }
      : await archive.segment(range, header.sequence).catch(asArchiveError);
    if (stored instanceof ArchiveError) await archive.confirmConflict(name);
    return { name, header, count, checksum, stored };
  }

  async #read(sequence: number): Promise<Segment | undefined> {
    const { archive, range, withRetry } = this.#options;
    const segment = await withRetry(() => archive.segment(range, sequence).catch(asArchiveError));
    return segment instanceof ArchiveError ? undefined : segment;
  }

  /** Returns the header of the next segment, and how many batches it holds. A new period or release of etcd begins a new segment. */
  #nextHeader(): { readonly header: SegmentHeader; readonly count: number } {
    const { range, packing } = this.#options;
    const before = this.tail;
    const { wal } = this.#queue[0] as Batch;
    const period = periodOf(before, this.#queue[0] as Batch, this.#isOwnTail);
    let tail = { ...before, period, completeMs: period === before.period ? before.completeMs : 0 };
    const marks: StoredMark[] = [];
    let count = 0;
    for (const batch of this.#queue) {
      const isFull = tail.totalBytes - before.totalBytes >= segmentBytesMax;
      if (
        count > 0 &&
        (isFull || periodOf(tail, batch, true) !== period || batch.wal?.version !== wal?.version)
      )
        break;
      count++;
      for (const mark of batch.marks) marks.push(storedMarkOf(mark));
      tail = {
        ...{ ...tail, lastIndex: batch.lastIndex, anchor: batch.anchor, keyCount: batch.keyCount },
        totalBytes: tail.totalBytes + batch.entries.length,
        lastMark: batch.marks.at(-1) ?? tail.lastMark,
        completeMs: batch.marks.reduce(
          (most, { timeMs }) => Math.max(most, timeMs),
          Math.max(tail.completeMs, batch.completeMs),
        ),
        coveredMs: batch.coveredMs,
      };
    }
    const { lastIndex, anchor, totalBytes, completeMs, keyCount, lastMark } = tail;
    const coveredMs = capDuration(
      before,
      tail.coveredMs,
      period === before.period ? completeMs - before.completeMs : 0,
    );
    const header = {
      rangeId: range.id,
      sequence: before.sequence + 1,
      previous: before.checksum,
      firstIndex: before.lastIndex + 1,
      ...{ lastIndex, anchor, ...packedBy(packing), entryBytes: totalBytes - before.totalBytes, totalBytes },
      ...{ completeMs, period, coveredMs, keyCount, lastMark, marks },
      wal: wal && walRecordOf(before.wal, wal),
    };
    return { header, count };
  }

  async #writeHead(isLast: boolean): Promise<void> {
    const { sequence, completeMs, coveredMs, lastIndex: endIndex } = this.tail;
    const progress = { sequence, completeMs, coveredMs, endIndex, base: this.#options.newestBase() };
    this.#headProgress = progress;
    // Object Lock may forbid the overwrite. Store the times in an empty segment instead; that write reports failures.
    await this.#head.write(progress, { isLast }).catch(() => {
      this.#isNextUrgent ||= completeMs > this.#tail.completeMs;
    });
  }
}

/** Limits the growth of the archived duration to the elapsed time, because two archivers count it separately. */
function capDuration({ coveredMs }: Tail, countedMs: number, elapsedMs: number): number {
  return Math.max(coveredMs, Math.min(countedMs, coveredMs + elapsedMs));
}

/**
 * Returns the clock period for a batch: the tail's period if the clock has not jumped, or else a new period. If another
 * process wrote the tail, ruling out a jump needs a member whose time marks go back to the tail.
 */
function periodOf(tail: Tail, batch: Batch, isOwnTail: boolean): Period {
  const { sent, skewMs, isAfterJump, oldestMark, wal } = batch;
  const { period, lastIndex, lastMark } = tail;
  const isUntimed =
    oldestMark !== undefined &&
    oldestMark.index > lastIndex &&
    oldestMark.revision > (lastMark?.revision ?? period?.revision ?? 0) &&
    oldestMark.timeMs > (period?.sinceMs ?? 0);
  // The marks from a WAL begin when the archiver starts. If the cluster was idle until then, no time is missing.
  // A period without any time so far can be that of a forced member, whose first mark is not in this history.
  const wasIdle = wal !== undefined && (oldestMark?.index ?? 0) <= lastIndex && tail.completeMs > 0;
  const marksCoverTail =
    (wasIdle || (oldestMark?.timeMs ?? 0) - clockToleranceMs <= tail.completeMs) &&
    tail.completeMs <= sent.timeMs + clockToleranceMs;
  const isSameClock =
    (isOwnTail || marksCoverTail) &&
    period !== undefined &&
    !isAfterJump &&
    Math.abs(skewMs - period.skewMs) <= clockToleranceMs;
  if (isSameClock && !isUntimed) return period;
  const { timeMs, revision } = isUntimed ? oldestMark : sent;
  return {
    sequence: tail.sequence + 1,
    index: lastIndex,
    sinceMs: timeMs,
    revision,
    skewMs,
    previousUntilMs: tail.completeMs,
  };
}

/** Whether another archiver has stored other entries than the batch has, as before --force-new-cluster dropped them. */
function isOfOtherHistory({ entries, wal }: Batch, end: LogPosition): boolean {
  if (wal === undefined) return false;
  for (const entry of unpackEntries(entries)) {
    if (entry.index > end.lastIndex) break;
    if (contradicts(entry, end)) return true;
  }
  return false;
}

/** Returns the batch without the entries up to `index`. */
function batchAfter<T extends Batch>(batch: T, index: number): T {
  let start = batch.lastIndex <= index ? batch.entries.length : 0;
  for (const entry of unpackEntries(batch.entries.subarray(start))) {
    if (entry.index > index) break;
    start += packedBytesOf(entry);
  }
  if (start === 0) return batch;
  return {
    ...batch,
    entries: batch.entries.subarray(start),
    marks: batch.marks.filter((mark) => mark.index > index),
  };
}
