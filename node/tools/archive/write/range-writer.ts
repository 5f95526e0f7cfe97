// Collects entries and writes them as the segments of one range.
//
// A segment is named by its sequence number and is created only if no such file exists. An archiver that loses that race
// stands by (standby.ts). It keeps its member's entries until it has found them in the writer's segments, so that it can take
// over even if the member has dropped them. On storage without conditional writes, the later write wins, so each archiver
// reads its last segment back before it goes on.

import { GarbageLimit } from "../../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../../lib/memory-limit.ts";
import { packedBytesOf, unpackEntries } from "../../../wire/packed-entries.ts";
import { type Packing, pack, packedBy } from "../../snapshot/packing.ts";
import { hasDirectory, walRecordOf } from "../etcd/directories.ts";
import { asArchiveError, type Tail, tailAfter } from "../format/archive.ts";
import { ArchiveError, encodeSegment, names, type Segment, storedMarkOf } from "../format/format.ts";
import type { CheckedFiles, HeadRecord, LogPosition, SegmentHeader, StoredMark } from "../format/records.ts";
import { contradicts } from "../source/continuity.ts";
import type { Batch } from "../source/source.ts";
import { sleep, type Time } from "../time.ts";
import { type HeadOptions, isDeleted, readHead, replaceHead } from "./head.ts";
import { periodOf } from "./periods.ts";
import { headPollMs, Role, type RoleOptions, uploadSlackMs, writeIntervalMsOf } from "./standby.ts";

const segmentBytesMax = 8 * mebibyte;
/** The memory budget for entries while the storage is unreachable. Further entries stay in the members' WALs. */
const queueBytesMax = Math.min(64 * mebibyte, fitToMemory(128 * mebibyte));
const queueCountMax = 100_000;
const otherHistoryText = "another archiver has stored entries that differ from this member's";
/** On storage without conditional writes, the time to wait for a competing write before reading a segment back. */
export const writeSettleMs = 1_000;
/** A standby looks for a segment this long after it is due, and again at this interval. */
const lookIntervalMs = 500;

export interface RangeWriterOptions extends HeadOptions, RoleOptions {
  readonly tail: Tail;
  readonly head: HeadRecord | undefined;
  /** Whether the times of the batches come from this host's clock, so that another archiver may have better ones. */
  readonly usesHostClock: boolean;
  /** Returns the files that the archiver has read back. */
  readonly checkedFiles: () => CheckedFiles | undefined;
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
  readonly role: Role;
  readonly #options: RangeWriterOptions;
  readonly #garbage = new GarbageLimit();
  #queue: QueuedBatch[] = [];
  #queueBytes = 0;
  /** The end of the range as it is stored, with the times of the head. */
  #tail: Tail;
  /** `Batch.connectedMs` of the last batch, and what turns it into the range's archived duration. */
  #connectedMs = 0;
  #coveredOffsetMs: number;
  /** The progress that an idle member last reported. It is stored in the head record instead of a segment. */
  #idleTimes = { completeMs: 0, connectedMs: 0 };
  #lastHeadMs: number;
  /** What this writer has last put into the head. */
  #headProgress: Pick<HeadRecord, "base" | "completeMs"> = { base: null, completeMs: 0 };
  #writtenMs: number;
  /** When this archiver, as a standby, last found no further segment, and last read the head. */
  #lookedMs = Number.NEGATIVE_INFINITY;
  #headReadMs = Number.NEGATIVE_INFINITY;
  #isOwnTail = false;
  #isNextUrgent = false;
  #isEnding = false;
  #conflict: string | undefined;
  #changed = Promise.withResolvers<void>();

  constructor(options: RangeWriterOptions) {
    this.#options = options;
    this.role = new Role(options, { writerId: options.tail.writerId, head: options.head });
    this.#coveredOffsetMs = options.tail.coveredMs;
    this.#tail = options.tail;
    this.#writtenMs = options.time.nowMs();
    // The first head of a new range comes with its base snapshot.
    const isNew = options.head === undefined && options.newestBase() === null;
    this.#lastHeadMs = isNew ? options.time.nowMs() : Number.NEGATIVE_INFINITY;
  }

