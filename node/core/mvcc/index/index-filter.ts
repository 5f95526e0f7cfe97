// Avoids lookups of new keys in the bucket `index` while many keys are loaded in random order. Those lookups take a sixth of
// the main thread in a store of a million keys, and more in a larger one.
//
// The filter learns stored keys by a walk, and written keys from the overlay. Invariant: it has every key of the bucket that
// is below the walk's position. It is tested with the overlay, and by the simulator.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { BloomFilter } from "./bloom-filter.ts";

export class IndexFilter {
  readonly keys: BloomFilter;
  /** The key at which the walk continues; undefined when it has ended. */
  #position: Uint8Array | undefined = emptyBytes;

  constructor(bytes: number) {
    this.keys = new BloomFilter(bytes);
  }

  /** True only for a key that the bucket does not have. */
  lacks(key: Uint8Array): boolean {
    return (this.#position === undefined || compareBytes(key, this.#position) < 0) && !this.keys.mayHave(key);
  }

  /** Learns the next `count` keys. `reader` must show all that was written, flushed or not. */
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
