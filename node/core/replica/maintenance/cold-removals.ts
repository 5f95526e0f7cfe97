// Ends a batch of a compaction when its records turn out not to be in the page cache. A removal costs the main thread
// almost nothing, but the store's thread must then read its pages, one after the other, and every write waits for that flush.

import type { Bucket, ReadAhead } from "../../../lib/backend.ts";
import type { RemovalLimit } from "../../mvcc/sweep.ts";

/**
 * One removal in this many is probed, so a flush reads about as many pages from the disk before records are loaded ahead.
 * A prime does not fall into step with clients that write in patterns.
 */
const removalsPerProbe = 31;

export class ColdRemovals implements RemovalLimit {
  readonly #readAhead: ReadAhead | undefined;
  readonly #pages: RemovalLimit;
  #removalCount = 0;
  #hasMissed = false;

  /** The limit `pages` applies as well. */
  constructor(readAhead: ReadAhead | undefined, pages: RemovalLimit) {
    this.#readAhead = readAhead;
    this.#pages = pages;
  }

  beginBatch(): void {
    this.#hasMissed = false;
  }

  get isReached(): boolean {
    return this.#hasMissed || this.#pages.isReached;
  }

  add(bucket: Bucket, key: Uint8Array, isScattered: boolean): void {
    this.#pages.add(bucket, key, isScattered);
    if (bucket === "key" && this.#removalCount++ % removalsPerProbe === 0)
      this.#hasMissed ||= this.#readAhead?.probe(key) === true;
  }
}