  /** The end of the range. Everything that was committed before its `completeMs` is stored. */
  get tail(): Tail {
    const completeMs = Math.max(this.#tail.completeMs, this.#idleTimes.completeMs);
    return { ...this.#tail, completeMs, coveredMs: this.#coveredMsAt(this.#idleTimes.connectedMs) };
  }

  get isIdle(): boolean {
    return this.#queue.length === 0;
  }

  /** Whether entries have been queued, and are not stored. */
  get hasUnstoredEntries(): boolean {
    return this.#queue.some(({ entries }) => entries.length > 0);
  }

  /** Queues a batch, and resolves when the queue has space for the next batch. Rejects after `end` is called. */
  async add(batch: Batch): Promise<void> {
    if (isOfOtherHistory(batch, this.#tail)) {
      this.#conflict = otherHistoryText;
      this.end();
    }
    if (this.#isEnding) throw new Error("the archiver has stopped writing the timeline");
    const last = this.#queue.at(-1);
    const rest = batchAfter(batch, this.#tail.lastIndex);
    const { completeMs, connectedMs } = batch;
    this.#connectedMs = connectedMs;
    // Each archiver of etcd writes a segment early, because only a recorded directory can continue after a gap.
    const isUnrecorded =
      !hasDirectory(this.#tail.wal, batch.wal) && !this.#queue.some(({ isUrgent }) => isUrgent);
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
        connectedMs,
      };
    else if (completeMs > 0) this.#idleTimes = { completeMs, connectedMs };
    this.#queueBytes += rest.entries.length;
    this.#notify();
    await this.#waitUntil(() => this.#queueBytes <= queueBytesMax && this.#queue.length <= queueCountMax);
  }

  /** Stores all entries up to the member's next progress report, also as a standby, and returns the tail. Rejects after `end`. */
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

  /** Writes or stands by until `end` is called. If the stored segments conflict with the queue, returns early, and says how. */
  async run(): Promise<string | undefined> {
    while (!this.#isEnding || this.#queue.length > 0) {
      const conflict = await (this.role.isStandby ? this.#standBy() : this.#write());
      if (conflict !== undefined) return conflict;
      this.#garbage.check();
    }
    if (!this.role.isStandby) await this.#writeHead({ isLast: true });
    return this.#conflict;
  }

  /** Writes the segment and the head that are due, or else waits. Returns the conflict, if there is one. */
  async #write(): Promise<string | undefined> {
    const { time, segmentIntervalMs, headIntervalMs, newestBase } = this.#options;
    const arrivedMs = this.#queue[0]?.arrivedMs ?? Infinity;
    const mustFlush = this.#isUrgent || this.#queueBytes >= segmentBytesMax;
    const waitMs = mustFlush ? 0 : Math.round(arrivedMs + segmentIntervalMs - time.nowMs());
    const isDue = waitMs <= 0;
    const conflict = isDue ? ((await this.#overwriteOfTail()) ?? (await this.#writeSegment())) : undefined;
    if (conflict !== undefined || this.role.isStandby || this.#isEnding) return conflict;
    const hasProgress = isDue || this.#hasUnwrittenIdleTime;
    // The wait also ends while the member is silent, so that the head is final before another cluster can follow this one.
    const headWaitMs = hasProgress ? Math.ceil(this.#lastHeadMs + headIntervalMs - time.nowMs()) : Infinity;
    const isHeadDue = newestBase() !== this.#headProgress.base || headWaitMs <= 0;
    // A head without progress, as at the start, must not delay the one that shows that the cluster is running.
    if (isHeadDue && hasProgress) this.#lastHeadMs = time.nowMs();
    if (isHeadDue) await this.#writeHead({ isLast: false });
    else if (!isDue) await this.#waitForChange(Math.min(waitMs, headWaitMs));
    return undefined;
  }

  /** Follows one write of another archiver, takes over if that is overdue, or else waits. Returns the conflict, if there is one. */
  async #standBy(): Promise<string | undefined> {
    const { time, segmentIntervalMs } = this.#options;
    const nowMs = time.nowMs();
    const dueMs = (this.#queue[0]?.arrivedMs ?? Infinity) + segmentIntervalMs;
    const isPressing = this.#queueBytes >= 2 * segmentBytesMax || this.#isHeadOverdue;
    const lookMs = Math.min(
      Math.max(this.#lookedMs, isPressing ? -Infinity : dueMs) + lookIntervalMs,
      this.#headReadMs + headPollMs,
    );
    const isOverdue = this.#isUrgent || nowMs >= dueMs + uploadSlackMs;
    if (isOverdue || nowMs >= lookMs) return this.#look({ isOverdue });
    await this.#waitForChange(Math.ceil(lookMs - nowMs));
    return undefined;
  }

  async #look({ isOverdue }: { readonly isOverdue: boolean }): Promise<string | undefined> {
    const { time, range, isConnected } = this.#options;
    const readsHead = this.#isHeadOverdue || time.nowMs() >= this.#headReadMs + headPollMs;
    const head = readsHead ? await readHead(this.#options) : undefined;
    const isBehind = head !== undefined && head.sequence > this.#tail.sequence;
    if (readsHead && !isBehind) this.#headReadMs = time.nowMs();
    if (head !== undefined) this.#followHead(head);
    const hasStopped = head?.intervalMs === null && head.sequence === this.#tail.sequence && isConnected();
    const takesOver = isOverdue || hasStopped || (readsHead && this.#isHeadOverdue);
    const sequence = this.#tail.sequence + 1;
    const next = takesOver || isBehind || !this.isIdle ? await this.#read(sequence) : undefined;
    if (next !== undefined) {
      // The writer was running when the oldest entry arrived, so the head could not have shown more.
      this.#headReadMs = Math.max(this.#headReadMs, this.#queue[0]?.arrivedMs ?? -Infinity);
      return (await this.#overwriteOfTail()) ?? this.#follow(next, { count: 0 });
    }
    if (isBehind) return `${names.segment(range.number, sequence)} is missing or damaged`;
    this.#lookedMs = time.nowMs();
    if (takesOver) {
      this.role.takeOver();
      if (this.#options.newestBase() !== null) this.#lastHeadMs = Number.NEGATIVE_INFINITY;
    }
    return undefined;
  }

  /** Whether the queue must be stored without delay. */
  get #isUrgent(): boolean {
    // An entry that only another archiver's wrong clock has recorded cannot be restored by time.
    const hasBetterClock = this.#queue[0]?.skewMs === 0 && (this.#tail.period?.skewMs ?? 0) !== 0;
    return hasBetterClock || this.#queue.some(({ isUrgent }) => isUrgent || this.#isEnding);
  }

  get #isHeadOverdue(): boolean {
    return (
      this.#idleTimes.completeMs - this.#tail.completeMs >= writeIntervalMsOf(this.#options) + uploadSlackMs
    );
  }

  #coveredMsAt(connectedMs: number): number {
    return Math.max(this.#tail.coveredMs, this.#coveredOffsetMs + connectedMs);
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
      if (this.#isEnding) throw new Error("the archiver has stopped writing the timeline");
      await this.#changed.promise;
    }
  }

  /** On storage without conditional writes, returns the conflict if the last segment has been replaced. */
  async #overwriteOfTail(): Promise<string | undefined> {
    const { archive, range, withRetry, time, isExclusive } = this.#options;
    const { sequence, checksum } = this.#tail;
    if (isExclusive || sequence === 0) return undefined;
    await sleep(time, this.#writtenMs + writeSettleMs - time.nowMs());
    if ((await this.#read(sequence))?.checksum === checksum) return undefined;
    // If the segment is missing, continue: the next base snapshot makes the range restorable again.
    const name = names.segment(range.number, sequence);
    return (await withRetry(() => archive.at(name).exists())) ? `${name} has been overwritten` : undefined;
  }

  async #writeSegment(): Promise<string | undefined> {
    // A rejected write is billed, and sends its entries in vain.
    const next = this.role.isContested ? await this.#read(this.#tail.sequence + 1) : undefined;
    if (next !== undefined) return this.#follow(next, { count: 0 });
    // Each retry rebuilds the segment, so that it includes the entries that arrived during a storage outage.
    const { count, checksum, stored } = await this.#options.withRetry(() => this.#createSegment());
    if (stored instanceof ArchiveError) return stored.message;
    if (await this.#hasTailExpired()) return "the segment before the new one has been deleted";
    return this.#follow(stored, { count: stored.checksum === checksum ? count : 0 });
  }

  /** Retention frees the names of old segments, so a conditional write does not stop an archiver that was paused for a window. */
  async #hasTailExpired(): Promise<boolean> {
    const { archive, range, time, headIntervalMs, withRetry } = this.#options;
    const { sequence } = this.#tail;
    // The head's interval is at most a quarter of the window. Another archiver's segment may have been old when it was read.
    if (this.#isOwnTail && time.nowMs() - this.#writtenMs < 2 * headIntervalMs) return false;
    if (sequence === 0) return ((await readHead(this.#options))?.sequence ?? 0) > 1;
    return !(await withRetry(() => archive.at(names.segment(range.number, sequence)).exists()));
  }

  /** Moves the tail past a segment. `count` is the number of queued batches that it was built from. Returns a conflict. */
  #follow(segment: Omit<Segment, "body">, { count }: { readonly count: number }): string | undefined {
    const { range, time, usesHostClock, onFork } = this.#options;
    const { header } = segment;
    if (header.previous !== this.#tail.checksum) {
      const fork = `${names.segment(range.number, header.sequence)} does not follow the segment before it`;
      onFork(fork);
      return fork;
    }
    this.role.noteWrite(header.writerId);
    if (this.role.isStandby) {
      if (this.#queue.some((batch) => isOfOtherHistory(batch, header))) return otherHistoryText;
      // Two archivers whose clocks differ would start a new clock period with each segment, so the wrong one leaves.
      if (usesHostClock && (this.#queue[0]?.skewMs ?? 0) !== 0 && header.period.skewMs === 0)
        return "another archiver has a better clock";
      this.#coveredOffsetMs = header.coveredMs - this.#connectedMs;
    }
    this.#writtenMs = time.nowMs();
    // Another archiver's segment without entries may be older than the progress that this one has seen.
    if (header.lastIndex !== this.#tail.lastIndex || header.period.sequence !== this.#tail.period?.sequence)
      this.#idleTimes = { completeMs: 0, connectedMs: 0 };
    this.#tail = tailAfter(segment);
    this.#isOwnTail = count > 0;
    this.#queue = this.#queue
      .slice(count)
      .map((batch) => batchAfter(batch, header.lastIndex))
      .filter((batch) => batch.entries.length > 0 || (batch.isUrgent && batch.lastIndex >= header.lastIndex));
    this.#queueBytes = this.#queue.reduce((sum, batch) => sum + batch.entries.length, 0);
    this.#notify();
    return undefined;
  }

  /** Adds the times of a head to the tail, if it has later ones for the same segment. */
  #followHead({ sequence, endIndex, completeMs, coveredMs, writerId }: HeadRecord): void {
    const tail = this.#tail;
    if (sequence !== tail.sequence || endIndex !== tail.lastIndex || completeMs <= tail.completeMs) return;
    this.#tail = { ...tail, completeMs, coveredMs: Math.max(coveredMs, tail.coveredMs) };
    this.role.noteWrite(writerId);
    if (this.role.isStandby) this.#coveredOffsetMs = this.#tail.coveredMs - this.#connectedMs;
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
    return { count, checksum, stored };
  }

  async #read(sequence: number): Promise<Segment | undefined> {
    const { archive, range, withRetry } = this.#options;
    const segment = await withRetry(() => archive.segment(range, sequence).catch(asArchiveError));
    return segment instanceof ArchiveError ? undefined : segment;
  }

  /** Returns the header of the next segment, and how many batches it holds. A new period or release of etcd begins a new segment. */
  #nextHeader(): { readonly header: SegmentHeader; readonly count: number } {
    const { range, packing, writerId } = this.#options;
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
        coveredMs: Math.max(tail.coveredMs, this.#coveredMsAt(batch.connectedMs)),
      };
    }
    const { lastIndex, anchor, totalBytes, completeMs, coveredMs, keyCount, lastMark } = tail;
    const header = {
      rangeId: range.id,
      sequence: before.sequence + 1,
      previous: before.checksum,
      firstIndex: before.lastIndex + 1,
      ...{ lastIndex, anchor, ...packedBy(packing), entryBytes: totalBytes - before.totalBytes, totalBytes },
      ...{ completeMs, period, coveredMs, keyCount, lastMark, marks },
      wal: walRecordOf(before.wal, wal),
      writerId,
    };
    return { header, count };
  }

  /** Stands by instead, if the stored head shows another writer. So the head does not go back. */
  async #writeHead({ isLast }: { readonly isLast: boolean }): Promise<void> {
    const { range, writerId, newestBase, checkedFiles } = this.#options;
    const stored = await readHead(this.#options);
    if (stored !== undefined && stored.sequence > this.#tail.sequence) this.role.noteWrite(undefined);
    else if (stored !== undefined) this.#followHead(stored);
    if (this.role.isStandby) return;
    const { sequence, completeMs, coveredMs, lastIndex: endIndex } = this.tail;
    // A standby polls the head. A former writer reads it only before its own write, and would not see that it is closed.
    const isClosed = isLast && !this.role.isContested;
    const head = {
      rangeId: range.id,
      sequence,
      completeMs,
      coveredMs,
      endIndex,
      base: newestBase(),
      intervalMs: isClosed ? null : writeIntervalMsOf(this.#options),
      writerId,
      checked: checkedFiles(),
    };
    this.#headProgress = head;
    const ageMs = completeMs - (stored?.completeMs ?? 0);
    const isOfFormerWriter = stored?.intervalMs === head.intervalMs && stored.writerId !== writerId;
    if (
      !isLast &&
      isOfFormerWriter &&
      stored.base === (head.base ?? stored.base) &&
      ageMs >= 0 &&
      ageMs < uploadSlackMs
    ) {
      // That head is still fresh, so it counts as this writer's.
      this.#lastHeadMs -= ageMs;
      return;
    }
    try {
      if (stored === undefined && (await isDeleted(this.#options))) return;
      await replaceHead(this.#options, head);
      this.#followHead(head);
    } catch {
      // Object Lock may forbid the overwrite. Store the times in an empty segment instead; that write reports failures.
      if (completeMs <= this.#tail.completeMs) return;
      // Another writer's times are in such segments too, so the head has not shown it.
      const next = await this.#read(sequence + 1);
      if (next === undefined) this.#isNextUrgent = true;
      else this.role.noteWrite(next.header.writerId);
    }
  }
}

/** Whether another archiver has stored other entries than the batch has, as before --force-new-cluster dropped them. */
function isOfOtherHistory({ entries }: Batch, end: LogPosition): boolean {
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
