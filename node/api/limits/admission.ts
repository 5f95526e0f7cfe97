// Admission control for requests with large responses. etcd serves them all concurrently, with unbounded memory. Here a
// request whose response does not fit the budget drops what it has read, waits in a queue, and is retried.
//
// The queue is fair: the requests of a connection run in order, and connections are served round-robin. A connection
// that is saturated with unread responses is skipped, so it only delays itself. While a request waits, responses that
// their clients do not read are evicted. The queue is independent of the transport and the request type.

import { must } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Call, ClientConnection, Reply } from "../call.ts";
import { apiError } from "../errors.ts";
import {
  type Access,
  OverBudget,
  type Reservation,
  type ResponseBudgets,
  smallResponseBytes,
} from "./response-budget.ts";
import { UnreadResponses } from "./unread-responses.ts";

/** A request that has no side effects until memory is reserved for its response, so it can be retried. */
export interface RetryableRequest<Response> {
  readonly call: Call;
  /** Returns the encoded size of the request. */
  requestBytes(): number;
  /** Calls `reply`, synchronously or later, or throws. It is called again after an OverBudget error. */
  attempt(reply: Reply<Response>): void;
}

interface Waiter {
  readonly call: Call;
  readonly bytes: number;
  /** Returns true once memory is available. The OverBudget error is not kept: its stack trace retains the read data. */
  fits: () => boolean;
  attempt(): void;
}

/** The waiting requests of one connection, oldest first. */
interface ClientQueue {
  readonly waiters: Set<Waiter>;
  bytes: number;
}

/** The unit of fairness: a connection, or a single RPC if its transport does not multiplex requests. */
type Client = ClientConnection | Call;

/** The memory overhead of a queued call, in addition to its request. */
export const callOverheadBytes = 1024;
/** Bounds for the queue's size in encoded bytes. They are low, because a decoded request can be many times larger. */
const queueLimits = { min: 8 * 1024 * 1024, max: 32 * 1024 * 1024 } as const;
/** How long an unread response may block requests of other connections, or of its own, before it is evicted. */
const stallTimeoutSeconds = { others: 5, own: 30 } as const;

export class Admission {
  readonly budgets: ResponseBudgets;
  readonly queueBytesMax: number;
  readonly #clock: Clock;
  readonly #unread: UnreadResponses<Client>;
  /** The queued requests by connection, in round-robin order. Empty queues are removed. */
  readonly #queues = new Map<Client, ClientQueue>();
  #queueBytes = 0;
  /** The queued request that is running. Only one runs at a time, because its response size is not known in advance. */
  #running: Waiter | undefined;

  constructor(budgets: ResponseBudgets, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.budgets = budgets;
    this.#clock = clock;
    this.#unread = new UnreadResponses({ clock, log, onTick: () => this.#evict() });
    const { poolBytes } = budgets.encoded.limits;
    this.queueBytesMax = Math.min(queueLimits.max, Math.max(queueLimits.min, poolBytes / 2));
    for (const budget of [budgets.encoded, budgets.objects]) budget.onFreed(() => this.wake());
  }

  /** Attempts the request now, and queues it if it is over the budget. */
  run<Response>(work: RetryableRequest<Response>, reply: Reply<Response>): void {
    attempt(work, {
      succeed: (response, release) => reply.succeed(response, release),
      fail: (error) => {
        if (error instanceof OverBudget) this.enqueue(work, reply, error.fits);
        else reply.fail(error);
      },
    });
  }

