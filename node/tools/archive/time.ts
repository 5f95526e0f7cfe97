// The archiver's clock interface, which the simulator replaces, and functions that compare clocks.

import type { Clock } from "../../lib/clock.ts";

/** Clocks that differ by no more than this count as synchronized. */
export const clockToleranceMs = 5_000;

export interface Time extends Pick<Clock, "nowMs" | "after"> {
  /** Returns the wall-clock Unix time, which may be wrong and may jump. */
  wallMs(): number;
}

/** A clock's offset from the monotonic clock. Reading a remote clock takes time, so only bounds are known. */
export type ClockOffset = readonly [minMs: number, maxMs: number];

/** Returns the offset of a clock that showed `timeMs` between the monotonic time `sentMs` and now. */
export function offsetOf(time: Pick<Time, "nowMs">, timeMs: number, sentMs = time.nowMs()): ClockOffset {
  return [timeMs - time.nowMs(), timeMs - sentMs];
}

/** Returns the minimum by which the first clock is ahead of the second: negative if behind, 0 if they may be equal. */
export function clockLeadMs([min, max]: ClockOffset, [otherMin, otherMax]: ClockOffset): number {
  return Math.round(Math.max(0, min - otherMax) + Math.min(0, max - otherMin));
}

/** Waits for `delayMs`. Rejects with the abort reason if `stop` is aborted. */
export function sleep(time: Time, delayMs: number, stop?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    stop?.throwIfAborted();
    const onAbort = () => {
      timer.cancel();
      reject(stop?.reason);
    };
    const timer = time.after(delayMs, () => {
      stop?.removeEventListener("abort", onAbort);
      resolve();
    });
    stop?.addEventListener("abort", onAbort, { once: true });
  });
}
