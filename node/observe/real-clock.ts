// Implements the clock port with the machine's clock.

import { type Clock, timerMsMax } from "../lib/clock.ts";

export const realClock: Clock = {
  nowMs: () => performance.now(),
  after(delayMs, fn) {
    const timer = setTimeout(fn, Math.min(delayMs, timerMsMax));
    return { cancel: () => clearTimeout(timer) };
  },
  defer(fn) {
    setImmediate(fn);
  },
};
