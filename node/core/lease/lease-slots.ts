// Maps lease IDs to the slots 0 to `size` - 1, which index the lessor's columns. It is a hash table with chaining, and takes
// about 20 bytes for each lease. A Map with bigint keys takes four times as much, all of it on the heap.

import { Column } from "../../lib/collections/column.ts";
import type { LeaseId } from "../../lib/ids.ts";

const bucketsMin = 64;

/** Converts between an ID and its two halves. */
const whole = new BigInt64Array(1);
const halves = new Int32Array(whole.buffer);

export class LeaseSlots {
  readonly #firstHalves = new Column(Int32Array);
  readonly #secondHalves = new Column(Int32Array);
  /** The first link of each chain, and the link after each slot. A link is a slot plus one, or zero at the end. */
  #buckets = new Int32Array(bucketsMin);
  readonly #links = new Column(Int32Array);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  slotOf(id: LeaseId): number | undefined {
    whole[0] = id;
    const first = halves[0] as number;
    const second = halves[1] as number;
    let slot = (this.#buckets[this.#bucketOf(first, second)] as number) - 1;
    for (; slot >= 0; slot = this.#links.get(slot) - 1)
      if (this.#firstHalves.get(slot) === first && this.#secondHalves.get(slot) === second) return slot;
    return undefined;
  }

  idAt(slot: number): LeaseId {
    halves[0] = this.#firstHalves.get(slot);
    halves[1] = this.#secondHalves.get(slot);
    return whole[0] as LeaseId;
  }

  /** Adds an ID that is not in the table. Returns its slot, which is the last one. */
  add(id: LeaseId): number {
    if (this.#size === this.#buckets.length) this.#rehash(2 * this.#size);
    const slot = this.#size++;
    whole[0] = id;
    this.#firstHalves.set(slot, halves[0] as number);
    this.#secondHalves.set(slot, halves[1] as number);
    this.#link(slot);
    return slot;
  }

  /** Removes the ID in a slot. The ID in the last slot takes its place. */
  remove(slot: number): void {
    const last = --this.#size;
    this.#unlink(slot);
    if (slot !== last) this.#unlink(last);
    for (const column of [this.#firstHalves, this.#secondHalves, this.#links])
      column.replaceWithLast(slot, last);
    if (slot !== last) this.#link(slot);
    const { length } = this.#buckets;
    if (length > bucketsMin && this.#size < length / 8) this.#rehash(length / 2);
  }

  #link(slot: number): void {
    const bucket = this.#bucketAt(slot);
    this.#links.set(slot, this.#buckets[bucket] as number);
    this.#buckets[bucket] = slot + 1;
  }

  #unlink(slot: number): void {
    const bucket = this.#bucketAt(slot);
    let before = (this.#buckets[bucket] as number) - 1;
    if (before === slot) {
      this.#buckets[bucket] = this.#links.get(slot);
      return;
    }
    while (this.#links.get(before) !== slot + 1) before = this.#links.get(before) - 1;
    this.#links.set(before, this.#links.get(slot));
  }

  #rehash(bucketCount: number): void {
    this.#buckets = new Int32Array(bucketCount);
    for (let slot = 0; slot < this.#size; slot++) this.#link(slot);
  }

  #bucketAt(slot: number): number {
    return this.#bucketOf(this.#firstHalves.get(slot), this.#secondHalves.get(slot));
  }

  /** Clients choose IDs, and may vary only a few bits of them, so all bits are mixed. */
  #bucketOf(first: number, second: number): number {
    return mix(first ^ mix(second)) & (this.#buckets.length - 1);
  }
}

/** Fibonacci hashing. The shifts let the high bits affect the low ones. */
function mix(value: number): number {
  const product = Math.imul(value ^ (value >>> 16), 0x9e3779b1);
  return product ^ (product >>> 15);
}
