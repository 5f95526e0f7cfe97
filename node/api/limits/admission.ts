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
export interface Retryable<Response> {
  readonly call: Call;
  /** Returns the encoded size of the request. */
  requestBytes(): number;
  /** Calls `reply`, synchronously or later, or throws. It is called again after an OverBudget error. */
  attempt(reply: Reply<Response>): void;
}

interface Waiter {
  readonly call: Call;
  readonly bytes: number;
  /** Copied from the last attempt's OverBudget. Keeping the error would retain the read data through its stack trace. */
  fits: () => boolean;
  attempt(): void;
}

/** The waiting requests of one connection, oldest first. */
interface Lane {
  readonly waiters: Set<Waiter>;
  bytes: number;
}

/** A call without a shared connection counts as a separate client. */
type Client = ClientConnection | Call;

/** The memory overhead of a queued call, in addition to its request. */
const callBytes = 1024;
/** The queue's size limit is well below the budget, because a decoded request can take many times its encoded size. */
const queueBytes = { min: 8 * 1024 * 1024, max: 32 * 1024 * 1024 } as const;
/** How long a stalled response may block other connections, or only its own connection, before it is evicted. */
const stallSeconds = { others: 5, own: 30 } as const;

export class Admission {
  readonly budgets: ResponseBudgets;
  readonly #clock: Clock;
  readonly #unread: UnreadResponses<Client>;
  readonly #queueBytesMax: number;
  /** In round-robin order. No lane is empty. */
  readonly #lanes = new Map<Client, Lane>();
  #queueBytes = 0;
  /** The queued request that is running. Only one runs at a time, because its response size is not known in advance. */
  #serving: Waiter | undefined;

  constructor(budgets: ResponseBudgets, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.budgets = budgets;
    this.#clock = clock;
    this.#unread = new UnreadResponses({ clock, log, onSecond: () => this.#evict() });
    const { poolBytes } = budgets.encoded.limits;
    this.#queueBytesMax = Math.min(queueBytes.max, Math.max(queueBytes.min, poolBytes / 2));
    for (const budget of [budgets.encoded, budgets.objects]) budget.onFreed(() => this.wake());
  }

  /** Attempts the request now, and queues it if it is over the budget. */
  run<Response>(work: Retryable<Response>, reply: Reply<Response>): void {
    attempt(work, {
      succeed: (response, release) => reply.succeed(response, release),
      fail: (error) => {
        if (error instanceof OverBudget) this.enqueue(work, reply, error.fits);
        else reply.fail(error);
      },
    });
  }

