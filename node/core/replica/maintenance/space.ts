// Measures the store against its quota, and remembers the last write that did not fit.

import { quotaShares } from "../../../lib/maintenance-limits.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { ReplicaOptions } from "../options.ts";
import { isNearlyFull, usedBytesOf } from "./space-decision.ts";

interface BlockedWrite {
  readonly bytes: number;
  /** The time since which writes have waited, or at which this one was rejected. */
  readonly sinceMs: number;
  readonly isWaiting: boolean;
}

export class Space {
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  readonly #options: ReplicaOptions;
  readonly #overlay: Overlay;
  #blocked: BlockedWrite | undefined;
  /** The size of the file when the running defragmentation began, or infinity. */
  #countedBytesMax = Infinity;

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
      size.sizeBytes > this.#countedBytesMax ? { ...size, sizeBytes: this.#countedBytesMax } : size;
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

  /** The last write that did not fit, until `unblock` is called. */
  get blocked(): BlockedWrite | undefined {
    return this.#blocked;
  }

  get blocksWrites(): boolean {
    return this.#blocked !== undefined;
  }

  get isNearlyFull(): boolean {
    return isNearlyFull({ write: this.#blocked, usedBytes: this.usedBytes, quotaBytes: this.quotaBytes });
  }

  /** The wait counts from the first blocked write, so clients that give up early and retry still lead to the alarm. */
  onWriteWaiting(bytes: number): void {
    const sinceMs = this.#blocked?.isWaiting ? this.#blocked.sinceMs : this.#options.clock.nowMs();
    this.#blocked = { bytes, sinceMs, isWaiting: true };
  }

  onWriteRejected(bytes: number): void {
    this.#blocked = { bytes, sinceMs: this.#options.clock.nowMs(), isWaiting: false };
  }

  unblock(): void {
    this.#blocked = undefined;
  }

  /** `sizeBytes` is the size of the file now. Growth beyond it does not count until the defragmentation has ended. */
  onDefragmentationStarted(sizeBytes: number): void {
    this.#countedBytesMax = sizeBytes;
  }

  onDefragmentationEnded(): void {
    this.#countedBytesMax = Infinity;
  }
}
