// Accounts for the memory of a response, from its first record until its last byte is sent or its client stops waiting.
// Without a limit, many concurrent large responses could exhaust the member's memory.
//
// Responses share a pool. A response that is alone in the pool may exceed it, up to `loneBytesMax`. Every response
// starts in a separate reserve, so that small responses are served while large ones fill the pool or wait for it.

import { assert } from "../../lib/assert.ts";
import { ApiError, apiErrors } from "../errors.ts";

/** Responses use two kinds of memory, each with a separate budget. */
export interface ResponseBudgets {
  /** Encoded bytes, which are outside of the heap. */
  readonly encoded: ResponseBudget;
  /** Records and keys as heap objects: the results of a transaction, and the input of a sort. */
  readonly objects: ResponseBudget;
}

export interface BudgetLimits {
  readonly poolBytes: number;
  /** The limit of a response that is alone in the pool. */
  readonly loneBytesMax: number;
  readonly reserveBytes: number;
}

/** The parts of the budget that a response may use. */
export type Access = "none" | "reserve" | "all";

/** The memory of one response. The caller that opened it releases it; further calls of `release` do nothing. */
export interface Reservation {
  readonly bytes: number;
  readonly isInPool: boolean;
  /**
   * Sets the size of the response so far. Throws OverBudget if the request has to wait, and another ApiError if the
   * response can never fit. The response must then be dropped.
   */
  resize(bytes: number): void;
  /** Like `resize`, for an applied write, which cannot wait. Returns false if the response must be dropped. */
  overdraw(bytes: number): boolean;
  release(): void;
}

/** A response up to this size needs no reservation if it is read in one step. */
export const smallResponseBytes = 64 * 1024;

export class ResponseBudget {
  readonly limits: BudgetLimits;
  readonly #used = { pool: 0, reserve: 0 };
  #onFreed = (): void => {};

  constructor(limits: BudgetLimits) {
    const { poolBytes, loneBytesMax } = limits;
    assert(poolBytes > 0, "the pool for responses is empty", { poolBytes });
    assert(loneBytesMax >= poolBytes, "a lone response may not fill the pool", { poolBytes, loneBytesMax });
    this.limits = limits;
  }

  /** The memory of all responses together. */
  get bytes(): number {
    return this.#used.pool + this.#used.reserve;
  }

  /** Calls `listener` whenever a response frees memory. It replaces any earlier listener. */
  onFreed(listener: () => void): void {
    this.#onFreed = listener;
  }

  /** Says whether a new response of this size fits. */
  fits(bytes: number): boolean {
    return this.#fitsReserve(bytes) || this.#fitsPool(bytes, 0);
  }

  /** `accessFor` is called whenever the response grows, until the response has moved to the pool. */
  open(accessFor: (bytes: number) => Access): Reservation {
    const { loneBytesMax, reserveBytes } = this.limits;
    let held = 0;
    let part: "pool" | "reserve" = "reserve";
    const set = (bytes: number, to: typeof part): void => {
      const isFreeing = bytes < held || (to !== part && held > 0);
      this.#used[part] -= held;
      this.#used[to] += bytes;
      held = bytes;
      part = to;
      if (isFreeing) this.#onFreed();
    };
    const partFor = (bytes: number): typeof part | undefined => {
      if (bytes <= held) return part;
      if (part === "pool") return this.#fitsPool(bytes, held) ? "pool" : undefined;
      const access = accessFor(bytes);
      if (access !== "none" && this.#fitsReserve(bytes - held)) return "reserve";
      return access === "all" && this.#fitsPool(bytes, 0) ? "pool" : undefined;
    };
    return {
      get bytes() {
        return held;
      },
      get isInPool() {
        return part === "pool";
      },
      resize: (bytes) => {
        if (bytes > loneBytesMax) throw responseTooLarge(loneBytesMax);
        const to = partFor(bytes);
        if (to === undefined) throw new OverBudget(this, bytes);
        set(bytes, to);
      },
      overdraw: (bytes) => {
        const growth = bytes - held;
        if (growth > smallResponseBytes && this.bytes + growth > loneBytesMax + reserveBytes) return false;
        set(bytes, growth <= 0 || this.#fitsReserve(growth) ? part : "pool");
        return true;
      },
      release: () => set(0, part),
    };
  }

  #fitsReserve(moreBytes: number): boolean {
    return this.#used.reserve + moreBytes <= this.limits.reserveBytes;
  }

  #fitsPool(bytes: number, heldBytes: number): boolean {
    const othersBytes = this.#used.pool - heldBytes;
    return othersBytes === 0 || othersBytes + bytes <= this.limits.poolBytes;
  }
}

/** The request has to wait for memory. If it cannot be queued, the client receives "too many requests". */
export class OverBudget extends ApiError {
  /** Returns true once the budget has space for the part of the response that was read. The rest may need more. */
  readonly fits: () => boolean;

  constructor(budget: ResponseBudget, bytes: number) {
    super(apiErrors.tooManyRequests.code, apiErrors.tooManyRequests.message);
    this.fits = () => budget.fits(bytes);
  }
}

export function responseTooLarge(bytesMax: number): ApiError {
  return new ApiError(
    "ResourceExhausted",
    `etcdlike: the response would take more than ${bytesMax} bytes of memory: ask for fewer keys at a time`,
  );
}
