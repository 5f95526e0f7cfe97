// Orders the clients that want the same lock, or to lead in the same election. Each of them creates a key below the name.
// The key ends with the id of its lease and is deleted with it. The client whose key was created first holds the lock, or
// leads. The others wait until the key right before their own is deleted. Go clients with the recipes of clientv3 create the
// same keys, so both kinds of client wait in one queue.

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
import type { CallerClient, KeysRead } from "./caller-client.ts";

const slash = 0x2f;

export class KeyQueue {
  /** The prefix ends with a slash. */
  readonly #prefix: Uint8Array;
  readonly #rangeEnd: Uint8Array;

  /** Copies `name`. */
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

  /** This request reads the key that was created first. */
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
      const { header, kvs } = await this.#lastBefore(client, createRevision);
      const [kv] = kvs;
      if (kv === undefined) return;
      await untilDeleted(client, kv.key, header.revision + 1);
      if (client.isCancelled) throw apiError("canceled");
    }
  }

  /** Reads the key right before this one. If all waited for the first key, each unlock would wake them all. */
  #lastBefore(client: CallerClient, createRevision: number): Promise<KeysRead> {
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
export function firstIn(op: ResponseOp | undefined): KeyValue | undefined {
  return op?.response?.case === "responseRange" ? op.response.value.kvs[0] : undefined;
}

/** Returns the revision of an answer. Every answer has a header. */
export function revisionOf({ header }: { readonly header: ResponseHeader | undefined }): number {
  return header?.revision ?? 0;
}

/** Is true if the key was created at the revision. For revision 0 it is true if the key does not exist. */
export function createdAt(key: Uint8Array, createRevision: number): Compare {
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

/** Deletes the key if it was created at the revision. */
export function leaving(key: Uint8Array, createRevision: number): Partial<TxnRequest> {
  const deletion = codecs.DeleteRangeRequest.create({ key });
  return {
    compare: [createdAt(key, createRevision)],
    success: [{ request: { case: "requestDeleteRange", value: deletion } }],
  };
}