  /** Queues the request until its turn comes and `fits` returns true. A full queue fails it with "too many requests". */
  enqueue<Response>(work: RetryableRequest<Response>, reply: Reply<Response>, fits = always): void {
    const { call } = work;
    const queue = this.#queues.get(clientOf(call)) ?? { waiters: new Set(), bytes: 0 };
    if (this.#queueBytes >= this.queueBytesMax || queue.bytes >= this.queueBytesMax / 2) {
      reply.fail(apiError("tooManyRequests"));
      return;
    }
    const outcome: Reply<Response> = {
      succeed: (response, release) => {
        reply.succeed(response, release);
        this.#remove(waiter);
      },
      fail: (error) => {
        if (error instanceof OverBudget && this.#running === waiter) {
          waiter.fits = error.fits;
          this.#running = undefined;
          this.wake();
          return;
        }
        reply.fail(error);
        this.#remove(waiter);
      },
    };
    const bytes = callOverheadBytes + work.requestBytes();
    const waiter: Waiter = { call, bytes, fits, attempt: () => attempt(work, outcome) };
    queue.waiters.add(waiter);
    queue.bytes += bytes;
    this.#queueBytes += bytes;
    this.#queues.set(clientOf(call), queue);
    call.onCancel(() => {
      // Deferred, so that a transport that cancels a call can send its own error to the client first.
      if (this.#remove(waiter)) this.#clock.defer(() => reply.fail(apiError("canceled")));
    });
    this.wake();
  }

  /** Opens a memory reservation for a response. `calls` are the RPCs that share it; the set may change later. */
  reserve(kind: keyof ResponseBudgets, calls: Iterable<Call>): Reservation {
    return this.budgets[kind].open((bytes) => {
      let best: Access = "none";
      for (const call of calls) {
        const access = this.#accessOf(call, bytes);
        if (access === "all") return access;
        if (access === "reserve") best = access;
      }
      return best;
    });
  }

  /**
   * Throws OverBudget if the RPC must queue instead of reusing a response that is being sent to other clients.
   * Otherwise a steady flow of new clients could keep that response in memory forever and starve the queued requests.
   */
  checkSharing(call: Call, { bytes, isInPool }: Reservation): void {
    const access = this.#accessOf(call, bytes);
    if (access === "none" || (access === "reserve" && isInPool))
      throw new OverBudget(this.budgets.encoded, 0);
  }

  /** Tracks a response until its client has read it. Returns the callback that frees it, for `Reply.succeed`. */
  track(call: Call, bytes: number, release: () => void): () => void {
    const untrack = this.#unread.add(clientOf(call), call, bytes);
    return () => {
      untrack();
      release();
      this.wake();
    };
  }

  /** Reserves memory for a complete response, unless it is small. Throws an ApiError if the response does not fit. */
  admitResponse(call: Call, bytes: number): (() => void) | undefined {
    if (bytes <= smallResponseBytes) return undefined;
    const reservation = this.reserve("encoded", [call]);
    reservation.resize(bytes);
    return this.track(call, bytes, reservation.release);
  }

  /** Starts the next queued request if it fits. Transports call this when a connection may no longer be overloaded. */
  wake(): void {
    if (this.#queues.size === 0 || this.#running !== undefined) return;
    const next = this.#next();
    if (next === undefined || !next.fits()) return;
    this.#running = next;
    this.#clock.defer(() => {
      if (this.#running === next) next.attempt();
    });
  }

  #next(): Waiter | undefined {
    for (const { waiters } of this.#queues.values()) {
      const first = must(waiters.values().next().value, "a lane of the admission queue is empty");
      if (!this.#isSaturated(first.call)) return first;
    }
    return undefined;
  }

  /** Limits a connection to half of the response memory pool, so that one client cannot starve the others. */
  #isSaturated(call: Call): boolean {
    if (call.connection?.isOverloaded === true) return true;
    return this.#unread.bytesOf(clientOf(call)) >= this.budgets.encoded.limits.poolBytes / 2;
  }

  #accessOf(call: Call, bytes: number): Access {
    if (this.#running?.call === call) return "all";
    if (this.#isSaturated(call)) return bytes <= smallResponseBytes ? "reserve" : "none";
    return this.#running === undefined && this.#next() === undefined ? "all" : "reserve";
  }

  /** Returns false if the request had already left the queue. */
  #remove(waiter: Waiter): boolean {
    const client = clientOf(waiter.call);
    const queue = this.#queues.get(client);
    if (queue === undefined || !queue.waiters.delete(waiter)) return false;
    queue.bytes -= waiter.bytes;
    this.#queueBytes -= waiter.bytes;
    const wasRunning = this.#running === waiter;
    if (wasRunning) this.#running = undefined;
    // A connection that was just served moves to the end of the round-robin order.
    if (wasRunning || queue.waiters.size === 0) this.#queues.delete(client);
    if (queue.waiters.size > 0) this.#queues.set(client, queue);
    this.wake();
    return true;
  }

  /** Evicts stalled responses, oldest first, as long as they block a queued request. */
  #evict(): void {
    for (const { client, stalledSeconds, evict } of this.#unread.stalledFor(stallTimeoutSeconds.others)) {
      const isOwnWaiting = this.#queues.has(client) && stalledSeconds >= stallTimeoutSeconds.own;
      const next = this.#running === undefined ? this.#next() : undefined;
      const hasOthers = this.#queues.size > (this.#queues.has(client) ? 1 : 0);
      const isOtherWaiting = hasOthers && next?.fits() === false;
      if (isOwnWaiting || isOtherWaiting) evict();
    }
    this.wake();
  }
}

function clientOf(call: Call): Client {
  return call.connection ?? call;
}

function attempt<Response>(work: RetryableRequest<Response>, reply: Reply<Response>): void {
  try {
    work.attempt(reply);
  } catch (error) {
    reply.fail(error);
  }
}

function always(): boolean {
  return true;
}
