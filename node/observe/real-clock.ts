// Implements the clock port with the machine's clock.

import { type Clock, nextTickMs, type Timer, timerMsMax } from "../lib/clock.ts";

/** The periodic timers, by the time at which they are due. Those of one time share a timer of Node. */
const ticks = new Map<number, { readonly timer: NodeJS.Timeout; readonly calls: Set<() => void> }>();

export const realClock: Clock = {
  nowMs: () => performance.now(),
  after(delayMs, fn, kind) {
    if (kind === "periodic") return atNextTick(Math.min(delayMs, timerMsMax), fn);
    const timer = setTimeout(fn, Math.min(delayMs, timerMsMax));
    return { cancel: () => clearTimeout(timer) };
  },
  defer(fn) {
    setImmediate(fn);
  },
};

function atNextTick(periodMs: number, fn: () => void): Timer {
  const nowMs = performance.now();
  const dueMs = nextTickMs(nowMs, periodMs);
  const tick = ticks.getOrInsertComputed(dueMs, () => ({
    timer: setTimeout(runTick, Math.ceil(dueMs - nowMs), dueMs),
    calls: new Set(),
  }));
  const call = (): void => fn();
  tick.calls.add(call);
  return {
    cancel() {
      if (!tick.calls.delete(call) || tick.calls.size > 0) return;
      clearTimeout(tick.timer);
      ticks.delete(dueMs);
    },
  };
}

function runTick(dueMs: number): void {
  const calls = ticks.get(dueMs)?.calls ?? [];
  ticks.delete(dueMs);
  for (const call of calls) call();
}
