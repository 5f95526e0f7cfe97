// Replaces the head of a range, which all of its archivers share. The head does not go back: a descendant records where its
// parent ended, and a head that went back and forth would make the parent look as if it had grown since.

import type { Archive } from "../format/archive.ts";
import { decodeHead, encodeRecord, names } from "../format/format.ts";
import type { CheckedFiles, HeadRecord, RangeRecord } from "../format/records.ts";
import type { Time } from "../time.ts";

export interface HeadWriterOptions {
  readonly archive: Archive;
  readonly range: RangeRecord;
  readonly segmentIntervalMs: number;
  readonly headIntervalMs: number;
  /** A random ID, by which this writer recognizes its own head. */
  readonly writerId: string;
  /** Whether the archiver reaches its member. */
  readonly isConnected: () => boolean;
  /** Returns the files that the archiver has read back. */
  readonly checkedFiles: () => CheckedFiles | undefined;
  readonly time: Pick<Time, "nowMs">;
}

export type Progress = Omit<HeadRecord, "rangeId" | "intervalMs" | "writerId" | "checked">;

export class HeadWriter {
  readonly #options: HeadWriterOptions;
  #isShared = false;
  /** The monotonic time at which `isShared` was last true. */
  #sharedMs = Number.NEGATIVE_INFINITY;

  constructor(options: HeadWriterOptions) {
    this.#options = options;
  }

  /** Whether the head that this writer last read was that of another running archiver. */
  get isShared(): boolean {
    return this.#isShared;
  }

  /** Does nothing if the stored head names a later segment, or if the range has been deleted. Rejects with the storage's error. */
  async write(progress: Progress, { isLast }: { readonly isLast: boolean }): Promise<void> {
    const { archive, range, headIntervalMs, segmentIntervalMs, writerId, time } = this.#options;
    const stored = await this.#read();
    if (this.#isShared) this.#sharedMs = time.nowMs();
    if (stored !== undefined && stored.sequence > progress.sequence) return;
    if (stored === undefined && (await this.#isDeleted())) return;
    const same =
      stored?.sequence === progress.sequence && stored.endIndex === progress.endIndex ? stored : progress;
    const intervalMs = Math.ceil(Math.max(headIntervalMs, segmentIntervalMs));
    // Another archiver may be running until it has missed its turn at the head.
    const isClosed = isLast && time.nowMs() - this.#sharedMs > 2 * intervalMs;
    const head = encodeRecord({
      rangeId: range.id,
      ...progress,
      completeMs: Math.max(progress.completeMs, same.completeMs),
      coveredMs: Math.max(progress.coveredMs, same.coveredMs),
      intervalMs: isClosed ? null : intervalMs,
      writerId,
      checked: this.#options.checkedFiles(),
    });
    await archive.at(names.head(range.number)).replace(head);
  }

  /**
   * A head without its range counts as the loss of the newest state. That is right while the cluster runs, as on an unmounted
   * volume, where the head also reserves the range's number.
   */
  async #isDeleted(): Promise<boolean> {
    const { archive, range, isConnected } = this.#options;
    return !isConnected() && !(await archive.at(names.range(range.number)).exists());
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
