// Serves keys and values. Requests are checked before they are proposed. Long ranges are read in slices, so that
// heartbeats are sent on time.

import { type ReadTxnOutcome, readLongTxn } from "../core/apply/long-reads.ts";
import { isLongTxn } from "../core/apply/long-requests.ts";
import type { Applied } from "../core/apply/outcome.ts";
import { isReadOnly, isSerializable, rangeResponse } from "../core/apply/txn.ts";
import type { Requester } from "../core/auth/requester.ts";
import type { RangeAnswer, RevisionFailure } from "../core/mvcc/range.ts";
import type { RangeStreamJob } from "../core/mvcc/range-stream.ts";
import type { ReadOutcome } from "../core/replica/read-barrier.ts";
import { must } from "../lib/assert.ts";
import { codecs } from "../wire/codecs.ts";
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  type OutgoingDeleteRangeResponse,
  type OutgoingPutResponse,
  type OutgoingRangeResponse,
  type OutgoingRangeStreamResponse,
  type OutgoingTxnResponse,
  type PutRequest,
  type RangeRequest,
  type ResponseHeader,
  type SharedRangeResponse,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "../wire/rpc.ts";
import { type AnswerMemories, type AnswerMemory, NoRoom } from "./answer-memory.ts";
import { answersFewKeys, rangesOfDelete, rangesOfTxn } from "./answer-size.ts";
import type { Answer, Call } from "./call.ts";
import { ApiError, apiError } from "./errors.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./kv-checks.ts";
import { type LongRange, LongRanges } from "./long-ranges.ts";
import { type MemberApi, readSlice } from "./member-api.ts";
import { checkQuota, putBytes, txnBytes } from "./quota.ts";
import { SizeCheck } from "./size-check.ts";
import { SlowReads } from "./slow-reads.ts";
import { WaitingForRoom } from "./waiting-for-room.ts";

type PutApplied = Extract<Applied, { readonly case: "put" }>;
type DeleteApplied = Extract<Applied, { readonly case: "deleteRange" }>;
type TxnApplied = Extract<Applied, { readonly case: "txn" }>;

/** A range that is being answered. */
interface Read {
  readonly request: RangeRequest;
  readonly call: Call;
  readonly answer: Answer<OutgoingRangeResponse | SharedRangeResponse>;
  /** When it arrived. What it waits for its barrier counts. */
  readonly startedMs: number;
}

const passed: ReadOutcome = { ok: true };

const firstKey = codecs.RangeRequest.create({ key: Uint8Array.of(0), limit: 1, keysOnly: true });

/** After this many streamed bytes, the garbage that they left is collected. */
const garbageBytesMax = 4 * 1024 * 1024;

/**
 * An open RangeStream keeps compactions from removing records, so a client that takes nothing for this long is cut off.
 */
const stallSeconds = 60;

export class KvService {
  readonly #api: MemberApi;
  readonly #longRanges: LongRanges;
  readonly #waiting: WaitingForRoom;
  readonly #sizeCheck: SizeCheck;
  /** What transactions read is kept as objects until it is encoded. */
  readonly #objects: AnswerMemory;
  readonly #collectYoungGarbage: () => void;
  readonly #slowReads: SlowReads;
  /** The most records in the response to a transaction that fit into memory, however large they are. */
  readonly #keysUnchecked: number;

  /** `collectYoungGarbage` frees memory that was allocated recently and is no longer used. */
  constructor(api: MemberApi, memories: AnswerMemories, collectYoungGarbage: () => void) {
    this.#api = api;
    this.#objects = memories.objects;
    this.#longRanges = new LongRanges(api, memories);
    this.#waiting = new WaitingForRoom(api.options.clock, memories);
    this.#sizeCheck = new SizeCheck(api, memories.objects, this.#waiting);
    this.#collectYoungGarbage = collectYoungGarbage;
    this.#slowReads = new SlowReads(api.options);
    this.#keysUnchecked = Math.max(1, Math.floor(memories.objects.bytesMax / api.options.requestBytesMax));
  }

