// Runs all long work except applying, which has its own budget (apply/turn-budget.ts). For every job, the scheduler pins
// the revision, paces the slices, loads their records ahead, and ends the job if the store is replaced, a compaction
// cannot wait for it, or the member stops. It must not know what a job does. See docs/internals/long-work.md.

import type { UpcomingRecords } from "../../lib/backend.ts";
import { type Job, type SliceLimits, usualSlice } from "../../lib/job.ts";
import { type Demand, threadShares } from "../../lib/maintenance-limits.ts";
import type { Store } from "../mvcc/store.ts";
import type { ReplicaPorts } from "./options.ts";

/** `read` is for a client's request. Such jobs take turns, so that only one runs in each event loop iteration. */
export type Pace = "read" | Exclude<keyof typeof threadShares, "idle">;

/** Why a job has ended. */
export type JobEnd = "finished" | "canceled" | "storeReplaced" | "gaveWay" | "stopped";

export interface JobOptions {
  /** `read` by default. A function is asked before each slice, and may also return a fixed pause in milliseconds. */
  readonly pace?: Pace | (() => Pace | number) | undefined;
  /** Returns the limits of the next slice, which are `usualSlice` by default. */
  readonly limits?: () => SliceLimits;
  /** Lets the first slice wait for a later event loop iteration. By default it runs at once, because most jobs need no second one. */
  readonly waitsFirst?: boolean;
  readonly signal?: { readonly isCancelled: boolean };
  /** Called while the job delays a compaction that cannot wait. Returns true to end the job, as `critical` always does. */
  readonly givesWay?: (demand: Demand) => boolean;
}

/** A job that the scheduler has pinned, and whose owner asks for each slice. */
export interface Task {
  /** Runs one slice. `done` gets undefined if there is more to do. By default, an error of the job is thrown. */
  slice(done: (end: JobEnd | undefined) => void, fail?: (error: unknown) => void): void;
  /** Returns why no further slice can run, or undefined. The pin of a finished job stays until `close`. */
  interruption(): JobEnd | undefined;
  /** Closes the job and removes its pin. It is idempotent. */
  close(): void;
}

type Ports = Pick<ReplicaPorts, "clock" | "engine">;

/** A longer pause would follow from a stall of the process, and not from work. It also is how long a write counts as recent. */
const pauseMsMax = 200;
/** The most records that a job is asked for in advance. */
const upcomingCountMax = 128;

export class Scheduler {
  /** For each reader that has moved its data to a temporary file, the function that ends it and leaves this set. */
  readonly diskUsers = new Set<() => void>();
  readonly #ports: Ports;
  readonly #store: Store;
  readonly #waitingReads: (() => void)[] = [];
  /** The time at which the paced work so far has been paid for by pauses. */
  #paidAtMs = 0;
  #lastWrite: { readonly revision: number; readonly seenMs: number };
  #isStopped = false;

  constructor(ports: Ports, store: Store) {
    this.#ports = ports;
    this.#store = store;
    this.#lastWrite = { revision: store.currentRevision, seenMs: -Infinity };
  }

  /** True while reads are likely to wait for the disk. */
  get isCold(): boolean {
    return this.#ports.engine.readAhead?.isNeeded === true;
  }

  /** Runs a job to its end, closes it, and calls `done` or `fail`. Returns a function that cancels the job. */
  run(job: Job, options: JobOptions, done: (end: JobEnd) => void, fail = rethrow): () => void {
    const task = this.open(job, options);
    const onError = (error: unknown): void => {
      task.close();
      fail(error);
    };
    const onSlice = (end: JobEnd | undefined): void => {
      if (end === undefined) task.slice(onSlice, onError);
      else {
        task.close();
        done(end);
      }
    };
    task.slice(onSlice, onError);
    return task.close;
  }

