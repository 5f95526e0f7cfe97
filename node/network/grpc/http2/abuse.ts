// Rate-limits client actions that only waste the server's work. A connection that exceeds a limit is closed.

import { TokenBucket } from "../../../lib/token-bucket.ts";

/** The rate limit for stream resets that the client sends or provokes. It stops the "rapid reset" attack. */
const resetRateLimit = { burst: 2000, perSecond: 200 } as const;
/** Resetting a stream that has been open for this long is an ordinary timeout or cancellation, and is not limited. */
export const rapidResetMs = 50;
/** The rate limit for no-op frames: repeated SETTINGS, empty DATA, PRIORITY, unknown types and tiny CONTINUATIONs. */
const noopFrameRateLimit = { burst: 1000, perSecond: 100 } as const;

export class AbuseLimiter {
  readonly #resets: TokenBucket;
  readonly #noopFrames: TokenBucket;

  constructor(nowMs: number) {
    this.#resets = new TokenBucket(resetRateLimit, nowMs);
    this.#noopFrames = new TokenBucket(noopFrameRateLimit, nowMs);
  }

  /** Returns false when there were too many resets. */
  onReset(nowMs: number): boolean {
    return this.#resets.take(nowMs);
  }

  /** Returns false when there were too many no-op frames. */
  onNoopFrame(nowMs: number): boolean {
    return this.#noopFrames.take(nowMs);
  }
}
