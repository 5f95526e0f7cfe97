// The KV service. It validates every request, proposes writes, and passes reads to reads/.

import type { Applied } from "../core/apply/outcome.ts";
import { recordsBytes, returnsFewRecords, txnRecordsBytes } from "../core/apply/response-records.ts";
import { isReadOnly } from "../core/apply/txn.ts";
import type { Requester } from "../core/auth/requester.ts";
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  OutgoingDeleteRangeResponse,
  OutgoingPutResponse,
  OutgoingRangeResponse,
  OutgoingRangeStreamResponse,
  OutgoingTxnResponse,
  PutRequest,
  RangeRequest,
  ResponseHeader,
  SharedRangeResponse,
  TxnRequest,
} from "../wire/rpc.ts";
import type { Call, Reply } from "./call.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./kv-checks.ts";
import type { Admission } from "./limits/admission.ts";
import { checkQuota, putBytes, txnBytes } from "./limits/quota.ts";
import { opsOfDelete, opsOfTxn } from "./limits/response-size.ts";
import { SizeCheck } from "./limits/size-check.ts";
import { WriteGate, type WriteOperation } from "./limits/write-gate.ts";
import type { MemberApi } from "./member-api.ts";
import { needsPrecheck, precheck, withRevisionGuards } from "./mixed-txns.ts";
import { streamRange } from "./reads/range-stream.ts";
import { Reads } from "./reads/reads.ts";

type PutApplied = Extract<Applied, { readonly case: "put" }>;
type DeleteApplied = Extract<Applied, { readonly case: "deleteRange" }>;
type TxnApplied = Extract<Applied, { readonly case: "txn" }>;

export class KvService {
  readonly gate: WriteGate;
  readonly #api: MemberApi;
  readonly #reads: Reads;
  readonly #sizeCheck: SizeCheck;
  readonly #minorGc: () => void;
  /** The record count up to which a transaction's response always fits into memory and needs no size check. */
  readonly #smallTxnKeysMax: number;

  /** `minorGc` runs a minor garbage collection. */
  constructor(api: MemberApi, admission: Admission, minorGc: () => void) {
    this.#api = api;
    this.gate = new WriteGate(api, admission.queueBytesMax);
    this.#minorGc = minorGc;
    this.#sizeCheck = new SizeCheck(api, admission);
    const { poolBytes } = admission.budgets.objects.limits;
    this.#smallTxnKeysMax = Math.max(1, Math.floor(poolBytes / api.options.requestBytesMax));
    this.#reads = new Reads(api, admission, { minorGc, smallTxnKeysMax: this.#smallTxnKeysMax });
  }

  range(request: RangeRequest, call: Call, reply: Reply<OutgoingRangeResponse | SharedRangeResponse>): void {
    checkRange(request);
    this.#reads.range(request, call, reply);
  }

  /** Reads the first key for a health check. Rejects with the error that a client would get. */
  probe(options: { readonly isSerializable: boolean }): Promise<void> {
    return this.#reads.probe(options);
  }

