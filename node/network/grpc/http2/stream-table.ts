// A hash table with linear probing that maps stream IDs to the open streams of a connection. IDs are sequential, so
// collisions are rare. Streams are added and removed at a high rate, and a Map would constantly rehash and leave its
// old tables to the garbage collector.

import type { Stream } from "./stream.ts";

const slotsMin = 8;
/** The largest capacity that an empty table keeps. It does not always shrink, because streams arrive in bursts. */
const emptyTableSlotsMax = 1024;

export class StreamTable {
  // Invariant: the number of slots is a power of two, at most half of them are used, and no slot is empty between a
  // stream's home slot and its actual slot.
  #slots: (Stream | undefined)[] = emptySlots(slotsMin);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(id: number): Stream | undefined {
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let at = homeSlot(id, mask); ; at = (at + 1) & mask) {
      const stream = slots[at];
      if (stream === undefined || stream.id === id) return stream;
    }
  }

  /** Adds a stream. Its id must not be in the table. */
  add(stream: Stream): void {
    if (this.#size * 2 >= this.#slots.length) this.#resize(this.#slots.length * 2);
    this.#place(stream);
    this.#size++;
  }

  delete(id: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let hole = homeSlot(id, mask);
    while (slots[hole]?.id !== id) {
      if (slots[hole] === undefined) return;
      hole = (hole + 1) & mask;
    }
    // Shift the streams after the hole back, but not past their home slots.
    for (let at = (hole + 1) & mask; ; at = (at + 1) & mask) {
      const stream = slots[at];
      if (stream === undefined) break;
      if (((at - homeSlot(stream.id, mask)) & mask) < ((at - hole) & mask)) continue;
      slots[hole] = stream;
      hole = at;
    }
    slots[hole] = undefined;
    this.#size--;
    if (this.#size === 0 && slots.length > emptyTableSlotsMax) this.#slots = emptySlots(slotsMin);
  }

  /** Returns the streams by ascending id. */
  all(): readonly Stream[] {
    const streams: Stream[] = [];
    for (const stream of this.#slots) if (stream !== undefined) streams.push(stream);
    return streams.sort((a, b) => a.id - b.id);
  }

  #place(stream: Stream): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let at = homeSlot(stream.id, mask);
    while (slots[at] !== undefined) at = (at + 1) & mask;
    slots[at] = stream;
  }

  #resize(length: number): void {
    const streams = this.#slots;
    this.#slots = emptySlots(length);
    for (const stream of streams) if (stream !== undefined) this.#place(stream);
  }
}

/** Returns the slot where the search for an id begins. The lowest bit is left out, because clients' ids are odd. */
function homeSlot(id: number, mask: number): number {
  return (id >>> 1) & mask;
}

function emptySlots(length: number): (Stream | undefined)[] {
  return new Array<Stream | undefined>(length).fill(undefined);
}
