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
import { WriteGate } from "./limits/write-gate.ts";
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
    const bytes = putBytes(request);
    const isGated = this.gate.isNeeded;
    if (!isGated) checkQuota(this.#api, bytes);
    checkPut(request);
    if (!isGated) this.#put(request, call, reply);
    else {
      const run = (to: typeof reply): void => this.#put(request, call, to);
      this.gate.admit({ operation: { put: request }, bytes, call, reply, run });
    }
  }

  #put(request: PutRequest, call: Call, reply: Reply<OutgoingPutResponse>): void {
    this.#api.proposeAndReply({ put: request }, "put", this.#api.callers.userOf(call), reply, putResponse);
  }

  deleteRange(request: DeleteRangeRequest, call: Call, reply: Reply<OutgoingDeleteRangeResponse>): void {
    checkDeleteRange(request);
    const who = this.#api.callers.userOf(call);
    const ops = request.rangeEnd.length > 0 ? opsOfDelete(request) : [];
    const operation = { deleteRange: request };
    const propose = (to: typeof reply): void =>
      this.#api.proposeAndReply(operation, "deleteRange", who, to, deleteRangeResponse);
    if (ops.length === 0) propose(reply);
    else this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: deletedBytes }, reply);
  }

  txn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
    const bytes = txnBytes(request);
    const isGated = bytes > 0 && this.gate.isNeeded;
    if (!isGated) checkQuota(this.#api, bytes);
    checkTxn(request, this.#api.options.txnOpsMax);
    if (!isGated) this.#txn(request, call, reply);
    else {
      const run = (to: typeof reply): void => this.#txn(request, call, to);
      this.gate.admit({ operation: { txn: request }, bytes, call, reply, run });
    }
  }

  #txn(request: TxnRequest, call: Call, reply: Reply<OutgoingTxnResponse>): void {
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
    const propose = (to: typeof reply): void => this.#api.proposeAndReply(operation, "txn", who, to, respond);
    if (returnsFewRecords(request, this.#smallTxnKeysMax)) propose(reply);
    else {
      const ops = opsOfTxn(request);
      this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: txnRecordsBytes }, reply);
    }
  }

  async compact(request: CompactionRequest, call: Call): Promise<CompactionResponse> {
    const who = this.#api.callers.userOf(call);
    const { revision } = await this.#api.propose({ compaction: request }, "compaction", who);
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
