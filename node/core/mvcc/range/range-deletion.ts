// Deletes the keys of a range in slices, so that it holds only one slice in memory, however many keys there are. A
// deletion that was interrupted can start again from the beginning, because deleted keys are not visited again.

import type { BackendReader } from "../../../lib/backend.ts";
import type { Version } from "../index/version.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";
import type { SliceLimits } from "./range.ts";

export interface RangeDeletionParts {
  readonly reader: BackendReader;
  /** The range, at the revision that is being written. */
  readonly range: WalkRange;
  /** Selects the keys to delete. By default, all are deleted. */
  readonly filter?: ((version: Version) => boolean) | undefined;
  /** Deletes a key with its newest version. Returns the size of the record that had to be read for the response. */
  readonly deleteKey: (key: Uint8Array, version: Version) => number;
}

export class RangeDeletion {
  readonly #parts: RangeDeletionParts;
  readonly #walk: VersionWalk;
  /** The collected keys and their newest versions. Those from `#next` on are still to be deleted. */
  #keys: Uint8Array[] = [];
  #versions: Version[] = [];
  #next = 0;
  #deleted = 0;
  #touched = 0;
  #readBytes = 0;

  constructor(parts: RangeDeletionParts) {
    this.#parts = parts;
    this.#walk = new VersionWalk(parts.reader, parts.range);
  }

  /** The number of keys deleted so far. */
  get deleted(): number {
    return this.#deleted;
  }

  /** The number of index entries that the last slice visited. */
  get touched(): number {
    return this.#touched;
  }

  /** The size of the records that the last slice read for the response. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Runs one slice. Returns true when the deletion is finished. */
  step(limits: SliceLimits): boolean {
    this.#touched = 0;
    if (this.#next === this.#keys.length) this.#collect(limits);
    const { deleteKey } = this.#parts;
    this.#readBytes = 0;
    while (this.#readBytes < limits.bytesMax && this.#next < this.#keys.length) {
      const at = this.#next++;
      this.#readBytes += deleteKey(this.#keys[at] as Uint8Array, this.#versions[at] as Version);
      this.#deleted++;
    }
    return this.#walk.isDone && this.#next === this.#keys.length;
  }

  /** Finds the next keys first, because nothing may be written while a cursor is open. */
  #collect({ recordsMax, bytesMax }: SliceLimits): void {
    const { filter } = this.#parts;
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
    this.#touched = recordsMax - walk.entriesLeft;
    if (!walk.isDone) walk.pause();
    this.#keys = keys;
    this.#versions = versions;
    this.#next = 0;
  }
}
