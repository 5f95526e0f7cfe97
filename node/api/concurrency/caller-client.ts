// Locks and elections are built from reads, transactions and watches. This client sends them to the other services of
// the same member on behalf of the caller, so that the caller's permissions and the usual checks apply.

import type { Requester } from "../../core/auth/requester.ts";
import type { WatchResponse } from "../../core/watch/watch-response.ts";
import { emptyBytes } from "../../lib/bytes.ts";
import { type LeaseId, leaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  KeyValue,
  RangeRequest,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Call, Reply } from "../call.ts";
import { ApiError, revisionError } from "../errors.ts";
import type { KvService } from "../kv-service.ts";
import type { LeaseService } from "../lease-service.ts";
import { type MemberApi, readSlice } from "../member-api.ts";

export interface CallerClientParts {
  readonly api: MemberApi;
  readonly kv: Pick<KvService, "txn" | "deleteRange">;
  readonly lease: Pick<LeaseService, "leaseGrant">;
}

/** The TTL of the lease that is granted when a request specifies no lease. */
const leaseTtlSeconds = 60;

export interface KeyRange {
  readonly key: Uint8Array;
  /** Empty for a single key. */
  readonly rangeEnd?: Uint8Array;
}

export interface KeysRead {
  readonly header: ResponseHeader;
  readonly kvs: readonly KeyValue[];
}

/** There is one client per Lock or Election RPC. */
export class CallerClient {
  readonly #parts: CallerClientParts;
  readonly #call: Call;
  readonly #who: Requester;
  /** Wakes the watch that waits for a response. */
  #wake = (): void => {};
  #isInterrupted = false;

  /** Throws ApiError for an invalid token. */
  constructor(parts: CallerClientParts, call: Call) {
    this.#parts = parts;
    this.#call = call;
    this.#who = parts.api.callers.userOf(call);
    call.onCancel(() => this.#wake());
  }

  get isCancelled(): boolean {
    return this.#isInterrupted || this.#call.isCancelled;
  }

  /** Stops this client's wait as if the call were cancelled, but leaves the call open. */
  interrupt(): void {
    this.#isInterrupted = true;
    this.#wake();
  }

  /** Fails the call with this error. */
  abort(error: ApiError): void {
    this.#call.abort(error);
  }

  /** Returns the given lease. If it is 0, grants a new lease, which expires unless the client keeps it alive. */
  async leaseOrGrant(named: LeaseId): Promise<LeaseId> {
    if (named !== 0n) return named;
    const { api, lease } = this.#parts;
    api.callers.requireUser(this.#call);
    const { ID } = await lease.leaseGrant({ ID: leaseId(0), TTL: leaseTtlSeconds }, this.#call);
    return ID;
  }

  /** Reads keys linearizably. Returns copies, because callers keep them while they wait. */
  async range(fields: Partial<RangeRequest>): Promise<KeysRead> {
    const { api } = this.#parts;
    const request = codecs.RangeRequest.create(fields);
    await api.readBarrier();
    const who = api.callers.require({ range: request }, this.#call);
    const started = api.replica.store.startRange(request);
    if (!started.ok) throw revisionError(started);
    const { job } = started;
    try {
      await api.inSlices(() => job.step(readSlice), this.#call);
    } catch (error) {
      job.close();
      throw error;
    }
    api.callers.requireUnchanged(who);
    const { revision, kvs } = job.result();
    return { header: api.header(revision), kvs: kvs.map((kv) => codecs.KeyValue.decode(kv.slice())) };
  }

  async deleteRange(fields: Partial<DeleteRangeRequest>): Promise<DeleteRangeResponse> {
    const { request, response } = services.kv.deleteRange;
    const bytes = await encoded(response, (reply) =>
      this.#parts.kv.deleteRange(request.create(fields), this.#call, reply),
    );
    return response.decode(bytes);
  }

  async txn(fields: Partial<TxnRequest>): Promise<TxnResponse> {
    const { request, response } = services.kv.txn;
    const bytes = await encoded(response, (reply) =>
      this.#parts.kv.txn(request.create(fields), this.#call, reply),
    );
    return response.decode(bytes);
  }

  /**
   * Proposes a transaction that cleans up after the RPC, and resolves regardless of its outcome. If it fails, the keys
   * are deleted when their lease expires.
   */
  cleanUp(fields: Partial<TxnRequest>): Promise<unknown> {
    const { api } = this.#parts;
    const who = api.callers.forCleanup(this.#who);
    return new Promise((done) => api.replica.propose({ txn: codecs.TxnRequest.create(fields) }, done, who));
  }

  /**
   * Watches keys whose read permission was just checked. Returns when the call or the watch is cancelled, for example
   * by a compaction; the keys must then be read again. A client runs one watch at a time.
   */
  async *watch(
    { key, rangeEnd = emptyBytes }: KeyRange,
    startRevision: number,
  ): AsyncGenerator<WatchResponse> {
    const { hub } = this.#parts.api.replica;
    const stream = hub.openStream(() => this.#wake(), this.#parts.api.options.clock.nowMs());
    try {
      stream.create(codecs.WatchCreateRequest.create({ key, rangeEnd, startRevision }));
      while (!this.isCancelled) {
        const response = stream.next();
        if (response === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
        else if (response.canceled) return;
        else yield response;
      }
    } finally {
      stream.close();
    }
  }
}

/** Encodes the response as soon as it arrives, because its buffers may be freed afterwards. */
function encoded<Response>(
  { encode }: { readonly encode: (response: Response) => Uint8Array },
  begin: (reply: Reply<Response>) => void,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    begin({
      succeed(response, release) {
        resolve(encode(response));
        release?.();
      },
      fail: reject,
    });
  });
}

/** Replaces the gRPC code of etcd's errors with Unknown, as etcd's Lock and Election services do. */
export async function withoutCodes<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const isKnown = error instanceof ApiError && error.message.startsWith("etcdserver: ");
    throw isKnown ? new ApiError("Unknown", error.message) : error;
  }
}
