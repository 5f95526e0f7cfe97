// Reads ranges that take more than one slice. Requests for the same range at the same revision share one response while
// it is being read or sent. So however many clients list a prefix concurrently, the prefix is read and held in memory
// only once. Such requests rarely arrive together, so the last response is cached briefly unless it is large.

import type { RangeJob, SliceLimits } from "../../core/mvcc/range/range.ts";
import { equalBytes } from "../../lib/bytes.ts";
import type { Timer } from "../../lib/clock.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { Admission } from "../limits/admission.ts";
import type { Reservation } from "../limits/response-budget.ts";
import { type MemberApi, readSlice } from "../member-api.ts";

export interface Subscriber {
  /** Receives the response. The receiver calls `leave`, at least once, when it no longer needs the response. */
  succeed(range: SharedRange, leave: () => void): void;
  fail(error: unknown): void;
}

const cacheMs = 1000;
const smallSlice: SliceLimits = { recordsMax: 100, bytesMax: 64 * 1024 };
/** Slices are smaller during writes, because a write waits for one slice in each of its 2 or 3 event loop iterations. */
const sliceDuringWrites: SliceLimits = { recordsMax: 400, bytesMax: 384 * 1024 };
/** Slices return to their full size after this many slices without a write. */
const quietSlicesMin = 16;

interface Cached {
  readonly range: LongRange;
  readonly timer: Timer;
}

export class LongRanges {
  readonly #api: MemberApi;
  readonly #admission: Admission;
  /** The ranges that are being read or sent. There is at most one per open request. */
  readonly #live = new Set<LongRange>();
  #cached: Cached | undefined;
  #hasFullSlice = false;

  constructor(api: MemberApi, admission: Admission) {
    this.#api = api;
    this.#admission = admission;
  }

  /** Returns the range that is being read, sent or cached for the same request at `revision`, if any. */
  find(request: RangeRequest, revision: number): LongRange | undefined {
    for (const range of this.#live) if (range.isFor(request, revision)) return range;
    const range = this.#cached?.range;
    return range?.isFor(request, revision) === true ? range : undefined;
  }

  /**
   * The limits of a range's first slice, which is read synchronously. Only the first long range of an event loop
   * iteration reads a full slice, so that the iteration stays short. The others read a small slice, which completes
   * most ranges.
   */
  get firstSlice(): SliceLimits {
    return this.#hasFullSlice ? smallSlice : readSlice;
  }

  /** Continues a job whose first slice is done. The caller must `join` the range before any other code runs. */
  read(job: RangeJob, request: RangeRequest): LongRange {
    if (!this.#hasFullSlice) {
      this.#hasFullSlice = true;
      this.#api.options.clock.defer(() => {
        this.#hasFullSlice = false;
      });
    }
    const range = new LongRange(this.#api, {
      job,
      request,
      admission: this.#admission,
      onUsed: () => this.#live.add(range),
      onUnused: () => {
        this.#live.delete(range);
        if (range.shared?.isCacheable === true) this.#cache(range);
      },
    });
    return range;
  }

  /** Caches a range briefly, replacing the previously cached range. */
  #cache(range: LongRange): void {
    this.#cached?.timer.cancel();
    const timer = this.#api.options.clock.after(cacheMs, () => {
      this.#cached = undefined;
    });
    this.#cached = { range, timer };
  }
}

interface Reservations {
  readonly encoded: Reservation;
  readonly objects: Reservation;
}

interface LongRangeParts {
  readonly job: RangeJob;
  readonly request: RangeRequest;
  readonly admission: Admission;
  /** Called when the first subscriber joins. */
  readonly onUsed: () => void;
  /** Called when the last subscriber has left. */
  readonly onUnused: () => void;
}

interface Waiting extends Subscriber {
  readonly leave: () => void;
}

export class LongRange {
  readonly #api: MemberApi;
  readonly #parts: LongRangeParts;
  readonly #replacements: number;
  readonly #waiting = new Set<Waiting>();
  /** The calls of the subscribers: those that wait, and those that have the response and have not left yet. */
  readonly #calls = new Set<Call>();
  /** Set while there are subscribers. */
  #reservations: Reservations | undefined;
  readonly #kvs = new PackedKvs();
  #shared: SharedRange | undefined;

