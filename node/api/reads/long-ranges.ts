// Reads ranges that are too long for one batch (slice). Requests for the same range at the same revision share one
// response while it is being read or sent, so a prefix that many clients list concurrently is in memory only once.
//
// An unsorted range that outgrows the memory pool is only measured, because a message begins with its length. Each
// request then reads it again while the response is sent (reread-range.ts).

import { needsSort, type RangeJob } from "../../core/mvcc/range/range.ts";
import { equalBytes } from "../../lib/bytes.ts";
import { type Job, type SliceLimits, usualSlice } from "../../lib/job.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, type RangeBody, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { jobError } from "../jobs.ts";
import type { Admission } from "../limits/admission.ts";
import type { Reservation } from "../limits/response-budget.ts";
import type { MemberApi } from "../member-api.ts";
import { rereadRange } from "./reread-range.ts";

export interface Subscriber {
  /** Receives the response. The receiver calls `leave`, at least once, when it no longer needs the response. */
  succeed(range: RangeBody, leave: () => void): void;
  fail(error: unknown): void;
}

const smallSlice: SliceLimits = { recordsMax: 100, bytesMax: 64 * 1024 };
/** The smaller batch size used during writes. A write waits for one batch in each of its 2 or 3 event loop iterations. */
const sliceDuringWrites: SliceLimits = { recordsMax: 400, bytesMax: 384 * 1024 };
/** The number of consecutive batches without a write after which a read returns to the full batch size. */
const quietSlicesMin = 16;

export class LongRanges {
  readonly #api: MemberApi;
  readonly #admission: Admission;
  /** The ranges that are being read or sent. There is at most one per open request. */
  readonly #activeRanges = new Set<LongRange>();
  #usedFullSlice = false;

  constructor(api: MemberApi, admission: Admission) {
    this.#api = api;
    this.#admission = admission;
  }

  /** Returns the range that is being read or sent for the same request at `revision`, if any. */
  find(request: RangeRequest, revision: number): LongRange | undefined {
    for (const range of this.#activeRanges) if (range.isFor(request, revision)) return range;
    return undefined;
  }

  /**
   * The size of a range's first batch, which is read synchronously. To keep event loop iterations short, only one long
   * range per iteration gets a full batch. Later ranges, and those that may wait for the disk, get a small batch, which is
   * still enough for most ranges.
   */
  get firstSlice(): SliceLimits {
    return this.#usedFullSlice || this.#api.replica.scheduler.isCold ? smallSlice : usualSlice;
  }

  /** Reads the rest of a range in the background. The caller must synchronously `join` the returned range. */
  read(job: RangeJob, request: RangeRequest): LongRange {
    if (!this.#usedFullSlice) {
      this.#usedFullSlice = true;
      this.#api.options.clock.defer(() => {
        this.#usedFullSlice = false;
      });
    }
    return new LongRange(this.#api, { job, request, admission: this.#admission, active: this.#activeRanges });
  }
}

interface Reservations {
  readonly encoded: Reservation;
  readonly objects: Reservation;
}

interface LongRangeOptions {
  readonly job: RangeJob;
  readonly request: RangeRequest;
  readonly admission: Admission;
  /** The range is in this set while it has subscribers. */
  readonly active: Set<LongRange>;
}

interface WaitingSubscriber extends Subscriber {
  readonly call: Call;
  readonly leave: () => void;
}

export class LongRange {
  readonly #api: MemberApi;
  readonly #options: LongRangeOptions;
  readonly #storeReplacements: number;
  readonly #waiting = new Set<WaitingSubscriber>();
  /** The RPCs that wait for this range's response, or are still sending it to their clients. */
  readonly #calls = new Set<Call>();
  /** The memory reserved for the response; undefined until the first subscriber joins. */
  #reservations: Reservations | undefined;
  readonly #kvs = new PackedKvs();
  #shared: SharedRange | undefined;
  readonly #cancel: () => void;
  /** The store's revision at the last slice, and the number of slices since it changed. */
  #quiet: { revision: number; slices: number };

