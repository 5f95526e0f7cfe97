// Allocates small byte arrays in shared blocks. A separate ArrayBuffer would cost as much as all other work on a record
// of a few hundred bytes (measured: 0.94 us against 0.11 us).

/** The size of one allocation: large enough to be cheap, and small enough that a retained value keeps little alive. */
const blockBytesDefault = 16 * 1024;
/** Arrays larger than this fraction of a block are allocated separately, so that little of a block is wasted. */
const blockFractionMax = 1 / 8;
/** The longest reused scratch array. Most keys are shorter, and one array of each length takes 128 KiB in total. */
const scratchBytesMax = 512;

export class Slab {
  readonly #blockBytes: number;
  #block: ArrayBuffer;
  #used = 0;

  constructor(blockBytes = blockBytesDefault) {
    this.#blockBytes = blockBytes;
    this.#block = new ArrayBuffer(blockBytes);
  }

  /** Returns new zeroed bytes. Their buffer is shared, so it must never be transferred to another thread. */
  take(length: number): Uint8Array {
    if (length > this.#blockBytes * blockFractionMax) return new Uint8Array(length);
    if (this.#used + length > this.#blockBytes) {
      this.#block = new ArrayBuffer(this.#blockBytes);
      this.#used = 0;
    }
    const bytes = new Uint8Array(this.#block, this.#used, length);
    this.#used += length;
    return bytes;
  }
}

/**
 * The slab for short keys. V8 keeps an array of up to 64 bytes on its heap until native code accesses its buffer. Then
 * V8 moves the bytes off the heap, which costs more than all other work on a key. Arrays from a slab avoid the move.
 */
export const keySlab = new Slab();

/** Reuses one array of each length, for bytes that are copied right after they are written. */
export class Scratch {
  readonly #arrays: Uint8Array[] = [];

  /** Returns an array that still holds the bytes of its last use. The next call with this length returns it again. */
  take(length: number): Uint8Array {
    const known = this.#arrays[length];
    if (known !== undefined) return known;
    if (length > scratchBytesMax) return new Uint8Array(length);
    while (this.#arrays.length <= length)
      this.#arrays.push(new Uint8Array(new ArrayBuffer(this.#arrays.length)));
    return this.#arrays[length] as Uint8Array;
  }
}
