import type { Random } from "../lib/clock.ts";

/** Delays double from `firstMs` up to `maxMs`. Jitter shortens each by up to half, so that retries do not coincide. */
export interface BackoffOptions {
  readonly firstMs: number;
  readonly maxMs: number;
  readonly random: Random;
}

/** Returns the delay after `failures` (one or more) failures in a row. */
export function backoffMs(failures: number, { firstMs, maxMs, random }: BackoffOptions): number {
  const full = Math.min(maxMs, firstMs * 2 ** Math.min(failures - 1, 30));
  return Math.floor(full * (1 - random() / 2));
}
