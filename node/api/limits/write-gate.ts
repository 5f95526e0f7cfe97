// Decides, before a put or transaction is proposed, whether it goes on, waits, or exceeds a prefix quota.
//
// A member does not see the writes that others have admitted until it applies them. So it admits only a small share of a
// limit at a time, which bounds the overshoot, and lets further growth wait. Writes also wait
// while a full store is getting space. Each prefix has its own queue, so a flood delays no other prefix.

import type { PrefixTable, PrefixUse } from "../../core/mvcc/usage/prefix-table.ts";
import { keyText } from "../../lib/text/key-text.ts";
import type { PutRequest, RequestOp, TxnRequest } from "../../wire/rpc.ts";
import type { Call, Reply } from "../call.ts";
import { ApiError, apiError } from "../errors.ts";
import type { MemberApi } from "../member-api.ts";
import { callOverheadBytes } from "./admission.ts";
import { checkQuota } from "./quota.ts";

/** The share of a prefix's limit that one member admits at a time. A larger request is admitted alone. */
const inFlightShare = 0.02;
/** An upper estimate of what an encoded KeyValue has besides its key and value. */
const recordOverheadBytes = 32;
const pollIntervalMs = 20;
/** The delay of a rejection that closely follows another. A flood that retries at once would otherwise use up the CPU. */
const rejectionPauseMs = 250;
/** While this many bytes of rejected requests wait, further rejections are sent at once. */
const pausedBytesMax = 4 * 1024 * 1024;

class QuotaExceeded extends ApiError {}

export type WriteOperation = { readonly put: PutRequest } | { readonly txn: TxnRequest };

export interface GatedWrite<Response> {
  readonly operation: WriteOperation;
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
  /** The growth of writes with an unknown outcome. It stays reserved until this member has applied all that is committed. */
  readonly #timedOut: Growth = new Map();
  #isPolling = false;
  #rejectedAtMs = Number.NEGATIVE_INFINITY;
  #pausedBytes = 0;
  /** The bytes that all queues together may still take. A queue grows only while it is smaller than that. */
  #freeBytes: number;

  /** One queue holds up to `queueBytesMax`, and all queues together twice as much. */
  constructor(api: MemberApi, queueBytesMax: number) {
    this.#api = api;
    this.#freeBytes = 2 * queueBytesMax;
  }

  /** Calls `run` now or later, or fails the reply. It also checks the backend quota. The request must be valid. */
  admit<Response>(write: GatedWrite<Response>): void {
    const blocker = this.#attempt(write, undefined);
    if (blocker !== undefined) this.#enqueue(blocker, write, this.#api.options.clock.nowMs());
  }

  /** Runs or fails the write, or returns why it has to wait. `at` is the queue that it is the first of. */
  #attempt<Response>(write: GatedWrite<Response>, at: Blocker | undefined): Blocker | undefined {
    const { prefixes } = this.#api.replica.store;
    let { reply } = write;
    try {
      if (!checkQuota(this.#api, write.bytes)) return "store";
      const growth = prefixes.table === undefined ? undefined : this.#growthOf(prefixes.table, write, at);
      if (growth !== undefined && !(growth instanceof Map)) return growth;
      if (growth !== undefined && growth.size > 0) reply = this.#reserve(growth, reply);
      write.run(reply);
    } catch (error) {
      if (error instanceof QuotaExceeded) this.#reject(write, error);
      else reply.fail(error);
    }
    return undefined;
  }

  #reject<Response>({ reply, bytes }: GatedWrite<Response>, error: QuotaExceeded): void {
    const { clock } = this.#api.options;
    const isRepeated = clock.nowMs() - this.#rejectedAtMs < 2 * rejectionPauseMs;
    this.#rejectedAtMs = clock.nowMs();
    this.rejectedCount++;
    if (!isRepeated || this.#pausedBytes + bytes > pausedBytesMax) reply.fail(error);
    else {
      this.#pausedBytes += bytes + callOverheadBytes;
      clock.after(rejectionPauseMs, () => {
        this.#pausedBytes -= bytes + callOverheadBytes;
        reply.fail(error);
      });
    }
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
    return (
      historyBytes > quota.bytesMax &&
      replica.store.prefixes.isHistoryCurrent &&
      replica.maintenance.limitsHistory
    );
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
    throw new QuotaExceeded(
      "ResourceExhausted",
      `etcdlike: prefix quota exceeded: "${keyText(use.prefix)}" ${problem}`,
    );
  }

  /** Reserves the growth until the returned reply is used. By then, the counts include the write. */
  #reserve<Response>(growth: Growth, reply: Reply<Response>): Reply<Response> {
    let isReserved = true;
    this.#changeReserved(growth, 1);
    return {
      succeed: (response, free) => {
        if (isReserved) this.#changeReserved(growth, -1);
        isReserved = false;
        reply.succeed(response, free);
      },
      fail: (error) => {
        if (isReserved && error instanceof ApiError && error.code === "Unavailable") {
          const isFirst = this.#timedOut.size === 0;
          for (const [use, { bytes, keys }] of growth) addTo(this.#timedOut, use, bytes, keys);
          if (isFirst) this.#releaseTimedOut();
        } else if (isReserved) this.#changeReserved(growth, -1);
        isReserved = false;
        reply.fail(error);
      },
    };
  }

  #changeReserved(growth: Growth, sign: 1 | -1): void {
    for (const [use, { bytes, keys }] of growth) {
      use.reservedBytes += sign * bytes;
      use.reservedKeys += sign * keys;
      // A reply is used while an entry is being applied, which is no time to propose.
      if (sign < 0 && this.#queues.has(use)) this.#api.options.clock.defer(() => this.#drain(use));
    }
  }

  #releaseTimedOut(): void {
    const { options, replica } = this.#api;
    options.clock.after(pollIntervalMs, () =>
      replica.readBarrier((outcome) => {
        if (outcome.ok) {
          this.#changeReserved(this.#timedOut, -1);
          this.#timedOut.clear();
        } else if (outcome.reason !== "stopped") this.#releaseTimedOut();
      }),
    );
  }

