// Enforces the backend quota. Before a request that adds data is proposed, its estimated size is compared with the
// remaining quota. The estimate is the same as etcd's. The first request that does not fit raises the NOSPACE alarm.
// From then on, every member rejects new data until the alarm is disarmed.

import { AlarmAction, AlarmType, type PutRequest, type RequestOp, type TxnRequest } from "../../wire/rpc.ts";
import { apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";

/** etcd's size estimates: the overhead of a put in addition to its key and value, and the size of a lease. */
const putOverheadBytes = 256;
const leaseBytes = 64;

function fitsQuota({ replica, options: { quotaBytes } }: MemberApi, bytes: number): boolean {
  return quotaBytes <= 0 || bytes === 0 || replica.maintenance.space.usedBytes + bytes < quotaBytes;
}

/** Puts wait while the store is full for a moment (write-gate.ts). Leases are granted meanwhile. */
export function checkLeaseQuota(api: MemberApi): void {
  if (fitsQuota(api, leaseBytes)) return;
  const { maintenance } = api.replica;
  const { space, keeper } = maintenance;
  const hasMargin = keeper !== undefined && space.usedBytes < space.bytes("leasesMax");
  if (!hasMargin && !maintenance.expectsSpace(Infinity)) checkQuota(api, leaseBytes);
}

/** Raises the NOSPACE alarm and throws an ApiError if adding `bytes` to the store would exceed the quota. */
export function checkQuota(api: MemberApi, bytes: number): void {
  if (fitsQuota(api, bytes)) return;
  const alarm = { action: AlarmAction.ACTIVATE, memberID: api.replica.nodeId, alarm: AlarmType.NOSPACE };
  // The response does not wait for the alarm. If raising it fails, the next request that does not fit tries again.
  api.replica.writes.propose({ alarm }, () => {});
  throw apiError("noSpace");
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
