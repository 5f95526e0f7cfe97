// A Bloom filter of a fixed size, with all bits of a key in one word (Putze, Sanders, Singler: Cache-, hash- and
// space-efficient Bloom filters, 2007). Too many keys only raise its rate of false positives.

export class BloomFilter {
  readonly #words: Int32Array;

  /** Creates a filter of this size. At 1.6 bytes per key, the false positive rate is 2%. */
  constructor(bytes: number) {
    this.#words = new Int32Array(Math.ceil(bytes / Int32Array.BYTES_PER_ELEMENT));
  }

  add(key: Uint8Array): void {
    const hash = hashOf(key);
    const word = this.#wordOf(hash);
    this.#words[word] = (this.#words[word] as number) | bitsOf(hash);
  }

  /** True for every key that was added, and false for most others. */
  mayHave(key: Uint8Array): boolean {
    const hash = hashOf(key);
    return (bitsOf(hash) & ~(this.#words[this.#wordOf(hash)] as number)) === 0;
  }

  #wordOf(hash: number): number {
    return Math.floor(((hash >>> 0) * this.#words.length) / 2 ** 32);
  }
}

/** FNV-1a, followed by a step that mixes all bits into the upper bits. */
function hashOf(key: Uint8Array): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x0100_0193);
  return Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
}

/** Returns a mask of up to 3 bits, mixed from the hash's lower bits, because its upper bits choose the word. */
function bitsOf(hash: number): number {
  const mixed = Math.imul(hash, 0x9e37_79b1);
  return (1 << (mixed >>> 27)) | (1 << ((mixed >>> 22) & 31)) | (1 << ((mixed >>> 17) & 31));
}
