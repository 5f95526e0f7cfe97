// Paces all background work, so that the jobs share one part of the main thread instead of taking a part each.

import type { RecordJob } from "../../../lib/backend.ts";
import { threadShares } from "../../../lib/maintenance-limits.ts";
import type { Store } from "../../mvcc/store.ts";
import type { ReplicaOptions } from "../options.ts";

export type Pace = Exclude<keyof typeof threadShares, "idle">;

/** A longer pause would follow from a stall of the process, and not from work. It also is how long a write counts as recent. */
const pauseMsMax = 200;
/** The most records that a job is asked for in advance. */
const upcomingCountMax = 128;

export class Budget {
  readonly #options: Pick<ReplicaOptions, "clock" | "engine">;
  readonly #store: Store;
  /** The time at which the work so far has been paid for by pauses. */
  #paidAtMs = 0;
  #lastWrite: { readonly revision: number; readonly seenMs: number };

  constructor(options: Pick<ReplicaOptions, "clock" | "engine">, store: Store) {
    this.#options = options;
    this.#store = store;
    this.#lastWrite = { revision: store.currentRevision, seenMs: -Infinity };
  }

  /** Accounts for a slice that has just ended, and returns the milliseconds until its job may run the next one. */
  pauseAfter(pace: Pace, tookMs: number): number {
    if (pace === "awaited") return 0;
    const [nowMs, revision] = [this.#options.clock.nowMs(), this.#store.currentRevision];
    if (revision !== this.#lastWrite.revision) this.#lastWrite = { revision, seenMs: nowMs };
    const isIdle = nowMs - this.#lastWrite.seenMs > pauseMsMax;
    const share = Math.max(threadShares[pace], isIdle ? threadShares.idle : threadShares.usual);
    this.#paidAtMs = Math.min(Math.max(this.#paidAtMs, nowMs - tookMs) + tookMs / share, nowMs + pauseMsMax);
    return Math.max(this.#paidAtMs - nowMs, pace === "check" ? tookMs / threadShares.check - tookMs : 0);
  }

  /** Like `pauseAfter`, and calls `next` after the pause. Requests are served in between at any pace. */
  resume(pace: Pace, tookMs: number, next: () => void): void {
    const { clock } = this.#options;
    if (pace === "awaited") clock.defer(next);
    else clock.after(this.pauseAfter(pace, tookMs), next);
  }

  /**
   * Loads the next records of a job, if they may miss the page cache. `done` gets the number of records that its next
   * slice may use, and is called immediately with infinity if nothing is loaded. Only the usual pace pauses for writes.
   */
  readAhead(job: RecordJob, done: (recordsMax: number) => void, pace: Pace = "usual"): void {
    const { clock, engine } = this.#options;
    const records = engine.readAhead?.isNeeded === true ? job.upcoming(upcomingCountMax) : undefined;
    if (records === undefined || records.keys.length === 0) {
      done(Infinity);
      return;
    }
    const [startedMs, revision] = [clock.nowMs(), this.#store.currentRevision];
    engine.readAhead?.load(records, (count) => {
      // A range also spends its slice on deleted keys, which have no record.
      const recordsMax = count < records.keys.length ? count : upcomingCountMax;
      // The WAL's syncs wait behind these reads, so writes get the disk for as long.
      const pauseMs = Math.min(clock.nowMs() - startedMs, pauseMsMax);
      if (pace !== "usual" || this.#store.currentRevision === revision || pauseMs < 1) done(recordsMax);
      else clock.after(pauseMs, () => done(recordsMax));
    });
  }
}
