// Collects entries and writes them as the segments of one range.
//
// A segment is named by its sequence number and is created only if no such file exists. So of two archivers, exactly one
// writes each segment, and the other reads it and goes on after it.

import { setTimeout as sleep } from "node:timers/promises";
import { GarbageLimit } from "../../lib/memory/garbage.ts";
import { fitToMemory, mebibyte } from "../../lib/memory-limit.ts";
import { packedBytesOf, unpackEntries } from "../../wire/packed-entries.ts";
import { type Packing, pack, packedBy } from "../packing.ts";
import { type Archive, checkFollows, type Tail, tailAfter } from "./archive.ts";
import {
  ArchiveError,
  encodeRecord,
  encodeSegment,
  names,
  type RangeRecord,
  type Segment,
  type SegmentHeader,
} from "./format.ts";
import type { Batch } from "./source.ts";

const segmentBytesMax = 8 * mebibyte;
/** While the storage is unreachable, this much waits in memory. After that, the entries wait in the members' WALs. */
const queueBytesMax = Math.min(64 * mebibyte, fitToMemory(128 * mebibyte));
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
  #queue: (Batch & { readonly arrivedMs: number })[] = [];
  readonly #garbage = new GarbageLimit();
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
    const rest = after(batch, this.#tail.lastIndex);
    if (rest.entries.length > 0) this.#queue.push({ ...rest, arrivedMs: performance.now() });
    else if (last === undefined) this.#completeMs = Math.max(this.#completeMs, batch.completeMs);
    else
      this.#queue[this.#queue.length - 1] = {
        ...last,
        completeMs: Math.max(last.completeMs, batch.completeMs),
      };
    this.#queueBytes += rest.entries.length;
    while (this.#queueBytes > queueBytesMax || this.#queue.length > queueCountMax) {
      await sleep(pollMs, undefined, { signal: stop });
    }
  }

  /** Makes `run` store what is left, and return. */
  end(): void {
    this.#isEnding = true;
  }

  /** Resolves with false if the place of the next segment holds a file that does not continue the range. */
  async run(): Promise<boolean> {
    for (;;) {
      const [first] = this.#queue;
      const isDue =
        first !== undefined &&
        (this.#isEnding ||
          this.#queueBytes >= segmentBytesMax ||
          performance.now() - first.arrivedMs >= this.#options.segmentIntervalMs);
      if (isDue && !(await this.#writeSegment())) return false;
      this.#garbage.check();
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
    // The file that is there may also be from an earlier attempt whose response was lost.
    const stored = (await retrying(() => file.write([bytes])))
      ? { header, checksum }
      : await retrying(() => this.#readNext());
    if (stored === undefined) return false;
    this.#tail = tailAfter(stored);
    this.#completeMs = Math.max(this.#completeMs, this.#tail.completeMs);
    this.#queue = this.#queue
      .map((batch) => after(batch, this.#tail.lastIndex))
      .filter((batch) => batch.entries.length > 0);
    this.#queueBytes = this.#queue.reduce((sum, batch) => sum + batch.entries.length, 0);
    return true;
  }

  async #readNext(): Promise<Segment | undefined> {
    const { archive, range } = this.#options;
    try {
      const segment = await archive.segment(range, this.#tail.sequence + 1);
      checkFollows(range, segment, this.#tail.checksum);
      return segment;
    } catch (error) {
      if (error instanceof ArchiveError) return undefined;
      throw error;
    }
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

/** Returns the batch without the entries up to `index`. */
function after<T extends Batch>(batch: T, index: number): T {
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
