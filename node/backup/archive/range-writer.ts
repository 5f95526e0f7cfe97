// Collects entries and writes them as the segments of one range.
//
// A segment is named by its sequence number and is created only if no such file exists. So of two archivers, exactly one
// writes each segment, and the other notices that it has lost.

import { setTimeout as sleep } from "node:timers/promises";
import { type Packing, pack, packedBy } from "../packing.ts";
import { type Archive, type Tail, tailAfter } from "./archive.ts";
import { encodeRecord, encodeSegment, names, type RangeRecord, type SegmentHeader } from "./format.ts";
import type { Batch } from "./source.ts";

const segmentBytesMax = 8 << 20;
/** While the storage is unreachable, this much waits in memory. After that, the entries wait in the members' WALs. */
const queueBytesMax = 64 << 20;
const queueCountMax = 100_000;
const headEveryMs = 60_000;
const pollMs = 50;

export interface RangeWriterOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  readonly tail: Tail;
  readonly packing: Packing;
  readonly segmentIntervalMs: number;
  /** Runs a request to the storage until it succeeds. */
  readonly retrying: <T>(request: () => Promise<T>) => Promise<T>;
}

export class RangeWriter {
  readonly #options: RangeWriterOptions;
  /** A batch stays here until its segment is stored. */
  readonly #queue: (Batch & { readonly arrivedMs: number })[] = [];
  #queueBytes = 0;
  #tail: Tail;
  #completeMs: number;
  #headMs = Number.NEGATIVE_INFINITY;
  #isEnding = false;

  constructor(options: RangeWriterOptions) {
    this.#options = options;
    this.#tail = options.tail;
    this.#completeMs = options.tail.completeMs;
  }

  /** What the storage has. */
  get tail(): Tail {
    return this.#tail;
  }

  /** Everything that was committed before this time is stored. In an idle cluster, the tail records it only once a minute. */
  get completeMs(): number {
    return this.#completeMs;
  }

  /** Resolves when there is space for the next batch. */
  async add(batch: Batch, stop: AbortSignal): Promise<void> {
    const last = this.#queue.at(-1);
    if (batch.entries.length > 0) this.#queue.push({ ...batch, arrivedMs: performance.now() });
    else if (last === undefined) this.#completeMs = Math.max(this.#completeMs, batch.completeMs);
    else this.#queue[this.#queue.length - 1] = { ...last, completeMs: batch.completeMs };
    this.#queueBytes += batch.entries.length;
    while (this.#queueBytes > queueBytesMax || this.#queue.length > queueCountMax) {
      await sleep(pollMs, undefined, { signal: stop });
    }
  }

  /** Makes `run` store what is left, and return. */
  end(): void {
    this.#isEnding = true;
  }

  /** Resolves with false as soon as another archiver has written the next segment. */
  async run(): Promise<boolean> {
    for (;;) {
      const [first] = this.#queue;
      const isDue =
        first !== undefined &&
        (this.#isEnding ||
          this.#queueBytes >= segmentBytesMax ||
          performance.now() - first.arrivedMs >= this.#options.segmentIntervalMs);
      if (isDue && !(await this.#writeSegment())) return false;
      const isLast = this.#isEnding && this.#queue.length === 0;
      const isNews = this.#completeMs > this.#tail.completeMs || isDue;
      if (isLast || (isNews && performance.now() - this.#headMs >= headEveryMs)) await this.#writeHead();
      if (isLast) return true;
      if (!isDue) await sleep(pollMs);
    }
  }

  async #writeSegment(): Promise<boolean> {
    const { archive, range, packing, retrying } = this.#options;
    let entryBytes = 0;
    const beyond = this.#queue.findIndex(({ entries }) => {
      if (entryBytes >= segmentBytesMax) return true;
      entryBytes += entries.length;
      return false;
    });
    const batches = this.#queue.slice(0, beyond < 0 ? undefined : beyond);
    const header = this.#headerOf(batches, entryBytes);
    const body: Uint8Array[] = [];
    const entries = batches.map((batch) => batch.entries);
    for await (const piece of pack(entries, packing)) body.push(piece);
    const { bytes, checksum } = encodeSegment(header, body);
    const file = archive.at(names.segment(range.number, header.sequence));
    const isWritten = await retrying(() => file.write([bytes]));
    // An earlier attempt may have succeeded although its response was lost.
    const isOwn =
      isWritten || (await retrying(() => archive.checksumOf(range, header.sequence))) === checksum;
    if (!isOwn) return false;
    this.#queue.splice(0, batches.length);
    this.#queueBytes -= entryBytes;
    this.#tail = tailAfter({ header, checksum });
    this.#completeMs = Math.max(this.#completeMs, header.completeMs);
    return true;
  }

  #headerOf(batches: readonly Batch[], entryBytes: number): SegmentHeader {
    const { range, packing } = this.#options;
    const tail = this.#tail;
    const { lastIndex, anchor } = batches.at(-1) as Batch;
    const marks = batches.flatMap((batch) => batch.marks);
    const times = [...batches.map((batch) => batch.completeMs), ...marks.map((mark) => mark.timeMs)];
    return {
      rangeId: range.id,
      sequence: tail.sequence + 1,
      previous: tail.checksum,
      firstIndex: tail.lastIndex + 1,
      lastIndex,
      anchor,
      ...packedBy(packing),
      entryBytes,
      totalBytes: tail.totalBytes + entryBytes,
      completeMs: times.reduce((a, b) => Math.max(a, b), this.#completeMs),
      lastMark: marks.at(-1) ?? tail.lastMark,
      marks: marks.map(({ timeMs, index, revision }) => [timeMs, index, revision]),
    };
  }

  async #writeHead(): Promise<void> {
    const { archive, range, retrying } = this.#options;
    const head = { rangeId: range.id, sequence: this.#tail.sequence, completeMs: this.#completeMs };
    await retrying(() => archive.at(names.head(range.number)).replace(encodeRecord(head)));
    this.#tail = { ...this.#tail, completeMs: head.completeMs };
    this.#headMs = performance.now();
  }
}
