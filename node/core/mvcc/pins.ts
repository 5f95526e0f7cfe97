// Tracks the revisions that are still being read. A compaction can be scheduled at any time, but it removes records
// only when no pinned revision is below its compact revision.

import { assert } from "../../lib/assert.ts";
import type { Revision } from "./revision.ts";

export class Pins {
  readonly #counts = new Map<Revision, number>();

  /** Keeps everything readable at `revision` and above, until the returned idempotent function is called. */
  pin(revision: Revision): () => void {
    this.#counts.set(revision, (this.#counts.get(revision) ?? 0) + 1);
    let isPinned = true;
    return () => {
      if (isPinned) this.#unpin(revision);
      isPinned = false;
    };
  }

  /** Returns the lowest pinned revision, or infinity when there is none. */
  lowest(): Revision {
    let lowest = Number.POSITIVE_INFINITY;
    for (const revision of this.#counts.keys()) lowest = Math.min(lowest, revision);
    return lowest;
  }

  /** The number of pins, for a metric. */
  get count(): number {
    let count = 0;
    for (const pins of this.#counts.values()) count += pins;
    return count;
  }

  #unpin(revision: Revision): void {
    const count = this.#counts.get(revision);
    assert(count !== undefined && count > 0, "a revision was unpinned that was not pinned", { revision });
    if (count === 1) this.#counts.delete(revision);
    else this.#counts.set(revision, count - 1);
  }
}
