// Says of most new keys that the bucket `index` does not have them, while many are loaded in no order. Looking each of them up
// takes a sixth of the main thread in a store of a million keys, and more in a larger one.
//
// It is a Bloom filter of a fixed size, with the bits of a key in one word (Putze, Sanders, Singler: Cache-, hash- and
// space-efficient Bloom filters, 2007). It learns the keys that are stored by a walk, and those that are written from the overlay.
// Invariant: it has every key of the bucket that is below the walk's position. Too many keys only make it say less. It is
// tested with the overlay, and by the simulator.

import type { BackendReader } from "../../../lib/backend.ts";
import { compareBytes, emptyBytes } from "../../../lib/bytes.ts";
import { hashOf } from "./key-filter.ts";

export class IndexFilter {
  readonly #words: Int32Array;
  /** The key at which the walk goes on; undefined when it has ended. */
  #position: Uint8Array | undefined = emptyBytes;

  /** With 1.6 bytes for each key, one absent key in fifty is still looked up. */
  constructor(bytes: number) {
    this.#words = new Int32Array(Math.ceil(bytes / Int32Array.BYTES_PER_ELEMENT));
  }

  add(key: Uint8Array): void {
    const hash = hashOf(key);
    const word = this.#wordOf(hash);
    this.#words[word] = (this.#words[word] as number) | bitsOf(hash);
  }

  /** True only for a key that the bucket does not have. */
  lacks(key: Uint8Array): boolean {
    if (this.#position !== undefined && compareBytes(key, this.#position) >= 0) return false;
    const hash = hashOf(key);
    return (bitsOf(hash) & ~(this.#words[this.#wordOf(hash)] as number)) !== 0;
  }

  /** Learns the next `count` keys. `reader` must show all that was written, flushed or not. */
  walk(reader: BackendReader, count: number): void {
    if (this.#position === undefined) return;
    const cursor = reader.cursor("index", { start: this.#position });
    let hasKey = cursor.next();
    for (let left = count; hasKey && left > 0; left--) {
      this.add(cursor.key);
      hasKey = cursor.next();
    }
    this.#position = hasKey ? new Uint8Array(cursor.key) : undefined;
    cursor.close();
  }

  #wordOf(hash: number): number {
    return Math.floor(((hash >>> 0) * this.#words.length) / 2 ** 32);
  }
}

/** Returns a word with up to three bits. They are mixed from the lower bits of the hash, since the upper ones choose the word. */
function bitsOf(hash: number): number {
  const mixed = Math.imul(hash, 0x9e37_79b1);
  return (1 << (mixed >>> 27)) | (1 << ((mixed >>> 22) & 31)) | (1 << ((mixed >>> 17) & 31));
}
