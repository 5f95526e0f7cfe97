// Replaces the head of a range, which all of its archivers share. The head does not go back: a descendant records where its
// parent ended, and a head that went back and forth would make the parent look as if it had grown since.

import type { Archive } from "./archive.ts";
import { decodeHead, encodeRecord, type HeadRecord, names, type RangeRecord } from "./format.ts";

export interface HeadWriterOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  readonly segmentIntervalMs: number;
  readonly headIntervalMs: number;
  /** A random ID, by which this writer recognizes its own head. */
  readonly writerId: string;
}

export type Progress = Omit<HeadRecord, "rangeId" | "intervalMs" | "writerId">;

export class HeadWriter {
  readonly #options: HeadWriterOptions;
  #isShared = false;

  constructor(options: HeadWriterOptions) {
    this.#options = options;
  }

  /** Whether the head that this writer last read was that of another running archiver. */
  get isShared(): boolean {
    return this.#isShared;
  }

  /** Does nothing if the stored head names a later segment. Rejects with the storage's error. */
  async write(progress: Progress, { isLast }: { readonly isLast: boolean }): Promise<void> {
    const { archive, range, headIntervalMs, segmentIntervalMs, writerId } = this.#options;
    const wasShared = this.#isShared;
    const stored = await this.#read();
    if (stored !== undefined && stored.sequence > progress.sequence) return;
    const same =
      stored?.sequence === progress.sequence && stored.endIndex === progress.endIndex ? stored : progress;
    // The archivers take turns, but this one may have written twice in a row.
    const isClosed = isLast && !wasShared && !this.#isShared;
    const head = encodeRecord({
      rangeId: range.id,
      ...progress,
      completeMs: Math.max(progress.completeMs, same.completeMs),
      coveredMs: Math.max(progress.coveredMs, same.coveredMs),
      intervalMs: isClosed ? null : Math.ceil(Math.max(headIntervalMs, segmentIntervalMs)),
      writerId,
    });
    await archive.at(names.head(range.number)).replace(head);
  }

  /** Returns the range's head, and updates `isShared`. If the read fails, another archiver is assumed to be running. */
  async #read(): Promise<HeadRecord | undefined> {
    const { archive, range, writerId } = this.#options;
    const name = names.head(range.number);
    try {
      const bytes = await archive.read(name);
      const head = bytes && decodeHead(bytes, name);
      this.#isShared = head !== undefined && head.intervalMs !== null && head.writerId !== writerId;
      return head?.rangeId === range.id ? head : undefined;
    } catch {
      this.#isShared = true;
      return undefined;
    }
  }
}
