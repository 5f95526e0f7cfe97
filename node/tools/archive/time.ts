// The archiver's clocks, as a port for the simulator, and how clocks are compared.

import type { Clock } from "../../lib/clock.ts";

/** Clocks that differ by no more than this count as synchronized. */
export const clockToleranceMs = 5_000;

export interface Time extends Pick<Clock, "nowMs" | "after"> {
  /** Unix time. It may be wrong, and may jump. */
  wallMs(): number;
}

/** A clock minus the monotonic clock. A reading takes time, so only bounds are known. */
export type Offset = readonly [leastMs: number, mostMs: number];

/** Returns the offset of a clock that showed `timeMs` between the monotonic time `askedMs` and now. */
export function offsetOf(time: Pick<Time, "nowMs">, timeMs: number, askedMs = time.nowMs()): Offset {
  return [timeMs - time.nowMs(), timeMs - askedMs];
}

/** Returns how far the first clock is ahead of the second at least; negative if it is behind, and 0 if they may be equal. */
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
