// Serves validated ranges and read-only transactions. A read passes the read barrier (unless it is serializable), the
// permission check and admission control, in that order. Long reads run in slices, so that heartbeats are sent on time.
// This file is tested through the KV service.

import { hasLongOps } from "../../core/apply/long-requests.ts";
import { recordsBytes, returnsFewRecords, txnRecordsBytes } from "../../core/apply/response-records.ts";
import { readLongTxn } from "../../core/apply/sliced-txn.ts";
import { isSerializable, rangeResponse } from "../../core/apply/txn.ts";
import type { Requester } from "../../core/auth/requester.ts";
import type { RangeResult } from "../../core/mvcc/range/range.ts";
import type { ReadOutcome } from "../../core/replica/read-barrier.ts";
import { must } from "../../lib/assert.ts";
import { GeneratorJob } from "../../lib/job.ts";
import { codecs } from "../../wire/codecs.ts";
import type {
  OutgoingRangeResponse,
  OutgoingTxnResponse,
  RangeRequest,
  SharedRangeResponse,
  TxnRequest,
} from "../../wire/rpc.ts";
import type { Call, Reply } from "../call.ts";
import { apiError, revisionError } from "../errors.ts";
import type { Admission, RetryableRequest } from "../limits/admission.ts";
import { OverBudget } from "../limits/response-budget.ts";
import type { MemberApi } from "../member-api.ts";
import { type LongRange, LongRanges } from "./long-ranges.ts";
import { SlowReads } from "./slow-reads.ts";

/** A Range request in progress. */
interface Read {
  readonly request: RangeRequest;
  readonly call: Call;
  readonly reply: Reply<OutgoingRangeResponse | SharedRangeResponse>;
  /** The arrival time of the request, so that its logged duration includes the wait for ReadIndex. */
  readonly startedMs: number;
}

const noBarrier: ReadOutcome = { ok: true };

const firstKeyRequest = codecs.RangeRequest.create({ key: Uint8Array.of(0), limit: 1, keysOnly: true });

/** A minor GC runs each time responses of this total size have been discarded for exceeding the memory budget. */
const garbageBytesMax = 4 * 1024 * 1024;

interface ReadsOptions {
  readonly minorGc: () => void;
  /** The record count up to which a transaction's response always fits into memory and needs no size check. */
  readonly smallTxnKeysMax: number;
}

export class Reads {
  readonly #api: MemberApi;
  readonly #admission: Admission;
  readonly #options: ReadsOptions;
  readonly #longRanges: LongRanges;
  readonly #slowReads: SlowReads;
  /** The total size of the responses that were discarded for exceeding the memory budget, since the last minor GC. */
  #droppedBytes = 0;

  constructor(api: MemberApi, admission: Admission, options: ReadsOptions) {
    this.#api = api;
    this.#admission = admission;
    this.#options = options;
    this.#longRanges = new LongRanges(api, admission);
    this.#slowReads = new SlowReads(api.options);
  }

