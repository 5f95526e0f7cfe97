// What the functions that write one object have in common.

import type { MemberClient } from "../../../common/etcd-client/member-client.ts";
import { codecs } from "../../../wire/codecs.ts";
import { CompareResult, type RequestOp } from "../../../wire/rpc.ts";
import { services } from "../../../wire/services.ts";
import { requestTimeoutMs, txnIf } from "../undo.ts";
import type { ObjectApi, ObjectRef } from "./api.ts";
import type { Pair } from "./pairs.ts";

export interface Write {
  readonly pair: Pair;
  readonly key: Uint8Array;
  /** The old object, neither encrypted nor compressed. */
  readonly value: Uint8Array;
  readonly ref: ObjectRef;
  readonly needsStatus: boolean;
  readonly api: ObjectApi;
  readonly client: MemberClient;
}

/** Says why an object was left alone. */
export class Refusal extends Error {
  override readonly name = "Refusal";
}

/** Writes to etcd directly if the key has this mod revision, or deletes it without a value. Returns the new revision. */
export async function writeIf(
  { client, key }: Write,
  modRevision: number,
  value?: Uint8Array,
): Promise<number | undefined> {
  const request: RequestOp["request"] =
    value === undefined
      ? { case: "requestDeleteRange", value: codecs.DeleteRangeRequest.create({ key }) }
      : { case: "requestPut", value: codecs.PutRequest.create({ key, value }) };
  const txn = txnIf({ key, result: CompareResult.EQUAL }, modRevision, request);
  const { succeeded, header } = await client.call(services.kv.txn, txn, requestTimeoutMs);
  return succeeded ? header?.revision : undefined;
}
