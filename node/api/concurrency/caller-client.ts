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
import { Slots } from "../limits/slots.ts";
import type { MemberApi } from "../member-api.ts";

export interface CallerClientOptions {
  readonly api: MemberApi;
  readonly kv: Pick<KvService, "txn" | "deleteRange">;
  readonly lease: Pick<LeaseService, "leaseGrant">;
  /** From `createReadSlots`. All clients share them. */
  readonly readSlots: Slots;
}

/** Each waiter sorts its whole queue, so only a few may read at a time. The memory budget bounds the number of waiters. */
export function createReadSlots(): Slots {
  return new Slots({ runningMax: 4, waitingMax: Infinity });
}

/** The TTL of the lease that is granted when a request specifies no lease. */
const leaseTtlSeconds = 60;

export interface KeyRange {
  readonly key: Uint8Array;
  /** Empty for a single key. */
  readonly rangeEnd?: Uint8Array;
}

export interface RangeResult {
  readonly header: ResponseHeader;
  readonly kvs: readonly KeyValue[];
}

/** An in-process client with the caller's permissions. Each Lock or Election RPC has one. */
export class CallerClient {
  readonly #options: CallerClientOptions;
  readonly #call: Call;
  readonly #who: Requester;
  /** Wakes the `watch` generator while it waits for its next response. */
  #wake = (): void => {};
  #isInterrupted = false;

  /** Throws ApiError for an invalid token. */
  constructor(options: CallerClientOptions, call: Call) {
    this.#options = options;
    this.#call = call;
    this.#who = options.api.callers.userOf(call);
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

  /** Returns the given lease ID. If the ID is 0, grants a new lease, which expires unless the client keeps it alive. */
  async leaseOrGrant(givenId: LeaseId): Promise<LeaseId> {
    if (givenId !== 0n) return givenId;
    const { api, lease } = this.#options;
    api.callers.requireUser(this.#call);
    const { ID } = await lease.leaseGrant({ ID: leaseId(0), TTL: leaseTtlSeconds }, this.#call);
    if (this.#call.auditNotes !== undefined) this.#call.auditNotes.grantedLease = ID;
    return ID;
  }

  /** Reads keys linearizably. Returns copies, because callers keep them while they wait. */
  async range(fields: Partial<RangeRequest>): Promise<RangeResult> {
    const { api, readSlots } = this.#options;
    const request = codecs.RangeRequest.create(fields);
    await api.readBarrier();
    const who = api.callers.require({ range: request }, this.#call);
    const release = await readSlots.take();
    const { revision, kvs } = await this.#read(request).finally(release);
    api.callers.requireSameAuthRevision(who);
    return { header: api.header(revision), kvs: kvs.map((kv) => codecs.KeyValue.decode(kv.slice())) };
  }

  async #read(request: RangeRequest) {
    const { api } = this.#options;
    const started = api.replica.store.startRange(request);
    if (!started.ok) throw revisionError(started);
    await api.run(started.job, this.#call);
    return started.job.result();
  }

  async deleteRange(fields: Partial<DeleteRangeRequest>): Promise<DeleteRangeResponse> {
    const { request, response } = services.kv.deleteRange;
    const bytes = await encodeReply(response, (reply) =>
      this.#options.kv.deleteRange(request.create(fields), this.#call, reply),
    );
    return response.decode(bytes);
  }

  /** Runs a transaction that writes if, and only if, its compares hold. */
  async txn(fields: Partial<TxnRequest>): Promise<TxnResponse> {
    const { request, response } = services.kv.txn;
    const bytes = await encodeReply(response, (reply) =>
      this.#options.kv.txn(request.create(fields), this.#call, reply),
    );
    const result = response.decode(bytes);
    if (result.succeeded && this.#call.auditNotes !== undefined) this.#call.auditNotes.hasWritten = true;
    return result;
  }

  /**
   * Proposes a transaction that cleans up after the RPC, and resolves regardless of its outcome. If it fails, the keys
   * are deleted when their lease expires.
   */
  cleanUp(fields: Partial<TxnRequest>): Promise<unknown> {
    const { api } = this.#options;
    const who = api.callers.cleanupUser(this.#who);
    return new Promise((done) =>
      api.replica.writes.propose({ txn: codecs.TxnRequest.create(fields) }, done, who),
    );
  }

  /**
   * Watches keys without a permission check, so the caller must have just read them. Returns when the RPC or the watch
   * is cancelled, for example by a compaction; the caller must then read again. Only one watch may run at a time.
   */
  async *watch(
    { key, rangeEnd = emptyBytes }: KeyRange,
    startRevision: number,
  ): AsyncGenerator<WatchResponse> {
    const { hub } = this.#options.api.replica;
    const stream = hub.openStream(() => this.#wake(), this.#options.api.options.clock.nowMs());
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
function encodeReply<Response>(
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
export async function withUnknownCode<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const isKnown = error instanceof ApiError && error.message.startsWith("etcdserver: ");
    throw isKnown ? new ApiError("Unknown", error.message) : error;
  }
}
