// Checks whether every key of a range satisfies a predicate. It runs in slices (bounded batches), one record at a time.

import type { BackendReader } from "../../../lib/backend.ts";
import type { SliceLimits } from "../../../lib/job.ts";
import { VersionWalk, type WalkRange } from "../index/version-walk.ts";
import { recordAt } from "../records.ts";

export class RangeCheck {
  readonly #reader: BackendReader;
  readonly #walk: VersionWalk;
  readonly #passes: (record: Uint8Array) => boolean;
  #isEmpty = true;
  #hasFailed = false;
  #visitedCount = 0;
  #readBytes = 0;

  constructor(reader: BackendReader, range: WalkRange, passes: (record: Uint8Array) => boolean) {
    this.#reader = reader;
    this.#walk = new VersionWalk(reader, range);
    this.#passes = passes;
  }

  /** The result of the check. It is final once `step` has returned true. */
  get result(): "empty" | "passed" | "failed" {
    return this.#hasFailed ? "failed" : this.#isEmpty ? "empty" : "passed";
  }

  /** The number of index entries that the last `step` visited. */
  get visitedCount(): number {
    return this.#visitedCount;
  }

  /** The size of the records that the last `step` read. */
  get readBytes(): number {
    return this.#readBytes;
  }

  /** Checks one bounded batch of keys. Returns true when the check is finished. */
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
      this.#visitedCount = recordsMax - walk.entriesLeft;
      walk.finish();
      return true;
    }
    this.#visitedCount = recordsMax - walk.entriesLeft;
    if (!walk.isDone) walk.pause();
    return walk.isDone;
  }
}
