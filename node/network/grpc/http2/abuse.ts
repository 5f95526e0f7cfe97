// Rate-limits client actions that only waste the server's work. A connection that exceeds a limit is closed.

import { TokenBucket } from "./token-bucket.ts";

/** Streams that the client reset or made us reset, which wastes the work on them (the "rapid reset" attack). */
const resets = { burst: 2000, perSecond: 200 } as const;
/** No-op frames: repeated SETTINGS, empty DATA, PRIORITY, unknown types and tiny CONTINUATION frames. */
const glitches = { burst: 1000, perSecond: 100 } as const;

export class Abuse {
  readonly #resets: TokenBucket;
  readonly #glitches: TokenBucket;

  constructor(nowMs: number) {
    this.#resets = new TokenBucket(resets, nowMs);
    this.#glitches = new TokenBucket(glitches, nowMs);
  }

  /** Returns false when there were too many resets. */
  onReset(nowMs: number): boolean {
    return this.#resets.take(nowMs);
  }

  /** Returns false when there were too many no-op frames. */
  onGlitch(nowMs: number): boolean {
    return this.#glitches.take(nowMs);
  }
}
