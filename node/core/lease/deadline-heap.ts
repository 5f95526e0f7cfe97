// A binary min-heap of deadlines. Each deadline stores its heap position, so it can be moved and removed. Equal
// deadlines are returned in the order in which they were scheduled, so that simulations are deterministic.

import { assert } from "../../lib/assert.ts";

/** A heap element. The caller creates one per item, and can reschedule it any number of times. */
export interface Deadline<T> {
  readonly item: T;
  /** The time in milliseconds on the clock of the caller. */
  dueMs: number;
  /** The position in the heap, or -1 when the deadline is not scheduled. */
  position: number;
  /** A sequence number, assigned at each scheduling, that breaks ties between equal deadlines. */
  order: number;
}

export function newDeadline<T>(item: T): Deadline<T> {
  return { item, dueMs: 0, position: -1, order: 0 };
}

export class DeadlineHeap<T> {
  /** Invariant: no deadline is due later than its children, and each deadline's `position` is its array index. */
  readonly #heap: Deadline<T>[] = [];
  #nextOrder = 0;

  get size(): number {
    return this.#heap.length;
  }

  first(): Deadline<T> | undefined {
    return this.#heap[0];
  }

  /** Adds the deadline, or moves it if it is scheduled already. */
  schedule(deadline: Deadline<T>, dueMs: number): void {
    deadline.dueMs = dueMs;
    deadline.order = this.#nextOrder++;
    if (deadline.position < 0) {
      deadline.position = this.#heap.length;
      this.#heap.push(deadline);
    }
    this.#sift(deadline);
  }

  /** Removes the deadline. Does nothing if it is not scheduled. */
  remove(deadline: Deadline<T>): void {
    const { position } = deadline;
    if (position < 0) return;
    assert(this.#heap[position] === deadline, "the deadline belongs to another heap");
    const last = this.#heap.pop() as Deadline<T>;
    deadline.position = -1;
    if (last === deadline) return;
    this.#heap[position] = last;
    last.position = position;
    this.#sift(last);
  }

  clear(): void {
    for (const deadline of this.#heap) deadline.position = -1;
    this.#heap.length = 0;
  }

  #sift(deadline: Deadline<T>): void {
    const heap = this.#heap;
    let at = deadline.position;
    while (at > 0) {
      const parent = heap[(at - 1) >> 1] as Deadline<T>;
      if (!isBefore(deadline, parent)) break;
      heap[at] = parent;
      const above = parent.position;
      parent.position = at;
      at = above;
    }
    for (;;) {
      const left = 2 * at + 1;
      if (left >= heap.length) break;
      let child = heap[left] as Deadline<T>;
      const right = heap[left + 1];
      if (right !== undefined && isBefore(right, child)) child = right;
      if (!isBefore(child, deadline)) break;
      heap[at] = child;
      const below = child.position;
      child.position = at;
      at = below;
    }
    heap[at] = deadline;
    deadline.position = at;
  }
}

function isBefore<T>(a: Deadline<T>, b: Deadline<T>): boolean {
  return a.dueMs !== b.dueMs ? a.dueMs < b.dueMs : a.order < b.order;
}
