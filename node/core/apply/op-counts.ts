// Counts requests for the metrics by operation, as etcd does. A range delete counts as one delete, however many keys it
// removes, and a request with several operations counts as a transaction.

import type { Metrics } from "../../lib/metrics.ts";
import type { PutRequest, RequestOp } from "../../wire/rpc.ts";

export type OpMetrics = Pick<Metrics, "puts" | "putBytes" | "deletes" | "ranges" | "txns">;

export function countPut({ puts, putBytes }: OpMetrics, { key, value }: PutRequest): void {
  puts.increment();
  putBytes.increment(key.length + value.length);
}

/** Counts the deletes of one request. A lease revocation has one delete per key. */
export function countDeletes({ deletes, txns }: OpMetrics, count: number): void {
  deletes.increment(count);
  if (count > 1) txns.increment();
}

/** Counts the operations that a transaction ran. */
export function countOps(metrics: OpMetrics, ops: Iterable<RequestOp>): void {
  let count = 0;
  for (const { request } of ops) {
    count++;
    if (request?.case === "requestPut") countPut(metrics, request.value);
    else if (request?.case === "requestDeleteRange") metrics.deletes.increment();
    else if (request?.case === "requestRange") metrics.ranges.increment();
  }
  if (count > 1) metrics.txns.increment();
}
