// Repeats a check as seldom as it allows. Most members are idle most of the time, and there every timer wakes a processor.

import type { Clock, Timer } from "../../lib/clock.ts";

export class PacedChecks {
  readonly #clock: Clock;
  readonly #check: () => number;
  #timer: Timer;

  /** `check` returns the most milliseconds that may pass until the next one. A pause is at most twice the one before it. */
  constructor(clock: Clock, firstMs: number, check: () => number) {
    this.#clock = clock;
    this.#check = check;
    this.#timer = this.#checkAfter(firstMs);
  }

  stop(): void {
    this.#timer.cancel();
  }

  #checkAfter(delayMs: number): Timer {
    return this.#clock.after(delayMs, () => {
      this.#timer = this.#checkAfter(Math.min(2 * delayMs, this.#check()));
    });
  }
}
