// Excludes file growth caused by maintenance from the store's reported size, which the quota is checked against.
//
// While a defragmentation or a snapshot holds a view of the store, LMDB cannot reuse the pages that later flushes free.
// A defragmentation also delays flushes, which then copy more pages each, and its new file has few free pages for them.
// So the file grows although the data does not. Those pages are free afterwards, and count once data fills them.

import type { EngineSize } from "../../../lib/backend.ts";
import type { PinnedView } from "../reader.ts";

/** The number of flushes after a defragmentation until the delayed writes are done and LMDB reuses their freed pages. */
const catchUpFlushes = 3;

/** Tracks how much of one store file's growth was caused by defragmentation or snapshots. */
export class MaintenanceOverhead {
  #size: EngineSize;
  #overheadBytes = 0;
  #pinCount = 0;
  /** The number of upcoming flushes whose file growth is still attributed to maintenance, even with no view pinned. */
  #flushesAffected = 0;

  /** If this file is a defragmented copy, `defragmented` is the last reported size of the original store. */
  constructor(file: EngineSize, defragmented?: EngineSize) {
    this.#size = file;
    if (defragmented === undefined) return;
    this.#setSize(file, Math.min(file.sizeBytes, defragmented.sizeBytes));
    this.#flushesAffected = catchUpFlushes;
  }

  /** The store size that is reported and checked against the quota, without growth caused by maintenance. */
  get size(): EngineSize {
    return this.#size;
  }

  /** Wraps a pinned read view, so that file growth counts as overhead until its release. Release it exactly once. */
  watch({ meta, release }: PinnedView): PinnedView {
    this.#pinCount++;
    return {
      meta,
      release: () => {
        this.#pinCount--;
        this.#flushesAffected = Math.max(1, this.#flushesAffected);
        release();
      },
    };
  }

  /** Records the size of the file after a flush. */
  onFlushed(file: EngineSize, { isDefragmenting }: { readonly isDefragmenting: boolean }): void {
    const isAffected = isDefragmenting || this.#pinCount > 0 || this.#flushesAffected > 0;
    this.#flushesAffected = Math.max(0, this.#flushesAffected - 1);
    const { sizeBytes } = file;
    this.#setSize(
      file,
      isAffected ? Math.min(this.#size.sizeBytes, sizeBytes) : sizeBytes - this.#overheadBytes,
    );
  }

  #setSize({ sizeBytes, sizeInUseBytes }: EngineSize, countedBytes: number): void {
    this.#size = { sizeBytes: Math.max(countedBytes, sizeInUseBytes), sizeInUseBytes };
    this.#overheadBytes = sizeBytes - this.#size.sizeBytes;
  }
}
