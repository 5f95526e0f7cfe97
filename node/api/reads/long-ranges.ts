// Reads ranges that are too long for one batch (slice). Requests for the same range at the same revision share one
// response while it is being read or sent, so a prefix that many clients list concurrently is in memory only once. The
// last response is also cached briefly, unless it is large, for identical requests that arrive slightly later.
//
// An unsorted range that outgrows the memory pool is only measured, because a message begins with its length. Each
// request then reads it again while the response is sent (reread-range.ts).

import { needsSort, type RangeJob, type SliceLimits } from "../../core/mvcc/range/range.ts";
import { equalBytes } from "../../lib/bytes.ts";
import type { Timer } from "../../lib/clock.ts";
import type { RangeRequest } from "../../wire/rpc.ts";
import { PackedKvs, type RangeBody, SharedRange } from "../../wire/shared-range.ts";
import type { Call } from "../call.ts";
import { apiError } from "../errors.ts";
import type { Admission } from "../limits/admission.ts";
import type { Reservation } from "../limits/response-budget.ts";
import { type MemberApi, readSlice } from "../member-api.ts";
import { rereadRange } from "./reread-range.ts";

export interface Subscriber {
  /** Receives the response. The receiver calls `leave`, at least once, when it no longer needs the response. */
  succeed(range: RangeBody, leave: () => void): void;
  fail(error: unknown): void;
}

const cacheTtlMs = 1000;
const smallSlice: SliceLimits = { recordsMax: 100, bytesMax: 64 * 1024 };
/** The smaller batch size used during writes. A write waits for one batch in each of its 2 or 3 event loop iterations. */
const sliceDuringWrites: SliceLimits = { recordsMax: 400, bytesMax: 384 * 1024 };
/** The number of consecutive batches without a write after which a read returns to the full batch size. */
const quietSlicesMin = 16;

interface CachedRange {
  readonly range: LongRange;
  readonly timer: Timer;
}

export class LongRanges {
  readonly #api: MemberApi;
  readonly #admission: Admission;
  /** The ranges that are being read or sent. There is at most one per open request. */
  readonly #activeRanges = new Set<LongRange>();
  #cached: CachedRange | undefined;
  #usedFullSlice = false;

  constructor(api: MemberApi, admission: Admission) {
    this.#api = api;
    this.#admission = admission;
  }

  /** Returns the range that is being read, sent or cached for the same request at `revision`, if any. */
  find(request: RangeRequest, revision: number): LongRange | undefined {
    for (const range of this.#activeRanges) if (range.isFor(request, revision)) return range;
    const range = this.#cached?.range;
    return range?.isFor(request, revision) === true ? range : undefined;
  }

  /**
   * The size of a range's first batch, which is read synchronously. To keep event loop iterations short, only one long
   * range per iteration gets a full batch. Later ranges, and those that may wait for the disk, get a small batch, which is
   * still enough for most ranges.
   */
  get firstSlice(): SliceLimits {
    return this.#usedFullSlice || this.#api.replica.isCold ? smallSlice : readSlice;
  }

  /** Reads the rest of a range in the background. The caller must synchronously `join` the returned range. */
  read(job: RangeJob, request: RangeRequest): LongRange {
    if (!this.#usedFullSlice) {
      this.#usedFullSlice = true;
      this.#api.options.clock.defer(() => {
        this.#usedFullSlice = false;
      });
    }
    const range = new LongRange(this.#api, {
      job,
      request,
      admission: this.#admission,
      onUsed: () => this.#activeRanges.add(range),
      onUnused: () => {
        this.#activeRanges.delete(range);
        if (range.shared?.isCacheable === true) this.#cache(range);
      },
    });
    return range;
  }

  /** Caches a range briefly, replacing the previously cached range. */
  #cache(range: LongRange): void {
    this.#cached?.timer.cancel();
    const timer = this.#api.options.clock.after(cacheTtlMs, () => {
      this.#cached = undefined;
    });
    this.#cached = { range, timer };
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
  /** Called when the first subscriber joins. */
  readonly onUsed: () => void;
  /** Called when the last subscriber has left. */
  readonly onUnused: () => void;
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
  /** The memory reserved for the response; undefined while the range has no subscribers. */
  #reservations: Reservations | undefined;
  readonly #kvs = new PackedKvs();
  #shared: SharedRange | undefined;
  /** Keeps the revision readable for a second pass. It is never stepped. */
  readonly #pinned: RangeJob;

  constructor(api: MemberApi, options: LongRangeOptions) {
    this.#api = api;
    this.#options = options;
    this.#storeReplacements = api.replica.store.replacements;
    this.#pinned = api.replica.store.restartRange(options.request, options.job);
    this.#read().then(
      () => this.#succeed(),
      (error) => this.#fail(error),
    );
  }

  /** Returns true if this range is a valid response to `request` at `revision`. */
  isFor(request: RangeRequest, revision: number): boolean {
    const { job, request: own } = this.#options;
    const isSameStore = this.#api.replica.store.replacements === this.#storeReplacements;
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
      if (this.#reservations === undefined) this.#reserveMemory();
      else if (this.#shared !== undefined)
        this.#options.admission.checkSharing(call, this.#reservations.encoded);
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

  /** Reads the rest of the range in batches. Rejects if it exceeds the memory budget, or if no subscriber is left. */
  async #read(): Promise<void> {
    const { job } = this.#options;
    let revision = this.#api.currentRevision;
    let quietSlices = quietSlicesMin;
    const checkStore = this.#api.createStoreCheck();
    while (!job.isDone) {
      const limits = await this.#api.nextSlice(
        job,
        quietSlices < quietSlicesMin ? sliceDuringWrites : readSlice,
      );
      checkStore();
      if (this.isCancelled) throw apiError("canceled");
      quietSlices = revision === this.#api.currentRevision ? quietSlices + 1 : 0;
      revision = this.#api.currentRevision;
      job.step(limits);
      this.#storeRecords();
    }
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
    this.#pinned.close();
  }

  #reread(subscriber: WaitingSubscriber, measured: SharedRange): void {
    const { request, admission } = this.#options;
    try {
      const range = { call: subscriber.call, request, measured, pinned: this.#pinned };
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
    try {
      this.#storeRecords();
    } catch (error) {
      this.#release();
      throw error;
    }
    this.#options.onUsed();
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

  #release(): void {
    this.#options.job.close();
    this.#pinned.close();
    this.#reservations?.encoded.release();
    this.#reservations?.objects.release();
    this.#reservations = undefined;
  }

  #end(): void {
    this.#release();
    this.#options.onUnused();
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
