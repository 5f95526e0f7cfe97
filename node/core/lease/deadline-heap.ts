// A binary min-heap with at most one deadline for each slot (lease-slots.ts). It knows the position of each slot, so a
// deadline can be moved and removed. Of equal deadlines, that of the lower slot comes first.

import { Column } from "../../lib/collections/column.ts";

export class DeadlineHeap {
  /** By position. Invariant: no deadline is due later than its children. */
  readonly #slots = new Column(Int32Array);
  readonly #dueMs = new Column(Float64Array);
  /** By slot: its position plus one, or zero if it has no deadline. */
  readonly #places = new Column(Int32Array);
  #size = 0;

  /** Returns the slot with the earliest deadline, if that is due. */
  firstDue(nowMs: number): number | undefined {
    return this.#size > 0 && this.#dueMs.get(0) <= nowMs ? this.#slots.get(0) : undefined;
  }

  /** Returns infinity if the slot has no deadline. */
  dueMsOf(slot: number): number {
    const place = this.#places.get(slot);
    return place === 0 ? Number.POSITIVE_INFINITY : this.#dueMs.get(place - 1);
  }

  /** Adds the slot's deadline, or moves it if there is one already. */
  schedule(slot: number, dueMs: number): void {
    const place = this.#places.get(slot);
    this.#sift(place === 0 ? this.#size++ : place - 1, slot, dueMs);
  }

  /** Removes the slot's deadline, if it has one. */
  remove(slot: number): void {
    const at = this.#places.get(slot) - 1;
    if (at < 0) return;
    const last = --this.#size;
    this.#places.set(slot, 0);
    this.#slots.replaceWithLast(at, last);
    this.#dueMs.replaceWithLast(at, last);
    if (at !== last) this.#sift(at, this.#slots.get(at), this.#dueMs.get(at));
  }

  /** Removes the slot's deadline, and gives it that of the last slot. */
  replaceWithLast(slot: number, last: number): void {
    this.remove(slot);
    this.#places.replaceWithLast(slot, last);
    const at = this.#places.get(slot) - 1;
    if (at >= 0) this.#sift(at, slot, this.#dueMs.get(at));
  }

  clear(): void {
    for (const column of [this.#slots, this.#dueMs, this.#places]) column.clear();
    this.#size = 0;
  }

  /** Puts a deadline where it belongs, starting at a position whose content is no longer needed. */
  #sift(start: number, slot: number, dueMs: number): void {
    let at = start;
    while (at > 0 && !this.#isBefore((at - 1) >> 1, slot, dueMs)) at = this.#fill(at, (at - 1) >> 1);
    for (let left = 2 * at + 1; left < this.#size; left = 2 * at + 1) {
      const takesRight =
        left + 1 < this.#size && this.#isBefore(left + 1, this.#slots.get(left), this.#dueMs.get(left));
      const child = takesRight ? left + 1 : left;
      if (!this.#isBefore(child, slot, dueMs)) break;
      at = this.#fill(at, child);
    }
    this.#put(at, slot, dueMs);
  }

  #isBefore(at: number, slot: number, dueMs: number): boolean {
    const ownMs = this.#dueMs.get(at);
    return ownMs === dueMs ? this.#slots.get(at) < slot : ownMs < dueMs;
  }

  /** Moves a deadline into the hole, and returns the position that it has left. */
  #fill(hole: number, from: number): number {
    this.#put(hole, this.#slots.get(from), this.#dueMs.get(from));
    return from;
  }

  #put(at: number, slot: number, dueMs: number): void {
    this.#slots.set(at, slot);
    this.#dueMs.set(at, dueMs);
    this.#places.set(slot, at + 1);
  }
}
