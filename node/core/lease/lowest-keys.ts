// Finds the first N of very many keys in sort order, in bounded memory. The keys of a lease are stored in revision
// order, but a revocation deletes them in key order.

import { bytesOfSortKey, type SortKey, sortKeyOf } from "../../lib/collections/sort-key.ts";

export interface LowestKeysLimits {
  /** The maximum number of keys returned. Up to twice as many are kept in memory. */
  readonly countMax: number;
  /** The maximum total size of the returned keys, unless a single key is longer. */
  readonly bytesMax: number;
}

export class LowestKeys {
  readonly #limits: LowestKeysLimits;
  #candidates: SortKey[] = [];
  #candidateBytes = 0;
  /** Keys at or above this key are dropped, because they cannot be among the lowest. */
  #end: SortKey | undefined;
  #count = 0;

  constructor(limits: LowestKeysLimits) {
    this.#limits = limits;
  }

  /** The number of keys that were added. */
  get count(): number {
    return this.#count;
  }

  add(key: Uint8Array): void {
    this.#count++;
    const sortKey = sortKeyOf(key);
    if (this.#end !== undefined && sortKey >= this.#end) return;
    this.#candidates.push(sortKey);
    this.#candidateBytes += sortKey.length;
    const { countMax, bytesMax } = this.#limits;
    if (this.#candidates.length >= 2 * countMax || this.#candidateBytes >= 2 * bytesMax) this.#trim();
  }

  /** Returns the lowest keys in order. If it returns fewer than `count`, higher keys were dropped. */
  keys(): readonly Uint8Array[] {
    this.#trim();
    return this.#candidates.map(bytesOfSortKey);
  }

  #trim(): void {
    const { countMax, bytesMax } = this.#limits;
    const sorted = this.#candidates.sort((a, b) => (a < b ? -1 : 1));
    let bytes = 0;
    let count = 0;
    for (const { length } of sorted) {
      if (count > 0 && (count === countMax || bytes + length > bytesMax)) break;
      bytes += length;
      count++;
    }
    this.#end = sorted[count] ?? this.#end;
    sorted.length = count;
    this.#candidateBytes = bytes;
  }
}
