// The system clock. `nowMs` is monotonic, and keeps advancing while the process is suspended.
import type { Clock } from "./clock.ts";

export const realClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};
