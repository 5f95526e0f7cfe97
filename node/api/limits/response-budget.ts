// Accounts for the memory of a response, from its first record until its last byte is sent or its client stops waiting.
// Without a limit, many concurrent large responses could exhaust the member's memory.
//
// Responses share a memory pool. A response may exceed the pool's size, up to `responseBytesMax`, if no other
// response uses the pool. Each response starts in a separate reserve, so that large responses cannot block small ones.

import { assert } from "../../lib/assert.ts";
import { ApiError, apiErrors } from "../errors.ts";

/** Responses use two kinds of memory, each with a separate budget. */
export interface ResponseBudgets {
  /** The budget for encoded responses, which are buffers outside of the JavaScript heap. */
  readonly encoded: ResponseBudget;
  /** The budget for records and keys on the JavaScript heap: the results of a transaction, and the input of a sort. */
  readonly objects: ResponseBudget;
}

export interface BudgetLimits {
  readonly poolBytes: number;
  /** The size limit of one response. It may exceed `poolBytes` while no other response uses the pool. */
  readonly responseBytesMax: number;
  readonly reserveBytes: number;
}

/** The memory that a response may use: none, only the reserve for small responses, or also the shared pool. */
export type Access = "none" | "reserve" | "all";

/** The memory reserved for one response. The owner must call `release`, which is idempotent. */
export interface Reservation {
  readonly bytes: number;
  readonly isInPool: boolean;
  /**
   * Sets the size of the response so far. Throws OverBudget if the request has to wait, and another ApiError if the
   * response can never fit. The response must then be dropped.
   */
  resize(bytes: number): void;
  /** Like `resize`, but may exceed the pool, as an applied write cannot wait. Returns false at the hard limit. */
  forceResize(bytes: number): boolean;
  release(): void;
}

/** The size up to which a response that is read synchronously needs no memory reservation. */
export const smallResponseBytes = 64 * 1024;

export class ResponseBudget {
  readonly limits: BudgetLimits;
  readonly #used = { pool: 0, reserve: 0 };
  #onFreed = (): void => {};

  constructor(limits: BudgetLimits) {
    const { poolBytes, responseBytesMax } = limits;
    assert(poolBytes > 0, "the pool for responses is empty", { poolBytes });
    assert(responseBytesMax >= poolBytes, "a lone response may not fill the pool", {
      poolBytes,
      responseBytesMax,
    });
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

  /** Opens an empty reservation. As it grows, `accessFor` decides whether it may use the reserve or the shared pool. */
  open(accessFor: (bytes: number) => Access): Reservation {
    const { responseBytesMax, reserveBytes } = this.limits;
    let reservedBytes = 0;
    let part: "pool" | "reserve" = "reserve";
    const set = (bytes: number, to: typeof part): void => {
      const isFreeing = bytes < reservedBytes || (to !== part && reservedBytes > 0);
      this.#used[part] -= reservedBytes;
      this.#used[to] += bytes;
      reservedBytes = bytes;
      part = to;
      if (isFreeing) this.#onFreed();
    };
    const partFor = (bytes: number): typeof part | undefined => {
      if (bytes <= reservedBytes) return part;
      if (part === "pool") return this.#fitsPool(bytes, reservedBytes) ? "pool" : undefined;
      const access = accessFor(bytes);
      if (access !== "none" && this.#fitsReserve(bytes - reservedBytes)) return "reserve";
      return access === "all" && this.#fitsPool(bytes, 0) ? "pool" : undefined;
    };
    return {
      get bytes() {
        return reservedBytes;
      },
      get isInPool() {
        return part === "pool";
      },
      resize: (bytes) => {
        if (bytes > responseBytesMax) throw responseTooLarge(responseBytesMax);
        const to = partFor(bytes);
        if (to === undefined) throw new OverBudget(this, bytes);
        set(bytes, to);
      },
      forceResize: (bytes) => {
        const growth = bytes - reservedBytes;
        if (growth > smallResponseBytes && this.bytes + growth > responseBytesMax + reserveBytes)
          return false;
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

/** Thrown when a request must wait for memory. If it cannot be queued, the client receives "too many requests". */
export class OverBudget extends ApiError {
  /** Returns true once the budget has space for the bytes that were requested. The whole response may need more. */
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
