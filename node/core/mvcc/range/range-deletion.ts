// Deletes the keys of a range in bounded batches, so that only one batch is in memory, however many keys there are. An
// interrupted deletion can restart from the beginning, because deleted keys are not visited again.

import type { BackendReader } from "../../../lib/backend.ts";
import type { SliceLimits } from "../../../lib/job.ts";
import type { Version } from "../index/version.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";

export interface RangeDeletionOptions {
  readonly reader: BackendReader;
  /** The range, at the revision that is being written. */
  readonly range: WalkRange;
  /** Selects the keys to delete. By default, all are deleted. */
  readonly filter?: ((version: Version) => boolean) | undefined;
  /** Deletes a key, given its newest version. Returns the bytes that were read for the response's `prev_kvs`. */
  readonly deleteKey: (key: Uint8Array, version: Version) => number;
}

export class RangeDeletion {
  readonly #options: RangeDeletionOptions;
  readonly #walk: VersionWalk;
  /** The collected keys and their newest versions. Those from `#next` on are still to be deleted. */
  #keys: Uint8Array[] = [];
  #versions: Version[] = [];
  #next = 0;
  #deleted = 0;
  #visitedCount = 0;
  #readBytes = 0;

  constructor(options: RangeDeletionOptions) {
    this.#options = options;
    this.#walk = new VersionWalk(options.reader, options.range);
  }

  /** The number of keys deleted so far. */
  get deleted(): number {
    return this.#deleted;
  }

  /** The number of index entries that the last `step` visited. */
  get visitedCount(): number {
    return this.#visitedCount;
  }

  /** The size of the records that the last `step` read for the response. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Deletes one bounded batch of keys. Returns true when the deletion is finished. */
  step(limits: SliceLimits): boolean {
    this.#visitedCount = 0;
    if (this.#next === this.#keys.length) this.#collect(limits);
    const { deleteKey } = this.#options;
    this.#readBytes = 0;
    while (this.#readBytes < limits.bytesMax && this.#next < this.#keys.length) {
      const at = this.#next++;
      this.#readBytes += deleteKey(this.#keys[at] as Uint8Array, this.#versions[at] as Version);
      this.#deleted++;
    }
    return this.#walk.isDone && this.#next === this.#keys.length;
  }

  /** Collects the next batch of keys before deleting any, because nothing may be written while a cursor is open. */
  #collect({ recordsMax, bytesMax }: SliceLimits): void {
    const { filter } = this.#options;
    const walk = this.#walk;
    const keys: Uint8Array[] = [];
    const versions: Version[] = [];
    let bytesLeft = bytesMax;
    walk.allow(recordsMax);
    while (bytesLeft > 0 && walk.next()) {
      if (filter !== undefined && !filter(walk.version)) continue;
      const key = walk.key();
      bytesLeft -= key.length;
      keys.push(key);
      versions.push(walk.version);
    }
    this.#visitedCount = recordsMax - walk.entriesLeft;
    if (!walk.isDone) walk.pause();
    this.#keys = keys;
    this.#versions = versions;
    this.#next = 0;
  }
}
