// The archiver's part that reads its files back (read-back.ts). It follows the archiver's listings, and makes none of its own. It
// reads new and changed files after each listing, and all of them again at an interval that grows with their number and size.
// A damaged file gets a marker, so that every reader of the archive knows about it.

import { emptyBytes } from "../../../lib/bytes.ts";
import { ChecksumError, names } from "../format/format.ts";
import type { CheckedFiles } from "../format/records.ts";
import { checkedFilesOf, type Fault, isUnchanged, type ReadBackJob, readBack } from "../read/read-back.ts";
import type { RangeState } from "../read/spans.ts";
import { type ArchiveSettings, baseIntervalMsOf, checkIntervalMsOf } from "./session.ts";

/** Rereading may use this much bandwidth, which is 10 GB a month, and one request in this many segment intervals. */
const rereadBudget = { bytesPerMs: 4, segmentIntervals: 4 };
/** Other readers trust a check for this many intervals, which leaves the archiver time for the next one. */
const trustedIntervals = 1.25;
/** Files that cannot be read this many times in a row, while listings succeed, no longer count as restorable. */
const failuresMax = 3;

export interface ReadBackOptions extends ArchiveSettings {
  readonly stop: AbortSignal;
  /** Reports that the storage has failed or, if `error` is undefined, has recovered. */
  readonly report: (error: Error | undefined) => void;
  /** Reads the overview again, so that it has the new markers. */
  readonly refresh: () => Promise<unknown>;
  /** `lostBase` names the record of a base snapshot from which the latest state cannot be restored. */
  readonly onDamage: (texts: readonly string[], lostBase: string | undefined) => void;
}

/** What this process knows about one range. */
interface Knowledge {
  readonly rangeId: string;
  /** Undefined until the first check has ended. */
  isIntact?: boolean;
  /** The files that the last check has found intact, and the monotonic time at which they must be read again. */
  checked?: { readonly files: CheckedFiles; readonly dueMs: number } | undefined;
  /** The last segment that was read. The check of a new base snapshot begins there, so that no segment is left out. */
  lastSequence?: number;
  lastAttempt?: { readonly base: string; readonly endedMs: number };
  failures: number;
}

export class ReadBackTask {
  readonly #options: ReadBackOptions;
  #known: Knowledge | undefined;
  #listed: RangeState | undefined;
  #running: Promise<void> | undefined;

  constructor(options: ReadBackOptions) {
    this.#options = options;
  }

  /** Whether the last check of the range found its files intact; undefined before the first one. */
  isIntact(rangeId: string): boolean | undefined {
    return this.#known?.rangeId === rangeId ? this.#known.isIntact : undefined;
  }

  checkedFilesOf(rangeId: string): CheckedFiles | undefined {
    return this.#known?.rangeId === rangeId ? this.#known.checked?.files : undefined;
  }

  /** Checks a range in the background. `range` must come from a listing of all segments since its newest base snapshot. */
  onListed(range: RangeState): void {
    this.#listed = range;
    if (!this.#options.stop.aborted) this.#running ??= this.#run();
  }

  /** Whether the range's files are intact. Unless the last check has found that, this waits for the next result. */
  async verdictOf(range: RangeState): Promise<boolean> {
    const { id } = range.record;
    if (this.isIntact(id) === true) return true;
    // A first attempt that the storage has failed is repeated without the usual pause.
    if (this.isIntact(id) === undefined) delete this.#known?.lastAttempt;
    this.onListed(range);
    await this.#running;
    return this.isIntact(id) === true;
  }

  async #run(): Promise<void> {
    for (let range = this.#listed; range !== undefined && !this.#options.stop.aborted; range = this.#listed) {
      this.#listed = undefined;
      if (this.#known?.rangeId !== range.record.id) this.#known = { rangeId: range.record.id, failures: 0 };
      await this.#attempt(range, this.#known);
    }
    this.#running = undefined;
  }

  async #attempt(range: RangeState, known: Knowledge): Promise<void> {
    const { archive, time, stop, report, onDamage } = this.#options;
    const base = range.bases.at(-1);
    if (base === undefined) return;
    const name = names.base(range.record.number, base);
    // An archiver that waits for its member lists every few seconds, and each attempt may download a whole base snapshot.
    const pauseMs = checkIntervalMsOf(this.#options);
    if (known.lastAttempt?.base === name && time.nowMs() - known.lastAttempt.endedMs < pauseMs) return;
    try {
      await this.#check({ archive, range, base, onProgress: () => stop.throwIfAborted() }, known);
      known.failures = 0;
      report(undefined);
    } catch (error) {
      if (stop.aborted) return;
      report(error as Error);
      if (++known.failures === failuresMax) {
        Object.assign(known, { isIntact: false, checked: undefined });
        onDamage([], name);
      }
    }
    known.lastAttempt = { base: name, endedMs: time.nowMs() };
  }

  async #check(job: ReadBackJob, known: Knowledge): Promise<void> {
    const { time, onDamage } = this.#options;
    const { base } = job;
    const files = checkedFilesOf(job);
    const { checked } = known;
    const kept =
      checked && time.nowMs() < checked.dueMs && isUnchanged(job, checked.files) ? checked : undefined;
    if (kept?.files.sequence === files.sequence) return;
    const intervalMs = this.#rereadMsOf(job);
    const dueMs = kept?.dueMs ?? time.nowMs() + intervalMs;
    const untilMs = kept?.files.untilMs ?? Math.floor(time.wallMs() + trustedIntervals * intervalMs);
    // The last segment is read again, because the next one must continue its hash chain.
    const firstSequence =
      kept?.files.sequence ?? Math.min(base.sequence, known.lastSequence ?? base.sequence);
    const found = await readBack(job, { readsBase: kept === undefined, firstSequence });
    if (found === undefined) return;
    // Retention may have deleted the segments before the base snapshot.
    const faults = found.filter(
      ({ sequence, error }) => sequence >= base.sequence || error instanceof ChecksumError,
    );
    known.isIntact = faults.every(({ sequence }) => sequence < base.sequence);
    known.checked = known.isIntact ? { files: { ...files, untilMs }, dueMs } : undefined;
    known.lastSequence = files.sequence;
    if (faults.length === 0) return;
    try {
      await this.#mark(faults);
    } finally {
      onDamage(
        faults.map(({ error }) => error.message),
        known.isIntact ? undefined : files.base,
      );
    }
  }

  #rereadMsOf({ range, base }: ReadBackJob): number {
    const entryBytes = (range.tail?.totalBytes ?? base.totalBytes) - base.totalBytes;
    const bytes = (base.storedBytes ?? base.snapshotBytes) + entryBytes;
    const requestsMs =
      range.segmentTimes.size * rereadBudget.segmentIntervals * this.#options.segmentIntervalMs;
    const affordableMs = requestsMs + bytes / rereadBudget.bytesPerMs;
    return Math.min(affordableMs, baseIntervalMsOf(this.#options) / 2);
  }

  /** Only a wrong checksum proves damage. A file with another fault may be intact, as in cold storage or from a later release. */
  async #mark(faults: readonly Fault[]): Promise<void> {
    const { archive, refresh } = this.#options;
    const damaged = faults.filter(({ error }) => error instanceof ChecksumError);
    for (const { name } of damaged) await archive.at(names.marker(name)).replace(emptyBytes);
    if (damaged.length > 0) await refresh();
  }
}
