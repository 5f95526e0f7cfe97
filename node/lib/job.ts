// The one type of long work. A job does its work in slices, and the scheduler (core/replica/scheduler.ts) runs them.

import type { UpcomingRecords } from "./backend.ts";

/** The limits of one slice (a bounded batch of a long job): index entries and records visited, and bytes read. */
export interface SliceLimits {
  readonly recordsMax: number;
  readonly bytesMax: number;
}

/** A slice with these limits takes much less time than the heartbeat interval. */
export const usualSlice: SliceLimits = { recordsMax: 1000, bytesMax: 1024 * 1024 };
/** For background scans, which look up a record for each index entry. */
export const shortSlice: SliceLimits = { ...usualSlice, recordsMax: 250 };
export const unlimited: SliceLimits = { recordsMax: Infinity, bytesMax: Infinity };

export interface Job {
  /** Runs one slice, and returns true if the job is finished. No cursor stays open, and writes may follow. */
  step(limits: SliceLimits): boolean;
  /**
   * The oldest revision that the job reads. The default is the compact revision at its start. Negative infinity also
   * pauses the compactions that are under way, and infinity delays none.
   */
  readonly oldestRevision?: number;
  /** Returns the records that the next slices will read, so that they can be loaded into the page cache first. */
  upcoming?(countMax: number): UpcomingRecords | undefined;
  /** Frees what the job holds, whether or not it has finished. It may be called twice. */
  close?(): void;
}

/** Runs a generator as a job, up to the next `yield` in each slice. */
export class GeneratorJob<Result> implements Job {
  /** Undefined until the job is finished. */
  result: Result | undefined;
  readonly #steps: Iterator<unknown, Result>;
  readonly #nowMs: (() => number) | undefined;

  /** With `nowMs`, a slice goes on for 2 ms, which suits a generator that yields often. */
  constructor(steps: Iterator<unknown, Result>, nowMs?: () => number) {
    this.#steps = steps;
    this.#nowMs = nowMs;
  }

  step(): boolean {
    const endMs = (this.#nowMs?.() ?? 0) + 2;
    do {
      const next = this.#steps.next();
      if (next.done !== true) continue;
      this.result = next.value;
      return true;
    } while (this.#nowMs !== undefined && this.#nowMs() < endMs);
    return false;
  }
}
