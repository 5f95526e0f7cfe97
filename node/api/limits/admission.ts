// Admission control for requests with large responses. etcd answers all of them at once, with memory to match. Here a
// request whose response does not fit the budget drops what it has read, waits in a queue, and runs again at its turn.
//
// The queue is fair: the requests of a connection run in order, and connections take turns. A connection that is
// saturated with unread responses is skipped, so it only delays itself. While a request waits, responses that their
// clients do not read are evicted. The queue knows no transport and no kind of request.

import { must } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Logger } from "../../lib/log.ts";
import type { Answer, Call, ClientConnection } from "../call.ts";
import { apiError } from "../errors.ts";
import {
  type Access,
  OverBudget,
  type Reservation,
  type ResponseBudgets,
  smallResponseBytes,
} from "./response-budget.ts";
import { UnreadResponses } from "./unread-responses.ts";

/** A request that changes nothing before its response has memory. */
export interface Repeatable<Response> {
  readonly call: Call;
  /** Returns the encoded size of the request. */
  requestBytes(): number;
  /** Calls `answer`, at once or later, or throws. After an OverBudget it is called again. */
  attempt(answer: Answer<Response>): void;
}

interface Waiter {
  readonly call: Call;
  readonly bytes: number;
  /** Of the OverBudget of its last attempt. The error itself would keep what was read, by its stack. */
  fits: () => boolean;
  attempt(): void;
}

/** The waiting requests of one connection, oldest first. */
interface Lane {
  readonly waiters: Set<Waiter>;
  bytes: number;
}

/** A call without a shared connection is a client of its own. */
type Client = ClientConnection | Call;

/** The memory of a waiting call beside its request. */
const callBytes = 1024;
/** Waiting requests are decoded and can take many times their size, so the queue stays well below the budget. */
const queueBytes = { min: 8 * 1024 * 1024, max: 32 * 1024 * 1024 } as const;
/** How long a response may be stalled while other clients wait, and while only its own connection does. */
const stallSeconds = { others: 5, own: 30 } as const;

export class Admission {
  readonly budgets: ResponseBudgets;
  readonly #clock: Clock;
  readonly #unread: UnreadResponses<Client>;
  readonly #queueBytesMax: number;
  /** In the order of their turns. No lane is empty. */
  readonly #lanes = new Map<Client, Lane>();
  #queueBytes = 0;
  /** The request that has its turn. One at a time has, because only its response shows how much memory is left. */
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
  run<Response>(work: Repeatable<Response>, answer: Answer<Response>): void {
    attempt(work, {
      succeed: (response, release) => answer.succeed(response, release),
      fail: (error) => {
        if (error instanceof OverBudget) this.enqueue(work, answer, error.fits);
        else answer.fail(error);
      },
    });
  }

  /** Attempts the request at its turn, once it `fits`. `answer` gets "too many requests" if the queue is full. */
  enqueue<Response>(work: Repeatable<Response>, answer: Answer<Response>, fits = always): void {
    const { call } = work;
    const lane = this.#lanes.get(clientOf(call)) ?? { waiters: new Set(), bytes: 0 };
    if (this.#queueBytes >= this.#queueBytesMax || lane.bytes >= this.#queueBytesMax / 2) {
      answer.fail(apiError("tooManyRequests"));
      return;
    }
    const outcome: Answer<Response> = {
      succeed: (response, release) => {
        answer.succeed(response, release);
        this.#remove(waiter);
      },
      fail: (error) => {
        if (error instanceof OverBudget && this.#serving === waiter) {
          waiter.fits = error.fits;
          this.#serving = undefined;
          this.wake();
          return;
        }
        answer.fail(error);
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
      // Later, because a transport that cancels a call still has to tell the client its own reason.
      if (this.#remove(waiter)) this.#clock.defer(() => answer.fail(apiError("canceled")));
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
   * Throws OverBudget unless the call may share a finished response. Otherwise a response that ever new clients ask for
   * would keep its memory from those who wait.
   */
  checkSharing(call: Call, { bytes, isInPool }: Reservation): void {
    const access = this.#accessOf(call, bytes);
    if (access === "none" || (access === "reserve" && isInPool))
      throw new OverBudget(this.budgets.encoded, 0);
  }

  /** Watches a finished response until its client has read it. Returns the `release` for `Answer.succeed`. */
  track(call: Call, bytes: number, release: () => void): () => void {
    const forget = this.#unread.add(clientOf(call), call, bytes);
    return () => {
      forget();
      release();
      this.wake();
    };
  }

  /** Reserves and tracks a response that was read at once, unless it is small. Throws as `Reservation.resize`. */
  admitWhole(call: Call, bytes: number): (() => void) | undefined {
    if (bytes <= smallResponseBytes) return undefined;
    const reservation = this.reserve("encoded", [call]);
    reservation.resize(bytes);
    return this.track(call, bytes, reservation.release);
  }

  /** Gives the next request its turn if it fits. Transports call this when a connection may no longer be overloaded. */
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

  /** Returns false if the request had left the queue before. */
  #remove(waiter: Waiter): boolean {
    const client = clientOf(waiter.call);
    const lane = this.#lanes.get(client);
    if (lane === undefined || !lane.waiters.delete(waiter)) return false;
    lane.bytes -= waiter.bytes;
    this.#queueBytes -= waiter.bytes;
    const hadTurn = this.#serving === waiter;
    if (hadTurn) this.#serving = undefined;
    // A connection that had its turn goes to the end.
    if (hadTurn || lane.waiters.size === 0) this.#lanes.delete(client);
    if (lane.waiters.size > 0) this.#lanes.set(client, lane);
    this.wake();
    return true;
  }

  /** Evicts stalled responses, oldest first, as long as they keep a request waiting. */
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

function attempt<Response>(work: Repeatable<Response>, answer: Answer<Response>): void {
  try {
    work.attempt(answer);
  } catch (error) {
    answer.fail(error);
  }
}

function always(): boolean {
  return true;
}
