// Measures how busy the main thread is, for batching, the flush policy and the memory policy.

import { type Clock, nextTickMs, type Timer } from "../lib/clock.ts";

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
}

const loadPeriodMs = 100;

/** The replica's ports that depend on the load. */
export class ThreadLoad {
  #average = 0;
  #timer: Timer;

  /** `onLag` gets the milliseconds by which each period has ended late. */
  constructor(clock: Clock, busyMs: () => number, onLag: (ms: number) => void) {
    const period = new Period(clock, busyMs);
    const measureLater = (): Timer => {
      const dueMs = nextTickMs(clock.nowMs(), loadPeriodMs);
      const measure = (): void => {
        onLag(Math.max(0, clock.nowMs() - dueMs));
        this.#average += (Math.min(1, period.end()) - this.#average) / 4;
        this.#timer = measureLater();
      };
      return clock.after(loadPeriodMs, measure, "periodic");
    };
    this.#timer = measureLater();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Says whether the main thread was busy for half of the time over the last few periods. */
  readonly wasBusy = (): boolean => this.#average >= 0.5;

  /** Waiting for the rest of the event loop iteration costs another callback, which pays only if more input is ready. */
  readonly afterInput = (fn: () => void): void => {
    if (this.wasBusy()) setImmediate(fn);
    else process.nextTick(fn);
  };
}