  /** Queues the request until its turn comes and `fits` returns true. A full queue fails it with "too many requests". */
  enqueue<Response>(work: Retryable<Response>, reply: Reply<Response>, fits = always): void {
    const { call } = work;
    const lane = this.#lanes.get(clientOf(call)) ?? { waiters: new Set(), bytes: 0 };
    if (this.#queueBytes >= this.#queueBytesMax || lane.bytes >= this.#queueBytesMax / 2) {
      reply.fail(apiError("tooManyRequests"));
      return;
    }
    const outcome: Reply<Response> = {
      succeed: (response, release) => {
        reply.succeed(response, release);
        this.#remove(waiter);
      },
      fail: (error) => {
        if (error instanceof OverBudget && this.#serving === waiter) {
          waiter.fits = error.fits;
          this.#serving = undefined;
          this.wake();
          return;
        }
        reply.fail(error);
        this.#remove(waiter);
      },
    };
    const bytes = callBytes + work.requestBytes();
    const waiter: Waiter = { call, bytes, fits, attempt: () => attempt(work, outcome) };
    lane.waiters.add(waiter);
    lane.bytes += bytes;
    this.#queueBytes += bytes;
    this.#lanes.set(clientOf(call), lane);
    call.onCancel(() => {
      // Deferred, so that a transport that cancels a call can send its own error to the client first.
      if (this.#remove(waiter)) this.#clock.defer(() => reply.fail(apiError("canceled")));
    });
    this.wake();
  }

  /** Opens a reservation for the response to `calls`, which may change while a shared response is read. */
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
   * Throws OverBudget unless the call may share a finished response. Otherwise a steady flow of new clients could keep
   * that response in memory forever and starve the queued requests.
   */
  checkSharing(call: Call, { bytes, isInPool }: Reservation): void {
    const access = this.#accessOf(call, bytes);
    if (access === "none" || (access === "reserve" && isInPool))
      throw new OverBudget(this.budgets.encoded, 0);
  }

  /** Tracks a finished response until its client has read it. Returns the `release` for `Reply.succeed`. */
  track(call: Call, bytes: number, release: () => void): () => void {
    const forget = this.#unread.add(clientOf(call), call, bytes);
    return () => {
      forget();
      release();
      this.wake();
    };
  }

  /** Reserves and tracks a response that was read in one step, unless it is small. Throws like `Reservation.resize`. */
  admitWhole(call: Call, bytes: number): (() => void) | undefined {
    if (bytes <= smallResponseBytes) return undefined;
    const reservation = this.reserve("encoded", [call]);
    reservation.resize(bytes);
    return this.track(call, bytes, reservation.release);
  }

  /** Starts the next queued request if it fits. Transports call this when a connection may no longer be overloaded. */
  wake(): void {
    if (this.#lanes.size === 0 || this.#serving !== undefined) return;
    const next = this.#next();
    if (next === undefined || !next.fits()) return;
    this.#serving = next;
    this.#clock.defer(() => {
      if (this.#serving === next) next.attempt();
    });
  }

  #next(): Waiter | undefined {
    for (const { waiters } of this.#lanes.values()) {
      const first = must(waiters.values().next().value, "a lane of the admission queue is empty");
      if (!this.#isSaturated(first.call)) return first;
    }
    return undefined;
  }

  /** A connection may fill half of the pool, so that one client with many requests leaves memory to the others. */
  #isSaturated(call: Call): boolean {
    if (call.connection?.isOverloaded === true) return true;
    return this.#unread.bytesOf(clientOf(call)) >= this.budgets.encoded.limits.poolBytes / 2;
  }

  #accessOf(call: Call, bytes: number): Access {
    if (this.#serving?.call === call) return "all";
    if (this.#isSaturated(call)) return bytes <= smallResponseBytes ? "reserve" : "none";
    return this.#serving === undefined && this.#next() === undefined ? "all" : "reserve";
  }

  /** Returns false if the request had already left the queue. */
  #remove(waiter: Waiter): boolean {
    const client = clientOf(waiter.call);
    const lane = this.#lanes.get(client);
    if (lane === undefined || !lane.waiters.delete(waiter)) return false;
    lane.bytes -= waiter.bytes;
    this.#queueBytes -= waiter.bytes;
    const hadTurn = this.#serving === waiter;
    if (hadTurn) this.#serving = undefined;
    // A connection that was just served moves to the end of the round-robin order.
    if (hadTurn || lane.waiters.size === 0) this.#lanes.delete(client);
    if (lane.waiters.size > 0) this.#lanes.set(client, lane);
    this.wake();
    return true;
  }

  /** Evicts stalled responses, oldest first, as long as they block a queued request. */
  #evict(): void {
    for (const { client, stalledSeconds, evict } of this.#unread.stalledFor(stallSeconds.others)) {
      const isOwnWaiting = this.#lanes.has(client) && stalledSeconds >= stallSeconds.own;
      const next = this.#serving === undefined ? this.#next() : undefined;
      const hasOthers = this.#lanes.size > (this.#lanes.has(client) ? 1 : 0);
      const isOtherWaiting = hasOthers && next?.fits() === false;
      if (isOwnWaiting || isOtherWaiting) evict();
    }
    this.wake();
  }
}

function clientOf(call: Call): Client {
  return call.connection ?? call;
}

function attempt<Response>(work: Retryable<Response>, reply: Reply<Response>): void {
  try {
    work.attempt(reply);
  } catch (error) {
    reply.fail(error);
  }
}

function always(): boolean {
  return true;
}
