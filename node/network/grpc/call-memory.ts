// Estimates the memory of an open call, and chooses the pool that counts it (api/limits/client-memory.ts).

import type { CallPool, ClientMemory } from "../../api/limits/client-memory.ts";
import { services } from "../../wire/services.ts";
import type { Route } from "./routes.ts";

export interface CallCost {
  readonly pool: CallPool;
  /** The memory of a call over HTTP/2, apart from its request and its metadata. */
  readonly callBytes: number;
  /** The same through the gateway, where a call also has a socket, an HTTP parser and Node's streams. */
  readonly gatewayCallBytes: number;
  /** How many copies of its request and its metadata a call keeps. Other limits bound those of a short call. */
  readonly copies: number;
}

/** These unary calls wait for another client. */
const waitingPaths: readonly string[] = [services.lock.lock.path, services.election.campaign.path];
const vitalPaths: readonly string[] = [
  services.lease.leaseKeepAlive.path,
  services.maintenance.snapshot.path,
];

/** The RSS of each kind of call, rounded up. A waiter has a watch, and first a transaction and a sorted range. */
const kibibytes = {
  direct: 2,
  unary: 4,
  bidi: 8,
  serverStream: 16,
  waiter: 32,
  gatewayConnection: 40,
} as const;

export function costOf({ kind, path }: Route, { requests, streams, vitalStreams }: ClientMemory): CallCost {
  const type = waitingPaths.includes(path) ? "waiter" : kind;
  const callBytes = kibibytes[type] * 1024;
  if (type === "direct" || type === "unary")
    return { pool: requests, callBytes, gatewayCallBytes: callBytes, copies: 0 };
  const gatewayCallBytes = callBytes + kibibytes.gatewayConnection * 1024;
  return { pool: vitalPaths.includes(path) ? vitalStreams : streams, callBytes, gatewayCallBytes, copies: 4 };
}

/** Returns the memory that a call needs for its metadata. */
export function metadataCost({ copies }: CallCost, metadata: ReadonlyMap<string, string>): number {
  let bytes = 0;
  if (copies > 0) for (const [name, value] of metadata) bytes += name.length + value.length;
  return copies * bytes;
}
