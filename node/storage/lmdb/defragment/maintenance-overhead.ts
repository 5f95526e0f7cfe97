// Excludes file growth caused by maintenance from the store's reported size, which the quota is checked against.
//
// While a defragmentation or a snapshot holds a view of the store, LMDB cannot reuse the pages that later flushes free.
// A defragmentation also delays flushes, which then copy more pages each, and its new file has few free pages for them.
// So the file grows although the data does not. Those pages are free afterwards, and count once data fills them.

import type { EngineSize } from "../../../lib/backend.ts";
import type { HeldPages } from "../reader.ts";

/** After this many flushes into a new file, the delayed writes are done and LMDB reuses the pages that they freed. */
const catchUpFlushes = 3;

/** Each store file has one instance. */
export class MaintenanceOverhead {
  #size: EngineSize;
  #overheadBytes = 0;
  #holdCount = 0;
  /** The number of upcoming flushes that maintenance still affects, even if no view is held any more. */
  #flushesAffected = 0;

  /** If this file is a defragmented copy, `defragmented` is the last reported size of the original store. */
  constructor(file: EngineSize, defragmented?: EngineSize) {
    this.#size = file;
    if (defragmented === undefined) return;
    this.#count(file, Math.min(file.sizeBytes, defragmented.sizeBytes));
    this.#flushesAffected = catchUpFlushes;
  }

  /** The size to report. */
  get size(): EngineSize {
    return this.#size;
  }

  /** Wraps a held view, which is counted until it is released. It must be released exactly once. */
  watch({ meta, release }: HeldPages): HeldPages {
    this.#holdCount++;
    return {
      meta,
      release: () => {
        this.#holdCount--;
        this.#flushesAffected = Math.max(1, this.#flushesAffected);
        release();
      },
    };
  }

  /** Records the size of the file after a flush. */
  onFlushed(file: EngineSize, { isDefragmenting }: { readonly isDefragmenting: boolean }): void {
    const isAffected = isDefragmenting || this.#holdCount > 0 || this.#flushesAffected > 0;
    this.#flushesAffected = Math.max(0, this.#flushesAffected - 1);
    const { sizeBytes } = file;
    this.#count(
      file,
      isAffected ? Math.min(this.#size.sizeBytes, sizeBytes) : sizeBytes - this.#overheadBytes,
    );
  }

  #count({ sizeBytes, sizeInUseBytes }: EngineSize, countedBytes: number): void {
    this.#size = { sizeBytes: Math.max(countedBytes, sizeInUseBytes), sizeInUseBytes };
    this.#overheadBytes = sizeBytes - this.#size.sizeBytes;
  }
}