  rangeStream(request: RangeRequest, call: Call): AsyncGenerator<OutgoingRangeStreamResponse> {
    return streamRange(this.#api, {
      request,
      call,
      reads: this.#reads,
      minorGc: this.#minorGc,
    });
  }

  put(request: PutRequest, call: Call, reply: Reply<OutgoingPutResponse>): void {
    this.#write({ put: request }, call, reply, this.#put);
  }

  txn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    this.#write({ txn: request }, call, reply, this.#txn);
  }

  /**
   * Checks a write in etcd's order: the backend quota, the request itself, and in `run` the user. Before `run`, the gate
   * lets it wait for space and checks the prefix quotas. This is the hot path: it uses `bind`, because a closure would
   * allocate a context also for the writes that skip the gate.
   */
  #write<Operation extends WriteOperation, Response>(
    operation: Operation,
    call: Call,
    reply: Reply<Response>,
    run: (this: KvService, operation: Operation, call: Call, reply: Reply<Response>) => void,
  ): void {
    const bytes = "put" in operation ? putBytes(operation.put) : txnBytes(operation.txn);
    const fits = checkQuota(this.#api, bytes);
    if ("put" in operation) checkPut(operation.put);
    else checkTxn(operation.txn, this.#api.options.txnOpsMax);
    const skipsGate = bytes === 0 || (fits && this.#api.replica.store.prefixes.table === undefined);
    if (skipsGate) run.call(this, operation, call, reply);
    else this.gate.admit({ operation, bytes, call, reply, run: run.bind(this, operation, call) });
  }

  #put(operation: { put: PutRequest }, call: Call, reply: Reply<OutgoingPutResponse>): void {
    this.#api.proposeAndReply(operation, "put", this.#api.callers.userOf(call), call, reply, putResponse);
  }

  /** A deletion adds no data, so no quota applies to it. */
  deleteRange(request: DeleteRangeRequest, call: Call, reply: Reply<OutgoingDeleteRangeResponse>): void {
    checkDeleteRange(request);
    const who = this.#api.callers.userOf(call);
    const ops = request.rangeEnd.length > 0 ? opsOfDelete(request) : [];
    const operation = { deleteRange: request };
    const propose = (to: typeof reply): void =>
      this.#api.proposeAndReply(operation, "deleteRange", who, call, to, deleteRangeResponse);
    if (ops.length === 0) propose(reply);
    else this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: deletedBytes }, reply);
  }

  #txn({ txn: request }: { txn: TxnRequest }, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    if (isReadOnly(request)) {
      this.#reads.txn(request, call, reply);
      return;
    }
    const who = this.#api.callers.userOf(call);
    if (!needsPrecheck(this.#api, request, who)) this.#proposeTxn(request, who, call, reply);
    else {
      precheck(this.#api, request, who, call)
        .then(() => this.#proposeTxn(request, who, call, reply))
        .catch((error: unknown) => reply.fail(error));
    }
  }

  #proposeTxn(request: TxnRequest, who: Requester, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    const operation = { txn: withRevisionGuards(request) };
    const respond = operation.txn === request ? txnResponse : txnResponseWithoutGuard(request);
    const propose = (to: typeof reply): void =>
      this.#api.proposeAndReply(operation, "txn", who, call, to, respond);
    if (returnsFewRecords(request, this.#smallTxnKeysMax)) propose(reply);
    else {
      const ops = opsOfTxn(request);
      this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: txnRecordsBytes }, reply);
    }
  }

  async compact(request: CompactionRequest, call: Call): Promise<CompactionResponse> {
    const who = this.#api.callers.userOf(call);
    const { revision } = await this.#api.propose({ compaction: request }, "compaction", who, call);
    const header = this.#api.header(revision);
    if (request.physical) await this.#api.finishCompaction(request.revision, call);
    return { header };
  }
}

function putResponse(header: ResponseHeader, { value }: PutApplied): OutgoingPutResponse {
  return { header, prevKv: value.prevKv };
}

function deleteRangeResponse(header: ResponseHeader, { value }: DeleteApplied): OutgoingDeleteRangeResponse {
  return { header, deleted: value.deleted, prevKvs: value.prevKvs };
}

function deletedBytes({ prevKvs }: OutgoingDeleteRangeResponse): number {
  return recordsBytes(prevKvs);
}

function txnResponse(header: ResponseHeader, { value }: TxnApplied): OutgoingTxnResponse {
  return { header, succeeded: value.succeeded, responses: value.responses };
}

function txnResponseWithoutGuard({ success, failure }: TxnRequest): typeof txnResponse {
  return (header, { value: { succeeded, responses } }) => ({
    header,
    succeeded,
    responses: responses.slice(0, (succeeded ? success : failure).length),
  });
}
