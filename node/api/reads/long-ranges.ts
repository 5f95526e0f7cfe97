// Reads ranges that take more than one slice. Calls for the same range at the same revision share one response, while
// it is being read or sent. So however many clients list a prefix at once, it is read and held in memory only once.
// Such calls rarely come at the very same moment, so the last response is kept a little longer if it is not large.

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

export interface LongRangeUser {
  /**
   * Receives the response. The caller of the range calls `leave`, once or more, when it no longer needs the response.
   */
  succeed(range: SharedRange, leave: () => void): void;
  fail(error: unknown): void;
}

const keptMs = 1000;
const smallSlice: SliceLimits = { recordsMax: 100, bytesMax: 64 * 1024 };
/** A write takes two or three turns of the event loop, and waits for a slice in each. */
const sliceBesideWrites: SliceLimits = { recordsMax: 400, bytesMax: 384 * 1024 };
/** After so many slices without a write, they have their full size again. */
const quietSlicesMin = 16;

interface Kept {
  readonly range: LongRange;
  readonly timer: Timer;
}

export class LongRanges {
  readonly #api: MemberApi;
  readonly #admission: Admission;
  /** The ranges that calls wait for or are being answered with. There are at most as many as there are calls. */
  readonly #live = new Set<LongRange>();
  #kept: Kept | undefined;
  #hasBegun = false;

  constructor(api: MemberApi, admission: Admission) {
    this.#api = api;
    this.#admission = admission;
  }

  /** Returns a range that is being read or sent for the same request at `revision`, or the one that was kept. */
  find(request: RangeRequest, revision: number): LongRange | undefined {
    for (const range of this.#live) if (range.isFor(request, revision)) return range;
    const range = this.#kept?.range;
    return range?.isFor(request, revision) === true ? range : undefined;
  }

  /**
   * The limits of a range's first slice, which is read at once. Of many long ranges that arrive in one turn of the event
   * loop only the first reads a whole slice, so that the turn stays short. The others read as much as answers most ranges.
   */
  get firstSlice(): SliceLimits {
    return this.#hasBegun ? smallSlice : readSlice;
  }

  /** Continues a job whose first slice is done. The caller must `join` the range before any other code runs. */
  read(job: RangeJob, request: RangeRequest): LongRange {
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      this.#api.options.clock.defer(() => {
        this.#hasBegun = false;
      });
    }
    const range = new LongRange(this.#api, {
      job,
      request,
      admission: this.#admission,
      onUsed: () => this.#live.add(range),
      onUnused: () => {
        this.#live.delete(range);
        if (range.shared?.isKept === true) this.#keep(range);
      },
    });
    return range;
  }

  /** Keeps a range for a while, in place of the one before. */
  #keep(range: LongRange): void {
    this.#kept?.timer.cancel();
    const timer = this.#api.options.clock.after(keptMs, () => {
      this.#kept = undefined;
    });
    this.#kept = { range, timer };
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
  /** Called when the first user joins. */
  readonly onUsed: () => void;
  /** Called when the last user has left. */
  readonly onUnused: () => void;
}

interface Waiting extends LongRangeUser {
  readonly leave: () => void;
}

export class LongRange {
  readonly #api: MemberApi;
  readonly #parts: LongRangeParts;
  readonly #replacements: number;
  readonly #waiting = new Set<Waiting>();
  /** The calls of the users: those that wait, and those that have the response and did not leave yet. */
  readonly #calls = new Set<Call>();
  /** Set while there are users. */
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

  /** Says whether this range answers the same request at `revision`. */
  isFor(request: RangeRequest, revision: number): boolean {
    const { job, request: own } = this.#parts;
    const isSameStore = this.#api.replica.store.replacements === this.#replacements;
    return isSameStore && job.revision === revision && isSameRange(own, request);
  }

  /** True when nobody waits for the range or uses it. */
  get isCancelled(): boolean {
    return this.#calls.size === 0;
  }

  /** The response, or undefined while the range is still being read. */
  get shared(): SharedRange | undefined {
    return this.#shared;
  }

  /** Gives the response to the user when it is complete. A user whose call is cancelled leaves. */
  join(call: Call, user: LongRangeUser): void {
    this.#calls.add(call);
    try {
      if (this.#reservations === undefined) this.#begin();
      else if (this.#shared !== undefined)
        this.#parts.admission.checkSharing(call, this.#reservations.encoded);
    } catch (error) {
      this.#calls.delete(call);
      user.fail(error);
      return;
    }
    const leave = once(() => {
      this.#waiting.delete(waiting);
      this.#calls.delete(call);
      if (this.#calls.size === 0) this.#end();
    });
    const waiting: Waiting = { ...user, leave };
    if (this.#shared !== undefined) {
      user.succeed(this.#shared, leave);
      return;
    }
    this.#waiting.add(waiting);
    call.onCancel(leave);
  }

  /** Reads the slices after the first one, as long as there is memory for them and somebody waits. */
  async #read(): Promise<void> {
    const { job } = this.#parts;
    let revision = this.#api.currentRevision;
    let quietSlices = quietSlicesMin;
    const step = (): boolean => {
      quietSlices = revision === this.#api.currentRevision ? quietSlices + 1 : 0;
      revision = this.#api.currentRevision;
      const isDone = job.step(quietSlices < quietSlicesMin ? sliceBesideWrites : readSlice);
      this.#hold();
      return isDone;
    };
    const checkStore = this.#api.storeCheck();
    await this.#api.givingWay();
    checkStore();
    if (this.isCancelled) throw apiError("canceled");
    await this.#api.inSlices(step, this);
  }

  #succeed(): void {
    const { more, count } = this.#parts.job.answer();
    const shared = new SharedRange(this.#kvs, more, count);
    this.#shared = shared;
    for (const user of this.#waiting) user.succeed(shared, user.leave);
    this.#waiting.clear();
  }

  #fail(error: unknown): void {
    for (const user of this.#waiting) {
      user.leave();
      user.fail(error);
    }
  }

  /** Reserves the memory. Throws an ApiError if there is none. */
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

  /** Puts away what the last slice found. Throws an ApiError if there is no memory for it. */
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

/** The result lets go of `fn` when it has called it, so that a call which is queued does not keep what was read. */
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
