// Counts requests and responses by client and by prefix, for the Usage service. The transport reports each of them here.
// The client and the key are looked up only for sampled messages.

import { isReadOnly } from "../../core/apply/txn.ts";
import { groupBytesMax } from "../../core/usage/key-group.ts";
import type { RecentUsage } from "../../core/usage/recent-usage.ts";
import type { StreamClient, WatchStream } from "../../core/watch/watch-stream.ts";
import { bytesOfSortKey } from "../../lib/collections/sort-key.ts";
import { noTraffic } from "../../lib/traffic.ts";
import type { TxnRequest, WatchRequest } from "../../wire/rpc.ts";
import { services } from "../../wire/services.ts";
import type { Callers } from "../auth/callers.ts";
import type { Call, TrafficPort } from "../call.ts";

const { kv, watch, lease, cluster, maintenance, auth, lock, election } = services;

const { authStatus, userGet, userList, roleGet, roleList, ...authChanges } = auth;

/** The methods that change the state of the cluster. A transaction is a write unless it only reads. */
const writePaths: ReadonlySet<string> = new Set(
  [
    ...[kv.put, kv.deleteRange, kv.compact, lease.leaseGrant, lease.leaseRevoke],
    ...[cluster.memberAdd, cluster.memberRemove, cluster.memberUpdate, cluster.memberPromote],
    ...[maintenance.defragment, maintenance.moveLeader, maintenance.downgrade],
    ...[lock.lock, lock.unlock, election.campaign, election.proclaim, election.resign],
    ...Object.values(authChanges),
  ].map(({ path }) => path),
);

type KeyGetter = (request: never) => Uint8Array | undefined;

const requestKey = ({ key }: { readonly key: Uint8Array }): Uint8Array => key;
const requestName = ({ name }: { readonly name: Uint8Array }): Uint8Array => name;

/** Maps an RPC's path to a function that returns the request's key. Traffic is counted for that key's prefix. */
const keyGetters: ReadonlyMap<string, KeyGetter> = new Map<string, KeyGetter>([
  ...[kv.range, kv.rangeStream, kv.put, kv.deleteRange, lock.unlock].map(
    ({ path }) => [path, requestKey] as const,
  ),
  ...[lock.lock, election.campaign, election.leader, election.observe].map(
    ({ path }) => [path, requestName] as const,
  ),
  [kv.txn.path, firstKeyOf],
  [
    watch.watch.path,
    ({ requestUnion: union }: WatchRequest) =>
      union?.case === "createRequest" ? union.value.key : undefined,
  ],
]);

export class TrafficMeter implements TrafficPort {
  readonly #usage: RecentUsage;
  readonly #callers: Callers;
  /** Caches the user of each stream, because a stream can outlive its token, and a lookup resets the token's TTL. */
  readonly #streamClients = new WeakMap<Call, StreamClient>();

  constructor(usage: RecentUsage, callers: Callers) {
    this.#usage = usage;
    this.#callers = callers;
  }

  request(call: Call, path: string, request: unknown, receivedBytes: number, sentBytes: number): void {
    const weight = this.#usage.weightOf(receivedBytes + sentBytes);
    if (weight === 0) return;
    const isTxnWrite = path === kv.txn.path && request !== undefined && !isReadOnly(request as TxnRequest);
    const writeCount = isTxnWrite || writePaths.has(path) ? 1 : 0;
    const traffic = { readCount: 1 - writeCount, writeCount, receivedBytes, sentBytes };
    const client = this.#streamClients.get(call) ?? this.#clientOf(call);
    const key = keyOf(path, request);
    this.#usage.addToClient(client, traffic, weight);
    if (key !== undefined) this.#usage.addToPrefix(client, key, traffic, weight);
  }

  streamed(call: Call, path: string, request: unknown, sentBytes: number): void {
    const weight = this.#usage.weightOf(sentBytes);
    if (weight === 0) return;
    const traffic = { ...noTraffic, sentBytes };
    const client = this.clientOfStream(call);
    const key = keyOf(path, request);
    this.#usage.addToClient(client, traffic, weight);
    if (key !== undefined) this.#usage.addToPrefix(client, key, traffic, weight);
  }

  /** Counts sent watch events for the watched prefix, which the transport does not know. This is a hot path. */
  events(stream: WatchStream, watchId: bigint, sentBytes: number): void {
    const weight = sentBytes === 0 ? 0 : this.#usage.weightOf(sentBytes);
    const start = weight === 0 ? undefined : stream.watchers.get(watchId)?.range.start;
    if (start === undefined) return;
    const key = bytesOfSortKey(start.slice(0, groupBytesMax));
    this.#usage.addToPrefix(stream.client, key, { ...noTraffic, sentBytes }, weight);
  }

  clientOfStream(call: Call): StreamClient {
    const client = this.#streamClients.get(call) ?? this.#clientOf(call);
    if (client.user !== "") this.#streamClients.set(call, client);
    return client;
  }

  #clientOf(call: Call): StreamClient {
    return { user: this.#callers.nameOf(call), address: call.address ?? "" };
  }
}

function keyOf(path: string, request: unknown): Uint8Array | undefined {
  return request === undefined ? undefined : keyGetters.get(path)?.(request as never);
}

function firstKeyOf({ compare, success, failure }: TxnRequest): Uint8Array | undefined {
  const op = (success[0] ?? failure[0])?.request;
  if (op === undefined) return compare[0]?.key;
  return op.case === "requestTxn" ? firstKeyOf(op.value) : op.value.key;
}
