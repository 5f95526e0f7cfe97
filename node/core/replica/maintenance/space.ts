// Measures the store against its quota.

import { quotaShares } from "../../../lib/maintenance-limits.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { ReplicaOptions } from "../options.ts";

/** How long the store counts as full after a write did not fit. A waiting write tries more often. */
const blockedMs = 500;

export class Space {
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  readonly #options: ReplicaOptions;
  readonly #overlay: Overlay;
  #blockedAtMs = -Infinity;

  constructor(options: ReplicaOptions, overlay: Overlay) {
    this.#overlay = overlay;
    this.#options = options;
    this.quotaBytes = options.quotaBytes;
  }

  /**
   * The bytes that count against the quota. Free pages are used again, so they count half at most. The file and its
   * defragmented copy then fit into twice the quota, which is what a volume is sized for.
   */
  get usedBytes(): number {
    const { engine, flushBytesMax } = this.#options;
    const { sizeBytes, sizeInUseBytes } = engine.size();
    // One flush can leave this many free pages behind, which matters with a small quota.
    const reusableBytes = (sizeBytes - sizeInUseBytes) / 2 + flushBytesMax;
    return Math.max(sizeInUseBytes, sizeBytes - Math.max(reusableBytes, this.bytes("spare")));
  }

  /** Says whether a write fits beside those that are not flushed yet. */
  fits(bytes: number): boolean {
    const bufferedBytes = this.#overlay.activeBytes + this.#overlay.flushingBytes;
    const inUseBytes = this.#options.engine.size().sizeInUseBytes + bufferedBytes;
    return Math.max(inUseBytes, this.usedBytes) + bytes < this.quotaBytes;
  }

  bytes(share: keyof typeof quotaShares): number {
    return quotaShares[share] * this.quotaBytes;
  }

  hasInUse(share: keyof typeof quotaShares): boolean {
    return this.#options.engine.size().sizeInUseBytes >= this.bytes(share);
  }

  onWriteBlocked(): void {
    this.#blockedAtMs = this.#options.clock.nowMs();
  }

  get blocksWrites(): boolean {
    return this.#options.clock.nowMs() - this.#blockedAtMs < blockedMs;
  }

  get isNearlyFull(): boolean {
    return this.blocksWrites || this.usedBytes >= this.bytes("nearlyFull");
  }
}
