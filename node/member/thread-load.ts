// Measures how busy the main thread is, for the flush policy and the memory policy.

import type { Clock } from "../lib/clock.ts";

/** Returns the milliseconds that the main thread has been busy since it started. */
export function threadBusyMs(): number {
  return performance.eventLoopUtilization().active;
}

/** Measures the elapsed time and the event loop utilization since a periodic task last ran. */
export class Period {
  readonly #clock: Clock;
  readonly #busyMs: () => number;
  #startMs: number;
  #startBusyMs: number;
  #average = 0;

  constructor(clock: Clock, busyMs: () => number) {
    this.#clock = clock;
    this.#busyMs = busyMs;
    this.#startMs = clock.nowMs();
    this.#startBusyMs = busyMs();
  }

  /** Says whether `ms` have elapsed, with a tolerance of 1 ms, because a timer may fire slightly early. */
  hasElapsed(ms: number): boolean {
    return this.#clock.nowMs() - this.#startMs > ms - 1;
  }

  /** Starts the next period. Returns the main thread's utilization in the finished period, from 0 to 1. */
  end(): number {
    const [nowMs, busyMs] = [this.#clock.nowMs(), this.#busyMs()];
    const share = (busyMs - this.#startBusyMs) / (nowMs - this.#startMs) || 0;
    this.#startMs = nowMs;
    this.#startBusyMs = busyMs;
    return share;
  }

  /** Starts the next period. Says whether the main thread was busy for half of the time over the last few. */
  wasBusy(): boolean {
    this.#average += (Math.min(1, this.end()) - this.#average) / 4;
    return this.#average >= 0.5;
  }
}
