// The archiver's clock interface, which the simulator replaces, and functions that compare clocks.

import type { Clock } from "../../lib/clock.ts";

/** Clocks that differ by no more than this count as synchronized. */
export const clockToleranceMs = 5_000;

export interface Time extends Pick<Clock, "nowMs" | "after"> {
  /** Unix time. It may be wrong, and may jump. */
  wallMs(): number;
}

/** A clock's offset from the monotonic clock. Reading a remote clock takes time, so only bounds are known. */
export type Offset = readonly [leastMs: number, mostMs: number];

/** Returns the offset of a clock that showed `timeMs` between the monotonic time `sentMs` and now. */
export function offsetOf(time: Pick<Time, "nowMs">, timeMs: number, sentMs = time.nowMs()): Offset {
  return [timeMs - time.nowMs(), timeMs - sentMs];
}

/** Returns the minimum lead of the first clock over the second: negative if it is behind, 0 if they may be equal. */
export function leadMs([least, most]: Offset, [otherLeast, otherMost]: Offset): number {
  return Math.round(Math.max(0, least - otherMost) + Math.min(0, most - otherLeast));
}

/** Rejects with the signal's reason. */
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
