// Checks whether every key of a range passes a test. It works in slices and holds only one record at a time.

import type { BackendReader } from "../../../lib/backend.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";
import { recordAt } from "../records.ts";
import type { SliceLimits } from "./range.ts";

export class RangeCheck {
  readonly #reader: BackendReader;
  readonly #walk: VersionWalk;
  readonly #passes: (record: Uint8Array) => boolean;
  #isEmpty = true;
  #hasFailed = false;
  #touched = 0;
  #readBytes = 0;

  constructor(reader: BackendReader, range: WalkRange, passes: (record: Uint8Array) => boolean) {
    this.#reader = reader;
    this.#walk = new VersionWalk(reader, range);
    this.#passes = passes;
  }

  /** The result, after the last slice. */
  get result(): "empty" | "passed" | "failed" {
    return this.#hasFailed ? "failed" : this.#isEmpty ? "empty" : "passed";
  }

  /** The number of index entries that the last slice visited. */
  get touched(): number {
    return this.#touched;
  }

  /** The size of the records that the last slice read. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Runs one slice. Returns true when the check is finished. */
  step({ recordsMax, bytesMax }: SliceLimits): boolean {
    const walk = this.#walk;
    this.#readBytes = 0;
    walk.allow(recordsMax);
    while (this.#readBytes < bytesMax && walk.next()) {
      this.#isEmpty = false;
      const record = recordAt(this.#reader, walk.version);
      this.#readBytes += record.length;
      if (this.#passes(record)) continue;
      this.#hasFailed = true;
      this.#touched = recordsMax - walk.entriesLeft;
      walk.finish();
      return true;
    }
    this.#touched = recordsMax - walk.entriesLeft;
    if (!walk.isDone) walk.pause();
    return walk.isDone;
  }
}