  range(request: RangeRequest, call: Call, reply: Reply<OutgoingRangeResponse | SharedRangeResponse>): void {
    const startedMs = this.#api.options.clock.nowMs();
    const read = { request, call, reply: this.#api.timedRead("Range", reply), startedMs };
    if (request.serializable) this.#range(read, noBarrier);
    else this.#api.replica.readBarrier((barrier) => this.#range(read, barrier));
  }

  /**
   * Reads the first key for a health check, without a permission check. Rejects with the error that a client would get.
   * A linearizable read also waits for the pending writes. Reads need no disk here, unlike in etcd, and a member must not
   * count as healthy while its own disk or those of a majority hang.
   */
  async probe({ isSerializable }: { readonly isSerializable: boolean }): Promise<void> {
    const startedMs = this.#api.options.clock.nowMs();
    try {
      if (this.#isStoreHung) throw apiError("timeout");
      if (!isSerializable) await Promise.all([this.#api.readBarrier(), this.#api.entriesFinished()]);
      const found = this.#readSingleKey(firstKeyRequest);
      if (this.#slowReads.isSlow(startedMs)) {
        const response = rangeResponse(this.#api.header(found.revision), found);
        this.#slowReads.logRange(firstKeyRequest, startedMs, { response });
      }
    } catch (error) {
      if (this.#slowReads.isSlow(startedMs)) this.#slowReads.logRange(firstKeyRequest, startedMs, { error });
      throw error;
    }
  }

  /** In etcd, even a serializable read times out behind a hung backend commit. No peer can cause this. */
  get #isStoreHung(): boolean {
    const { stalls, requestTimeoutMs } = this.#api.replica;
    return stalls.isApplyStalled && stalls.stalledMs("store") >= requestTimeoutMs;
  }

  /** Serves a read-only transaction. */
  txn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    const read = this.#timedTxn(request, this.#api.timedRead("ReadonlyTxn", reply));
    if (isSerializable(request)) this.#readTxn(request, call, read);
    else this.#api.afterBarrier(read, () => this.#readTxn(request, call, read));
  }

  /** Wraps the reply so that it logs the transaction if it is slow. */
  #timedTxn(request: TxnRequest, reply: Reply<OutgoingTxnResponse>): Reply<OutgoingTxnResponse> {
    const startedMs = this.#api.options.clock.nowMs();
    const slowReads = this.#slowReads;
    return {
      succeed(response, release) {
        if (slowReads.isSlow(startedMs)) slowReads.logTxn(request, startedMs, { response });
        reply.succeed(response, release);
      },
      fail(error) {
        if (slowReads.isSlow(startedMs)) slowReads.logTxn(request, startedMs, { error });
        reply.fail(error);
      },
    };
  }

  async #readLongTxn(
    request: TxnRequest,
    { call, who }: { readonly call: Call; readonly who: Requester },
    reply: Reply<OutgoingTxnResponse>,
  ): Promise<void> {
    const header = this.#api.header(this.#api.currentRevision);
    const view = this.#api.replica.store.openView();
    const reservation = this.#admission.reserve("objects", [call]);
    const { metrics } = this.#api.options;
    const job = new GeneratorJob(readLongTxn(request, { view, metrics, hold: reservation.resize }));
    try {
      await this.#api.run(job, call);
      this.#api.callers.requireSameAuthRevision(who);
      const outcome = must(job.result, "a finished transaction has an outcome");
      if (!outcome.ok) throw apiError(outcome.rejection);
      const { succeeded, responses } = outcome.value;
      const release = this.#admission.track(call, reservation.bytes, reservation.release);
      reply.succeed({ header, succeeded, responses }, release);
    } catch (error) {
      reservation.release();
      reply.fail(error);
    }
  }

  #readTxn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    const isLong = hasLongOps(request) || !returnsFewRecords(request, this.#options.smallTxnKeysMax);
    const attempt = (attempted: Reply<OutgoingTxnResponse>): void => {
      const who = this.#api.callers.require({ txn: request }, call);
      if (isLong) void this.#readLongTxn(request, { call, who }, attempted);
      else this.#readShortTxn(request, call, attempted);
    };
    const requestBytes = (): number => codecs.TxnRequest.encode(request).length;
    this.#admission.run({ call, attempt, requestBytes }, reply);
  }

  #readShortTxn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    const header = this.#api.header(this.#api.currentRevision);
    const outcome = this.#api.replica.applier.readTxn(request);
    if (!outcome.ok) throw apiError(outcome.rejection);
    const { succeeded, responses } = outcome.value;
    const release = this.#admitResponse(call, txnRecordsBytes(outcome.value));
    reply.succeed({ header, succeeded, responses }, release);
  }

