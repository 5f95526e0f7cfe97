// Limits the pages that a compaction changes in one flush. A removal takes a few bytes in the write buffer, but makes
// LMDB copy a whole page, so one flush could otherwise double the file.

import type { Bucket } from "../../../lib/backend.ts";
import { rewritesPerFlush } from "../../../lib/maintenance-limits.ts";
import type { Overlay } from "../../mvcc/overlay/overlay.ts";
import type { RemovalLimit } from "../../mvcc/sweep.ts";
import type { ReplicaOptions } from "../options.ts";

export class RewrittenPages implements RemovalLimit {
  readonly #options: ReplicaOptions;
  readonly #overlay: Overlay;
  #layerNumber = 0;
  /** The changed pages, apart from those of deleted keys in the index, which come in no order. */
  readonly #ordered = new Set<number>();
  readonly #scattered = new Set<number>();
  #orderedMax = 0;
  #scatteredMax = 0;

  constructor(options: ReplicaOptions, overlay: Overlay) {
    this.#options = options;
    this.#overlay = overlay;
  }

  /** Updates the limits, and starts anew after a flush. Call it before each slice. */
  refresh(): void {
    const { engine, flushBytesMax, quotaBytes } = this.#options;
    if (this.#layerNumber !== this.#overlay.layerNumber) {
      this.#layerNumber = this.#overlay.layerNumber;
      this.#ordered.clear();
      this.#scattered.clear();
    }
    const { share, bytesMin } = rewritesPerFlush;
    const bytes = Math.max(share * engine.size().sizeBytes, Math.min(share * quotaBytes, bytesMin));
    // The compaction also gets as much as clients write, or it could never catch up with them.
    const pagesOf = (own: number) =>
      (Math.min(own, flushBytesMax) + this.#overlay.activeBytes) / engine.pageBytes;
    this.#orderedMax = pagesOf(bytes);
    // Scattered changes are cheap only in large numbers (postponed-index.ts), so they get what the quota can afford.
    this.#scatteredMax = pagesOf(Math.max(bytes, share * quotaBytes));
  }

  get isReached(): boolean {
    return this.#ordered.size / this.#orderedMax + this.#scattered.size / this.#scatteredMax >= 1;
  }

  add(bucket: Bucket, key: Uint8Array, isScattered: boolean): void {
    (isScattered ? this.#scattered : this.#ordered).add(this.#options.engine.pageOf(bucket, key));
  }
}
