// Limits the bytes that rejected and failed requests add to the audit log. Any client can cause such lines without
// credentials, and could otherwise rotate all other lines out of the log within minutes.

import type { AuditOutcome } from "../../api/audit/entry.ts";
import type { Clock } from "../../lib/clock.ts";
import { TokenBucket } from "../../lib/token-bucket.ts";

const bytesPerToken = 1024;
/** The burst holds about 15,000 ordinary lines. At this rate, the default 1,000 MiB of rotated files last 35 hours. */
const rate = { burst: 4096, perSecond: 8 };

/** Returns true for the outcomes that are limited. They prove that the request has changed nothing. */
export function isLimited(outcome: AuditOutcome): boolean {
  return outcome === "rejected" || outcome === "failed";
}

/** A line is charged after it is written, so that a line that is left out need not be encoded. */
export class RejectionLimit {
  readonly #clock: Clock;
  readonly #bucket: TokenBucket;
  /** The written bytes for which no token was taken yet. It is negative if a part of the last token is left. */
  #owedBytes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#bucket = new TokenBucket(rate, clock.nowMs());
  }

  /** Takes the tokens for the previous lines. Returns true if there were enough, so that another line may be written. */
  admit(): boolean {
    while (this.#owedBytes > 0 && this.#bucket.take(this.#clock.nowMs())) this.#owedBytes -= bytesPerToken;
    return this.#owedBytes <= 0;
  }

  charge(lineBytes: number): void {
    this.#owedBytes += lineBytes;
  }
}
