// Says of most keys that they are not in a set, without looking them up there. It is for a large set from which keys are
// removed in rounds: a key that was added in one round is gone when the next one ends. So two maps of bits are enough,
// one for this round and one for the round before.

export class KeyFilter {
  readonly #shift: number;
  #current: Uint32Array;
  #previous: Uint32Array;

  /** With `2 ** bitsPower` bits, twelve for each key of a round, one other key in six is looked up in vain. */
  constructor(bitsPower: number) {
    this.#shift = 32 - bitsPower;
    this.#current = new Uint32Array(2 ** (bitsPower - 5));
    this.#previous = new Uint32Array(2 ** (bitsPower - 5));
  }

  add(key: Uint8Array): void {
    const hash = hashOf(key) >>> this.#shift;
    const word = hash >>> 5;
    this.#current[word] = (this.#current[word] as number) | (1 << (hash & 31));
  }

  /** False for a key that was not added in this round or the one before; mostly true for the others. */
  mayHave(key: Uint8Array): boolean {
    const hash = hashOf(key) >>> this.#shift;
    const word = hash >>> 5;
    return (((this.#current[word] as number) | (this.#previous[word] as number)) & (1 << (hash & 31))) !== 0;
  }

  beginRound(): void {
    const oldest = this.#previous;
    this.#previous = this.#current;
    this.#current = oldest.fill(0);
  }
}

/** FNV-1a, and a step that mixes all bits into the upper ones. */
export function hashOf(key: Uint8Array): number {
  let hash = 0x811c_9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ (key[i] as number), 0x0100_0193);
  return Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
}
