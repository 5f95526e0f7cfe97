// A frozen clock: its timers never fire, and deferred callbacks wait until the test ends the event loop iteration.

import type { Clock, Timer } from "../../../lib/clock.ts";

export class TurnClock implements Clock {
  #deferred: (() => void)[] = [];
  /** Delays of the timers that were not cancelled. */
  readonly #timers = new Set<{ readonly delayMs: number }>();

  get longestTimerMs(): number {
    return Math.max(0, ...Array.from(this.#timers, ({ delayMs }) => delayMs));
  }

  nowMs(): number {
    return 0;
  }

  after(delayMs: number): Timer {
    const timer = { delayMs };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  defer(fn: () => void): void {
    this.#deferred.push(fn);
  }

  endTurn(): void {
    const deferred = this.#deferred;
    this.#deferred = [];
    for (const fn of deferred) fn();
  }

  /** Runs deferred callbacks until none are left. */
  runDeferred(): void {
    while (this.#deferred.length > 0) this.endTurn();
  }
}
