// Applies requests that may touch many keys: range deletes and range reads, alone or in transactions, range compares,
// and lease revocations. They run in slices, each as large as the remaining budget of the event loop iteration. Each
// request still creates only one revision, which becomes visible when it is complete. Its changes are not kept in
// memory until then: the store flushes between slices, and the watchers read the events from history.
//
// After a crash between two slices, the same entry is applied again, and the stored step number lets it skip the
// completed steps. A partial range delete continues with the keys that still exist.
//
// Only the member whose client waits for the response collects its key-values, up to a memory limit. Above the limit
// the response is dropped but the writes continue, so every member makes the same changes, regardless of its memory.

import { emptyBytes } from "../../lib/bytes.ts";
import type { LeaseId } from "../../lib/ids.ts";
import type { SliceLimits } from "../../lib/job.ts";
import type { Metrics } from "../../lib/metrics.ts";
import type {
  DeleteRangeRequest,
  OutgoingDeleteRangeResponse,
  OutgoingResponseOp,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../wire/rpc.ts";
import type { Lessor } from "../lease/lessor.ts";
import { LowestKeys } from "../lease/lowest-keys.ts";
import { recordOverheadBytes } from "../mvcc/range/range.ts";
import { recordKey } from "../mvcc/revision.ts";
import type { Store } from "../mvcc/store.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import type { WatchHub } from "../watch/watch-hub.ts";
import { countDeletes, countOps } from "./op-counts.ts";
import { type Applied, type Outcome, rejected } from "./outcome.ts";
import { opRecordsBytes, returnsFewRecords } from "./response-records.ts";
import { choosePath, meteredRange, runWithin, type Steps } from "./sliced-txn.ts";
import type { TurnBudget } from "./turn-budget.ts";
import { deleteRangeResponse, opsTaken, rangeOp, runSingleOp, type TxnView, txnResponse } from "./txn.ts";

/** A request that is applied in slices. It yields whenever the TurnBudget is spent, and returns the outcome. */
export type ApplySteps = Steps<Outcome>;

export interface LongRequestsDependencies {
  readonly store: Store;
  readonly lessor: Lessor;
  readonly hub: WatchHub;
  readonly metrics: Metrics;
  readonly budget: TurnBudget;
  readonly view: TxnView;
  /** The memory limit for one entry's response; see ApplierDependencies. */
  readonly responseBytesMax?: number | undefined;
  /** Commits the transaction, notifies the watchers, and returns the outcome with the new revision. */
  readonly commit: (txn: WriteTxn, applied: Applied) => Outcome;
}

/** A line of the audit log has space for fewer and shorter keys than these, and marks the cut. */
const listedKeysMax = 1000;
const listedKeyBytesMax = 2048;

/** How many event loop iterations a request's watch events stay buffered. Later, watchers read them from the store. */
const bufferedTurnsMax = 2;
/**
 * A lease's keys are deleted in key order but stored in revision order, so they are sorted in batches. A batch has at
 * most this many times `recordsMax` keys, and at most `sortBatchBytesMax` bytes. Each batch rereads all remaining keys.
 */
const sortBatchFactor = 20;
const sortBatchBytesMax = 4 * 1024 * 1024;
/**
 * The maximum number of sort batches, each of which rereads the lease's keys. A lease that needs more is revoked by
 * scanning the key index, which is already in key order but also contains every other key of the store.
 */
const sortBatchesMax = 10;
/** The most operations and compares in a transaction that is applied within one event loop iteration. */
const shortTxnOpsMax = 1000;
/** The most key-values that a transaction may return if it is applied synchronously, without a memory limit. */
const shortTxnRecordsMax = 8;

/** Says whether a transaction is too large to apply synchronously, and must be applied in batches. */
export function isLongTxn(request: TxnRequest): boolean {
  return hasLongOps(request) || !returnsFewRecords(request, shortTxnRecordsMax);
}

/**
 * Says whether one operation of a transaction may touch many keys, or the transaction has too many operations,
 * including nested ones.
 */
export function hasLongOps(request: TxnRequest): boolean {
  return shortOpsLeft(request, shortTxnOpsMax, true) < 0;
}

/** Like `hasLongOps`, but considers only the work before the branches run, where only compares can read many keys. */
export function hasLongChecks(request: TxnRequest): boolean {
  return shortOpsLeft(request, shortTxnOpsMax, false) < 0;
}

/** Returns how many more operations a short transaction may have, or a negative number if the transaction is long. */
function shortOpsLeft({ compare, success, failure }: TxnRequest, opsMax: number, runsOps: boolean): number {
  let left = opsMax - compare.length - success.length - failure.length;
  if (left < 0 || compare.some(({ rangeEnd }) => rangeEnd.length > 0)) return -1;
  for (const ops of [success, failure]) {
    for (const { request } of ops) {
      if (request?.case === "requestTxn") left = shortOpsLeft(request.value, left, runsOps);
      else if (request?.case === "requestRange" || request?.case === "requestDeleteRange") {
        if (runsOps && request.value.rangeEnd.length > 0) return -1;
      }
      if (left < 0) return left;
    }
  }
  return left;
}

/** Tracks the memory of the records that one request keeps for its response. */
class ResponseMeter {
  readonly #isAwaited: () => boolean;
  #bytesLeft: number;

  constructor(isAwaited: () => boolean, bytesMax = Number.POSITIVE_INFINITY) {
    this.#isAwaited = isAwaited;
    this.#bytesLeft = bytesMax;
  }

  get isDropped(): boolean {
    return this.#bytesLeft < 0;
  }

  /** True while a client waits for the response and the response is within the limit. */
  get isWanted(): boolean {
    return !this.isDropped && this.#isAwaited();
  }

  add(bytes: number): void {
    this.#bytesLeft -= bytes;
  }

  /** Drops the response, and returns false, if `bytes` of temporary memory would exceed the rest of its memory limit. */
  readonly fits = (bytes: number): boolean => {
    if (bytes > this.#bytesLeft) this.add(bytes);
    return !this.isDropped;
  };
}

const droppedResponse: Applied = { case: "responseDropped" };

export class LongRequests {
  readonly #deps: LongRequestsDependencies;
  #yieldCount = 0;

  constructor(deps: LongRequestsDependencies) {
    this.#deps = deps;
  }

  /**
   * Deletes a range. `isAwaited` says whether a client of this member waits for the response. Otherwise no records are
   * read for it.
   */
  *deleteRange(request: DeleteRangeRequest, isAwaited: () => boolean): ApplySteps {
    const txn = this.#begin();
    const meter = new ResponseMeter(isAwaited, this.#deps.responseBytesMax);
    const value = yield* this.#delete(txn, 0, request, meter);
    countDeletes(this.#deps.metrics, 1);
    return this.#deps.commit(txn, meter.isDropped ? droppedResponse : { case: "deleteRange", value });
  }

  *txn(request: TxnRequest, isAwaited: () => boolean): ApplySteps {
    const { metrics, view, store, budget, commit } = this.#deps;
    const path = yield* choosePath(request, view, store, budget);
    if (typeof path === "string") return rejected(path);
    const ops = opsTaken(request, path);
    const txn = this.#begin();
    const meter = new ResponseMeter(isAwaited, this.#deps.responseBytesMax);
    const responses: OutgoingResponseOp[] = [];
    for (const [step, op] of ops.entries()) {
      if (step < txn.completedSteps) responses.push(emptyResponse);
      else responses.push(yield* this.#run(txn, step, op, meter));
    }
    countOps(metrics, ops);
    if (meter.isDropped) return commit(txn, droppedResponse);
    return commit(txn, { case: "txn", value: txnResponse(request, path, responses) });
  }

  /** Deletes the keys that are attached to a lease, in key order and as one revision, and then the lease. */
  *leaseRevoke(id: LeaseId, listsKeys: boolean): ApplySteps {
    const { lessor, metrics, commit } = this.#deps;
    if (!lessor.has(id)) return rejected("leaseNotFound");
    const keys = listsKeys ? this.#firstKeysOf(id) : undefined;
    const txn = this.#begin();
    const deleted = yield* this.#deleteKeysOf(txn, id);
    lessor.revoke(id);
    metrics.leasesRevoked.increment();
    countDeletes(metrics, deleted);
    if (keys === undefined) return commit(txn, { case: "leaseRevoke" });
    return commit(txn, { case: "leaseRevoke", revoked: { keys, count: deleted } });
  }

  /** Returns copies, because the store's pages may be reused before the revocation has finished. */
  #firstKeysOf(id: LeaseId): readonly Uint8Array[] {
    const { keys } = this.#deps.lessor.keysFrom(id, undefined, listedKeysMax);
    return keys.map((key) => new Uint8Array(key.subarray(0, listedKeyBytesMax)));
  }

  /** Returns the number of deleted keys. */
  *#deleteKeysOf(txn: WriteTxn, id: LeaseId): Steps<number> {
    const { lessor, budget } = this.#deps;
    for (let deleted = 0; ;) {
      const lowest = yield* this.#lowestKeysOf(txn, id);
      const keys = lowest.keys();
      if (lowest.count > sortBatchesMax * keys.length) {
        const deletion = txn.startDeleteRange({ key: emptyBytes, rangeEnd: allKeys }, [], (version) => {
          return version.lease === id && lessor.isAttached(id, recordKey(version.main, version.sub, false));
        });
        yield* runWithin(budget, deletion, () => this.#pause(txn, 0));
        return deleted + deletion.deleted;
      }
      for (const key of keys) {
        if (budget.isSpent) yield this.#pause(txn, 0);
        txn.deleteRange({ key, rangeEnd: emptyBytes });
        budget.spend(1);
      }
      deleted += keys.length;
      if (keys.length === lowest.count) return deleted;
    }
  }

  *#lowestKeysOf(txn: WriteTxn, id: LeaseId): Steps<LowestKeys> {
    const { lessor, budget } = this.#deps;
    const lowest = new LowestKeys({
      countMax: sortBatchFactor * budget.recordsMax,
      bytesMax: sortBatchBytesMax,
    });
    let start: Uint8Array | undefined;
    for (;;) {
      if (budget.isSpent) yield this.#pause(txn, 0);
      const { keys, next, isLast } = lessor.keysFrom(id, start, budget.slice.recordsMax);
      for (const key of keys) lowest.add(key);
      budget.spend(keys.length);
      if (isLast) return lowest;
      start = next;
    }
  }

  #begin(): WriteTxn {
    this.#yieldCount = 0;
    const txn = this.#deps.store.beginWrite();
    // A transaction that resumes after a crash does not know which keys it already changed, so any watcher may match.
    if (txn.isPartial) this.#deps.hub.touchAll();
    return txn;
  }

  *#run(txn: WriteTxn, step: number, op: RequestOp, meter: ResponseMeter): Steps<OutgoingResponseOp> {
    const { budget } = this.#deps;
    const { request } = op;
    if (request?.case === "requestDeleteRange" && request.value.rangeEnd.length > 0) {
      const value = yield* this.#delete(txn, step, request.value, meter);
      return { response: { case: "responseDeleteRange", value } };
    }
    if (request?.case === "requestRange") {
      if (!meter.isWanted) return emptyResponse;
      if (request.value.rangeEnd.length > 0) return yield* this.#range(txn, step, request.value, meter);
    }
    if (budget.isSpent) yield this.#pause(txn, step);
    const done = runSingleOp(op, txn);
    const bytes = opRecordsBytes(done);
    budget.spend(1, bytes);
    if (bytes > 0 && !meter.isWanted) return emptyResponse;
    meter.add(bytes);
    return done;
  }

  *#delete(
    txn: WriteTxn,
    step: number,
    request: DeleteRangeRequest,
    meter: ResponseMeter,
  ): Steps<OutgoingDeleteRangeResponse> {
    const previous: Uint8Array[] = [];
    const { key, rangeEnd, prevKv } = request;
    const deletion = txn.startDeleteRange({ key, rangeEnd, prevKv: prevKv && meter.isWanted }, previous);
    const metered = {
      get visitedCount() {
        return deletion.visitedCount;
      },
      get readBytes() {
        return deletion.readBytes;
      },
      step(limits: SliceLimits) {
        const countBefore = previous.length;
        const isDone = deletion.step(limits);
        meter.add(deletion.readBytes + (previous.length - countBefore) * recordOverheadBytes);
        if (meter.isDropped) previous.length = 0;
        return isDone;
      },
    };
    yield* runWithin(this.#deps.budget, metered, () => this.#pause(txn, step));
    return deleteRangeResponse(txn.revision, deletion.deleted, previous);
  }

  *#range(
    txn: WriteTxn,
    step: number,
    request: RangeRequest,
    meter: ResponseMeter,
  ): Steps<OutgoingResponseOp> {
    const job = txn.startRange(request);
    yield* runWithin(this.#deps.budget, meteredRange(job, meter.fits), () => this.#pause(txn, step));
    job.close();
    if (meter.isDropped) return emptyResponse;
    meter.add(job.heldBytes);
    return rangeOp(job.result());
  }

  /** Prepares to yield: stores the transaction's progress and, after a few yields, drops its buffered watch events. */
  #pause(txn: WriteTxn, steps: number): undefined {
    // Watchers are only notified of a request that creates a revision.
    if (txn.changes === 0) return;
    txn.pause(steps);
    if (++this.#yieldCount > bufferedTurnsMax || txn.isPartial) this.#deps.hub.touch(txn.takeEvents());
  }
}

/** A range end that means all keys from the start on. */
const allKeys = new Uint8Array(1);

/** A placeholder for a response that no client of this member waits for. */
const emptyResponse: OutgoingResponseOp = { response: undefined };