  range(
    request: RangeRequest,
    call: Call,
    answer: Answer<OutgoingRangeResponse | SharedRangeResponse>,
  ): void {
    checkRange(request);
    const read = { request, call, answer, startedMs: this.#api.options.clock.nowMs() };
    if (request.serializable) this.#range(read, passed);
    else this.#api.replica.readBarrier((barrier) => this.#range(read, barrier));
  }

  /**
   * Reads the first key for a health check, whoever asks. Rejects with the error that a client would get. A linearizable
   * one also waits for the log, as every such read of etcd does: a member whose disk hangs must not count as healthy.
   */
  async probe({ isSerializable }: { readonly isSerializable: boolean }): Promise<void> {
    const startedMs = this.#api.options.clock.nowMs();
    try {
      if (!isSerializable) await Promise.all([this.#api.readBarrier(), this.#api.logSynced()]);
      const found = this.#readOne(firstKey);
      if (this.#slowReads.isSlow(startedMs)) {
        const response = rangeResponse(this.#api.header(found.revision), found);
        this.#slowReads.logRange(firstKey, startedMs, { response });
      }
    } catch (error) {
      if (this.#slowReads.isSlow(startedMs)) this.#slowReads.logRange(firstKey, startedMs, { error });
      throw error;
    }
  }

  async *rangeStream(request: RangeRequest, call: Call): AsyncGenerator<OutgoingRangeStreamResponse> {
    checkRange(request);
    if (request.sortOrder !== SortOrder.NONE || request.sortTarget !== SortTarget.KEY) {
      throw new ApiError("Unimplemented", "RangeStream does not support custom sort orders");
    }
    if (hasRevisionFilter(request)) {
      throw new ApiError("Unimplemented", "RangeStream does not support revision filters");
    }
    if (!request.serializable) await this.#api.readBarrier();
    const { callers } = this.#api;
    const who = callers.require({ range: request }, call);
    const { store } = this.#api.replica;
    const started = store.startRangeStream(request, this.#api.options.requestBytesMax);
    if (!started.ok) throw revisionError(started);
    const { job } = started;
    const checkStore = this.#api.storeCheck();
    try {
      let garbageBytes = 0;
      while (!job.isDone && !call.isCancelled) {
        const chunk = await this.#nextChunk(job, checkStore);
        callers.requireUnchanged(who);
        garbageBytes += chunkBytes(chunk);
        const timer = this.#api.options.clock.after(stallSeconds * 1000, () => call.abort(stalled()));
        try {
          yield chunk;
        } finally {
          timer.cancel();
        }
        // Chunks are stored outside of the heap, where V8 lets tens of megabytes of garbage pile up. Between two chunks
        // almost nothing is in use, so a collection here takes a fraction of a millisecond and keeps the memory flat.
        if (garbageBytes < garbageBytesMax) continue;
        garbageBytes = 0;
        this.#collectYoungGarbage();
      }
    } finally {
      job.close();
    }
  }

  put(request: PutRequest, call: Call, answer: Answer<OutgoingPutResponse>): void {
    checkQuota(this.#api, putBytes(request));
    checkPut(request);
    this.#api.proposeFor({ put: request }, "put", this.#api.callers.whoIs(call), answer, putResponse);
  }

  deleteRange(request: DeleteRangeRequest, call: Call, answer: Answer<OutgoingDeleteRangeResponse>): void {
    checkDeleteRange(request);
    const who = this.#api.callers.whoIs(call);
    const ranges = request.rangeEnd.length > 0 ? rangesOfDelete(request) : [];
    const operation = { deleteRange: request };
    const propose = (held: typeof answer): void =>
      this.#api.proposeFor(operation, "deleteRange", who, held, deleteRangeResponse);
    if (ranges.length === 0) propose(answer);
    else this.#sizeCheck.run({ request: operation, ranges, call, propose }, answer);
  }

  txn(request: TxnRequest, call: Call, answer: Answer<OutgoingTxnResponse>): void {
    checkQuota(this.#api, txnBytes(request));
    checkTxn(request, this.#api.options.txnOpsMax);
    if (!isReadOnly(request)) {
      const who = this.#api.callers.whoIs(call);
      const ranges = answersFewKeys(request, this.#keysUnchecked) ? [] : rangesOfTxn(request);
      const operation = { txn: request };
      const propose = (held: typeof answer): void =>
        this.#api.proposeFor(operation, "txn", who, held, txnResponse);
      if (ranges.length === 0) propose(answer);
      else this.#sizeCheck.run({ request: operation, ranges, call, propose }, answer);
      return;
    }
    const read = this.#timedTxn(request, answer);
    if (isSerializable(request)) this.#readTxn(request, call, read);
    else this.#api.afterBarrier(read, () => this.#readTxn(request, call, read));
  }

  /** Whether the transaction changes nothing. */
  isRead(request: TxnRequest): boolean {
    return isReadOnly(request);
  }

  /** Returns an answer that logs the transaction if it comes late. */
  #timedTxn(request: TxnRequest, answer: Answer<OutgoingTxnResponse>): Answer<OutgoingTxnResponse> {
    const startedMs = this.#api.options.clock.nowMs();
    const slowReads = this.#slowReads;
    return {
      succeed(response, release) {
        if (slowReads.isSlow(startedMs)) slowReads.logTxn(request, startedMs, { response });
        answer.succeed(response, release);
      },
      fail(error) {
        if (slowReads.isSlow(startedMs)) slowReads.logTxn(request, startedMs, { error });
        answer.fail(error);
      },
    };
  }

  async compact(request: CompactionRequest, call: Call): Promise<CompactionResponse> {
    const who = this.#api.callers.whoIs(call);
    const { revision } = await this.#api.propose({ compaction: request }, "compaction", who);
    const header = this.#api.header(revision);
    if (request.physical) {
      const { replica } = this.#api;
      await new Promise<void>((done) => replica.store.compaction.whenFinished(request.revision, done));
      await new Promise<void>((done) => replica.flush(done));
    }
    return { header };
  }

  async #readLongTxn(
    request: TxnRequest,
    { call, who }: { readonly call: Call; readonly who: Requester },
    answer: Answer<OutgoingTxnResponse>,
  ): Promise<void> {
    const header = this.#api.header(this.#api.currentRevision);
    const view = this.#api.replica.store.openView();
    const share = this.#objects.open();
    const { metrics } = this.#api.options;
    const reading = readLongTxn(request, { view, metrics, hold: share.hold });
    let outcome: ReadTxnOutcome | undefined;
    const step = (): boolean => {
      const { done, value } = reading.next();
      if (done === true) outcome = value;
      return done === true;
    };
    try {
      await this.#api.inSlices(step, call);
      this.#api.callers.requireUnchanged(who);
      if (outcome?.ok !== true) throw apiError(must(outcome, "the last slice has the outcome").refusal);
      const { succeeded, responses } = outcome.value;
      answer.succeed({ header, succeeded, responses }, share.release);
    } catch (error) {
      share.release();
      answer.fail(error);
    } finally {
      view.close();
    }
  }

  #readTxn(request: TxnRequest, call: Call, answer: Answer<OutgoingTxnResponse>): void {
    const { callers } = this.#api;
    if (isLongTxn(request) || !answersFewKeys(request, this.#keysUnchecked)) {
      const attempt = (attempted: Answer<OutgoingTxnResponse>): void => {
        const who = callers.require({ txn: request }, call);
        void this.#readLongTxn(request, { call, who }, attempted);
      };
      this.#waiting.run(
        { call, attempt, requestBytes: () => codecs.TxnRequest.encode(request).length },
        answer,
      );
      return;
    }
    callers.require({ txn: request }, call);
    const header = this.#api.header(this.#api.currentRevision);
    const outcome = this.#api.replica.applier.readTxn(request);
    if (!outcome.ok) throw apiError(outcome.refusal);
    const { succeeded, responses } = outcome.value;
    answer.succeed({ header, succeeded, responses });
  }

  /** Answers a range once its barrier has ended. */
  #range(read: Read, barrier: ReadOutcome): void {
    try {
      if (!barrier.ok) throw apiError(barrier.reason);
      const { request, call } = read;
      if (request.rangeEnd.length === 0) {
        this.#api.callers.require({ range: request }, call);
        this.#answerRange(read, this.#readOne(request));
      } else this.#readWithRoom(read);
    } catch (error) {
      this.#failRange(read, error);
    }
  }

  #readWithRoom(read: Read): void {
    const { request, call } = read;
    const attempt = (answer: Read["answer"]): void => {
      const attempted = { ...read, answer };
      try {
        this.#readSeveral(attempted, this.#api.callers.require({ range: request }, call));
      } catch (error) {
        this.#failRange(attempted, error);
      }
    };
    this.#waiting.run(
      { call, attempt, requestBytes: () => codecs.RangeRequest.encode(request).length },
      read.answer,
    );
  }

  /** Reads one key at once. Throws an ApiError when the revision cannot be read. */
  #readOne(request: RangeRequest): RangeAnswer {
    const startedMs = this.#api.options.clock.nowMs();
    const outcome = this.#api.replica.store.range(request);
    this.#measureRange(startedMs, outcome.ok);
    if (!outcome.ok) throw revisionError(outcome);
    return outcome;
  }

  /** Reads a range. What is more than one slice is read together with all who ask for the same. */
  #readSeveral(read: Read, who: Requester): void {
    const { request } = read;
    const startedMs = this.#api.options.clock.nowMs();
    const started = this.#api.replica.store.startRange(request);
    if (!started.ok) {
      this.#measureRange(startedMs, false);
      throw revisionError(started);
    }
    const { job } = started;
    const same = this.#longRanges.find(request, job.revision);
    if (same !== undefined) {
      job.close();
      this.#answerFrom(same, read, who);
      return;
    }
    try {
      if (job.step(this.#longRanges.firstSlice)) {
        this.#measureRange(startedMs, true);
        this.#answerRange(read, job.answer());
      }
    } catch (error) {
      job.close();
      throw error;
    }
    if (!job.isDone) this.#answerFrom(this.#longRanges.read(job, request), read, who);
  }

  #answerRange({ request, answer, startedMs }: Read, found: RangeAnswer): void {
    const response = rangeResponse(this.#api.header(found.revision), found);
    if (this.#slowReads.isSlow(startedMs)) this.#slowReads.logRange(request, startedMs, { response });
    answer.succeed(response);
  }

  #failRange({ request, answer, startedMs }: Read, error: unknown): void {
    if (this.#slowReads.isSlow(startedMs)) this.#slowReads.logRange(request, startedMs, { error });
    answer.fail(error);
  }

  #answerFrom(range: LongRange, read: Read, who: Requester): void {
    const startedMs = this.#api.options.clock.nowMs();
    const revision = this.#api.currentRevision;
    range.join(read.call, {
      succeed: (shared, leave) => {
        try {
          this.#api.callers.requireUnchanged(who);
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
        read.answer.succeed(response, leave);
      },
      fail: (error) => {
        if (error instanceof NoRoom) {
          // The range is read again, and is measured and logged then.
          read.answer.fail(error);
          return;
        }
        this.#measureRange(startedMs, false);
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

  async #nextChunk(job: RangeStreamJob, checkStore: () => void): Promise<OutgoingRangeStreamResponse> {
    checkStore();
    let progress = job.step(readSlice);
    while (progress.kind === "working") {
      await this.#api.givingWay();
      checkStore();
      progress = job.step(readSlice);
    }
    const { kvs, end } = progress.chunk;
    if (end === undefined) {
      return { rangeResponse: { header: undefined, kvs, more: false, count: 0 } };
    }
    const { revision, count, more } = end;
    return { rangeResponse: { header: this.#api.header(revision), kvs, more, count } };
  }
}

function putResponse(header: ResponseHeader, { value }: PutApplied): OutgoingPutResponse {
  return { header, prevKv: value.prevKv };
}

function deleteRangeResponse(header: ResponseHeader, { value }: DeleteApplied): OutgoingDeleteRangeResponse {
  return { header, deleted: value.deleted, prevKvs: value.prevKvs };
}

function txnResponse(header: ResponseHeader, { value }: TxnApplied): OutgoingTxnResponse {
  return { header, succeeded: value.succeeded, responses: value.responses };
}

function stalled(): ApiError {
  return new ApiError("Aborted", `etcdserver: the client took nothing of the range for ${stallSeconds}s`);
}

function chunkBytes({ rangeResponse: part }: OutgoingRangeStreamResponse): number {
  if (part === undefined || part instanceof Uint8Array) return part?.length ?? 0;
  return part.kvs.reduce((bytes, kv) => bytes + (kv instanceof Uint8Array ? kv.length : 0), 0);
}

/** Returns the error for a request whose revision cannot be read. */
export function revisionError({ reason }: RevisionFailure): ApiError {
  return apiError(reason === "compacted" ? "compacted" : "futureRevision");
}

function hasRevisionFilter(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}
