// Tracks the revisions that are still being read. A compaction can be scheduled at any time, but it removes records
// only when no pinned revision is below its compact revision. Each pin says how its reader gives way.

import type { Demand } from "../../lib/maintenance-limits.ts";
import type { Revision } from "./revision.ts";

export class Pins {
  readonly #pins = new Set<{ readonly revision: Revision; readonly giveWay: (demand: Demand) => void }>();

  /**
   * Keeps everything readable at `revision` and above, until the returned idempotent function is called. `giveWay` is
   * called again and again while a compaction that cannot wait is delayed by this pin.
   */
  add(revision: Revision, giveWay: (demand: Demand) => void): () => void {
    const pin = { revision, giveWay };
    this.#pins.add(pin);
    return () => this.#pins.delete(pin);
  }

  /** Asks the readers that delay a compaction to `compactRevision` to give way. */
  demand(demand: Demand, compactRevision: Revision): void {
    for (const pin of this.#pins) if (pin.revision < compactRevision) pin.giveWay(demand);
  }

  /** Returns the lowest pinned revision, or infinity when there is none. */
  lowest(): Revision {
    let lowest = Number.POSITIVE_INFINITY;
    for (const { revision } of this.#pins) lowest = Math.min(lowest, revision);
    return lowest;
  }

  /** The number of pins, for a metric. */
  get count(): number {
    return this.#pins.size;
  }
}
