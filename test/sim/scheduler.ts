// Virtual time: a heap of events ordered by (time, sequence). Time advances only from one event to the next, and
// simultaneous events run in the order in which they were scheduled, so a run depends on its seed alone.

import { type Clock, nextTickMs, type Timer } from "../../node/lib/clock.ts";

export interface SimEvent {
  readonly timeUs: number;
  readonly sequence: number;
  /** The process incarnation whose exit cancels this event, or 0 for an event of the simulator itself. */
  readonly incarnation: number;
  readonly kind: string;
  readonly run: () => void;
}

export class Scheduler {
  #heap: SimEvent[] = [];
  #sequence = 0;
  #nowUs = 0;

  /** Whole microseconds, so that sums are exact. */
  get nowUs(): number {
    return this.#nowUs;
  }

  get nowMs(): number {
    return this.#nowUs / 1000;
  }

  at(delayMs: number, event: Pick<SimEvent, "incarnation" | "kind" | "run">): SimEvent {
    const timeUs = this.#nowUs + Math.max(0, Math.round(delayMs * 1000));
    const made = { timeUs, sequence: this.#sequence++, ...event };
    this.#push(made);
    return made;
  }

  /** Removes the next event and advances the time to it. */
  next(): SimEvent | undefined {
    const first = this.#heap[0];
    if (first === undefined) return undefined;
    const last = this.#heap.pop() as SimEvent;
    if (this.#heap.length > 0) {
      this.#heap[0] = last;
      this.#sink();
    }
    this.#nowUs = Math.max(this.#nowUs, first.timeUs);
    return first;
  }

  /** Advances the time without running events. Events that became due then run late, back to back. */
  pause(ms: number): void {
    this.#nowUs += Math.round(ms * 1000);
  }

  /** Cancels the events of an incarnation that has exited. */
  endIncarnation(incarnation: number): void {
    const kept = this.#heap.filter((event) => event.incarnation !== incarnation);
    this.#heap = [];
    for (const event of kept) this.#push(event);
  }

  /** Returns the clock of one incarnation. `lateMs` returns by how much a timer misses its delay. `phaseMs` shifts its ticks. */
  clock(incarnation: number, lateMs: (delayMs: number) => number, phaseMs = 0): Clock {
    return {
      nowMs: () => this.nowMs,
      after: (periodMs, fn, kind): Timer => {
        const ownMs = this.nowMs + phaseMs;
        const delayMs = kind === "periodic" ? nextTickMs(ownMs, periodMs) - ownMs : periodMs;
        let isCancelled = false;
        const run = (): void => {
          if (!isCancelled) fn();
        };
        this.at(delayMs + lateMs(delayMs), { incarnation, kind: "timer", run });
        return {
          cancel: () => {
            isCancelled = true;
          },
        };
      },
      defer: (fn) => {
        this.at(0, { incarnation, kind: "defer", run: fn });
      },
    };
  }

  #push(event: SimEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as SimEvent;
      if (isBefore(above, event)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #sink(): void {
    const heap = this.#heap;
    const event = heap[0] as SimEvent;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as SimEvent, heap[child] as SimEvent)) child++;
      if (isBefore(event, heap[child] as SimEvent)) break;
      heap[at] = heap[child] as SimEvent;
      at = child;
    }
    heap[at] = event;
  }
}

function isBefore(a: SimEvent, b: SimEvent): boolean {
  return a.timeUs !== b.timeUs ? a.timeUs < b.timeUs : a.sequence < b.sequence;
}
