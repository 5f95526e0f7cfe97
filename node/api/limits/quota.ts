// Enforces the backend quota. Before a request that adds data is proposed, its estimated size is compared with the
// remaining quota. The estimate is the same as etcd's. A request for which no space is coming raises the NOSPACE alarm
// (maintenance/space-decision.ts). From then on, every member rejects new data until the alarm is disarmed.

import type { PutRequest, RequestOp, TxnRequest } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";

/** etcd's size estimates: the overhead of a put in addition to its key and value, and the size of a lease. */
const putOverheadBytes = 256;
const leaseBytes = 64;

/** Returns false if a write that adds `bytes` has to wait for space. Throws an ApiError if there will be none. */
export function checkQuota({ replica }: MemberApi, bytes: number): boolean {
  const verdict = bytes === 0 ? "fits" : replica.maintenance.keeper.admit(bytes);
  if (verdict === "noSpace") throw apiError("noSpace");
  return verdict === "fits";
}

/** A lease is small and cannot wait, so it is granted while puts wait, and with `--compact-near-quota` for longer. */
export function checkLeaseQuota(api: MemberApi): void {
  const { space, keeper } = api.replica.maintenance;
  if (!keeper.isEnabled || space.usedBytes >= space.bytes("leasesMax")) checkQuota(api, leaseBytes);
}

export function putBytes({ key, value }: PutRequest): number {
  return putOverheadBytes + key.length + value.length;
}

/** Returns the size of the larger branch, including nested transactions. */
export function txnBytes({ success, failure }: TxnRequest): number {
  return Math.max(opsBytes(success), opsBytes(failure));
}

function opsBytes(ops: readonly RequestOp[]): number {
  let bytes = 0;
  for (const { request } of ops) {
    if (request?.case === "requestPut") bytes += putBytes(request.value);
    else if (request?.case === "requestTxn") bytes += txnBytes(request.value);
  }
  return bytes;
}