  constructor(api: MemberApi, options: LongRangeOptions) {
    const { store, scheduler } = api.replica;
    const { job } = options;
    this.#api = api;
    this.#options = options;
    this.#storeReplacements = store.replacements;
    this.#quiet = { revision: store.currentRevision, slices: quietSlicesMin };
    const reading: Job = {
      oldestRevision: job.oldestRevision,
      upcoming: (countMax) => job.upcoming(countMax),
      step: (limits) => {
        const isDone = job.step(limits);
        this.#storeRecords();
        return isDone;
      },
    };
    this.#cancel = scheduler.run(
      reading,
      { waitsFirst: true, limits: () => this.#nextLimits() },
      (end) => (end === "finished" ? this.#succeed() : this.#fail(jobError(end))),
      (error) => this.#fail(error),
    );
  }

  /** Returns true if this range is a valid response to `request` at `revision`. */
  isFor(request: RangeRequest, revision: number): boolean {
    const { job, request: own } = this.#options;
    const isSameStore = this.#api.replica.store.replacements === this.#storeReplacements;
    return isSameStore && job.oldestRevision === revision && isSameRange(own, request);
  }

  /** Passes the response to the subscriber when it is complete. A subscriber whose call is cancelled is removed. */
  join(call: Call, subscriber: Subscriber): void {
    this.#calls.add(call);
    try {
      if (this.#reservations === undefined) this.#reserveMemory();
      else if (this.#shared !== undefined)
        this.#options.admission.checkSharing(call, this.#reservations.encoded);
    } catch (error) {
      this.#calls.delete(call);
      if (this.#calls.size === 0) this.#end();
      subscriber.fail(error);
      return;
    }
    const leave = once(() => {
      this.#waiting.delete(waiting);
      this.#calls.delete(call);
      if (this.#calls.size === 0) this.#end();
    });
    const waiting: WaitingSubscriber = { ...subscriber, call, leave };
    if (this.#shared !== undefined) {
      subscriber.succeed(this.#shared, leave);
      return;
    }
    this.#waiting.add(waiting);
    call.onCancel(leave);
  }

  /** True once the records are only counted, and not kept. */
  get #isMeasured(): boolean {
    const { request, admission } = this.#options;
    return this.#kvs.bytes > admission.budgets.encoded.limits.poolBytes && !needsSort(request);
  }

  #nextLimits(): SliceLimits {
    const { currentRevision: revision } = this.#api;
    if (revision !== this.#quiet.revision) this.#quiet = { revision, slices: 0 };
    return this.#quiet.slices++ < quietSlicesMin ? sliceDuringWrites : usualSlice;
  }

  #succeed(): void {
    const { more, count } = this.#options.job.result();
    const shared = new SharedRange(this.#kvs, more, count);
    if (!this.#isMeasured) this.#shared = shared;
    for (const subscriber of this.#waiting) {
      if (this.#isMeasured) this.#reread(subscriber, shared);
      else subscriber.succeed(shared, subscriber.leave);
    }
    this.#waiting.clear();
  }

  #reread(subscriber: WaitingSubscriber, measured: SharedRange): void {
    const { request, admission, job } = this.#options;
    try {
      const range = { call: subscriber.call, request, measured, first: job };
      const { body, close } = rereadRange(this.#api, admission, range);
      subscriber.succeed(body, close);
    } catch (error) {
      subscriber.fail(error);
    } finally {
      subscriber.leave();
    }
  }

  #fail(error: unknown): void {
    for (const subscriber of this.#waiting) {
      subscriber.leave();
      subscriber.fail(error);
    }
  }

  /** Reserves memory for the records that were read so far. Throws an ApiError if the budget is exhausted. */
  #reserveMemory(): void {
    const { admission } = this.#options;
    this.#reservations = {
      encoded: admission.reserve("encoded", this.#calls),
      objects: admission.reserve("objects", this.#calls),
    };
    this.#storeRecords();
    this.#options.active.add(this);
  }

  /** Adds the last batch of records to the response. Throws an ApiError if they exceed the memory budget. */
  #storeRecords(): void {
    const { job } = this.#options;
    if (this.#isMeasured) this.#kvs.measure(job.takeKvs());
    else this.#kvs.add(job.takeKvs());
    if (this.#isMeasured) this.#kvs.pieces.length = 0;
    this.#reservations?.encoded.resize(this.#isMeasured ? 0 : this.#kvs.bytes);
    this.#reservations?.objects.resize(job.sortedBytes);
  }

  #end(): void {
    this.#cancel();
    this.#reservations?.encoded.release();
    this.#reservations?.objects.release();
    this.#options.active.delete(this);
  }
}

/** Wraps `fn` so that it runs at most once. The reference is then dropped, so that its closure can be collected. */
function once(fn: (() => void) | undefined): () => void {
  return () => {
    const due = fn;
    fn = undefined;
    due?.();
  };
}

/** Says whether two range requests return the same result when they read the same revision. */
function isSameRange(a: RangeRequest, b: RangeRequest): boolean {
  return (
    equalBytes(a.key, b.key) &&
    equalBytes(a.rangeEnd, b.rangeEnd) &&
    a.limit === b.limit &&
    a.sortOrder === b.sortOrder &&
    a.sortTarget === b.sortTarget &&
    a.keysOnly === b.keysOnly &&
    a.countOnly === b.countOnly &&
    a.minModRevision === b.minModRevision &&
    a.maxModRevision === b.maxModRevision &&
    a.minCreateRevision === b.minCreateRevision &&
    a.maxCreateRevision === b.maxCreateRevision
  );
}