  /** Pins a job that was created in this event loop iteration. The caller must close the task. */
  open(job: Job, options: JobOptions): Task {
    const { clock } = this.#ports;
    const { pins, replacements, compactRevision } = this.#store;
    const { oldestRevision = compactRevision } = job;
    let closedBy: JobEnd | undefined;
    /** The duration of the last slice; undefined before the first. */
    let tookMs: number | undefined;
    const close = (end: JobEnd): void => {
      closedBy ??= end;
      unpin?.();
      job.close?.();
    };
    const giveWay = (demand: Demand): void => {
      if (options.givesWay?.(demand) === true || demand === "critical") close("gaveWay");
    };
    const unpin = oldestRevision === Infinity ? undefined : pins.add(oldestRevision, giveWay);
    const interruption = (): JobEnd | undefined => {
      if (this.#isStopped) return "stopped";
      if (this.#store.replacements !== replacements) return "storeReplaced";
      return closedBy ?? (options.signal?.isCancelled === true ? "canceled" : undefined);
    };
    const slice: Task["slice"] = (done, fail = rethrow) => {
      const pace = typeof options.pace === "function" ? options.pace() : (options.pace ?? "read");
      const step = (recordsMax: number): void => {
        let end = interruption();
        const startedMs = clock.nowMs();
        try {
          const limits = options.limits?.() ?? usualSlice;
          if (
            end === undefined &&
            job.step(recordsMax < limits.recordsMax ? { ...limits, recordsMax } : limits)
          )
            end = "finished";
        } catch (error) {
          fail(error);
          return;
        }
        tookMs = clock.nowMs() - startedMs;
        done(end);
      };
      const loadAndStep = (): void => {
        let records: UpcomingRecords | undefined;
        try {
          if (this.isCold && interruption() === undefined) records = job.upcoming?.(upcomingCountMax);
        } catch (error) {
          fail(error);
          return;
        }
        if (records === undefined || records.keys.length === 0) step(Infinity);
        else this.#load(records, pace, step);
      };
      if (tookMs !== undefined) this.#wait(pace, tookMs, loadAndStep);
      else if (options.waitsFirst === true) this.#wait(pace === "read" ? pace : "awaited", 0, loadAndStep);
      else loadAndStep();
    };
    return { slice, interruption, close: () => close("canceled") };
  }

  /** Ends the readers whose temporary files take disk space. Returns true if there was one. */
  freeDisk(): boolean {
    const hadUsers = this.diskUsers.size > 0;
    for (const end of this.diskUsers) end();
    return hadUsers;
  }

  /** Ends every job before its next slice. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Calls `fn` after all other work that is ready. Only one caller runs in each event loop iteration. So iterations stay
   * short, and writes and heartbeats are not delayed, however many long reads there are.
   */
  takeTurn(fn: () => void): void {
    if (this.#waitingReads.push(fn) === 1) this.#ports.clock.defer(this.#nextTurn);
  }

  readonly #nextTurn = (): void => {
    const fn = this.#waitingReads.shift();
    if (this.#waitingReads.length > 0) this.#ports.clock.defer(this.#nextTurn);
    fn?.();
  };

  /** Accounts for paced work that has just ended, and returns the milliseconds until more of it may run. */
  pauseAfter(pace: Exclude<Pace, "read" | "awaited">, tookMs: number): number {
    const [nowMs, revision] = [this.#ports.clock.nowMs(), this.#store.currentRevision];
    if (revision !== this.#lastWrite.revision) this.#lastWrite = { revision, seenMs: nowMs };
    const isIdle = nowMs - this.#lastWrite.seenMs > pauseMsMax;
    const share = Math.max(threadShares[pace], isIdle ? threadShares.idle : threadShares.usual);
    this.#paidAtMs = Math.min(Math.max(this.#paidAtMs, nowMs - tookMs) + tookMs / share, nowMs + pauseMsMax);
    return Math.max(this.#paidAtMs - nowMs, pace === "check" ? tookMs / threadShares.check - tookMs : 0);
  }

  /** Requests are served between two slices at any pace. */
  #wait(pace: Pace | number, tookMs: number, next: () => void): void {
    const { clock } = this.#ports;
    if (pace === "read") this.takeTurn(next);
    else if (pace === "awaited") clock.defer(next);
    else clock.after(typeof pace === "number" ? pace : this.pauseAfter(pace, tookMs), next);
  }

  /** Loads some of the records into the page cache. `step` gets the number of records that the next slice may use. */
  #load(records: UpcomingRecords, pace: Pace | number, step: (recordsMax: number) => void): void {
    const { clock, engine } = this.#ports;
    const [startedMs, revision] = [clock.nowMs(), this.#store.currentRevision];
    engine.readAhead?.load(records, (count) => {
      // A range also spends its slice on deleted keys, which have no record.
      const next = (): void => step(count < records.keys.length ? count : upcomingCountMax);
      // The WAL's syncs wait behind these reads, so writes get the disk for as long. Urgent work does not pause, and a fixed
      // pause replaces this one.
      const pauseMs = Math.min(clock.nowMs() - startedMs, pauseMsMax);
      const yieldsDisk = pace === "read" || pace === "usual" || pace === "check";
      const resume = pace === "read" ? () => this.takeTurn(next) : next;
      if (!yieldsDisk || this.#store.currentRevision === revision || pauseMs < 1) resume();
      else clock.after(pauseMs, resume);
    });
  }
}

function rethrow(error: unknown): void {
  throw error;
}