  #enqueue<Response>(blocker: Blocker, write: GatedWrite<Response>, sinceMs: number): void {
    const queue = this.#queues.get(blocker) ?? { waiters: [], bytes: 0 };
    if (queue.bytes >= this.#freeBytes) {
      write.reply.fail(apiError("tooManyRequests"));
      return;
    }
    queue.waiters.push({ write: write as GatedWrite<unknown>, sinceMs });
    queue.bytes += write.bytes + callOverheadBytes;
    this.#freeBytes -= write.bytes + callOverheadBytes;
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
      else {
        const next = this.#attempt(write, blocker);
        const isLate = nowMs - sinceMs >= this.#api.replica.requestTimeoutMs;
        if (next !== undefined && isLate) write.reply.fail(apiError("tooManyRequests"));
        else if (next === blocker) return;
        else if (next !== undefined) this.#enqueue(next, write, sinceMs);
      }
      queue.waiters.shift();
      queue.bytes -= write.bytes + callOverheadBytes;
      this.#freeBytes += write.bytes + callOverheadBytes;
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

function addTo(growth: Growth, use: PrefixUse, bytes: number, keys: number): void {
  const before = growth.get(use);
  growth.set(use, { bytes: bytes + (before?.bytes ?? 0), keys: keys + (before?.keys ?? 0) });
}

/** `oldBytes` is the size of the value that the put replaces, or undefined if the key counts as new. */
type Lookup = (put: PutRequest) => {
  readonly uses: readonly PrefixUse[];
  readonly oldBytes: number | undefined;
};

/** Returns by how much the puts would grow each prefix. Of a transaction, the branch that adds more counts. */
function growthOf(ops: readonly RequestOp[], lookup: Lookup): Growth {
  const growth: Growth = new Map();
  for (const { request } of ops) {
    if (request?.case === "requestPut") {
      const { key, value } = request.value;
      const { uses, oldBytes } = lookup(request.value);
      const bytes = value.length - (oldBytes ?? -(key.length + recordOverheadBytes));
      for (const use of uses) addTo(growth, use, Math.max(0, bytes), oldBytes === undefined ? 1 : 0);
    } else if (request?.case === "requestTxn") {
      const larger = growthOf(request.value.success, lookup);
      for (const [use, other] of growthOf(request.value.failure, lookup)) {
        const one = larger.get(use) ?? other;
        larger.set(use, { bytes: Math.max(one.bytes, other.bytes), keys: Math.max(one.keys, other.keys) });
      }
      if (ops.length === 1) return larger;
      for (const [use, { bytes, keys }] of larger) addTo(growth, use, bytes, keys);
    }
  }
  return growth;
}
