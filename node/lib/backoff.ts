// Exponential backoff, for every retry loop of the member, the tools and the operator.

export interface BackoffOptions {
  /** The delay after the first failure. Must be positive. */
  readonly firstMs: number;
  readonly maxMs: number;
  /** Each further failure multiplies the delay by this. The default is 2. */
  readonly factor?: number;
  /** Returns a number in [0, 1). If given, jitter shortens each delay by up to half, so that retries do not coincide. */
  readonly random?: () => number;
}

/** Returns the delay after `failures` (one or more) failures in a row. */
export function backoffMs(failures: number, { firstMs, maxMs, factor = 2, random }: BackoffOptions): number {
  const fullMs = Math.min(maxMs, firstMs * factor ** (failures - 1));
  return random === undefined ? fullMs : Math.floor(fullMs * (1 - random() / 2));
}
