// Serves keys and values. It checks every request, proposes writes, and passes reads to reads/.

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
import type { Answer, Call } from "./call.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "./kv-checks.ts";
import type { Admission } from "./limits/admission.ts";
import { checkQuota, putBytes, txnBytes } from "./limits/quota.ts";
import { opsOfDelete, opsOfTxn } from "./limits/response-size.ts";
import { SizeCheck } from "./limits/size-check.ts";
import type { MemberApi } from "./member-api.ts";
import { checkNow, isDoubtful, withRevisionGuards } from "./mixed-txns.ts";
import { streamRange } from "./reads/range-stream.ts";
import { Reads } from "./reads/reads.ts";

type PutApplied = Extract<Applied, { readonly case: "put" }>;
type DeleteApplied = Extract<Applied, { readonly case: "deleteRange" }>;
type TxnApplied = Extract<Applied, { readonly case: "txn" }>;

export class KvService {
  readonly #api: MemberApi;
  readonly #reads: Reads;
  readonly #sizeCheck: SizeCheck;
  readonly #collectYoungGarbage: () => void;
  /** The most records in the response to a transaction that fit into memory, however large they are. */
  readonly #keysUnchecked: number;

  /** `collectYoungGarbage` frees memory that was allocated recently and is no longer used. */
  constructor(api: MemberApi, admission: Admission, collectYoungGarbage: () => void) {
    this.#api = api;
    this.#collectYoungGarbage = collectYoungGarbage;
    this.#sizeCheck = new SizeCheck(api, admission);
    const { poolBytes } = admission.budgets.objects.limits;
    this.#keysUnchecked = Math.max(1, Math.floor(poolBytes / api.options.requestBytesMax));
    this.#reads = new Reads(api, admission, { collectYoungGarbage, keysUnchecked: this.#keysUnchecked });
  }

  range(
    request: RangeRequest,
    call: Call,
    answer: Answer<OutgoingRangeResponse | SharedRangeResponse>,
  ): void {
    checkRange(request);
    this.#reads.range(request, call, answer);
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
      collectYoungGarbage: this.#collectYoungGarbage,
    });
  }

  put(request: PutRequest, call: Call, answer: Answer<OutgoingPutResponse>): void {
    checkQuota(this.#api, putBytes(request));
    checkPut(request);
    this.#api.proposeFor({ put: request }, "put", this.#api.callers.whoIs(call), answer, putResponse);
  }

  deleteRange(request: DeleteRangeRequest, call: Call, answer: Answer<OutgoingDeleteRangeResponse>): void {
    checkDeleteRange(request);
    const who = this.#api.callers.whoIs(call);
    const ops = request.rangeEnd.length > 0 ? opsOfDelete(request) : [];
    const operation = { deleteRange: request };
    const propose = (held: typeof answer): void =>
      this.#api.proposeFor(operation, "deleteRange", who, held, deleteRangeResponse);
    if (ops.length === 0) propose(answer);
    else this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: deletedBytes }, answer);
  }

  txn(request: TxnRequest, call: Call, answer: Answer<OutgoingTxnResponse>): void {
    checkQuota(this.#api, txnBytes(request));
    checkTxn(request, this.#api.options.txnOpsMax);
    if (isReadOnly(request)) {
      this.#reads.txn(request, call, answer);
      return;
    }
    const who = this.#api.callers.whoIs(call);
    if (!isDoubtful(this.#api, request, who)) this.#proposeTxn(request, who, call, answer);
    else {
      checkNow(this.#api, request, who, call)
        .then(() => this.#proposeTxn(request, who, call, answer))
        .catch((error: unknown) => answer.fail(error));
    }
  }

  #proposeTxn(request: TxnRequest, who: Requester, call: Call, answer: Answer<OutgoingTxnResponse>): void {
    const operation = { txn: withRevisionGuards(request) };
    const respond = operation.txn === request ? txnResponse : txnResponseWithoutGuard(request);
    const propose = (held: typeof answer): void => this.#api.proposeFor(operation, "txn", who, held, respond);
    if (returnsFewRecords(request, this.#keysUnchecked)) propose(answer);
    else {
      const ops = opsOfTxn(request);
      this.#sizeCheck.run({ request: operation, ops, call, propose, bytesOf: txnRecordsBytes }, answer);
    }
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