  /** Serves a range after ReadIndex. Single-key reads are the hot path, so they allocate no closure unless queued. */
  #range(read: Read, barrier: ReadOutcome): void {
    try {
      if (!barrier.ok) throw apiError(barrier.reason);
      if (read.request.rangeEnd.length === 0) this.#attemptRange(read);
      else this.#admission.run(this.#retryable(read), read.reply);
    } catch (error) {
      if (error instanceof OverBudget) this.#admission.enqueue(this.#retryable(read), read.reply, error.fits);
      else this.#failRange(read, error);
    }
  }

  #retryable(read: Read): RetryableRequest<OutgoingRangeResponse | SharedRangeResponse> {
    const attempt = (reply: Read["reply"]): void => {
      const attempted = { ...read, reply };
      try {
        this.#attemptRange(attempted);
      } catch (error) {
        this.#failRange(attempted, error);
      }
    };
    return { call: read.call, attempt, requestBytes: () => codecs.RangeRequest.encode(read.request).length };
  }

  #attemptRange(read: Read): void {
    const { request, call } = read;
    const who = this.#api.callers.require({ range: request }, call);
    if (request.rangeEnd.length === 0) this.#respond(read, this.#readSingleKey(request));
    else this.#readKeyRange(read, who);
  }

  /** Reads one key synchronously. Throws an ApiError when the revision cannot be read. */
  #readSingleKey(request: RangeRequest): RangeResult {
    const startedMs = this.#api.options.clock.nowMs();
    const outcome = this.#api.replica.store.range(request);
    this.#measureRange(startedMs, outcome.ok);
    if (!outcome.ok) throw revisionError(outcome);
    return outcome;
  }

  /** Reads a range of keys. If it takes more than one batch, identical requests share the response. */
  #readKeyRange(read: Read, who: Requester): void {
    const { request } = read;
    const startedMs = this.#api.options.clock.nowMs();
    const started = this.#api.replica.store.startRange(request);
    if (!started.ok) {
      this.#measureRange(startedMs, false);
      throw revisionError(started);
    }
    const { job } = started;
    const sharedRange = this.#longRanges.find(request, job.oldestRevision);
    if (sharedRange === undefined && job.step(this.#longRanges.firstSlice)) {
      this.#measureRange(startedMs, true);
      this.#respond(read, job.result());
    } else this.#respondShared(sharedRange ?? this.#longRanges.read(job, request), read, who);
  }

  /** Reserves memory for a response. Rejected responses trigger minor GCs, because V8 would free them too late. */
  #admitResponse(call: Call, bytes: number): (() => void) | undefined {
    try {
      return this.#admission.admitResponse(call, bytes);
    } catch (error) {
      this.#droppedBytes += bytes;
      if (this.#droppedBytes >= garbageBytesMax) {
        this.#droppedBytes = 0;
        this.#options.minorGc();
      }
      throw error;
    }
  }

  /** Sends a range response. Throws OverBudget if the request has to wait for memory. */
  #respond({ request, call, reply, startedMs }: Read, found: RangeResult): void {
    const release = this.#admitResponse(call, recordsBytes(found.kvs));
    const response = rangeResponse(this.#api.header(found.revision), found);
    if (this.#slowReads.isSlow(startedMs)) this.#slowReads.logRange(request, startedMs, { response });
    reply.succeed(response, release);
  }

  #failRange({ request, reply, startedMs }: Read, error: unknown): void {
    // A request that is queued for memory is retried, and is logged after the retry.
    if (!(error instanceof OverBudget) && this.#slowReads.isSlow(startedMs)) {
      this.#slowReads.logRange(request, startedMs, { error });
    }
    reply.fail(error);
  }

  #respondShared(range: LongRange, read: Read, who: Requester): void {
    const startedMs = this.#api.options.clock.nowMs();
    const revision = this.#api.currentRevision;
    range.join(read.call, {
      succeed: (shared, leave) => {
        try {
          this.#api.callers.requireSameAuthRevision(who);
        } catch (error) {
          leave();
          this.#failRange(read, error);
          return;
        }
        this.#measureRange(startedMs, true);
        const response = { header: this.#api.header(revision), shared };
        if (this.#slowReads.isSlow(read.startedMs)) {
          this.#slowReads.logRange(read.request, read.startedMs, { response });
        }
        read.reply.succeed(response, this.#admission.track(read.call, shared.size, leave));
      },
      fail: (error) => {
        if (!(error instanceof OverBudget)) this.#measureRange(startedMs, false);
        this.#failRange(read, error);
      },
    });
  }

  #measureRange(startedMs: number, isOk: boolean): void {
    const { clock, metrics } = this.#api.options;
    const seconds = (clock.nowMs() - startedMs) / 1000;
    metrics.ranges.increment();
    (isOk ? metrics.rangeSeconds : metrics.failedRangeSeconds).observe(seconds);
  }
}
