// Orders the clients that compete for the same lock or election. Each client creates a key under the name's prefix. The
// key ends with the ID of the client's lease and is attached to that lease. The client with the oldest key holds the
// lock, or leads. The others wait until the key directly before theirs is deleted. The recipes of Go's clientv3 create
// the same keys, so both kinds of client wait in one queue.

import { concatBytes, utf8 } from "../../lib/bytes.ts";
import type { LeaseId } from "../../lib/ids.ts";
import { codecs } from "../../wire/codecs.ts";
import {
  type Compare,
  CompareTarget,
  EventType,
  type KeyValue,
  type RangeRequest,
  type RequestOp,
  type ResponseHeader,
  type ResponseOp,
  SortOrder,
  SortTarget,
  type TxnRequest,
} from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { CallerClient, RangeResult } from "./caller-client.ts";

const slash = 0x2f;

export class KeyQueue {
  /** The prefix ends with a slash. */
  readonly #prefix: Uint8Array;
  readonly #rangeEnd: Uint8Array;

  /** `name` is the name of the lock or election. It is copied, so the caller may free its buffer. */
  constructor(name: Uint8Array) {
    this.#prefix = concatBytes([name, Uint8Array.of(slash)]);
    this.#rangeEnd = concatBytes([name, Uint8Array.of(slash + 1)]);
  }

  get name(): Uint8Array {
    return this.#prefix.subarray(0, -1);
  }

  get range(): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    return { key: this.#prefix, rangeEnd: this.#rangeEnd };
  }

  keyOf(lease: LeaseId): Uint8Array {
    return concatBytes([this.#prefix, utf8(lease.toString(16))]);
  }

  /** The request that reads the oldest key. */
  get first(): RangeRequest {
    return codecs.RangeRequest.create({
      ...this.range,
      limit: 1,
      sortOrder: SortOrder.ASCEND,
      sortTarget: SortTarget.CREATE,
    });
  }

  /** Returns when no older key is left. Throws ApiError, also when the call is cancelled. */
  async waitForTurn(client: CallerClient, createRevision: number): Promise<void> {
    for (;;) {
      const { header, kvs } = await this.#readPredecessor(client, createRevision);
      const [kv] = kvs;
      if (kv === undefined) return;
      await untilDeleted(client, kv.key, header.revision + 1);
      if (client.isCancelled) throw apiError("canceled");
    }
  }

  /** Reads the preceding key in the queue. If every client watched the first key, each unlock would wake them all. */
  #readPredecessor(client: CallerClient, createRevision: number): Promise<RangeResult> {
    return client.range({
      ...this.range,
      limit: 1,
      sortOrder: SortOrder.DESCEND,
      sortTarget: SortTarget.CREATE,
      maxCreateRevision: createRevision - 1,
    });
  }
}

async function untilDeleted(client: CallerClient, key: Uint8Array, fromRevision: number): Promise<void> {
  for await (const { events } of client.watch({ key }, fromRevision)) {
    if (events.some((event) => codecs.Event.decode(event).type === EventType.DELETE)) return;
  }
}

/** Returns the first key that an operation of a transaction has read. */
export function firstKvOf(op: ResponseOp | undefined): KeyValue | undefined {
  return op?.response?.case === "responseRange" ? op.response.value.kvs[0] : undefined;
}

/** Returns the number of keys that an operation of a transaction has deleted, which is 0 if it did not run. */
export function deletedCountOf(op: ResponseOp | undefined): number {
  return op?.response?.case === "responseDeleteRange" ? op.response.value.deleted : 0;
}

/** Returns the revision in a response's header, which is always present. */
export function revisionOf({ header }: { readonly header: ResponseHeader | undefined }): number {
  return header?.revision ?? 0;
}

/** Builds a compare that holds if the key was created at the revision, or, for revision 0, if it does not exist. */
export function ifCreatedAt(key: Uint8Array, createRevision: number): Compare {
  return codecs.Compare.create({
    key,
    target: CompareTarget.CREATE,
    targetUnion: { case: "createRevision", value: createRevision },
  });
}

export function putOp(key: Uint8Array, value: Uint8Array, lease: LeaseId): RequestOp {
  return { request: { case: "requestPut", value: codecs.PutRequest.create({ key, value, lease }) } };
}

export function rangeOp(value: RangeRequest): RequestOp {
  return { request: { case: "requestRange", value } };
}

/** Builds a transaction that deletes the key if it was created at the revision. */
export function deleteTxn(key: Uint8Array, createRevision: number): Partial<TxnRequest> {
  const deletion = codecs.DeleteRangeRequest.create({ key });
  return {
    compare: [ifCreatedAt(key, createRevision)],
    success: [{ request: { case: "requestDeleteRange", value: deletion } }],
  };
}