  constructor(api: MemberApi, parts: LongRangeParts) {
    this.#api = api;
    this.#parts = parts;
    this.#replacements = api.replica.store.replacements;
    this.#read().then(
      () => this.#succeed(),
      (error) => this.#fail(error),
    );
  }

  /** Returns true if this range is a valid response to `request` at `revision`. */
  isFor(request: RangeRequest, revision: number): boolean {
    const { job, request: own } = this.#parts;
    const isSameStore = this.#api.replica.store.replacements === this.#replacements;
    return isSameStore && job.revision === revision && isSameRange(own, request);
  }

  /** True when the range has no subscribers. */
  get isCancelled(): boolean {
    return this.#calls.size === 0;
  }

  /** The response, or undefined while the range is still being read. */
  get shared(): SharedRange | undefined {
    return this.#shared;
  }

  /** Passes the response to the subscriber when it is complete. A subscriber whose call is cancelled is removed. */
  join(call: Call, subscriber: Subscriber): void {
    this.#calls.add(call);
    try {
      if (this.#reservations === undefined) this.#begin();
      else if (this.#shared !== undefined)
        this.#parts.admission.checkSharing(call, this.#reservations.encoded);
    } catch (error) {
      this.#calls.delete(call);
      subscriber.fail(error);
      return;
    }
    const leave = once(() => {
      this.#waiting.delete(waiting);
      this.#calls.delete(call);
      if (this.#calls.size === 0) this.#end();
    });
    const waiting: Waiting = { ...subscriber, leave };
    if (this.#shared !== undefined) {
      subscriber.succeed(this.#shared, leave);
      return;
    }
    this.#waiting.add(waiting);
    call.onCancel(leave);
  }

  /** Reads the remaining slices, as long as they fit the budget and a subscriber waits. */
  async #read(): Promise<void> {
    const { job } = this.#parts;
    let revision = this.#api.currentRevision;
    let quietSlices = quietSlicesMin;
    const step = (): boolean => {
      quietSlices = revision === this.#api.currentRevision ? quietSlices + 1 : 0;
      revision = this.#api.currentRevision;
      const isDone = job.step(quietSlices < quietSlicesMin ? sliceDuringWrites : readSlice);
      this.#hold();
      return isDone;
    };
    const checkStore = this.#api.storeCheck();
    await this.#api.yieldToLoop();
    checkStore();
    if (this.isCancelled) throw apiError("canceled");
    await this.#api.inSlices(step, this);
  }

  #succeed(): void {
    const { more, count } = this.#parts.job.result();
    const shared = new SharedRange(this.#kvs, more, count);
    this.#shared = shared;
    for (const subscriber of this.#waiting) subscriber.succeed(shared, subscriber.leave);
    this.#waiting.clear();
  }

  #fail(error: unknown): void {
    for (const subscriber of this.#waiting) {
      subscriber.leave();
      subscriber.fail(error);
    }
  }

  /** Reserves the memory. Throws an ApiError if the budget is exhausted. */
  #begin(): void {
    const { admission } = this.#parts;
    this.#reservations = {
      encoded: admission.reserve("encoded", this.#calls),
      objects: admission.reserve("objects", this.#calls),
    };
    try {
      this.#hold();
    } catch (error) {
      this.#release();
      throw error;
    }
    this.#parts.onUsed();
  }

  /** Stores the records of the last slice. Throws an ApiError if they exceed the budget. */
  #hold(): void {
    const { job } = this.#parts;
    this.#kvs.add(job.takeKvs());
    this.#reservations?.encoded.resize(this.#kvs.bytes);
    this.#reservations?.objects.resize(job.sortedBytes);
  }

  #release(): void {
    this.#parts.job.close();
    this.#reservations?.encoded.release();
    this.#reservations?.objects.release();
    this.#reservations = undefined;
  }

  #end(): void {
    this.#release();
    this.#parts.onUnused();
  }
}

/** Wraps `fn` so that it runs once and is then released. Otherwise its closure would keep the read data in memory. */
function once(fn: (() => void) | undefined): () => void {
  return () => {
    const due = fn;
    fn = undefined;
    due?.();
  };
}

/** Says whether two requests have equal responses at equal revisions. */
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
