// Measures the store against its quota.

import { quotaShares } from "../../../lib/maintenance-limits.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { ReplicaOptions } from "../options.ts";
import { usedBytesOf } from "./space-decision.ts";

export class Space {
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  /** The last write that did not fit, and since when writes have waited or when it was rejected. SpaceKeeper sets it. */
  blocked: { readonly bytes: number; readonly sinceMs: number; readonly isWaiting: boolean } | undefined;
  /** The size of the file when the running defragmentation began, or infinity. Defragmenter sets it. */
  defragmentedBytes = Infinity;
  readonly #options: ReplicaOptions;
  readonly #overlay: Overlay;

  constructor(options: ReplicaOptions, overlay: Overlay) {
    this.#overlay = overlay;
    this.#options = options;
    this.quotaBytes = options.quotaBytes;
  }

  /** The quota as Status and the metrics show it: 0 without one. */
  get reportedQuotaBytes(): number {
    return this.quotaBytes === Infinity ? 0 : this.quotaBytes;
  }

  /** The bytes that count against the quota. A defragmentation keeps free pages from being used, so its growth is left out. */
  get usedBytes(): number {
    const size = this.#options.engine.size();
    const counted =
      size.sizeBytes > this.defragmentedBytes ? { ...size, sizeBytes: this.defragmentedBytes } : size;
    return usedBytesOf(counted, this.quotaBytes, this.#options.flushBytesMax);
  }

  /** Says whether a write fits beside those that are not flushed yet. */
  fits(bytes: number): boolean {
    return this.usedBytes + this.#overlay.activeBytes + this.#overlay.flushingBytes + bytes < this.quotaBytes;
  }

  bytes(share: keyof typeof quotaShares): number {
    return quotaShares[share] * this.quotaBytes;
  }

  hasInUse(share: keyof typeof quotaShares): boolean {
    return this.#options.engine.size().sizeInUseBytes >= this.bytes(share);
  }

  get blocksWrites(): boolean {
    return this.blocked !== undefined;
  }

  get isNearlyFull(): boolean {
    return this.blocksWrites || this.usedBytes >= this.bytes("nearlyFull");
  }
}
