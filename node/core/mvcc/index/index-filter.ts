// A Bloom filter that avoids lookups of new keys in the bucket `index` during a bulk load in random order. Those
// lookups take a sixth of the main thread's time in a store of a million keys, and more in a larger store.
//
// An incremental scan adds the stored keys, and the write buffer (overlay) adds newly written keys. Invariant: the
// filter contains every key of the bucket below the scan position. It is tested with the overlay, and by the simulator.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { BloomFilter } from "./bloom-filter.ts";

export class IndexFilter {
  readonly keys: BloomFilter;
  /** The key at which the scan continues; undefined when the scan has finished. */
  #position: Uint8Array | undefined = emptyBytes;

  constructor(bytes: number) {
    this.keys = new BloomFilter(bytes);
  }

  /** True only if the key is definitely not in the bucket. */
  lacks(key: Uint8Array): boolean {
    return (this.#position === undefined || compareBytes(key, this.#position) < 0) && !this.keys.mayHave(key);
  }

  /** Adds the next `count` stored keys to the filter. `reader` must include unflushed writes. */
  walk(reader: BackendReader, count: number): void {
    if (this.#position === undefined) return;
    const cursor = reader.cursor("index", { start: this.#position });
    let hasKey = cursor.next();
    for (let left = count; hasKey && left > 0; left--) {
      this.keys.add(cursor.key);
      hasKey = cursor.next();
    }
    this.#position = hasKey ? new Uint8Array(cursor.key) : undefined;
    cursor.close();
  }
}
