// A clock whose time passes only when a test advances it, for timeouts that must not depend on the machine's load.

import type { Clock, Timer } from "../../../lib/clock.ts";

export class SteppedClock implements Clock {
  readonly #timers = new Set<{ readonly dueMs: number; readonly fn: () => void }>();
  #nowMs = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, fn: () => void): Timer {
    const timer = { dueMs: this.#nowMs + delayMs, fn };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }

  defer(fn: () => void): void {
    setImmediate(fn);
  }

  advance(ms: number): void {
    this.#nowMs += ms;
    for (const timer of [...this.#timers]) {
      if (timer.dueMs <= this.#nowMs && this.#timers.delete(timer)) timer.fn();
    }
  }
}
