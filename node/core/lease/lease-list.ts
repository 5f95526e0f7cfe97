// A copy of the lease IDs that is read in batches, sorted by expiry and then by ID. It sorts while it is read, with heapsort,
// because sorting a million leases at once would delay heartbeats.

import type { LeaseId } from "../../lib/ids.ts";

/** The memory of a list for each lease. */
export const listedLeaseBytes = 16;

export class LeaseList {
  readonly #ids: BigInt64Array;
  readonly #expiriesMs: Float64Array;
  #size: number;
  /** Invariant: from this position on, no lease comes after its children. */
  #heapStart: number;

  /** The list keeps and changes both arrays. */
  constructor(ids: BigInt64Array, expiriesMs: Float64Array) {
    this.#ids = ids;
    this.#expiriesMs = expiriesMs;
    this.#size = ids.length;
    this.#heapStart = ids.length >> 1;
  }

  get isDone(): boolean {
    return this.#size === 0;
  }

  /** Does up to `stepsMax` steps. The first third of all steps prepare the order, and each later one yields an ID. */
  read(stepsMax: number): LeaseId[] {
    const ids: LeaseId[] = [];
    for (let step = 0; step < stepsMax && !this.isDone; step++) {
      if (this.#heapStart > 0) this.#siftDown(--this.#heapStart);
      else {
        ids.push(this.#ids[0] as LeaseId);
        this.#swap(0, --this.#size);
        this.#siftDown(0);
      }
    }
    return ids;
  }

  #siftDown(start: number): void {
    for (let at = start, left = 2 * at + 1; left < this.#size; left = 2 * at + 1) {
      const child = left + 1 < this.#size && this.#isBefore(left + 1, left) ? left + 1 : left;
      if (!this.#isBefore(child, at)) return;
      this.#swap(at, child);
      at = child;
    }
  }

  #isBefore(a: number, b: number): boolean {
    const aMs = this.#expiriesMs[a] as number;
    const bMs = this.#expiriesMs[b] as number;
    return aMs === bMs ? (this.#ids[a] as bigint) < (this.#ids[b] as bigint) : aMs < bMs;
  }

  #swap(a: number, b: number): void {
    const id = this.#ids[a] as bigint;
    const expiryMs = this.#expiriesMs[a] as number;
    this.#ids[a] = this.#ids[b] as bigint;
    this.#expiriesMs[a] = this.#expiriesMs[b] as number;
    this.#ids[b] = id;
    this.#expiriesMs[b] = expiryMs;
  }
}
