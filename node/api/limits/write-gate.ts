// Decides, before a put or transaction is proposed, whether it goes on, waits, or exceeds a prefix quota.
//
// A member does not see the writes that others have admitted until it applies them. So it admits only a small share of a
// limit at a time, which bounds the overshoot, and lets further growth wait. With `--compact-near-quota`, writes also wait
// while a full store is getting space. Each prefix has its own queue, so a flood delays no other prefix.

import type { PrefixTable, PrefixUse } from "../../core/mvcc/usage/prefix-table.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { PutRequest, RequestOp, TxnRequest } from "../../wire/rpc.ts";
import type { Call, Reply } from "../call.ts";
import { ApiError, apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";
import { fitsQuota } from "./quota.ts";

/** The share of a prefix's limit that one member admits at a time. A larger request is admitted alone. */
const inFlightShare = 0.03;
/** An upper estimate of what an encoded KeyValue has besides its key and value. */
const recordOverheadBytes = 32;
const queueBytesMax = 32 * 1024 * 1024;
const pollIntervalMs = 20;
/** How long a write to a full store waits for the next compaction or defragmentation to start, before it raises NOSPACE. */
const fullGraceMs = 3_000;

export interface GatedWrite<Response> {
  readonly operation: { readonly put: PutRequest } | { readonly txn: TxnRequest };
  /** The request's size, as the backend quota estimates it. */
  readonly bytes: number;
  readonly call: Call;
  readonly reply: Reply<Response>;
  /** Goes on with the request. It may throw. */
  readonly run: (reply: Reply<Response>) => void;
}

type Growth = Map<PrefixUse, { readonly bytes: number; readonly keys: number }>;
/** The reason to wait: a prefix, or the whole store. */
type Blocker = PrefixUse | "store";

interface Queue {
  readonly waiters: { readonly write: GatedWrite<unknown>; readonly sinceMs: number }[];
  bytes: number;
}

export class WriteGate {
  /** The number of requests that a prefix quota has rejected. */
  rejectedCount = 0;
  readonly #api: MemberApi;
  readonly #queues = new Map<Blocker, Queue>();
  #isPolling = false;

  constructor(api: MemberApi) {
    this.#api = api;
  }

  /** False if every write would go on at once. */
  get isNeeded(): boolean {
    const { space, store } = this.#api.replica;
    return space !== undefined || store.prefixes.table !== undefined;
  }

  /** Calls `run` now or later, or fails the reply. */
  admit<Response>(write: GatedWrite<Response>): void {
    const blocker = this.#attempt(write, undefined, 0);
    if (blocker !== undefined) this.#enqueue(blocker, write, this.#api.options.clock.nowMs());
  }

  /** Runs or fails the write, or returns why it has to wait. `at` is the queue that it is the first of. */
  #attempt<Response>(
    write: GatedWrite<Response>,
    at: Blocker | undefined,
    waitedMs: number,
  ): Blocker | undefined {
    const { prefixes } = this.#api.replica.store;
    let { reply } = write;
    try {
      if (this.#expectsSpace(write.bytes, waitedMs)) return "store";
      const growth = prefixes.table === undefined ? undefined : this.#growthOf(prefixes.table, write, at);
      if (growth !== undefined && !(growth instanceof Map)) return growth;
      if (growth !== undefined && growth.size > 0) reply = this.#reserve(growth, reply);
      write.run(reply);
    } catch (error) {
      reply.fail(error);
    }
    return undefined;
  }

  #expectsSpace(bytes: number, waitedMs: number): boolean {
    const { space, applier } = this.#api.replica;
    if (space === undefined || fitsQuota(this.#api, bytes) || !applier.alarms.isEmpty) return false;
    return Math.min(waitedMs, this.#api.options.clock.nowMs() - space.reclaimingAtMs) < fullGraceMs;
  }

  /** Returns the growth to reserve, or the prefix to wait for. Throws ApiError if the write exceeds a limit. */
  #growthOf<R>(
    table: PrefixTable,
    { operation, call }: GatedWrite<R>,
    at: Blocker | undefined,
  ): Growth | PrefixUse {
    const { callers, replica } = this.#api;
    // Only a client that may write the keys learns about their quotas, or makes the member track a new child.
    const authorize = (): void => void callers.requirePermission(operation, call);
    const op: RequestOp =
      "put" in operation
        ? { request: { case: "requestPut", value: operation.put } }
        : { request: { case: "requestTxn", value: operation.txn } };
    const isBlocked = (use: PrefixUse, bytes: number, keys: number): boolean =>
      (use !== at && this.#queues.has(use)) || !hasSpace(use, bytes, keys, replica.store.prefixes.isComplete);

    // Most writes fit even if all their keys are new, so they need no lookups.
    const upperBound = growthOf([op], (put) => ({
      uses: table.usesOf(put.key, authorize),
      oldBytes: undefined,
    }));
    let fits = true;
    for (const [use, { bytes, keys }] of upperBound)
      fits &&= !this.#hasTooMuchHistory(use) && !isBlocked(use, bytes, keys);
    if (fits) return upperBound;

    authorize();
    const exact = growthOf([op], ({ key }) => ({
      uses: table.usesOf(key),
      oldBytes: replica.store.valueBytesOf(key),
    }));
    for (const [use, { bytes, keys }] of exact) this.#checkLimits(use, bytes, keys);
    for (const [use, { bytes, keys }] of exact)
      if (bytes + keys > 0 && isBlocked(use, bytes, keys)) return use;
    return exact;
  }

  #hasTooMuchHistory({ historyBytes, quota }: PrefixUse): boolean {
    const { replica } = this.#api;
    return historyBytes > quota.bytesMax && replica.store.prefixes.isHistoryCurrent && replica.limitsHistory;
  }

  #checkLimits(use: PrefixUse, bytes: number, keys: number): void {
    const { bytesMax, keysMax } = use.quota;
    let problem: string;
    if (bytes > 0 && use.bytes + bytes > bytesMax)
      problem = `uses ${use.bytes} of ${bytesMax} bytes, and the request would add ${bytes}`;
    else if (keys > 0 && use.keys + keys > keysMax)
      problem = `has ${use.keys} of ${keysMax} keys, and the request would add ${keys}`;
    else if (this.#hasTooMuchHistory(use))
      problem = `uses ${use.historyBytes} of ${bytesMax} bytes for history, and the store needs a compaction`;
    else return;
    this.rejectedCount++;
    throw new ApiError(
      "ResourceExhausted",
      `etcdlike: prefix quota exceeded: "${keyText(use.prefix)}" ${problem}`,
    );
  }

  /** Reserves the growth until the returned reply is used. By then, the counts include the write. */
  #reserve<Response>(growth: Growth, reply: Reply<Response>): Reply<Response> {
    const change = (sign: number): void => {
      for (const [use, { bytes, keys }] of growth) {
        use.reservedBytes += sign * bytes;
        use.reservedKeys += sign * keys;
      }
    };
    let isReserved = true;
    const release = (): void => {
      if (!isReserved) return;
      isReserved = false;
      change(-1);
      // A reply is used while an entry is being applied, which is no time to propose.
      for (const use of growth.keys())
        if (this.#queues.has(use)) this.#api.options.clock.defer(() => this.#drain(use));
    };
    change(1);
    return {
      succeed(response, free) {
        release();
        reply.succeed(response, free);
      },
      fail(error) {
        release();
        reply.fail(error);
      },
    };
  }

  #enqueue<Response>(blocker: Blocker, write: GatedWrite<Response>, sinceMs: number): void {
    const queue = this.#queues.get(blocker) ?? { waiters: [], bytes: 0 };
    if (queue.bytes >= queueBytesMax) {
      write.reply.fail(apiError("tooManyRequests"));
      return;
    }
    queue.waiters.push({ write: write as GatedWrite<unknown>, sinceMs });
    queue.bytes += write.bytes;
    this.#queues.set(blocker, queue);
    this.#pollLater();
  }

  #pollLater(): void {
    if (this.#isPolling || this.#queues.size === 0) return;
    this.#isPolling = true;
    this.#api.options.clock.after(pollIntervalMs, () => {
      for (const blocker of [...this.#queues.keys()]) this.#drain(blocker);
      this.#isPolling = false;
      this.#pollLater();
    });
  }

  /** Attempts the writes of a queue in order, up to the first that still has to wait in it. */
  #drain(blocker: Blocker): void {
    const queue = this.#queues.get(blocker);
    if (queue === undefined) return;
    const nowMs = this.#api.options.clock.nowMs();
    for (let first = queue.waiters[0]; first !== undefined; first = queue.waiters[0]) {
      const { write, sinceMs } = first;
      if (write.call.isCancelled) write.reply.fail(apiError("canceled"));
      else if (nowMs - sinceMs >= this.#api.replica.requestTimeoutMs)
        write.reply.fail(apiError("tooManyRequests"));
      else {
        const next = this.#attempt(write, blocker, nowMs - sinceMs);
        if (next === blocker) return;
        if (next !== undefined) this.#enqueue(next, write, sinceMs);
      }
      queue.waiters.shift();
      queue.bytes -= write.bytes;
    }
    this.#queues.delete(blocker);
  }
}

/** Until the store is counted, a use holds only the growth since the count began, and all of that counts as in flight. */
function hasSpace(use: PrefixUse, bytes: number, keys: number, isCounted: boolean): boolean {
  const fits = (used: number, reserved: number, added: number, max: number): boolean => {
    const inFlight = isCounted ? reserved : reserved + used;
    return (
      added === 0 ||
      (used + reserved + added <= max && (inFlight <= 0 || inFlight + added <= max * inFlightShare))
    );
  };
  const { bytesMax, keysMax } = use.quota;
  return (
    fits(use.bytes, use.reservedBytes, bytes, bytesMax) && fits(use.keys, use.reservedKeys, keys, keysMax)
  );
}

/** `oldBytes` is the size of the value that the put replaces, or undefined if the key counts as new. */
type Lookup = (put: PutRequest) => {
  readonly uses: readonly PrefixUse[];
  readonly oldBytes: number | undefined;
};

/** Returns by how much the puts would grow each prefix. Of a transaction, the branch that adds more counts. */
function growthOf(ops: readonly RequestOp[], lookup: Lookup): Growth {
  const growth: Growth = new Map();
  const add = (use: PrefixUse, bytes: number, keys: number): void => {
    const before = growth.get(use);
    growth.set(use, { bytes: bytes + (before?.bytes ?? 0), keys: keys + (before?.keys ?? 0) });
  };
  for (const { request } of ops) {
    if (request?.case === "requestPut") {
      const { key, value } = request.value;
      const { uses, oldBytes } = lookup(request.value);
      const bytes = value.length - (oldBytes ?? -(key.length + recordOverheadBytes));
      for (const use of uses) add(use, Math.max(0, bytes), oldBytes === undefined ? 1 : 0);
    } else if (request?.case === "requestTxn") {
      const [success, failure] = [
        growthOf(request.value.success, lookup),
        growthOf(request.value.failure, lookup),
      ];
      for (const use of new Set([...success.keys(), ...failure.keys()])) {
        const [one, other] = [success.get(use), failure.get(use)];
        add(use, Math.max(one?.bytes ?? 0, other?.bytes ?? 0), Math.max(one?.keys ?? 0, other?.keys ?? 0));
      }
    }
  }
  return growth;
}
