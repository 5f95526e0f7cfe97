// Builds etcd's "request stats" log line for a slow request. As in etcd, only KV requests have counts and content;
// other requests log -1. This code runs only for lines that are actually logged.

import type { LogFields } from "../../lib/log.ts";
import { formatDuration } from "../../lib/text/duration.ts";
import { codecs } from "../../wire/codecs.ts";
import { requestText } from "../../wire/request-text.ts";
import type {
  OutgoingDeleteRangeResponse,
  OutgoingRangeResponse,
  OutgoingTxnResponse,
  SharedRangeResponse,
  TxnRequest,
} from "../../wire/rpc.ts";
import { type Method, services } from "../../wire/services.ts";

/** A finished unary call. */
export interface EndedCall {
  readonly path: string;
  /** The client's address and port. */
  readonly remote: string;
  readonly tookMs: number;
  /** The decoded request, or undefined if decoding failed. */
  readonly request: unknown;
  /** The response, or undefined if the call failed. */
  readonly response: unknown;
  readonly responseBytes: number;
}

interface Stats {
  readonly requestCount: number;
  readonly requestBytes: number;
  readonly responseCount: number;
  readonly content: string;
}

const { range, put, deleteRange, txn } = services.kv;

const statsByPath = new Map<string, (request: never, response: never) => Stats>([
  [range.path, rangeStats],
  [put.path, (request) => stats(put, request, 1, 0)],
  [deleteRange.path, deleteRangeStats],
  [txn.path, txnStats],
]);

function stats(method: Method, request: unknown, requestCount: number, responseCount: number): Stats {
  const bytes = method.request.encode(request as never);
  const content = requestText(method.requestType, bytes);
  return { requestCount, requestBytes: bytes.length, responseCount, content };
}

function rangeStats(request: unknown, response?: OutgoingRangeResponse | SharedRangeResponse): Stats {
  const count = response === undefined ? 0 : "shared" in response ? response.shared.count : response.count;
  return stats(range, request, 0, count);
}

function deleteRangeStats(request: unknown, response?: OutgoingDeleteRangeResponse): Stats {
  return stats(deleteRange, request, 0, response?.deleted ?? 0);
}

/** Returns the statistics of a transaction. Only the operations of the branch that ran are counted. */
function txnStats(request: TxnRequest, response: OutgoingTxnResponse | undefined): Stats {
  if (response === undefined) return { requestCount: 0, requestBytes: 0, responseCount: 0, content: "" };
  const ops = response.succeeded ? request.success : request.failure;
  return {
    requestCount: ops.length,
    requestBytes: ops.reduce((bytes, op) => bytes + codecs.RequestOp.encode(op).length, 0),
    responseCount: 0,
    content: requestText(txn.requestType, codecs.TxnRequest.encode(request)),
  };
}

export function requestStats({
  path,
  remote,
  tookMs,
  request,
  response,
  responseBytes,
}: EndedCall): LogFields {
  const counted =
    request === undefined ? undefined : statsByPath.get(path)?.(request as never, response as never);
  return {
    "start time": new Date(Date.now() - tookMs).toISOString().replace("Z", "000Z"),
    "time spent": formatDuration(tookMs),
    remote,
    "response type": path,
    "request count": counted?.requestCount ?? -1,
    "request size": counted?.requestBytes ?? -1,
    "response count": counted?.responseCount ?? -1,
    "response size": counted === undefined ? -1 : responseBytes,
    "request content": counted?.content ?? "",
  };
}
